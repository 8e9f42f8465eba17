#!/usr/bin/env python3
"""Other clients' own test suites against kask, or against Apache Kafka 4.3.1. Ends with `N passed, N failed, N below Kafka`.

usage: compat-tests/suites/run.py SUITE [--broker kask|kafka] [--nodes 3] [--only WORD,WORD] [--times N] [--jobs N] [--record] [--name NAME]
  SUITE      librdkafka or franz-go
  --only     tests whose name has one of the words in it
  --times    each test so often; it passes when it does every time
  --jobs     processes of librdkafka's suite at once (the tests mostly wait)
  --record   with --broker kafka: what passes becomes the list that kask is held to (kafka-passes/)
  --name     of the folder for data and output: runs at the same time need their own
needs: Kafka's jars (make suites brings them); with --nodes, confluent-kafka
"""
import argparse
import os
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))
LIBS = os.environ.setdefault("KAFKA_LIBS", os.path.join(ROOT, "build", "third_party", "kafka", "libs"))
sys.path[:0] = [os.path.join(ROOT, "compat-tests", folder) for folder in ("", "raw-groups", "cluster")]

import franz_go  # noqa: E402
import librdkafka  # noqa: E402
from harness.broker import Kafka, Kask  # noqa: E402

SUITES = {"librdkafka": librdkafka, "franz-go": franz_go}


class Servers:
    """What the tests talk to: one broker, or a cluster of three."""

    def __init__(self, kind, nodes, directory, keys):
        if nodes == 1:
            self.one = Kask(ROOT, directory, overrides=keys) if kind == "kask" else Kafka(LIBS, directory, overrides=keys)
        else:
            from nodes import Cluster  # it needs confluent-kafka

            self.one = Cluster(kind, directory, nodes, keys)
        self.replicas = nodes

    @property
    def bootstrap(self):
        return self.one.bootstrap

    def stop(self):
        """What was wrong with them, in words."""
        said = self.one.stop()
        return getattr(self.one, "complaints", [said] if said else [])


def names_in(path):
    if not os.path.exists(path):
        return set()
    with open(path, encoding="utf-8") as names:
        return set(names.read().split())


def list_of(suite, nodes):
    return os.path.join(HERE, "kafka-passes", "%s-%d.txt" % (suite, nodes))


def kafka_passes(args):
    """What passes with one node does with three."""
    return names_in(list_of(args.suite, 1)) | names_in(list_of(args.suite, args.nodes))


def record(args, results):
    """What ran replaces what the list said about it; the rest of the list stays."""
    path = list_of(args.suite, args.nodes)
    names = names_in(path) - set(results) | {name for name, result in results.items() if result.status == "PASS"}
    with open(path, "w", encoding="utf-8") as out:
        out.writelines(name + "\n" for name in sorted(names))


def run(args):
    """-> ({test: its worst result, or its best to record}, complaints about the brokers)"""
    suite, results, complaints = SUITES[args.suite], {}, []
    place = os.path.join(ROOT, "build", "suites", args.suite)
    program = suite.bring(place)
    only = [word for word in args.only.split(",") if word]
    # New brokers each time: topics that a test left would match the patterns of its next run.
    for keys, tests in suite.plan(program, only) * args.times:
        directory = os.path.join(place, args.name or "%s-%d" % (args.broker, args.nodes))
        servers = Servers(args.broker, args.nodes, os.path.join(directory, "servers"), {**suite.KEYS, **keys})
        try:
            servers.one.start()
            for result in suite.run(program, tests, servers, args.jobs, os.path.join(directory, "logs")):
                print("%-4s %-44s %6.1f s  %s" % (result.status, result.name, result.seconds, result.detail), flush=True)
                # A busy machine shall neither hide a failure of kask nor shorten the list of what Kafka can do.
                if result.name not in results or results[result.name].status == ("FAIL" if args.record else "PASS"):
                    results[result.name] = result
        finally:
            complaints += servers.stop()
    return results, complaints


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("suite", choices=sorted(SUITES))
    parser.add_argument("--broker", choices=["kask", "kafka"], default=os.environ.get("BROKER") or "kask")
    parser.add_argument("--nodes", type=int, choices=[1, 3], default=1)
    parser.add_argument("--only", default="")
    parser.add_argument("--times", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=10)
    parser.add_argument("--record", action="store_true")
    parser.add_argument("--name", default="")
    args = parser.parse_args()
    if args.record and args.broker != "kafka":
        parser.error("only what Kafka passes is recorded")
    began = time.monotonic()
    results, complaints = run(args)
    if args.record:
        record(args, results)
    for complaint in complaints:
        print("FAIL broker: " + complaint)
    failed = {name for name, result in results.items() if result.status == "FAIL"}
    below = {name for name, result in results.items() if result.status != "PASS"} & kafka_passes(args)
    print("below Kafka: %s" % (" ".join(sorted(below)) or "none"))
    print("%s %s, %d node(s), %.0f s" % (args.suite, args.broker, args.nodes, time.monotonic() - began))
    passed = sum(result.status == "PASS" for result in results.values())
    print("%d passed, %d failed, %d below Kafka" % (passed, len(failed) + len(complaints), len(below)))
    return 1 if complaints or not passed or (below and args.broker == "kask") else 0


if __name__ == "__main__":
    sys.exit(main())
