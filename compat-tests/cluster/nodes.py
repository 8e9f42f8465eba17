"""A cluster as one object: start, stop, kill, pause, restart, wipe a node; who leads what. Of kask nodes or of Apache Kafka's.

Each node is a `harness.broker` with the same keys but for its id, its listeners, its rack and its directory; node 1's trace is
`<directory>/1/server.log`, its data `<directory>/1/data`. Ids begin with 1.
"""
import collections
import concurrent.futures
import os
import shutil
import signal
import time

import confluent_kafka as ck

from harness.broker import HOST, Kafka, Kask, free_port
from machines import Machine
from wire import Conn  # raw-groups/

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
WAIT_SECONDS = 60
NOT_YET = (OSError, EOFError, ck.KafkaException)
KEYS = {
    "default.replication.factor": "3",
    "min.insync.replicas": "2",
    "offsets.topic.replication.factor": "3",
    "offsets.topic.segment.bytes": "1048576",
    "transaction.state.log.replication.factor": "3",
    "transaction.state.log.min.isr": "2",
    "share.coordinator.state.topic.replication.factor": "3",
    "share.coordinator.state.topic.min.isr": "2",
    "inter.broker.listener.name": "PLAINTEXT",
    "controller.listener.names": "CONTROLLER",
    "process.roles": "broker,controller",
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
    "auto.create.topics.enable": "false",
    "auto.leader.rebalance.enable": "false",  # leaders move when a test says so
    # A follower that is cut off from its leader only is found by its lag: half a minute by default.
    "replica.lag.time.max.ms": "5000",
}
Partition = collections.namedtuple("Partition", "leader epoch replicas isr")


def wait_until(claim, condition, seconds=WAIT_SECONDS):
    """The first true value of condition(); what a node on its way answers (NOT_YET) counts as false."""
    deadline = time.monotonic() + seconds
    last = None
    while time.monotonic() < deadline:
        try:
            last = condition()
            if last:
                return last
        except NOT_YET as problem:
            last = problem
        time.sleep(0.05)
    raise AssertionError("not within %d s: %s (last: %r)" % (seconds, claim, last))


class LeanKafka(Kafka):
    """Three of them on one small machine."""

    heap = "400m"

    def command(self):
        return ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"] + super().command()[1:]


class Cluster:
    """`count` nodes; `network` (network.py) gives each a host of its own, without it they share HOST."""

    def __init__(self, kind, directory, count=3, keys=None, network=None):
        self.kind, self.network, self.directory = kind, network, directory
        ids = range(1, count + 1)
        if network:
            self.address = {i: (network.host(i), 9092) for i in ids}
            self.controller_address = {i: (network.host(i), 9093) for i in ids}
        else:
            ports = set()
            while len(ports) < 2 * count:
                ports.add(free_port())
            self.address = {i: (HOST, ports.pop()) for i in ids}
            self.controller_address = {i: (HOST, ports.pop()) for i in ids}
        voters = ",".join("%d@%s:%d" % (i, *self.controller_address[i]) for i in ids)

        def node(i):
            mine = {**KEYS, "node.id": str(i), "broker.rack": "rack-%d" % (i // 2), "controller.quorum.voters": voters,
                    "listeners": "PLAINTEXT://%s:%d,CONTROLLER://%s:%d" % (*self.address[i], *self.controller_address[i]), **(keys or {})}
            place = os.path.join(directory, str(i))
            made = (LeanKafka(os.environ["KAFKA_LIBS"], place, overrides=mine, address=self.address[i]) if kind == "kafka"
                    else Kask(ROOT, place, overrides=mine, address=self.address[i]))
            made.prefix = network.prefix(i) if network else []
            return made

        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.nodes = dict(zip(ids, pool.map(node, ids)))
        self.down, self.paused, self.complaints = set(ids), set(), []
        self.machines = {}

    def build_machines(self):
        """Before the first start: each node gets a disk and a clock of its own (machines.py)."""
        Machine.prepare(self.directory)
        for i, node in self.nodes.items():
            self.machines[i] = Machine(node)
            self.wipe(i)

    @property
    def bootstrap(self):
        return ",".join(node.bootstrap for node in self.nodes.values())

    # ---- life and death ----

    def start(self, *ids):
        """Those nodes, or all that are down; returns when every node that is up knows every other."""
        for i in ids or sorted(self.down):
            self.nodes[i].launch()
            self.down.discard(i)
        self.wait_registered()

    def wait_registered(self):
        up = self.up()
        for i in up:
            self.nodes[i].wait_ready(len(up))

    def up(self):
        """Ids of the nodes that run and are not paused."""
        return [i for i in self.nodes if i not in self.down and i not in self.paused]

    def kill(self, i):
        """kill -9"""
        self.check_alive()
        self.nodes[i].kill9()
        self.down.add(i)
        self.paused.discard(i)

    def stop(self, *ids):
        """SIGTERM for those nodes one after the other, or for all at once; what does not end well is a complaint."""
        every = [i for i in ids or list(self.nodes) if i not in self.down]
        self.resume(*[i for i in every if i in self.paused])
        with concurrent.futures.ThreadPoolExecutor() as pool:
            for i, problem in zip(every, pool.map(lambda i: self.nodes[i].stop(), every)):
                self.down.add(i)
                if problem:
                    self.complaints.append("node %d %s" % (i, problem))

    def pause(self, i):
        self.nodes[i].process.send_signal(signal.SIGSTOP)
        self.paused.add(i)

    def resume(self, *ids):
        for i in ids or list(self.paused):
            self.nodes[i].process.send_signal(signal.SIGCONT)
            self.paused.discard(i)

    def wipe(self, i):
        """A new, empty disk for a node that is down."""
        assert i in self.down, i
        node = self.nodes[i]
        for directory in (node.data, node.data + ".kask-index"):
            shutil.rmtree(directory, ignore_errors=True)
        if self.kind == "kafka":
            node.format()

    def renew(self, name):
        """All nodes begin anew, without data; what they leave is kept as <directory>.<name>."""
        self.close()
        self.paused = set()
        if self.network:
            self.network.heal()
        shutil.copytree(self.directory, "%s.%s" % (self.directory, name), dirs_exist_ok=True)
        for i, node in self.nodes.items():
            self.wipe(i)
            os.remove(node.trace)
        self.start()

    def check_alive(self):
        """Notes the nodes that ended though nobody ended them, and starts them again."""
        for i, node in self.nodes.items():
            if i not in self.down and node.process.poll() is not None:
                self.complaints.append("node %d ended by itself with %d: %s" % (i, node.process.returncode, node.tail(8)))
                node.launch()

    def close(self):
        """However a test ended: nothing is left running."""
        for i, node in self.nodes.items():
            if node.process and node.process.poll() is None:
                node.kill9()
            self.down.add(i)

    # ---- questions ----

    def conn(self, i=None):
        """A connection that asks in any version; to node i, or to any that is up."""
        if i is not None:
            return Conn(self.nodes[i].bootstrap, "cluster-test")
        for i in self.up():
            try:
                return Conn(self.nodes[i].bootstrap, "cluster-test")
            except OSError:
                continue
        raise ConnectionError("no node answers")

    def call(self, api, version, node=None, **fields):
        conn = self.conn(node)
        try:
            return conn.call(api, version, **fields)
        finally:
            conn.socket.close()

    def partitions(self, topic, node=None):
        """{number: Partition}, as that node (or any) sees it."""
        found = self.call("Metadata", 12, node, topics=[{"topicId": bytes(16), "name": topic}])["topics"][0]
        return {p["partitionIndex"]: Partition(p["leaderId"], p["leaderEpoch"], p["replicaNodes"], sorted(p["isrNodes"]))
                for p in found["partitions"]}

    def topics(self):
        """Names, without Kafka's own."""
        return [t["name"] for t in self.call("Metadata", 12, topics=None)["topics"] if not t["isInternal"]]

    def end(self, topic, partition):
        """The high watermark, as its leader says."""
        asked = [{"name": topic, "partitions": [{"partitionIndex": partition, "timestamp": -1}]}]

        def answered():
            answer = self.call("ListOffsets", 6, self.leader(topic, partition), replicaId=-1, topics=asked)
            row = answer["topics"][0]["partitions"][0]
            return row["errorCode"] == 0 and row
        return wait_until("the leader of %s-%d knows its end" % (topic, partition), answered)["offset"]

    def leader(self, topic, partition=0):
        """Id of the node that leads it; waits until one does."""
        def known():
            row = self.partitions(topic).get(partition)
            return row and row.leader > 0 and row.leader in self.up() and row
        return wait_until("%s-%d has a leader" % (topic, partition), known).leader

    def controller(self):
        """Id of the active controller."""
        def known():
            answer = self.call("DescribeQuorum", 1, topics=[{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}])
            row = answer["topics"][0]["partitions"][0] if answer["topics"] else {"errorCode": -1}
            return row["errorCode"] == 0 and row["leaderId"] in self.up() and row["leaderId"]
        return wait_until("there is an active controller", known)

    def controller_time(self):
        """Its time of day, in seconds."""
        answer = self.call("DescribeQuorum", 1, topics=[{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}])
        return max((voter["lastCaughtUpTimestamp"] for t in answer["topics"] for voter in t["partitions"][0]["currentVoters"]), default=0) / 1000

    def create(self, topic, partitions=2, replicas=3, assignment=None, **configs):
        """assignment: {partition: [node]} instead of the two numbers. Returns when each partition has a leader and all its replicas in sync."""
        rows = [{"partitionIndex": p, "brokerIds": nodes} for p, nodes in (assignment or {}).items()]
        wanted = {"name": topic, "numPartitions": -1 if rows else partitions, "replicationFactor": -1 if rows else replicas,
                  "assignments": rows, "configs": [{"name": k.replace("_", "."), "value": str(v)} for k, v in configs.items()]}
        answer = self.call("CreateTopics", 7, topics=[wanted], timeoutMs=30000)["topics"][0]
        assert answer["errorCode"] == 0, answer
        self.wait_in_sync(topic)

    def wait_whole(self):
        """Until all topics are in sync, Kafka's own too."""
        for topic in self.call("Metadata", 12, topics=None)["topics"]:
            self.wait_in_sync(topic["name"])

    def wait_in_sync(self, topic, seconds=WAIT_SECONDS):
        """Until every node that is up names a leader for each partition, and all replicas are in sync."""
        def whole():
            for i in self.up():
                rows = self.partitions(topic, i)
                if not rows or any(p.leader < 0 or p.isr != sorted(p.replicas) for p in rows.values()):
                    return False
            return True
        wait_until("all replicas of %s are in sync" % topic, whole, seconds)
