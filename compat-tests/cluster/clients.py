"""The load of the fault tests: real clients that write histories (history.py says how) while nodes die under them.

librdkafka in this process: idempotent producers with acks=all that never give up, a consumer that is assigned every partition, and
the members of a group; and one that only knows the protocol. In processes of their own Apache Kafka's client (JavaClient.java) and
franz-go (../franz-go/cluster): a producer and a consumer alike. Needs confluent-kafka. Complaints are what a client told its application though it should have dealt with it.
"""
import os
import random
import subprocess
import threading
import time

import confluent_kafka as ck

from raw import batch, record  # bad-input/: record batches

PROGRAMS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "build", "cluster-clients")
JAVA = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xmx128m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
        "-cp", "%s:%s/*" % (PROGRAMS, os.environ["KAFKA_LIBS"]), "JavaClient"]
FRANZ = [os.path.join(PROGRAMS, "program")]
CLIENT = {"reconnect.backoff.ms": 50, "reconnect.backoff.max.ms": 500, "socket.timeout.ms": 10000, "log_level": 0,
          "topic.metadata.refresh.interval.ms": 5000}
CATCH_UP_SECONDS = 60
UNKNOWN_SERVER_ERROR, IN_DOUBT = -1, -1000


def now_ms():
    return int(time.time() * 1000)


class Client(threading.Thread):
    """Writes <name>.history; its thread alone speaks to librdkafka."""

    def __init__(self, load, name):
        super().__init__(daemon=True, name=name)
        self.load = load
        self.ending = threading.Event()
        self.history = open(os.path.join(load.directory, name + ".history"), "w")  # pylint: disable=consider-using-with

    def note(self, event, topic, partition, *words):
        self.history.write("%s %d %s-%d %s\n" % (event, now_ms(), topic, partition, " ".join(map(str, words))))

    def complain(self, text):
        self.load.complaints.append("%s: %s" % (self.name, text))


class Writer(Client):
    """An idempotent producer that sends numbered values at a steady rate."""

    def __init__(self, load, name, rate):
        super().__init__(load, name)
        self.rate, self.dice = rate, random.Random(name)
        self.producer = ck.Producer({**CLIENT, "bootstrap.servers": load.bootstrap, "enable.idempotence": True, "acks": "all",
                                     "message.timeout.ms": 0, "linger.ms": 5, "error_cb": self.error})

    def error(self, error):
        if error.fatal():
            self.complain("fatal: %s" % error)

    def delivered(self, error, message):
        value = message.value().split(b" ", 1)[0].decode()
        if error:
            self.note("fail", message.topic(), message.partition(), value, error.code())
            self.complain("%s was given up: %s" % (value, error))
        else:
            self.note("ack", message.topic(), message.partition(), value, message.offset())

    def run(self):
        began, number = time.monotonic(), 0
        while not self.ending.is_set():
            if number > (time.monotonic() - began) * self.rate:
                self.producer.poll(1 / self.rate)
                continue
            partition, value = self.dice.randrange(self.load.partitions), "%s:%d" % (self.name, number)
            self.note("send", self.load.topic, partition, value)
            self.producer.produce(self.load.topic, value.encode() + b" " + self.dice.randbytes(self.dice.randrange(600)),
                                  partition=partition, on_delivery=self.delivered)
            self.producer.poll(0)
            number += 1
        left = self.producer.flush(CATCH_UP_SECONDS)
        if left:
            self.complain("stuck: %d values were never answered" % left)


class Once(Client):
    """No client at all: one record a request to whoever leads, and the answer taken as it is, without another try. It sees what
    the others hide, and holds the cluster to each error's word (history.CERTAIN)."""

    def __init__(self, load, name):
        super().__init__(load, name)
        self.conns = {}  # partition -> a connection to its leader

    def ask(self, partition, value):
        """-> error code or IN_DOUBT, offset"""
        rows = [{"index": partition, "records": batch([record(0, value.encode())])}]
        try:
            if partition not in self.conns:
                leader = self.load.cluster.partitions(self.load.topic)[partition].leader
                self.conns[partition] = self.load.cluster.conn(leader)
                self.conns[partition].socket.settimeout(5)
            answer = self.conns[partition].call("Produce", 9, acks=-1, timeoutMs=3000, topicData=[{"name": self.load.topic, "partitionData": rows}])
        except (OSError, EOFError, KeyError):
            self.conns.pop(partition, None)
            return IN_DOUBT, -1
        row = answer["responses"][0]["partitionResponses"][0]
        if row["errorCode"]:
            self.conns.pop(partition).socket.close()
        return row["errorCode"], row["baseOffset"]

    def run(self):
        number = 0
        while not self.ending.wait(0.02):
            partition, value = number % self.load.partitions, "%s:%d" % (self.name, number)
            self.note("send", self.load.topic, partition, value)
            code, offset = self.ask(partition, value)
            if code == 0:
                self.note("ack", self.load.topic, partition, value, offset)
            else:
                self.note("fail", self.load.topic, partition, value, code)
            if code == UNKNOWN_SERVER_ERROR:
                self.complain("%s: UNKNOWN_SERVER_ERROR, which Kafka's client takes for the end" % value)
            number += 1


class Reader(Client):
    """A consumer that is assigned all partitions from their beginning, and reads on until it is told the ends."""

    def __init__(self, load, name):
        super().__init__(load, name)
        self.ends = None  # {partition: offset}, when the writers have ended
        self.consumer = ck.Consumer({**CLIENT, "bootstrap.servers": load.bootstrap, "group.id": name, "enable.auto.commit": False,
                                     "auto.offset.reset": "error", "fetch.wait.max.ms": 100})

    def begin(self):
        self.consumer.assign([ck.TopicPartition(self.load.topic, p, 0) for p in range(self.load.partitions)])
        for p in range(self.load.partitions):
            self.note("from", self.load.topic, p, 0)

    def at_end(self):
        if self.ends is None:
            return False
        rows = self.consumer.position([ck.TopicPartition(self.load.topic, p) for p in self.ends])
        return all(row.offset >= self.ends[row.partition] or self.ends[row.partition] == 0 for row in rows)

    def take(self, messages):
        for message in messages:
            if message.error() is None:
                value = message.value().split(b" ", 1)[0].decode()
                self.note("read", message.topic(), message.partition(), message.offset(), value)
            elif not message.error().retriable() and message.error().code() >= 0:
                self.complain("read: %s" % message.error())

    def run(self):
        self.begin()
        deadline = None
        while not self.at_end():
            self.take(self.consumer.consume(500, 0.1))
            if self.ending.is_set():
                deadline = deadline or time.monotonic() + CATCH_UP_SECONDS
                if time.monotonic() > deadline:
                    at = self.consumer.position([ck.TopicPartition(self.load.topic, p) for p in range(self.load.partitions)])
                    self.complain("stuck at %s, the ends are %s" % ({row.partition: row.offset for row in at}, self.ends))
                    break
        self.consumer.close()


class Member(Reader):
    """A group member, which commits what it has read. The group as a whole reads to the end."""

    def __init__(self, load, name):
        super().__init__(load, name)
        self.consumer.close()
        self.mine = set()
        self.consumer = ck.Consumer({**CLIENT, "bootstrap.servers": load.bootstrap, "group.id": load.topic + "-group",
                                     "enable.auto.commit": False, "auto.offset.reset": "earliest", "session.timeout.ms": 6000,
                                     "heartbeat.interval.ms": 500, "fetch.wait.max.ms": 100})

    def assigned(self, _, rows):
        self.mine = {row.partition for row in rows}
        for row in rows:
            self.note("from", row.topic, row.partition, -1)

    def lost(self, _, rows):
        self.mine -= {row.partition for row in rows}

    def begin(self):
        self.consumer.subscribe([self.load.topic], on_assign=self.assigned, on_revoke=self.lost, on_lost=self.lost)

    def at_end(self):
        """What the whole group has committed."""
        if self.ends is None:
            return False
        try:
            rows = self.consumer.committed([ck.TopicPartition(self.load.topic, p) for p in self.ends], timeout=5)
        except ck.KafkaException:
            return False
        return all(row.offset >= self.ends[row.partition] or self.ends[row.partition] == 0 for row in rows)

    def take(self, messages):
        super().take(messages)
        if any(m.error() is None for m in messages):
            try:
                self.consumer.commit(asynchronous=False)
            except ck.KafkaException:
                pass  # in doubt: it is read again


class Load:
    """All of them on one topic. finish() ends the writers, then lets every reader read to the end. growing: a topic whose number of
    partitions is one of the things that are probed for linearizability; without it none is."""

    def __init__(self, cluster, topic, partitions, directory, growing=None, rate=100):
        self.cluster, self.topic, self.partitions, self.directory = cluster, topic, partitions, directory
        self.bootstrap = bootstrap = cluster.bootstrap
        self.complaints, self.judged = [], 0
        os.makedirs(directory, exist_ok=True)
        self.writers = [Writer(self, "rdkafka-1", rate), Writer(self, "rdkafka-2", rate), Once(self, "once")]
        self.readers = [Reader(self, "reader"), Member(self, "member-1"), Member(self, "member-2")]
        arguments = [bootstrap, topic, str(partitions)]
        self.others = {name: subprocess.Popen([*command, *arguments, os.path.join(directory, name), str(rate), *more], stdin=subprocess.PIPE,
                                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
                       for name, command, more in (("java", JAVA, []), ("franz", FRANZ, [growing] if growing else []))}
        for client in self.writers + self.readers:
            client.start()
        for name, process in self.others.items():
            line = process.stdout.readline()
            assert line == "ready\n", "%s does not start: %s%s" % (name, line, process.communicate()[0])

    def finish(self):
        """What the clients complain of; the histories are whole then."""
        for client in self.writers:
            client.ending.set()
        for client in self.writers:
            client.join()
        for process in self.others.values():
            process.stdin.write("finish\n")
            process.stdin.flush()
        for name, process in self.others.items():
            out, _ = process.communicate(timeout=3 * CATCH_UP_SECONDS)
            for line in out.splitlines():
                if line.startswith("judged "):
                    self.judged = int(line.split()[1])
                else:
                    self.complaints.append("%s: %s" % (name, line))
        ends = self.ends()
        for client in self.readers:
            client.ends = ends
            client.ending.set()
        for client in self.readers:
            client.join()
        for client in self.writers + self.readers:
            client.history.close()
        return self.complaints

    def ends(self):
        consumer = ck.Consumer({**CLIENT, "bootstrap.servers": self.bootstrap, "group.id": "ends"})
        try:
            return {p: consumer.get_watermark_offsets(ck.TopicPartition(self.topic, p), timeout=CATCH_UP_SECONDS)[1]
                    for p in range(self.partitions)}
        finally:
            consumer.close()

    def close(self):
        """However a test ended."""
        for process in self.others.values():
            if process.poll() is None:
                process.kill()
        for client in self.writers + self.readers:
            client.ending.set()
