#!/usr/bin/env python3
"""Compares the cost of virtual time in two builds, for docs/results/performance.md.

Each build is a release binary and its kernel. The builds take turns, and need etcd and ZooKeeper.
"""

import argparse
import json
import os
import resource
import subprocess
import tempfile
import time
from dataclasses import dataclass

ETCD = "-t etcd -w register --nemesis partition --rate 100 --time-limit 10s"
STALE = "-w register --rate 30 -c 12 --time-limit 8s --fault-duration 5s"
# The options of the run, and whether the shrinking of its failure is measured instead of the run.
CASES = {
    "etcd-run": (ETCD, False),
    "etcd-shrink": (f"-t etcd --with reads=serializable --nemesis partition:leader {STALE}", True),
    "zookeeper-shrink": (f"-t zookeeper --with sync=off --nemesis delay=300ms:n1 {STALE}", True),
}


@dataclass
class Cost:
    cpu_s: float = 0
    wall_s: float = 0
    runs: int = 0


def cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(build: list[str], case: str, seed: int, cost: Cost) -> None:
    (program, kernel), (options, shrinks) = build, CASES[case]
    with tempfile.TemporaryDirectory() as store:

        def faultbench(*args: str, code: int) -> str:
            command = [program, *args, "--quiet", "--json", f"--store={store}"]
            env = {**os.environ, "FAULTBENCH_KERNEL": kernel}
            done = subprocess.run(command, env=env, capture_output=True, text=True, check=False)
            if done.returncode != code:
                raise SystemExit(f"{' '.join(command)} exited with {done.returncode}\n{done.stderr}")
            return done.stdout

        before = cpu_s(), time.monotonic()
        faultbench("run", "--virtual", f"--seed={seed}", *options.split(), code=int(shrinks))
        runs = 1
        if shrinks:
            before = cpu_s(), time.monotonic()
            runs = json.loads(faultbench("shrink", "latest", "--within=1h", code=0))["runs"]
        cost.cpu_s += cpu_s() - before[0]
        cost.wall_s += time.monotonic() - before[1]
        cost.runs += runs


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("--old", "--new"):
        parser.add_argument(name, nargs=2, metavar=("PROGRAM", "KERNEL"), required=True)
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--case", action="append", choices=CASES)
    args = parser.parse_args()
    print("| case | runs | CPU seconds | ratio | seconds | ratio |\n|---|---|---|---|---|---|")
    for case in args.case or CASES:
        old, new = Cost(), Cost()
        for seed in range(1, args.seeds + 1):
            measure(args.old, case, seed, old)
            measure(args.new, case, seed, new)
        times = ((old.cpu_s, new.cpu_s), (old.wall_s, new.wall_s))
        cells = " | ".join(f"{a:.1f} → {b:.1f} | {b / a:.2f}" for a, b in times)
        print(f"| {case} | {old.runs} → {new.runs} | {cells} |", flush=True)


main()
