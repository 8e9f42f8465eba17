// The franz-go part of a cluster's load (compat-tests/cluster/clients.py): an idempotent producer and a consumer of every
// partition, each with a history of its own (history.py says what is in it).
//
//	program BOOTSTRAP TOPIC PARTITIONS PATH RATE [GROWING]
//
// writes PATH-writer.history, PATH-reader.history and, as its own log, PATH.log; prints `ready`. After a line on stdin the producer ends, the consumer reads
// to the end, and the program exits. With GROWING, a topic of one partition, it also probes what must be linearizable
// (linearizable.go), and prints `judged N`. Every other line on stdout is a complaint.
package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	catchUp = time.Minute
	inDoubt = -1000 // clients.IN_DOUBT
)

// history is one client's file; whole lines, from any goroutine.
type history struct {
	mutex sync.Mutex
	out   *bufio.Writer
}

func open(path string) *history {
	file, err := os.Create(path)
	if err != nil {
		log.Fatal(err)
	}
	return &history{out: bufio.NewWriter(file)}
}

func (h *history) note(event, topic string, partition int32, words ...any) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	fmt.Fprintf(h.out, "%s %d %s-%d ", event, time.Now().UnixMilli(), topic, partition)
	fmt.Fprintln(h.out, words...)
}

func client(bootstrap string, trace *os.File, more ...kgo.Opt) *kgo.Client {
	logger := kgo.BasicLogger(trace, kgo.LogLevelInfo, func() string { return time.Now().Format("15:04:05.000 ") })
	cl, err := kgo.NewClient(append(more, kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.WithLogger(logger))...)
	if err != nil {
		log.Fatal(err)
	}
	return cl
}

// code is Kafka's number of an error, or inDoubt for the client's own.
func code(err error) int {
	var known *kerr.Error
	if errors.As(err, &known) {
		return int(known.Code)
	}
	return inDoubt
}

func write(cl *kgo.Client, h *history, topic string, partitions int, rate float64, ending <-chan struct{}) {
	began := time.Now()
	for number := 0; ; number++ {
		select {
		case <-ending:
			ctx, cancel := context.WithTimeout(context.Background(), catchUp)
			defer cancel()
			if err := cl.Flush(ctx); err != nil {
				fmt.Println("stuck: not every value was answered:", err)
			}
			return
		case <-time.After(time.Until(began.Add(time.Duration(float64(number) / rate * float64(time.Second))))):
		}
		value := "franz:" + strconv.Itoa(number)
		partition := int32(rand.Intn(partitions))
		h.note("send", topic, partition, value)
		record := &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value + " " + strings.Repeat("x", rand.Intn(600)))}
		cl.Produce(context.Background(), record, func(r *kgo.Record, err error) {
			if err == nil {
				h.note("ack", topic, partition, value, r.Offset)
				return
			}
			h.note("fail", topic, partition, value, code(err))
			fmt.Println(value, "was given up:", err)
		})
	}
}

// read polls until every partition's end is reached; the ends are asked for when the writer has ended.
func read(cl *kgo.Client, h *history, topic string, written <-chan struct{}) {
	next := map[int32]int64{}
	var ends kadm.ListedOffsets
	var deadline time.Time
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
		fetches := cl.PollFetches(ctx)
		cancel()
		fetches.EachError(func(t string, p int32, err error) {
			// It tells of lost connections, too, and goes on.
			if code(err) != inDoubt && !kerr.IsRetriable(err) {
				fmt.Println("read:", t, p, err)
			}
		})
		fetches.EachRecord(func(r *kgo.Record) {
			value, _, _ := bytes.Cut(r.Value, []byte(" "))
			h.note("read", r.Topic, r.Partition, r.Offset, string(value))
			next[r.Partition] = r.Offset + 1
		})
		if ends == nil {
			select {
			case <-written:
				listed, err := kadm.NewClient(cl).ListEndOffsets(context.Background(), topic)
				if err == nil && listed.Error() == nil {
					ends, deadline = listed, time.Now().Add(catchUp)
				}
			default:
			}
			continue
		}
		behind := 0
		ends.Each(func(o kadm.ListedOffset) {
			if next[o.Partition] < o.Offset {
				behind++
			}
		})
		if behind == 0 {
			return
		}
		if time.Now().After(deadline) {
			fmt.Println("the reader is stuck at", next)
			return
		}
	}
}

func main() {
	bootstrap, topic, path := os.Args[1], os.Args[2], os.Args[4]
	partitions, _ := strconv.Atoi(os.Args[3])
	rate, _ := strconv.ParseFloat(os.Args[5], 64)
	trace, err := os.Create(path + ".log")
	if err != nil {
		log.Fatal(err)
	}
	sent, seen := open(path+"-writer.history"), open(path+"-reader.history")
	from := map[int32]kgo.Offset{}
	for p := range int32(partitions) {
		from[p] = kgo.NewOffset().At(0)
		seen.note("from", topic, p, 0)
	}
	producer := client(bootstrap, trace, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(5*time.Millisecond))
	consumer := client(bootstrap, trace, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	ending, written := make(chan struct{}), make(chan struct{})
	go func() {
		write(producer, sent, topic, partitions, rate, ending)
		close(written)
	}()
	go func() {
		_, _ = bufio.NewReader(os.Stdin).ReadString('\n')
		close(ending)
	}()
	fmt.Println("ready")
	var probes sync.WaitGroup
	if len(os.Args) > 6 {
		probes.Go(func() {
			linearizable(subjects(topic, int32(partitions), os.Args[6]), strings.Split(bootstrap, ","), path, ending)
		})
	}
	read(consumer, seen, topic, written)
	probes.Wait()
	producer.Close()
	consumer.Close()
	_ = sent.out.Flush()
	_ = seen.out.Flush()
}
