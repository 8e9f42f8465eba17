// The cluster's registers and counters, as single requests to one node: see linearizable.go.
package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/rand"
	"net"
	"regexp"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	patience     = time.Second // short, so that a node that stood still finds a recent question
	coordinators = 4           // partitions of the internal topics: names that end in 0 to 3 meet each of them
)

// node is a connection that repeats nothing and follows nobody.
type node struct {
	index   int
	address string
	conn    net.Conn
}

// exchange is for versions without tagged fields.
func (n *node) exchange(request kmsg.Request, response kmsg.Response) (err error) {
	if n.conn == nil {
		if n.conn, err = net.DialTimeout("tcp", n.address, patience); err != nil {
			return err
		}
	}
	_ = n.conn.SetDeadline(time.Now().Add(patience))
	if _, err = n.conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("registers")).AppendRequest(nil, request, 1)); err != nil {
		return err
	}
	var head struct{ Size, Correlation int32 }
	if err = binary.Read(n.conn, binary.BigEndian, &head); err != nil {
		return err
	}
	body := make([]byte, head.Size-4)
	if _, err = io.ReadFull(n.conn, body); err != nil {
		return err
	}
	return response.ReadFrom(body)
}

func ask[R kmsg.Response](n *node, request kmsg.Request) (R, bool) {
	response := request.ResponseKind()
	err := n.exchange(request, response)
	if err != nil && n.conn != nil {
		_ = n.conn.Close()
		n.conn = nil
	}
	return response.(R), err == nil
}

func commit(n *node, group, member string, generation int32, topic string, offset int64) bool {
	r, ok := ask[*kmsg.OffsetCommitResponse](n, &kmsg.OffsetCommitRequest{Version: 5, Group: group, MemberID: member, Generation: generation,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}}}})
	return ok && r.Topics[0].Partitions[0].ErrorCode == 0
}

func committedOffset(n *node, topic, group string) (outcome, bool) {
	if rand.Intn(3) == 0 {
		value := rand.Int63()
		return outcome{wrote: true, value: value, doubt: !commit(n, group, "", -1, topic, value)}, true
	}
	r, ok := ask[*kmsg.OffsetFetchResponse](n, &kmsg.OffsetFetchRequest{Version: 5, Group: group,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}})
	if !ok || r.ErrorCode != 0 || r.Topics[0].Partitions[0].ErrorCode != 0 {
		return outcome{}, false
	}
	return outcome{value: r.Topics[0].Partitions[0].Offset}, true
}

// generation: a new member takes the place of the one before, which doesn't join again. It counts with its assignment.
func generation(n *node, topic, group string) (outcome, bool) {
	j, ok := ask[*kmsg.JoinGroupResponse](n, &kmsg.JoinGroupRequest{Version: 3, Group: group, SessionTimeoutMillis: 300000,
		RebalanceTimeoutMillis: 300, ProtocolType: "registers", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "any"}}})
	if !ok || j.ErrorCode != 0 {
		return outcome{}, false
	}
	s, ok := ask[*kmsg.SyncGroupResponse](n, &kmsg.SyncGroupRequest{Version: 2, Group: group, Generation: j.Generation, MemberID: j.MemberID})
	// An empty group without offsets may be forgotten, and count from the beginning.
	return outcome{wrote: true, value: int64(j.Generation)}, ok && s.ErrorCode == 0 && commit(n, group, j.MemberID, j.Generation, topic, 0)
}

func producerEpoch(n *node, _, id string) (outcome, bool) {
	if n.conn == nil { // the first one who asks makes the topic
		ask[*kmsg.FindCoordinatorResponse](n, &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: id, CoordinatorType: 1})
	}
	r, ok := ask[*kmsg.InitProducerIDResponse](n, &kmsg.InitProducerIDRequest{Version: 1, TransactionalID: &id, TransactionTimeoutMillis: 60000})
	return outcome{wrote: true, value: int64(r.ProducerEpoch)}, ok && r.ErrorCode == 0
}

// logEnd is raised by the producers of the load.
func logEnd(n *node, topic string, partition int32) (outcome, bool) {
	r, ok := ask[*kmsg.ListOffsetsResponse](n, &kmsg.ListOffsetsRequest{Version: 3, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition, Timestamp: -1}}}}})
	if !ok || r.Topics[0].Partitions[0].ErrorCode != 0 {
		return outcome{}, false
	}
	return outcome{value: r.Topics[0].Partitions[0].Offset}, true
}

var hasPartitions = regexp.MustCompile(`has (\d+) partition`)

// partitionCount is the controller's: one more every three seconds, and a refusal says how many there are.
func partitionCount(n *node, topic string) (outcome, bool) {
	wanted := 1 + rand.Int31n(2)*int32(time.Since(began)/(3*time.Second))
	r, ok := ask[*kmsg.CreatePartitionsResponse](n, &kmsg.CreatePartitionsRequest{Version: 1, TimeoutMillis: int32(patience.Milliseconds()),
		Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: wanted}}})
	if !ok || r.Topics[0].ErrorCode != kerr.InvalidPartitions.Code {
		return outcome{wrote: true, value: int64(wanted)}, ok && r.Topics[0].ErrorCode == 0
	}
	count, err := strconv.ParseInt(hasPartitions.FindStringSubmatch(*r.Topics[0].ErrorMessage)[1], 10, 64)
	return outcome{value: count}, err == nil
}

// subjects of the load's topic, and of one that may grow.
func subjects(topic string, partitions int32, growing string) []*subject {
	all := []*subject{{name: "partition-count", model: counter, operate: func(n *node) (outcome, bool) { return partitionCount(n, growing) }}}
	for p := range partitions {
		all = append(all, &subject{name: fmt.Sprint("log-end-", p), model: counter, operate: func(n *node) (outcome, bool) { return logEnd(n, topic, p) }})
	}
	keyed := func(s *subject, operate func(n *node, topic, key string) (outcome, bool)) {
		s.operate = func(n *node) (outcome, bool) { return operate(n, topic, topic+"-"+s.name) }
		all = append(all, s)
	}
	for i := range coordinators {
		keyed(&subject{name: fmt.Sprint("committed-offset-", i), model: register}, committedOffset)
		keyed(&subject{name: fmt.Sprint("generation-", i), model: counter}, generation)
		keyed(&subject{name: fmt.Sprint("producer-epoch-", i), model: counter}, producerEpoch)
	}
	return all
}
