"""A cluster with thousands of partitions, each a raft group in kask: what they cost at rest, and when a node dies."""
import struct
import time

from brokers import BenchError, call, connect, create_topic, leaders, used

SETTLE_SECONDS, IDLE_SECONDS, LIMIT_SECONDS = 8, 10, 240
AT_ONCE = 500  # partitions in a produce request


def serving(node, topic, partitions):
    """Those of the partitions whose end this node tells (ListOffsets v1): it leads them, and knows what is committed."""
    name = struct.pack(">h", len(topic)) + topic.encode()
    rows = b"".join(struct.pack(">iq", p, -1) for p in partitions)
    with connect(node.address) as s:
        answer = call(s, 2, 1, struct.pack(">ii", -1, 1) + name + struct.pack(">i", len(partitions)) + rows)
    return {p for p, error, _, _ in struct.iter_unpack(">ihqq", answer[4 + len(name) + 4:]) if error == 0}


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (crc & 1) * 0x82F63B78
    return crc ^ 0xFFFFFFFF


def written(node, topic, partitions):
    """Those of the partitions that took a record at this node (Produce v3, acks=all): without one they would have no files in kask."""
    name, now = struct.pack(">h", len(topic)) + topic.encode(), int(time.time() * 1000)
    checked = struct.pack(">hiqqqhii", 0, 0, now, now, -1, -1, -1, 1) + b"\x0e\0\0\0\x01\x02v\0"
    batch = struct.pack(">qiibI", 0, 9 + len(checked), -1, 2, crc32c(checked)) + checked
    some = sorted(partitions)[:AT_ONCE]
    rows = b"".join(struct.pack(">ii", p, len(batch)) + batch for p in some)
    with connect(node.address) as s:
        answer = call(s, 0, 3, struct.pack(">hhii", -1, -1, 10000, 1) + name + struct.pack(">i", len(some)) + rows)
    return {p for p, error, _, _ in struct.iter_unpack(">ihqq", answer[4 + len(name) + 4:-4]) if error == 0}


def wait_served(nodes, topic, n, served=serving):
    """Until these nodes serve all partitions, and Metadata names them."""
    deadline, left = time.monotonic() + LIMIT_SECONDS, set(range(n))
    while time.monotonic() < deadline:
        for node in nodes.values():
            left -= served(node, topic, left) if left else set()
        with connect(next(iter(nodes.values())).address) as s:
            if not left and sum(leader in nodes for leader in leaders(s, topic)) == n:
                return
        time.sleep(0.05)
    raise BenchError(f"{len(left)} of {n} partitions are not served after {LIMIT_SECONDS} s")


def rest_and_fail(n):
    """On a cluster of its own. Node 1 leads all of them, and is killed."""
    def run(ctx, cluster):
        nodes, topic = dict(enumerate(cluster.nodes, 1)), ctx.topic("many")
        cluster.prepare()
        cluster.start()
        try:
            empty = cluster.sample()
            create_topic(cluster.address, topic, n, LIMIT_SECONDS, list(nodes))
            wait_served(nodes, topic, n, written)
            made_s = cluster.sample()["at"] - empty["at"]
            time.sleep(SETTLE_SECONDS)
            before = cluster.sample()
            time.sleep(IDLE_SECONDS)
            idle = used(before, cluster.sample())
            led = len(serving(nodes[1], topic, range(n)))
            killed = time.monotonic()
            nodes.pop(1).process.kill()
            wait_served(nodes, topic, n)
            return {"made_s": made_s, "more_mib": idle["rss_mib"] - empty["rss_mib"], "cpu_percent": idle["cpu_s"] / idle["window_s"] * 100,
                    "led": led, "all_ms": (time.monotonic() - killed) * 1000}
        finally:
            for node in cluster.nodes:
                node.process.kill()
            cluster.stop()
    return run


FIGURES = [("made_s", "made and written to after, s", "", {}), ("more_mib", "at rest: resident more than without, MiB", "", {}),
           ("cpu_percent", "at rest: CPU, % of one core", "", {}), ("led", "led by the node that is killed", "", {}),
           ("all_ms", "all are served again after, ms", "", {m: ("abs<=", 3000) for m in ("kask", "kask-fsync")})]
