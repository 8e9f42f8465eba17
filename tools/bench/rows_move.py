"""The row about reassignment: how fast partitions move between nodes, and what a producer on another topic notices of it."""
import glob
import os
import struct
import threading
import time

from brokers import BenchError, call, connect, create_topic

PARTITIONS = 6
BYTES = 200_000_000
STAYS, TURNS = 1, (2, 3)  # node ids: the first replica stays where it is, the other one goes back and forth


def replicas_are(s, topic, nodes):
    """AlterPartitionReassignments v0; all lengths are below 127, so that each is one byte."""
    ids = struct.pack(f">B{len(nodes)}i", len(nodes) + 1, *nodes)
    partitions = b"".join(struct.pack(">i", p) + ids + b"\0" for p in range(PARTITIONS))
    name = bytes([len(topic) + 1]) + topic.encode()
    answer = call(s, 45, 0, b"\0" + struct.pack(">i", 60000) + b"\2" + name + bytes([PARTITIONS + 1]) + partitions + b"\0\0")
    errors = answer[8 + 1 + len(name) + 1:]  # tags, throttle time, error, message; topics, name, partitions
    if answer[5:7] != b"\0\0" or any(errors[8 * p + 4:8 * p + 6] != b"\0\0" for p in range(PARTITIONS)):
        raise BenchError(f"AlterPartitionReassignments: {answer!r}")


def under_way(s):
    """ListPartitionReassignments v0"""
    answer = call(s, 46, 0, b"\0" + struct.pack(">i", 60000) + b"\0\0")
    if answer[5:8] != b"\0\0\0":
        raise BenchError(f"ListPartitionReassignments: {answer!r}")
    return answer[8] > 1


def stored(node, topic):
    return sum(os.path.getsize(f) for f in glob.glob(os.path.join(node.data, topic + "-*", "*.log")))


def move(s, topic, to, limit=120):
    """Returns how many seconds it took."""
    began = time.monotonic()
    replicas_are(s, topic, (STAYS, to))
    while under_way(s):
        if time.monotonic() - began > limit:
            raise BenchError(f"{topic} is not on node {to} after {limit} s")
        time.sleep(0.01)
    return time.monotonic() - began


def wait_empty(node, topic, limit=120):
    """A node that still has its copy of before would have nothing to fetch."""
    began = time.monotonic()
    while time.monotonic() - began < limit:
        try:
            if stored(node, topic) == 0:
                return
        except FileNotFoundError:  # they are going
            pass
        time.sleep(0.01)
    raise BenchError(f"{topic} is still on a node that it left {limit} s ago")


def run(ctx, cluster):
    topic, hot = ctx.topic("moved"), ctx.topic("hot")
    create_topic(cluster.address, topic, PARTITIONS, nodes=(STAYS, TURNS[0]))
    create_topic(cluster.address, hot, 1)
    ctx.load(cluster, "produce_rdkafka", "-t", topic, "-s", 1024, "-a", "all", "-d", 60, "-m", BYTES // 1024)
    os.sync()
    args = ("latency", "-t", hot, "-p", 1, "-s", 100, "-a", "all", "-r", 1000, "-w", 1, "-d", ctx.seconds)
    alone, _ = ctx.load(cluster, *args)
    done, times, faults = threading.Event(), [], []

    def back_and_forth():
        """As long as the producer runs, and once at least."""
        try:
            with connect(cluster.address) as s:
                while not times or not done.is_set():
                    to = TURNS[(len(times) + 1) % 2]
                    wait_empty(cluster.nodes[to - 1], topic)
                    times.append(move(s, topic, to))
                    if stored(cluster.nodes[to - 1], topic) < BYTES:
                        raise BenchError(f"node {to} has {stored(cluster.nodes[to - 1], topic)} bytes")
        except (BenchError, OSError) as e:
            faults.append(e)

    thread = threading.Thread(target=back_and_forth)
    try:
        during, _ = ctx.load(cluster, *args, begun=thread.start)
    finally:
        done.set()
        if thread.ident:
            thread.join()
    if faults:
        raise faults[0]
    return {"mb_per_s": len(times) * BYTES / 1e6 / sum(times), "alone_p99_ms": alone["ack"]["p99_ms"],
            "during_p99_ms": during["ack"]["p99_ms"], "during_max_ms": during["ack"]["max_ms"]}


FIGURES = [("mb_per_s", "MB/s moved", "", {}), ("alone_p99_ms", "produce-to-ack p99 without, ms", "", {}),
           ("during_p99_ms", "p99 with, ms", "", {}), ("during_max_ms", "worst with, ms", "", {})]
