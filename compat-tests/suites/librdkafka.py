"""librdkafka's test suite, out of the npm package that bundles its sources whole. One process for each test number.

The suite takes its settings from `test.conf` and the environment, and writes a report that names every test
(librdkafka's tests/README.md). Tests without a broker are left out: they judge librdkafka alone.
"""
import collections
import concurrent.futures
import json
import os
import re
import shutil
import subprocess
import time

from result import Result

PACKAGE = "@confluentinc/kafka-javascript@1.11.1"  # librdkafka 2.16.0
KAFKA_VERSION = "4.3.1"
# Of the clusters that librdkafka's own runs start (tests/scenarios/default.json).
KEYS = {"num.partitions": "4", "group.initial.rebalance.delay.ms": "3000"}
TEST_SECONDS = 1800
LONGEST = {"0113", "0174", "0098"}  # minutes each: they begin first
MOCKED = {"0150_telemetry_mock"}  # not marked as local, and all its clients speak to librdkafka's own mock cluster
# Without an authorizer 0081 ends at its first ACL; what comes after it is run by name.
PARTS = {"0081": [
    "CreateTopics", "DeleteTopics", "CreatePartitions", "AlterConfigs", "IncrementalAlterConfigs", "DescribeConfigs", "DeleteRecords",
    "ListConsumerGroups", "DescribeConsumerGroups", "DescribeTopics", "DescribeCluster", "DeleteGroups", "DeleteConsumerGroupOffsets",
    "ListOffsets", "AlterConsumerGroupOffsets", "ListConsumerGroupOffsets", "UserScramCredentials"]}
# For a moment they make every topic of the broker a compacted one, which refuses other tests' records without keys.
ALONE = {"AlterConfigs", "IncrementalAlterConfigs"}
# Tests of one number, in a process of their own; part: only the subtests of that function.
Job = collections.namedtuple("Job", "scenario number part names")
# What the tests call in $KAFKA_PATH/bin, as Kafka's distribution has it.
TOOLS = {"kafka-topics.sh": "org.apache.kafka.tools.TopicCommand", "kafka-acls.sh": "org.apache.kafka.tools.AclCommand",
         "kafka-run-class.sh": ""}


def bring(place):
    """Downloads and compiles once. -> the folder in which the tests run"""
    tests = os.path.join(place, "package", "deps", "librdkafka", "tests")
    stamp = os.path.join(place, ".package")
    if os.path.exists(stamp) and open(stamp, encoding="utf-8").read() == PACKAGE:
        return tests
    if not os.path.exists("/usr/include/rapidjson"):  # without it the tests that read statistics are skipped
        subprocess.run(["apt-get", "install", "-y", "-qq", "--no-install-recommends", "rapidjson-dev"], check=True, stdout=subprocess.DEVNULL)
    shutil.rmtree(place, ignore_errors=True)
    os.makedirs(place)
    packed = subprocess.run(["npm", "pack", "--silent", PACKAGE], cwd=place, check=True, capture_output=True, text=True).stdout.split()[-1]
    subprocess.run(["tar", "-xzf", packed], cwd=place, check=True)
    with open(os.path.join(place, "build.log"), "w", encoding="utf-8") as log:
        for command in (["./configure", "--disable-gssapi"], ["make", "-j2", "libs"], ["make", "-C", "tests", "-j2", "build"]):
            subprocess.run(command, cwd=os.path.dirname(tests), check=True, stdout=log, stderr=log)
    write_tools(tests)
    with open(stamp, "w", encoding="utf-8") as out:
        out.write(PACKAGE)
    return tests


def write_tools(tests):
    """A $KAFKA_PATH with the few scripts that the tests call."""
    os.makedirs(os.path.join(tests, "kafka", "bin"))
    os.symlink(os.environ["KAFKA_LIBS"], os.path.join(tests, "kafka", "libs"))
    for name, java_class in TOOLS.items():
        path = os.path.join(tests, "kafka", "bin", name)
        with open(path, "w", encoding="utf-8") as out:
            out.write('#!/bin/sh\nexec java -cp "$CLASSPATH:$KAFKA_PATH/libs/*" %s "$@"\n' % java_class)
        os.chmod(path, 0o755)


def plan(tests, only):
    """[(keys of the brokers, [Job])], one for each scenario; from the table in test.c."""
    with open(os.path.join(tests, "test.c"), encoding="utf-8") as source:
        table = source.read().partition("struct test tests[]")[2].partition("{NULL}")[0]
    names = collections.defaultdict(list)
    for entry in table.split("_TEST(")[1:]:
        name = re.match(r"\w+", entry).group()
        scenario = re.search(r'scenario = "(\w+)', entry)
        if not re.search("TEST_F_(LOCAL|MANUAL)", entry) and name not in MOCKED and (not only or any(word in name for word in only)):
            names[scenario.group(1) if scenario else "default", name[:4]].append(name)
    jobs = [Job(*key, part, found) for key, found in sorted(names.items()) for part in PARTS.get(key[1], [""])]
    jobs.sort(key=lambda job: job.number not in LONGEST)
    creates = {"default": "true", "noautocreate": "false"}
    made = [({"auto.create.topics.enable": creates[scenario]}, [job for job in jobs if job.scenario == scenario]) for scenario in creates]
    return [(keys, found) for keys, found in made if found]


def run(tests, wanted, servers, jobs, logs):
    """Yields the results as they come; a test's whole output is in logs/."""
    os.makedirs(logs, exist_ok=True)
    with open(os.path.join(logs, "test.conf"), "w", encoding="utf-8") as out:
        out.write("bootstrap.servers=%s\ntest.timeout.multiplier=2\n" % servers.bootstrap)
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        started = [pool.submit(run_job, tests, job, servers, logs) for job in wanted if job.part not in ALONE]
        for future in concurrent.futures.as_completed(started):
            yield from future.result()
    for job in wanted:
        if job.part in ALONE:
            yield from run_job(tests, job, servers, logs)


def run_job(tests, job, servers, logs):
    log_path = os.path.join(logs, "-".join(filter(None, job[:3])) + ".log")
    report = log_path + ".json"
    if os.path.exists(report):
        os.remove(report)
    libraries = os.path.dirname(tests)
    environment = dict(os.environ, RDKAFKA_TEST_CONF=os.path.join(logs, "test.conf"), TEST_REPORT=report, TESTS=job.number,
                       TEST_SCENARIO=job.scenario, TEST_KAFKA_VERSION=KAFKA_VERSION, KAFKA_PATH=os.path.join(tests, "kafka"),
                       BROKERS=servers.bootstrap, LD_LIBRARY_PATH="%s/src:%s/src-cpp" % (libraries, libraries))
    if job.part:
        environment["SUBTESTS"] = "do_test_" + job.part
    began = time.monotonic()
    with open(log_path, "w", encoding="utf-8") as log:
        try:
            subprocess.run(["./test-runner", "-p1", "-L"], cwd=tests, env=environment, stdin=subprocess.DEVNULL, stdout=log,
                           stderr=log, timeout=TEST_SECONDS, check=False)
        except subprocess.TimeoutExpired:
            pass
    return read_report(job, report, log_path, time.monotonic() - began)


def read_report(job, report, log_path, seconds):
    """A Result for each test of the job; without a report (a crash, no end) all of them failed."""
    with open(log_path, encoding="utf-8", errors="replace") as said:
        lines = [re.sub("\x1b\\[[0-9;]*m", "", line).strip() for line in said]
    why = next((line + " " + after for line, after in zip(lines, lines[1:]) if line.startswith('### Test "')), "")
    try:
        with open(report, encoding="utf-8") as text:
            ran = json.load(text)["tests"]
    except (OSError, ValueError):
        ran = {name: {"state": "no report", "duration": seconds} for name in job.names}
    status = {"PASSED": "PASS", "SKIPPED": "SKIP"}
    return [Result(name + ("/" + job.part if job.part else ""), status.get(ran[name]["state"], "FAIL"), ran[name]["duration"], why)
            for name in job.names]
