"""`make bench-cluster`: three nodes of one kind that the rows see as one broker. What they use is added up.

The nodes share this machine, so that throughput is what its cores have left for three brokers and the client; CPU per GB, times of
failover and of starts say more.
"""
import os
import shlex
import threading
import time

import rows_groups
import rows_move
import rows_partitions
from brokers import BenchError, Broker, Kafka, KafkaFsync, Kask, KaskFsync, call, connect, create_topic, leaders
from rows import F, K, P, Row, io_figures, latency, produce, start

NODES = 3
# Kafka's keys, the same for both.
KEYS = """\
process.roles=broker,controller
node.id={id}
controller.quorum.voters={voters}
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}
default.replication.factor=3
min.insync.replicas=2
offsets.topic.replication.factor=3
group.initial.rebalance.delay.ms=0
"""


class Cluster(Broker):
    """`node`: the class of its nodes, which gives it its name; `source`: the binary, or the folder with the jars."""

    def __init__(self, node, work, port, source):
        self.name, self.durability = node.name, node.durability
        super().__init__(work, port)
        ports = [port + 2 * i for i in range(NODES)]
        voters = ",".join(f"{i + 1}@127.0.0.1:{p + 1}" for i, p in enumerate(ports))
        self.nodes = []
        for i, p in enumerate(ports):
            each = node(os.path.join(self.work, str(i + 1)), p, source)
            keys = KEYS.format(id=i + 1, voters=voters, port=p, controller_port=p + 1)
            if isinstance(each, Kafka):
                each.more_properties = node.more_properties + keys
                each.format_options = []
                each.heap = "512M"
            else:
                each.overrides = [*node.overrides, *keys.split()]
            self.nodes.append(each)

    def prepare(self):
        for node in self.nodes:
            node.prepare()

    def argv(self):
        """All of them under one process, which ends when they did and ends them when it is told to."""
        lines = ["trap 'kill $pids; wait' TERM", "pids="]
        for node in self.nodes:
            lines += [f"setpriv --pdeathsig KILL {shlex.join(node.argv())} & pids=\"$pids $!\""]
        return ["/bin/sh", "-c", "\n".join(lines + ["wait"])]

    def start(self, limit=60):
        for node in self.nodes:
            node.launch()
        self.wait_whole(limit)

    def wait_whole(self, limit=60):
        """Until every node names all of them."""
        deadline = time.monotonic() + limit
        for node in self.nodes:
            while True:
                try:
                    with connect(node.address) as s:
                        # Metadata v1 for no topic begins with the number of brokers.
                        if call(s, 3, 1, bytes(4))[:4] == NODES.to_bytes(4, "big"):
                            break
                except OSError:
                    pass
                if not node.alive() or time.monotonic() > deadline:
                    raise BenchError(f"{self.name}: no cluster after {limit} s: {node.log_tail()}")
                time.sleep(0.02)

    def restart(self, node):
        """One that was killed."""
        if node.alive():
            node.process.kill()
        node.process.wait()
        node.launch()
        self.wait_whole()

    def alive(self):
        return all(node.alive() for node in self.nodes)

    def stop(self, limit=30):
        for node in self.nodes:
            if node.alive():
                node.process.terminate()
        for node in self.nodes:
            node.stop(limit)

    def remove(self):
        for node in self.nodes:
            node.remove()

    def sample(self):
        every = [s for s in (node.sample() for node in self.nodes if node.alive()) if "rss_mib" in s]  # one may just have been killed
        return {**{key: sum(s[key] for s in every) for key in every[0]}, "at": every[-1]["at"]}

    def reset_peak(self):
        for node in self.nodes:
            node.reset_peak()


def failover(ctx, broker):
    """The leader of a busy partition is killed; ret: the longest wait for an acknowledgement of all messages, which were due a
    millisecond apart: that of the first one that the next leader took."""
    topic = ctx.topic("failover")
    create_topic(broker.address, topic, 1)
    victims = []

    def kill():
        with connect(broker.address) as s:
            victims.append(broker.nodes[leaders(s, topic)[0] - 1])
        victims[0].process.kill()

    timer = threading.Timer(2, kill)
    result, _ = ctx.load(broker, "latency", "-t", topic, "-p", 1, "-s", 100, "-a", "all", "-r", 1000, "-w", 1, "-d", 5, begun=timer.start)
    timer.join()
    broker.restart(victims[0])
    return {"ack_ms": result["ack"]["max_ms"], "e2e_ms": result["e2e"]["max_ms"]}


def rows():
    """Those of `make bench-cluster`, with the targets of a cluster."""
    rate, cpu, both = (">=", 1.3), ("<=", 1 / 3), (P, F)
    return [
        Row("produce100", "librdkafka, 100 B, 6 partitions, 3 replicas, acks=all", (K, *both), produce("produce100", 100, "all"),
            io_figures(cpu, rate, rate)),
        Row("produce1k", "the same with 1 KiB", (K, *both), produce("produce1k", 1024, "all"), io_figures(cpu, rate, rate)),
        Row("latency1000", "open loop, librdkafka, 1,000 msg/s of 100 B, linger 0, 3 replicas, acks=all", (K, *both), latency(1000),
            [(f"{way}_{q}_ms", f"{label} {q}, ms", "", {m: cpu for m in both} if (way, q) == ("ack", "p99") else {})
             for way, label in (("ack", "produce-to-ack"), ("e2e", "end-to-end")) for q in ("p50", "p99")]),
        Row("failover", "kill -9 of the leader at 1,000 msg/s to the next acknowledged produce", (K, *both), failover,
            [("ack_ms", "to the next acknowledgement, ms", "", {m: ("abs<=", 1000) for m in both}),
             ("e2e_ms", "to the next message consumed, ms", "", {})]),
        Row("groups5000", "5,000 groups with a member and an offset each, at rest", (K, *both), rows_groups.idle(5000), rows_groups.IDLE_FIGURES),
        Row("groupsfail", "5,000 such groups lose their coordinator to kill -9", (K, *both), rows_groups.failover(5000),
            rows_groups.FAILOVER_FIGURES),
        Row("move", "partitions of 1 KiB messages move from one node to another, beside 1,000 msg/s to another topic", (K, *both),
            rows_move.run, rows_move.FIGURES),
        Row("partitions5000", "5,000 partitions with 3 replicas: at rest, and when their leader is killed with -9", (K, *both),
            rows_partitions.rest_and_fail(5000), rows_partitions.FIGURES, stopped=True),
        Row("start", "three nodes with empty directories, exec to first accepted produce", (K, *both), start(0),
            [("metadata_ms", "topic has a leader, ms", "", {}),
             ("produce_ms", "first accepted produce, ms", "", {m: ("abs<=", 1000) for m in both})], stopped=True, repeat=3),
    ]


def make(mode, work, port, kask, libs):
    kinds = {"kafka": (Kafka, libs), "kafka-fsync": (KafkaFsync, libs), "kask": (Kask, kask), "kask-fsync": (KaskFsync, kask)}
    node, source = kinds[mode]
    return Cluster(node, os.path.join(work, "cluster"), port, source)
