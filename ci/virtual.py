#!/usr/bin/env python3
"""Runs each target twice under each group of faults, for docs/results/performance.md.

    ci/virtual.py [--seeds N] [TARGET...]
"""

import argparse
import json
import subprocess
import tempfile
from pathlib import Path

WORKLOADS = {
    **dict.fromkeys(["raft", "primary-replica", "etcd", "tarantool", "zookeeper"], "register"),
    **dict.fromkeys(["causal", "quorum", "cached"], "last-write"),
    **dict.fromkeys(["redis-sentinel", "redis-cluster", "nats"], "set"),
    **dict.fromkeys(["postgres", "mariadb", "galera"], "bank"),
    "rabbitmq": "queue",
    str(Path(__file__).parent.parent / "fixtures/mystore/mystore.toml"): "register",
}
GROUPS = [["partition", "delay", "pause", "kill"], ["clock", "disk:slow", "power"]]
SINGLE_NODE = {"postgres", "mariadb"}


def problem(target, faults, seed):
    """Returns why the run is not repeatable, or None."""
    if target in SINGLE_NODE:
        faults = [fault for fault in faults if fault not in ("partition", "delay")]
    schedule = "; ".join(f"{fault}:n1 at {n + 1}s for 900ms" for n, fault in enumerate(faults))
    with tempfile.TemporaryDirectory() as store:
        run = subprocess.run(
            ["faultbench", "run", "--virtual", "--twice", "--json", "--quiet", "--rate=30",
             f"--target={target}", f"--workload={WORKLOADS[target]}", f"--schedule={schedule}",
             f"--time-limit={len(faults) + 1}s", f"--seed={seed}", f"--store={store}"],
            capture_output=True, text=True, check=False,
        )
    if not run.stdout:
        return run.stderr.strip().split("\n")[0]
    results = json.loads(run.stdout)
    for fault in results["faults"]:
        if fault["evidence"]["state"] == "skipped":
            return f"{fault['family']} was skipped: {fault['evidence']['reason']}"
    if results["virtual_time"]["repeatable"] and not results["virtual_time"].get("fork_repeats"):
        return "the fork differs or failed"
    reasons = {True: None, False: "the histories differ", None: results["sentence"]}
    return reasons[results["virtual_time"]["repeatable"]]


def cell(target, faults, seeds):
    problems = [problem(target, faults, seed) for seed in range(1, seeds + 1)]
    return ": ".join([f"{problems.count(None)} of {seeds}", *sorted(set(problems) - {None})])


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--seeds", type=int, default=1)
parser.add_argument("targets", nargs="*", default=list(WORKLOADS))
args = parser.parse_args()
print("| target |", " | ".join(", ".join(faults) for faults in GROUPS), "|")
print("|---" * (len(GROUPS) + 1) + "|")
for name in args.targets:
    cells = " | ".join(cell(name, faults, args.seeds) for faults in GROUPS)
    print(f"| `{Path(name).stem}` | {cells} |", flush=True)
