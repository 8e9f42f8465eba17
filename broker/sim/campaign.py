#!/usr/bin/env python3
"""Tens of thousands of seeds of either simulator: on all cores, on past those that fail, with the totals of all that passed.
Ends with `N passed, N failed`, also when it is interrupted.

usage: campaign.py SIM FROM..TO STEPS [--jobs N]
"""
import argparse
import concurrent.futures
import os
import re
import signal
import subprocess
import sys
import threading

SEEDS_A_PROCESS = 50  # nodes that are killed leave their memory behind, and a failure costs the seeds before it once more
SECONDS_A_PROCESS = 600  # of CPU: a seed that never ends is a failure, too
MALLOC = "glibc.malloc.hugetlb=1:glibc.malloc.tcache_count=1000"  # a fifth faster
NUMBER = re.compile(r"\d+(?:\.\d+)?")
RATE = re.compile(r" \(\d+(?:/s| an hour)\)")


class Campaign:
    """Adds up what processes print: the same text each, with other numbers in it."""

    def __init__(self, sim, steps):
        self.sim, self.steps = sim, steps
        self.lock, self.ending = threading.Lock(), threading.Event()
        self.text, self.sums, self.passed, self.failed = "", [], 0, []

    def run(self, first, last):
        if first > last or self.ending.is_set():
            return
        done = subprocess.run(["prlimit", f"--cpu={SECONDS_A_PROCESS}", self.sim], capture_output=True, text=True, errors="replace",
                              env=dict(os.environ, SEED="", SEEDS=f"{first}..{last}", STEPS=self.steps, GLIBC_TUNABLES=MALLOC),
                              check=False)
        named = re.search(r"^seed (\d+), commit", done.stderr, re.M)
        if done.returncode == 0:
            self.add(done.stdout, last - first + 1)
        elif named or first == last:
            seed = int(named.group(1)) if named else first
            self.failed.append(seed)
            print(f"FAIL {seed}, status {done.returncode}: {done.stderr.partition('BROKEN: ')[2]}", flush=True)
            self.run(first, seed - 1)
            self.run(seed + 1, last)
        else:  # it died without a word
            for seed in range(first, last + 1):
                self.run(seed, seed)

    def add(self, printed, seeds):
        text = RATE.sub("", printed[printed.index("seeds "):])
        numbers = [float(n) for n in NUMBER.findall(text)]
        with self.lock:
            self.text, self.sums = text, [a + b for a, b in zip(numbers, self.sums or [0] * len(numbers))]
            self.passed += seeds
            if self.passed % 1000 < seeds:
                print(f"{self.passed} so far", flush=True)

    def totals(self):
        sums = iter(self.sums)
        return NUMBER.sub(lambda _: f"{next(sums):,.0f}", self.text)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name in ("sim", "seeds", "steps"):
        parser.add_argument(name)
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    args = parser.parse_args()
    first, last = (int(n) for n in args.seeds.split(".."))
    campaign = Campaign(args.sim, args.steps)
    for ends in (signal.SIGINT, signal.SIGTERM):
        signal.signal(ends, lambda *_: campaign.ending.set())
    with concurrent.futures.ThreadPoolExecutor(args.jobs) as pool:
        list(pool.map(lambda at: campaign.run(at, min(at + SEEDS_A_PROCESS - 1, last)), range(first, last + 1, SEEDS_A_PROCESS)))
    print(f"of the seeds that passed:\n{campaign.totals()}core-minutes {sum(os.times()[2:4]) / 60:.1f}")
    print("failed:", *sorted(campaign.failed) or ["none"])
    print(f"{campaign.passed} passed, {len(campaign.failed)} failed")
    return 0 if campaign.passed == last - first + 1 else 1


if __name__ == "__main__":
    sys.exit(main())
