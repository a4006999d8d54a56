#!/usr/bin/env python3
"""Injects each kind of fault into real clusters and regenerates the table in benches/methods.md.

    ci/faults.py [--faultbench PROGRAM] [--store DIR]

Each target runs as the current user, as an unprivileged user (if the current user is root), and
without namespaces. Runs already in the store are reused. All servers must be on PATH.
"""
import argparse
import json
import os
import pathlib
import re
import shutil
import subprocess

ROOT = pathlib.Path(__file__).resolve().parent.parent
TARGETS = ["raft", "etcd", "redis-sentinel", "postgres", "nats"]
# Network faults need a second node.
OPTIONS = {"postgres": ["--nodes", "2"]}
# Faults that need support from the target file.
TARGET_FAULTS = {
    "raft": ["replace:one"],
    "etcd": ["config-drift:one", "replace:one"],
    "postgres": ["config-drift:one"],
}
NOBODY = 65534

# Each fault is strong enough to have a visible effect within two seconds.
FAULTS = [
    "partition:one",
    "kill:one",
    "pause:one",
    "restart:one",
    "power:all",
    "power:torn:all",
    "disk:slow=20ms:one",
    "disk:full:one",
    "disk:errors=20%:one",
    "cpu=2%:one",
    "memory:one",
    "clock:jump=-1h:one",
    "clock:drift=1.5:one",
    "clock:strobe=+10s:one",
    "delay=20ms±5ms:all",
    "loss=10%:all",
    "duplicate=20%:all",
    "reorder=20%:all",
    "corrupt=10%:all",
    "rate=1mbit:all",
    "mtu=200:all",
    "reset=5%:all",
    "hold:one",
    "rolling-restart",
]
# Runs last, because a node may store the tampered data.
LAST = ["tamper=0.5%:one"]
EVERY_S, LASTS_S = 4, 2
# Faults that restart nodes one by one need a longer interval.
SLOW_EVERY_S = 8
SLOW = {"rolling-restart", "config-drift:one", "replace:one"}


def faults(target):
    return FAULTS + TARGET_FAULTS.get(target, []) + LAST


def schedule(target):
    """Returns the target's --schedule and its length in seconds."""
    entries, at = [], 1
    for fault in faults(target):
        entries.append(f"{fault} {LASTS_S}s at {at}s")
        at += SLOW_EVERY_S if fault in SLOW else EVERY_S
    return "; ".join(entries), at


def run(target, options, user, more):
    """Returns the state of each fault by kind, and the target's version."""
    store = options.store / f"{target}-{user or 'self'}{''.join(more)}"
    results = store / "latest" / "results.json"
    if results.exists():
        return observed(json.loads(results.read_text()))
    shutil.rmtree(store, ignore_errors=True)
    store.mkdir(parents=True)
    words = [str(options.faultbench), "run", "--target", target, "--workload", "set", "--quiet"]
    entries, seconds = schedule(target)
    words += ["--schedule", entries, "--time-limit", f"{seconds}s"]
    words += ["--seed", "1", "--store", str(store), *OPTIONS.get(target, []), *more]
    as_user = {}
    if user is not None:
        os.chown(store, user, user)
        as_user = {"user": user, "group": user, "extra_groups": []}
    print(" ".join(words), flush=True)
    ended = subprocess.run(words, capture_output=True, text=True, check=False, cwd=store, **as_user)
    if not results.exists():
        raise SystemExit(ended.stderr)
    return observed(json.loads(results.read_text()))


def observed(results):
    states = {fault["kind"]: fault["evidence"]["state"] for fault in results["faults"]}
    version = re.search(r"\d+(\.\d+)+", results["target_version"] or "")
    return states, version[0] if version else ""


def write_matrix(runs, setups):
    """Replaces the matrix at the end of the page. `runs` maps each target to one run per setup."""
    marks = {"installed": "✓", "skipped": "–", "indeterminate": "?", None: ""}
    rows = [["fault"] + [f"`{target}` {runs[target][0][1]}".strip() for target in TARGETS]]
    groups = {}  # Faults with equal results share a row.
    for fault in dict.fromkeys(fault for target in TARGETS for fault in faults(target)):
        cells = ["".join(marks[states.get(fault)] for states, _ in runs[name]) for name in TARGETS]
        groups.setdefault(tuple(cells), []).append(f"`{fault}`")
    rows += [[", ".join(names), *cells] for cells, names in groups.items()]
    lines = ["| " + " | ".join(row) + " |\n" for row in rows]
    lines.insert(1, "|---" * len(rows[0]) + "|\n")
    page = ROOT / "benches/methods.md"
    marker = "<!-- ci/faults.py generates the rest -->\n"
    legend = f"Each cell has one mark per run, in this order: {', '.join(setups)}.\n\n"
    page.write_text(page.read_text().split(marker)[0] + marker + legend + "".join(lines))


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--faultbench", type=pathlib.Path, default=ROOT / "target/release/faultbench")
    parser.add_argument("--store", type=pathlib.Path, default=pathlib.Path("/tmp/faultbench-faults"))
    options = parser.parse_args()
    setups = {"unprivileged": (None, [])}
    if os.geteuid() == 0:
        setups = {"as root": (None, []), "unprivileged": (NOBODY, [])}
    setups["without namespaces"] = (None, ["--fabric", "loopback"])
    runs = {name: [run(name, options, *setup) for setup in setups.values()] for name in TARGETS}
    write_matrix(runs, setups)


if __name__ == "__main__":
    main()
