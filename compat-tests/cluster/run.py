#!/usr/bin/env python3
"""A cluster judged from outside: real clients, Kafka's own tools, nodes that die and networks that part. Prints `N passed, N failed`.

usage: compat-tests/cluster/run.py [--broker kask|kafka] [--only WORD,WORD] [--seconds N] [--nodes 5] [--seed N] [--name NAME] [--list]
  --only      tests whose name has one of the words in it
  --seconds   of faults drawn at random, one after the other, after those that have a test each (0: none)
  --nodes     of the cluster that has those
needs: confluent-kafka, Kafka's jars (make cluster-test brings both); nft and the right to make network namespaces and loop devices
"""
import argparse
import contextlib
import os
import shutil
import signal
import subprocess
import sys
import time
import traceback
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
os.environ.setdefault("KAFKA_LIBS", os.path.join(ROOT, "build", "third_party", "kafka", "libs"))
sys.path[:0] = [HERE, *(os.path.join(ROOT, "compat-tests", folder) for folder in ("", "raw-groups", "bad-input"))]

import basics  # noqa: E402
import faults  # noqa: E402
import machines  # noqa: E402
import moves  # noqa: E402
import network  # noqa: E402
import quotas  # noqa: E402
import replicas  # noqa: E402
import transactions  # noqa: E402
from clients import Load  # noqa: E402
from history import CERTAIN, CERTAIN_KASK, History, describe  # noqa: E402
from nodes import Cluster  # noqa: E402

PARTITIONS = 2


class Run:
    """Counts, prints a line for each test, and goes on after one that failed."""

    def __init__(self, args):
        self.args = args
        self.passed = self.failed = 0
        self.stuck = None  # why no other test can run
        self.directory = os.path.join(ROOT, "build", "cluster", args.name or args.broker)

    def wanted(self, name):
        return not self.args.only or any(word in name for word in self.args.only.split(","))

    def test(self, name, body, needed=False):
        """body() returns a remark for the line, or raises. needed: by the others, which fail at once when it does. -> whether it
        passed, or was not wanted"""
        if not needed and not self.wanted(name):
            return True
        if self.args.list:
            print(name)
            return True
        began = time.monotonic()
        try:
            assert not self.stuck, self.stuck
            outcome, remark = "PASS", body() or ""
        except Exception as problem:  # pylint: disable=broad-except
            outcome, remark = "FAIL", str(problem) or repr(problem)
            if not isinstance(problem, (AssertionError, RuntimeError)):
                remark = traceback.format_exc()
        if outcome == "FAIL" and needed:
            self.stuck = self.stuck or "not run: %s failed" % name
        self.passed += outcome == "PASS"
        self.failed += outcome == "FAIL"
        print("%s %-24s %5.1f s  %s" % (outcome, name, time.monotonic() - began, remark), flush=True)
        return outcome == "PASS"


def judge_of_histories():
    result = unittest.TestResult()
    unittest.defaultTestLoader.discover(HERE, "test_*.py").run(result)
    wrong = result.failures + result.errors
    assert result.testsRun and not wrong, wrong[0][1]
    return "%d histories" % result.testsRun


def plain(cluster, body):
    """A test without a load of its own."""
    remark = body(cluster)
    if cluster.down:
        cluster.start()
    cluster.check_alive()
    wrong, cluster.complaints = cluster.complaints, []
    assert not wrong, wrong
    return remark


def under_load(run, cluster, fault, name, probed=True):
    """The fault, with clients at work before, during and after; what they say and what they saw. probed: for linearizability."""
    directory = os.path.join(run.directory, "histories", name)
    cluster.create(name, PARTITIONS, segment_bytes=1 << 20)  # DumpLogSegments takes the square of a segment's batches
    cluster.create(name + "-grows", 1)
    load = Load(cluster, name, PARTITIONS, directory, name + "-grows" if probed and run.args.broker == "kask" else None)
    try:
        time.sleep(1)
        remark = fault(cluster, name)
        cluster.wait_in_sync(name)
        time.sleep(1)
        complaints = load.finish()
    finally:
        load.close()
    cluster.check_alive()
    history = History(CERTAIN if run.args.broker == "kafka" else CERTAIN_KASK).read_directory(directory)
    anomalies = history.anomalies()
    known = [a for a in anomalies if run.args.broker == "kafka" and kafka_makes(a)]
    wrong = describe(a for a in anomalies if a not in known) + complaints + cluster.complaints
    cluster.complaints = []
    assert not wrong, " | ".join(wrong[:8]) + " | " + history.summary()
    return "; ".join(filter(None, [remark, history.summary(), load.judged and "%d operations linearizable" % load.judged,
                                   known and "known of Kafka: %d duplicates" % len(known)]))


def kafka_makes(anomaly):
    """A leader of Apache Kafka that is deposed answers NOT_LEADER_OR_FOLLOWER for what it has appended and its successor keeps.
    librdkafka takes that for `not written`, may pack the same messages differently, is refused for their sequence, and sends
    them again under a new epoch. kask answers so only when nothing was written: there it is a fault."""
    return anomaly.kind == "duplicate" and anomaly.text.startswith("rdkafka")


def on_disk(run, cluster):
    """After all else: the cluster is stopped, and its disks are read."""
    ends = {}

    def stop():
        for topic in cluster.topics():
            cluster.wait_in_sync(topic)
            for partition, row in cluster.partitions(topic).items():
                ends[topic, partition] = (cluster.end(topic, partition), row.replicas)
        cluster.stop()
        assert not cluster.complaints, cluster.complaints

    def equal():
        wrong = replicas.differences(cluster, ends)
        assert not wrong, " | ".join(wrong[:8])
        return "%d partitions, %d offsets" % (len(ends), sum(end for end, _ in ends.values()))

    def read():
        wrong = replicas.dump(cluster)
        assert not wrong, " | ".join(wrong)

    run.test("stop", stop, needed=True)
    run.test("replicas-equal", equal)
    run.test("dump-log", read)


def three_nodes(run, no_network):
    """Every test that one cluster of three can serve, on one."""
    tests = [(body, lambda cluster, b=body: plain(cluster, b)) for body in basics.ALL + quotas.ALL + transactions.ALL + [moves.throttled_reassignment]]
    tests += [(fault, lambda cluster, f=fault: under_load(run, cluster, f, name_of(f))) for fault in faults.PROCESS]
    tests += [(fault, lambda cluster, f=fault: under_load(run, cluster, f, name_of(f)) if cluster.network else skipped(no_network))
              for fault in faults.NETWORK]
    if any(run.wanted(name_of(each)) for each, _ in tests):
        with cluster_of(run, 3, no_network) as cluster:
            in_turn(run, cluster, tests)


def on_machines(run, no_network):
    """Nodes with disks and clocks of their own; and all faults at random."""
    kask = run.args.broker == "kask"
    wanted = (faults.MACHINE if kask else []) + ([faults.drawn(run.args.seconds, run.args.seed)] if run.args.seconds else [])
    if not any(run.wanted(name_of(fault)) for fault in wanted):
        return

    def build():
        if lacking := no_network or machines.lacking():
            skipped(lacking)
        if kask:
            cluster.build_machines()
    with cluster_of(run, run.args.nodes, no_network, "machines", {"kask.scrub.interval.ms": "5000"}) as cluster:
        run.test("machines", build, needed=True)
        in_turn(run, cluster, [(fault, lambda cluster, f=fault: under_load(run, cluster, f, name_of(f))) for fault in wanted])


def in_turn(run, cluster, tests):
    """tests: [(the function that names it, its body)]. After one that failed the cluster begins anew."""
    run.test("start", lambda: cluster.start(), needed=True)  # pylint: disable=unnecessary-lambda
    for each, body in tests:
        if not run.test(name_of(each), lambda b=body: b(cluster)) and not run.stuck:
            run.test("start-after-" + name_of(each), lambda n=name_of(each): cluster.renew(n), needed=True)
    on_disk(run, cluster)


def alone(run, no_network, fault, count=3, prepare=lambda node: None, probed=True):
    """One fault, on a cluster of its own; prepare(node) comes before each node's first start."""
    with cluster_of(run, count, no_network, name_of(fault)) as cluster:
        for node in cluster.nodes.values():
            prepare(node)
        cluster.start()
        remark = under_load(run, cluster, fault, name_of(fault), probed)
        cluster.stop()
        assert not cluster.complaints, cluster.complaints
        return remark


def two_releases(run, no_network):
    """What runs before an upgrade, and what runs after it, in one cluster."""
    old = subprocess.run(["make", "-s", "kask-before"], cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert old.returncode == 0, "the program to upgrade from can't be built: " + old.stdout[-500:]

    def prepare(node):
        node.upgrade, node.binary = node.binary, old.stdout.split()[-1]
    return alone(run, no_network, faults.rolling_upgrade, prepare=prepare, probed=False)


def name_of(function):
    return function.__name__.replace("_", "-")


@contextlib.contextmanager
def cluster_of(run, count, no_network, of="nodes", keys=None):
    """Not started yet. Whatever happens, none of its nodes outlives the block."""
    if run.args.list:
        yield None
        return
    hosts = None if no_network else network.Network(count)
    cluster = Cluster(run.args.broker, os.path.join(run.directory, "%d-%s" % (count, of)), count, keys, hosts)
    try:
        yield cluster
    finally:
        cluster.close()


def skipped(reason):
    raise AssertionError("skipped, because " + reason)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--broker", choices=["kask", "kafka"], default="kask")
    parser.add_argument("--only", default="")
    parser.add_argument("--seconds", type=float, default=0)
    parser.add_argument("--nodes", type=int, choices=[3, 5], default=3)
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--name", help="of the folder under build/cluster/, when several run at once")
    parser.add_argument("--list", action="store_true")
    args = parser.parse_args()
    no_network = None if args.list else network.enter()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    run = Run(args)
    if not args.list:
        shutil.rmtree(run.directory, ignore_errors=True)
        print("%s, seed %d%s" % (args.broker, args.seed, "; no network namespaces" if no_network else ""), flush=True)
    run.test("judge-of-histories", judge_of_histories)
    three_nodes(run, no_network)
    run.test("ring", lambda: skipped(no_network) if no_network else alone(run, no_network, faults.ring, 5))
    if args.broker == "kask":
        run.test("rolling-upgrade", lambda: two_releases(run, no_network))
        run.test("log-dirs", lambda: alone(run, no_network, moves.log_dirs, prepare=moves.two_directories))
    on_machines(run, no_network)
    if not args.list:
        print("%d passed, %d failed" % (run.passed, run.failed))
    return 1 if run.failed else 0


if __name__ == "__main__":
    sys.exit(main())
