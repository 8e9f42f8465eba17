#!/usr/bin/env python3
"""make mutants: run the simulator on every deliberate bug of mutants.txt until it is found, and write the table into
docs/simulator.md.

usage: mutants.py SIM [--clusters] [--seeds N] [--only n,n] [--jobs N]     exit status 1 if one is not found within N seeds
"""
import argparse
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

HERE = os.path.dirname(os.path.abspath(__file__))
DOC = os.path.join(HERE, "..", "..", "docs", "simulator.md")
BEGIN, END = "<!-- mutants: written by make mutants -->", "<!-- end of mutants -->"
CLUSTERS_BEGIN, CLUSTERS_END = "<!-- mutants of clusters: written by make mutants-cluster -->", "<!-- end of mutants of clusters -->"


SECONDS_MAX = int(os.environ.get("MUTANT_SECONDS", "300"))  # for all seeds of one bug


def number_hangs(sim, env):
    """Did it stand still, or only take long? One seed is soon over."""
    try:
        for seed in range(1, 11):
            subprocess.run([sim], env=dict(env, SEEDS="", SEED=str(seed)), capture_output=True, timeout=SECONDS_MAX / 10)
    except subprocess.TimeoutExpired:
        return True
    return False


def fails_anyway(sim, seed, env):
    """A seed that fails without any deliberate bug, too, has found another one."""
    try:
        return subprocess.run([sim], env=dict(env, MUTANT="0", SEEDS="", SEED=seed), capture_output=True, timeout=SECONDS_MAX + 60).returncode != 0
    except subprocess.TimeoutExpired:
        return True


def run(sim, number, first, seeds, steps, begin=0):
    """-> (which seed from the first on, invariant) or None; the first `begin` are left out"""
    env = dict(os.environ, MUTANT=str(number), SEEDS=f"{first + begin}..{first + seeds - 1}", STEPS=str(steps), SEED="", SECONDS_MAX=str(SECONDS_MAX))
    if begin >= seeds:
        return None
    try:
        p = subprocess.run([sim], env=env, capture_output=True, text=True, errors="replace", timeout=SECONDS_MAX + 60)
    except subprocess.TimeoutExpired:
        return ("?", f"a run ends (not within {SECONDS_MAX} s)") if number_hangs(sim, env) else None
    if p.returncode == 0:
        return None
    seed = re.search(r"^seed (\d+)", p.stderr, re.M)
    if seed and fails_anyway(sim, seed.group(1), env):
        print(f"seed {seed.group(1)} fails without a deliberate bug, too", flush=True)
        return run(sim, number, first, seeds, steps, int(seed.group(1)) - first + 1)
    broken = re.search(r"^BROKEN: (.*)\n *(.*)", p.stderr, re.M)
    what = broken.group(1) if broken else f"status {p.returncode}"
    if what == "assert":
        what = "assert in " + broken.group(2).split(":")[0]
    return (int(seed.group(1)) - first + 1 if seed else "?", what)


def main():
    a = argparse.ArgumentParser()
    a.add_argument("sim")
    a.add_argument("--seeds", type=int, default=500)
    a.add_argument("--steps", type=int, default=400)
    a.add_argument("--only", default="")
    a.add_argument("--clusters", action="store_true")
    a.add_argument("--jobs", type=int, default=2)
    args = a.parse_args()
    listing = "cluster/mutants.txt" if args.clusters else "mutants.txt"
    doc = DOC.replace("simulator.md", "simulator-clusters.md") if args.clusters else DOC
    first = 2000001 if args.clusters else 1  # SIM_SEEDS_FULL
    begin, end = (CLUSTERS_BEGIN, CLUSTERS_END) if args.clusters else (BEGIN, END)
    rows, missed = [], 0
    pool = ThreadPoolExecutor(args.jobs)
    with open(os.path.join(HERE, listing), encoding="utf-8") as f:
        listed = [[c.strip() for c in line.split("|")] for line in f if line.strip() and not line.startswith("#")]
    wanted = [row for row in listed if not args.only or row[0] in args.only.split(",")]
    results = pool.map(lambda row: run(args.sim, row[0], first, args.seeds, args.steps), wanted)
    for (number, what, where), found in zip(wanted, results):
        missed += found is None
        seed, by = found or ("not found", "")
        print(f"{number:>3} {seed:>9}  {what}: {by}", flush=True)
        rows.append(f"| {number} | {what} | `{where}` | {seed} | {by} |")
    if not args.only:
        with open(doc, encoding="utf-8") as f:
            text = f.read()
        head = f"\n{len(rows)} bugs, {len(rows) - missed} found within {args.seeds} seeds of {args.steps} steps and {SECONDS_MAX} seconds each.\n\n"
        table = "| | deliberate bug | in | found by seed | by the invariant |\n|---|---|---|---|---|\n" + "\n".join(rows) + "\n\n"
        text = text[: text.index(begin) + len(begin)] + head + table + text[text.index(end) :]
        with open(doc, "w", encoding="utf-8") as f:
            f.write(text)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
