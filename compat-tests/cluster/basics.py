"""What any client takes for granted of a Kafka cluster. Each test is a function of the cluster; what it returns is a remark.

Numbers are error codes as on the wire. Expectations are what Apache Kafka 4.3.1 does.
"""
import collections
import os
import subprocess
import sys
import threading
import time

import confluent_kafka as ck

from clients import CLIENT
from harness.client import Client
from nodes import ROOT, wait_until
from raw import batch  # bad-input/: record batches

HERE = os.path.dirname(os.path.abspath(__file__))
UNKNOWN_TOPIC, REQUEST_TIMED_OUT, NOT_LEADER, NOT_ENOUGH_REPLICAS, FENCED_EPOCH, UNKNOWN_EPOCH, DUPLICATE_VOTER = 3, 7, 6, 19, 74, 75, 126


def values(bootstrap, topic, **more):
    """Everything in the topic, read by a consumer without a group."""
    consumer = ck.Consumer({**CLIENT, "bootstrap.servers": bootstrap, "group.id": "basics", "enable.partition.eof": True, **more})
    found = consumer.list_topics(topic, timeout=30).topics[topic].partitions
    consumer.assign([ck.TopicPartition(topic, p, 0) for p in found])
    out, ended, deadline = [], 0, time.monotonic() + 60
    while ended < len(found):
        assert time.monotonic() < deadline, "no end of %s" % topic
        message = consumer.poll(1)
        if message is not None and message.error() is None:
            out.append(message.value().decode())
        ended += message is not None and message.error() is not None and message.error().code() == ck.KafkaError._PARTITION_EOF
    consumer.close()
    return out


def write(bootstrap, topic, texts):
    producer = ck.Producer({**CLIENT, "bootstrap.servers": bootstrap, "acks": "all"})
    failed = []
    for text in texts:
        producer.produce(topic, text, on_delivery=lambda error, _: error and failed.append(error))
    assert producer.flush(60) == 0 and not failed, failed


def metadata(cluster):
    """Every node names the same three, each at its address and in its rack."""
    expected = [(i, *cluster.address[i], "rack-%d" % (i // 2)) for i in cluster.nodes]
    ids = set()
    for i in cluster.nodes:
        for answer in (cluster.call("Metadata", 12, i, topics=[]), cluster.call("DescribeCluster", 1, i, endpointType=1)):
            rows = sorted((b.get("nodeId", b.get("brokerId")), b["host"], b["port"], b["rack"]) for b in answer["brokers"])
            assert rows == expected, "node %d: %s" % (i, rows)
            assert answer["controllerId"] in cluster.nodes, answer
            ids.add(answer["clusterId"])
    assert len(ids) == 1, ids


def placement(cluster):
    """Leaders are spread, replicas are on different nodes, and racks are used evenly."""
    cluster.create("spread", 24, 3)
    rows = cluster.partitions("spread").values()
    leaders = collections.Counter(row.leader for row in rows)
    # By Kafka's rule each rack leads half of them: node 1 about twelve, the others six; which ones is drawn.
    assert set(leaders) == set(cluster.nodes) and max(leaders.values()) <= 18, leaders
    assert all(len(set(row.replicas)) == 3 and row.leader == row.replicas[0] for row in rows), rows
    # Nodes 2 and 3 share a rack: of two replicas one is on node 1.
    cluster.create("racks", 6, 2)
    assert all(1 in row.replicas and len(set(row.replicas)) == 2 for row in cluster.partitions("racks").values()), cluster.partitions("racks")
    return "leaders %s" % dict(sorted(leaders.items()))


def any_bootstrap(cluster):
    """A client that knows one node reaches all partitions."""
    cluster.create("bootstrap", 6)
    sent = []
    for i, node in cluster.nodes.items():
        texts = ["%d-%d" % (i, n) for n in range(300)]
        write(node.bootstrap, "bootstrap", texts)
        sent += texts
    for node in cluster.nodes.values():
        assert sorted(values(node.bootstrap, "bootstrap")) == sorted(sent)


def produce(cluster, node, topic, version=9, **more):
    """One record by one raw request; -> (the partition's answer, the whole answer)"""
    rows = [{"name": topic, "partitionData": [{"index": 0, "records": batch()}]}]
    answer = cluster.call("Produce", version, node, acks=-1, timeoutMs=5000, topicData=rows, **more)
    return answer["responses"][0]["partitionResponses"][0], answer


def fetch(cluster, node, topic, version, offset=0, epoch=-1, **more):
    asked = {"partition": 0, "fetchOffset": offset, "partitionMaxBytes": 1 << 20, "currentLeaderEpoch": epoch}
    topics = [{"topic": topic, "partitions": [asked]}]
    answer = cluster.call("Fetch", version, node, maxWaitMs=100, minBytes=1, topics=topics, **more)
    return answer["responses"][0]["partitions"][0]


def not_leader(cluster):
    """Who does not lead says so, and who does; nothing is written."""
    cluster.create("led", 1)
    leader = cluster.leader("led")
    follower = next(i for i in cluster.nodes if i != leader)
    for version in range(3, 13):
        row, answer = produce(cluster, follower, "led", version)
        assert row["errorCode"] == NOT_LEADER, (version, row)
        if version >= 10:  # KIP-951: the new leader, and where it is
            assert row["currentLeader"]["leaderId"] == leader, row
            assert [(n["nodeId"], n["host"], n["port"]) for n in answer["nodeEndpoints"]] == [(leader, *cluster.address[leader])], answer
    assert produce(cluster, leader, "led")[0]["errorCode"] == 0
    assert cluster.end("led", 0) == 1
    assert fetch(cluster, follower, "led", 10)["errorCode"] == NOT_LEADER
    asked = [{"name": "led", "partitions": [{"partitionIndex": 0, "timestamp": -1}]}]
    row = cluster.call("ListOffsets", 6, follower, replicaId=-1, topics=asked)["topics"][0]["partitions"][0]
    assert row["errorCode"] == NOT_LEADER, row
    # From version 11 on a consumer may read from a follower (KIP-392), as far as the follower knows it to be committed.
    wait_until("the follower serves the record", lambda: fetch(cluster, follower, "led", 12)["records"])


def nearest_replica(cluster):
    """KIP-392: a consumer that says where it is gets sent to a replica in its rack."""
    cluster.create("near", assignment={0: [1, 2, 3]})
    write(cluster.bootstrap, "near", ["%d" % n for n in range(100)])
    leader = cluster.leader("near")
    racks = {i: "rack-%d" % (i // 2) for i in cluster.nodes}
    for rack in set(racks.values()):
        there = {i for i in racks if racks[i] == rack}
        allowed = {-1} if leader in there else there
        wait_until("who is in %s reads from one of %s" % (rack, allowed), lambda r=rack, a=allowed: fetch(
            cluster, leader, "near", 12, rackId=r)["preferredReadReplica"] in a, 15)
        found = values(cluster.bootstrap, "near", **{"client.rack": rack})
        assert found == ["%d" % n for n in range(100)], found


def leader_epochs(cluster):
    """KIP-320: a client and a node that do not speak of the same leader notice."""
    cluster.create("epochs", 1)
    leader = cluster.leader("epochs")
    assert produce(cluster, leader, "epochs")[0]["errorCode"] == 0
    cluster.kill(leader)
    second = cluster.leader("epochs")
    epoch = cluster.partitions("epochs")[0].epoch
    assert epoch > 0, epoch

    def answers(asked, expected):
        return lambda: fetch(cluster, second, "epochs", 12, epoch=asked)["errorCode"] == expected
    wait_until("the epoch that counts is served", answers(epoch, 0), 15)
    wait_until("an older epoch is fenced", answers(epoch - 1, FENCED_EPOCH), 15)
    wait_until("a newer epoch is unknown", answers(epoch + 1, UNKNOWN_EPOCH), 15)
    assert produce(cluster, second, "epochs")[0]["errorCode"] == 0
    assert epoch_end(cluster, second, "epochs", 0, epoch) == (0, 1)
    cluster.start()
    cluster.wait_in_sync("epochs")

    # Whoever answers after all were dead knows where the epoch ended, or says that it can't.
    for i in cluster.nodes:
        cluster.kill(i)
    starting = threading.Thread(target=cluster.start)
    starting.start()
    answers = set()
    while starting.is_alive() or (0, 2) not in answers:
        for i in cluster.nodes:
            try:
                answers.add(epoch_end(cluster, i, "epochs", epoch))
            except (OSError, EOFError):
                time.sleep(0.001)
    starting.join()
    assert {end for code, end in answers if code == 0} == {2}, answers


def epoch_end(cluster, node, topic, epoch, current=-1):
    """-> error code, the offset at which the epoch ended"""
    asked = [{"topic": topic, "partitions": [{"partition": 0, "currentLeaderEpoch": current, "leaderEpoch": epoch}]}]
    row = cluster.call("OffsetForLeaderEpoch", 4, node, replicaId=-1, topics=asked)["topics"][0]["partitions"][0]
    return row["errorCode"], row["endOffset"]


def too_few_replicas(cluster):
    """acks=all is refused, and nothing written, while fewer than min.insync.replicas are there."""
    cluster.create("pair", assignment={0: [1, 2]}, min_insync_replicas=2)

    def code():
        return produce(cluster, cluster.leader("pair"), "pair")[0]["errorCode"]
    assert code() == 0
    leader = cluster.leader("pair")
    cluster.kill(1 if leader == 2 else 2)
    wait_until("the replica counts as gone", lambda: cluster.partitions("pair")[0].isr == [leader])
    refused = code()
    assert refused == NOT_ENOUGH_REPLICAS, refused
    cluster.start()
    cluster.wait_in_sync("pair")
    wait_until("it is accepted again", lambda: code() == 0)
    assert cluster.end("pair", 0) == 2, cluster.end("pair", 0)


def coordinator_dies(cluster):
    """What a group committed is known to its next coordinator."""
    group_moves(cluster, "work", {"session.timeout.ms": 6000, "heartbeat.interval.ms": 500})


def consumer_group_moves(cluster):
    """The same with the protocol of KIP-848: members, epochs and assignments are known there, too."""
    group_moves(cluster, "work-848", {"group.protocol": "consumer"})


def group_moves(cluster, topic, protocol):
    cluster.create(topic, 3)
    write(cluster.bootstrap, topic, ["%d" % n for n in range(600)])
    common = {**CLIENT, "bootstrap.servers": cluster.bootstrap, "group.id": topic + "-group", "enable.auto.commit": False,
              "auto.offset.reset": "earliest", **protocol}

    def coordinator():
        row = cluster.call("FindCoordinator", 4, coordinatorKeys=[topic + "-group"], keyType=0)["coordinators"][0]
        return row["errorCode"] == 0 and row["nodeId"] in cluster.up() and row["nodeId"]

    def take(consumer, count):
        got = []
        wait_until("%d messages" % count, lambda: got.extend(m.value() for m in consumer.consume(count - len(got), 1) if not m.error())
                   or len(got) >= count)
        return got

    consumer = ck.Consumer(common)
    consumer.subscribe([topic])
    first = take(consumer, 200)
    consumer.commit(asynchronous=False)
    victim = wait_until("the group has a coordinator", coordinator)
    cluster.kill(victim)
    first += take(consumer, 100)

    wait_until("the next coordinator takes a commit", lambda: consumer.commit(asynchronous=False) is not None)
    second = wait_until("the group has another coordinator", coordinator)
    assert second != victim
    consumer.close()
    consumer = ck.Consumer(common)
    consumer.subscribe([topic])
    rest = take(consumer, 300)
    consumer.close()
    assert sorted(first + rest) == sorted(b"%d" % n for n in range(600)), "%d different of %d" % (len(set(first + rest)), len(first + rest))
    cluster.start()


def admin_anywhere(cluster):
    """Every node takes what the controller must decide."""
    for i in cluster.nodes:
        name = "made-by-%d" % i
        row = cluster.call("CreateTopics", 7, i, timeoutMs=20000, topics=[{"name": name, "numPartitions": 2, "replicationFactor": 3}])["topics"][0]
        assert row["errorCode"] == 0, row
        cluster.wait_in_sync(name)
        change = {"resourceType": 2, "resourceName": name, "configs": [{"name": "retention.ms", "configOperation": 0, "value": "7777777"}]}
        assert cluster.call("IncrementalAlterConfigs", 1, i, resources=[change])["responses"][0]["errorCode"] == 0
        more = [{"name": name, "count": 3, "assignments": None}]
        assert cluster.call("CreatePartitions", 3, i, topics=more, timeoutMs=20000)["results"][0]["errorCode"] == 0
        for other in cluster.nodes:
            asked = [{"resourceType": 2, "resourceName": name, "configurationKeys": ["retention.ms"]}]
            wait_until("node %d knows" % other, lambda n=other, a=asked, t=name: cluster.call("DescribeConfigs", 4, n, resources=a)[
                "results"][0]["configs"][0]["value"] == "7777777" and len(cluster.partitions(t, n)) == 3)
        row = cluster.call("DeleteTopics", 6, i, topics=[{"name": name, "topicId": bytes(16)}], timeoutMs=20000)["responses"][0]
        assert row["errorCode"] == 0, row
        for other in cluster.nodes:
            wait_until("it is gone", lambda n=other, t=name: cluster.call("Metadata", 12, n, topics=[{"topicId": bytes(16), "name": t}])[
                "topics"][0]["errorCode"] == UNKNOWN_TOPIC)


def controllers_come_and_go(cluster):
    """KIP-853: a controller stops voting, follows, and votes again."""
    def voters():
        asked = [{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}]
        row = cluster.call("DescribeQuorum", 2, topics=asked)["topics"][0]["partitions"][0]
        return row["leaderId"], {v["replicaId"]: v["replicaDirectoryId"] for v in row["currentVoters"]}
    leader, before = voters()
    if not any(before[leader]):  # without directories
        return "voters that the configuration names neither come nor go"
    for node in (next(i for i in before if i != leader), leader):
        gone = cluster.call("RemoveRaftVoter", 0, clusterId=None, voterId=node, voterDirectoryId=before[node])
        assert gone["errorCode"] == 0, gone
        wait_until("node %d does not vote" % node, lambda n=node: n not in voters()[1] and voters()[0] != n)
        cluster.create("without-%d" % node, 1)
        back = {"name": "CONTROLLER", "host": cluster.address[node][0], "port": cluster.controller_address[node][1]}

        def added(n=node, at=back):
            answer = cluster.call("AddRaftVoter", 1, clusterId=None, voterId=n, voterDirectoryId=before[n], listeners=[at], timeoutMs=5000)
            assert answer["errorCode"] in (0, REQUEST_TIMED_OUT, DUPLICATE_VOTER), answer  # it has to follow first
            return answer["errorCode"] != REQUEST_TIMED_OUT
        wait_until("node %d votes again" % node, added)
        assert voters()[1] == before, voters()
    return None


# ---- Kafka's command line tools ----

def script(cluster, name, node=1):
    """scripts/<name>.txt through kafka-cli/, compared with golden/<name>.txt."""
    client = Client(ROOT, "kafka-cli")
    problem = client.setup()
    assert not problem, problem
    environment = {**client.environment(), "SCRIPTS": HERE, "PREFIX": "cli-", "BROKER": cluster.kind, "BOOTSTRAP": cluster.nodes[node].bootstrap}
    done = subprocess.run([sys.executable, "cli.py", name], cwd=client.folder, env=environment, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True)
    assert done.returncode == 0, done.stdout


def tools(cluster):
    """topics, reassign, leader-election: with all nodes, without one, and after its return."""
    script(cluster, "describe")
    cluster.create("cli-pair", assignment={0: [1, 2]})
    cluster.kill(3)
    wait_until("node 3 counts as gone", lambda: not any(3 in row.isr for row in cluster.partitions("cli-t").values()))
    # The tool refuses to move a replica to a dead node, the controller does not: the move waits for the node.
    move = [{"name": "cli-pair", "partitions": [{"partitionIndex": 0, "replicas": [1, 3]}]}]
    answer = cluster.call("AlterPartitionReassignments", 0, topics=move, timeoutMs=20000)
    assert answer["responses"][0]["partitions"][0]["errorCode"] == 0, answer
    script(cluster, "node-down")
    cluster.start()
    cluster.wait_in_sync("cli-t")
    script(cluster, "node-back")


def kask_cluster(cluster):
    """`kask cluster` empties a node of its leaders, and spreads them again."""
    def kask(*args):
        done = subprocess.run([os.path.join(ROOT, "build", "kask"), "cluster", *args, "-b", cluster.nodes[1].bootstrap], capture_output=True,
                              text=True, timeout=120)
        assert done.returncode == 0, done.stdout + done.stderr

    def leaders():
        return {row.leader for topic in cluster.topics() for row in cluster.partitions(topic).values()}
    cluster.create("drained", 6)
    kask("drain", "2")
    wait_until("1 and 3 lead", lambda: leaders() == {1, 3}, 10)
    kask("rebalance")
    wait_until("all lead", lambda: leaders() == {1, 2, 3}, 10)


def quorum_tool(cluster):
    script(cluster, "quorum")


ALL = [metadata, placement, any_bootstrap, admin_anywhere, not_leader, nearest_replica, leader_epochs, too_few_replicas, coordinator_dies, consumer_group_moves, controllers_come_and_go, tools, kask_cluster, quorum_tool]
