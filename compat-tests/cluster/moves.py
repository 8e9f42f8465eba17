"""Replicas on their way: to another node at a set rate, and to another of a node's log.dirs."""
import os
import random
import time

from basics import write
from nodes import wait_until

TOPIC, BROKER, SET, DELETE = 2, 4, 0, 1
MESSAGES, MESSAGE_BYTES, SLOWLY = 300, 100_000, 200_000


def configure(cluster, kind, name, key, value):
    row = {"name": key, "configOperation": DELETE if value is None else SET, "value": value}
    answer = cluster.call("IncrementalAlterConfigs", 1, int(name) if kind == BROKER else None,
                          resources=[{"resourceType": kind, "resourceName": name, "configs": [row]}])
    assert answer["responses"][0]["errorCode"] == 0, answer


def places(cluster, node, topic):
    """{(partition, is it a copy on its way): (directory, bytes)}"""
    results = cluster.call("DescribeLogDirs", 2, node, topics=None)["results"]
    return {(p["partitionIndex"], p["isFutureKey"]): (d["logDir"], p["partitionSize"])
            for d in results for t in d["topics"] if t["name"] == topic for p in t["partitions"]}


def throttled_reassignment(cluster):
    """Either side's rate holds a new replica back, and no replica that is in sync; a higher one counts at once."""
    for side, node in (("leader", "1"), ("follower", "3")):
        topic, rate = "throttled-" + side, side + ".replication.throttled.rate"
        cluster.create(topic, assignment={0: [1, 2]})
        configure(cluster, TOPIC, topic, side + ".replication.throttled.replicas", "7:2,0:" + node)
        configure(cluster, BROKER, node, rate, str(SLOWLY))
        write(cluster.bootstrap, topic, ["x" * MESSAGE_BYTES] * MESSAGES)
        cluster.call("AlterPartitionReassignments", 0, timeoutMs=20000,
                     topics=[{"name": topic, "partitions": [{"partitionIndex": 0, "replicas": [1, 2, 3]}]}])
        time.sleep(2)
        _, got = places(cluster, 3, topic).get((0, False), (None, 0))
        assert got < MESSAGES * MESSAGE_BYTES / 2, "%d bytes in 2 s, with a %s of %d" % (got, rate, SLOWLY)
        configure(cluster, BROKER, node, rate, str(100 * SLOWLY))
        cluster.wait_in_sync(topic, 30)
        configure(cluster, BROKER, node, rate, None)


def two_directories(node):
    """Before its start."""
    node.keys["log.dirs"] = "%s,%s.2" % (node.data, node.data)


def move(cluster, i, topic, directory):
    """All of the topic's partitions. -> whether they are there"""
    cluster.call("AlterReplicaLogDirs", 2, i, dirs=[{"path": directory, "topics": [{"name": topic, "partitions": list(cluster.partitions(topic))}]}])
    return {where for where, _ in places(cluster, i, topic).values()} == {directory}


def log_dirs(cluster, topic):
    """A fault (faults.py): leaders, followers and coordinators change their directories, and nodes are killed at it. With only one of its
    two a node doesn't start."""
    wait_until("there are coordinators", lambda: cluster.partitions("__consumer_offsets"))
    for i, node in cluster.nodes.items():
        move(cluster, i, topic, node.data)
        time.sleep(random.uniform(0, 0.03))
        cluster.kill(i)
        cluster.start(i)
        for each in (topic, "__consumer_offsets"):
            wait_until("%s is in node %d's second directory" % (each, i), lambda i=i, t=each, n=node: move(cluster, i, t, n.data + ".2"))
        assert not os.path.exists(os.path.join(node.data, topic + "-0"))
    node = cluster.nodes[1]
    cluster.kill(1)
    for lost in (node.data, node.data + ".2"):
        os.rename(lost, lost + ".away")
        node.launch()
        assert node.process.wait(30) == 1 and "empty all of" in node.tail(3), node.tail()
        os.rename(lost, lost + ".empty")
        os.rename(lost + ".away", lost)
    cluster.start(1)
