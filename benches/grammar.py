#!/usr/bin/env python3
"""Measures the workload `api` on Redis: its operations per CPU second, and how its cost grows.

    benches/grammar.py FAULTBENCH REDIS_SERVER

The CPU time is that of the whole run: the plan, the clients, the store, the reference instance, the
checker and the report. The baseline is the workload `register`, which has neither dumps nor a
reference instance. Redis does not sync its log in either.
"""

import json
import os
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

CALLS = 10_000
TRIES = 3
# Each of its groups has this many keys, and each dump reads them all.
KEYS = 20
WIDE_TARGET = """
nodes = 1
port = 6379
client = "resp"
options.appendfsync.default = "no"

[workload.api.grammar]
ops = ["SET {group}:{1..KEYS} {unique}"]
dump = ["GET {group}:{1..KEYS}"]

[[process]]
command = ["redis-server", "--bind", "{ip}", "--protected-mode", "no", "--appendfsync", "{appendfsync}"]
ready.tcp = "{ip}:{port}"
"""


@dataclass
class Cost:
    operations: int
    cpu_s: float
    memory_mb: float


def run(target: str, workload: str, calls: int, seed: int) -> Cost:
    program, server = map(os.path.abspath, sys.argv[1:])
    with tempfile.TemporaryDirectory() as store:
        command = [program, "run", target, f"--workload={workload}", f"--binary=redis-server={server}"]
        command += ["--with=appendfsync=no", f"--burst={calls}@0s", "--rate=1", "--time-limit=1s"]
        command += ["--concurrency=8", f"--seed={seed}", f"--results-dir={store}", "--quiet"]
        _, status, usage = os.wait4(subprocess.Popen(command, stdout=subprocess.DEVNULL).pid, 0)
        if status != 0:
            sys.exit(f"expected a valid run: {' '.join(command)}")
        results = json.loads(Path(store, "latest/results.json").read_text())
    functions = results["statistics"]["overall"]["functions"]
    counted = [it for it in functions if workload != "api" or it["f"] != "read"]
    operations = sum(it["ok"] + it["fail"] for it in counted)
    return Cost(operations, usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1000)


def median(name: str, target: str, workload: str, calls: int) -> Cost:
    costs = [run(target, workload, calls, seed) for seed in range(1, TRIES + 1)]
    cost = sorted(costs, key=lambda it: it.cpu_s)[TRIES // 2]
    rate = cost.operations / cost.cpu_s
    print(f"{name:22}{cost.operations:7} operations, {rate:6.0f} per CPU s, {cost.memory_mb:4.0f} MB")
    return cost


def compare(own: Cost, other: Cost) -> None:
    time, memory = own.cpu_s / other.cpu_s, own.memory_mb / other.memory_mb
    print(f"    {time:.1f} times the CPU time, {memory:.1f} times the memory", flush=True)


def with_keys(name: str, keys: int) -> Cost:
    with tempfile.TemporaryDirectory() as home:
        target = Path(home, "wide.toml")
        target.write_text(WIDE_TARGET.replace("KEYS", str(keys)))
        return median(name, str(target), "api", CALLS)


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    baseline = median("register", "redis", "register", CALLS)
    short = median("api", "redis", "api", CALLS)
    compare(short, baseline)
    compare(median("ten times the calls", "redis", "api", 10 * CALLS), short)
    narrow = with_keys(f"{KEYS} keys in a group", KEYS)
    compare(with_keys("ten times the keys", 10 * KEYS), narrow)


if __name__ == "__main__":
    main()
