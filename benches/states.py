#!/usr/bin/env python3
"""Measures the crash states of a correct cluster: what they cost, and whether they raise false alarms.

    benches/states.py target/dist/faultbench cost etcd --binary etcd=PATH
    benches/states.py target/dist/faultbench alarms nats --with sync=always

Options after the target are passed to each run.
"""

import argparse
import itertools
import json
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

LONE_STARTS_MIN = 2_000
REJOINS_MIN = 200
RUNS_AT_ONCE = 4
ROUNDS_MAX = 10
# NATS may answer the reads of a set from a replica that lags.
WORKLOADS = {"etcd": "set", "nats": "broadcast", "raft": "set"}
RECOVERY = "kill on n3 at 1s for 800ms"
# What goes on while the disks are recorded.
PHASES = {
    "etcd": [RECOVERY, "replace on n3 at 1s", "compact on n3 at 1s; defragment on n3 at 2s"],
    "nats": [RECOVERY, "partition on n3 at 1s for 2s", "transfer-leader on n3 at 1s"],
    "raft": [RECOVERY, "replace on n3 at 1s", "partition on n3 at 1s for 2s"],
}


@dataclass(frozen=True)
class Tried:
    exit_code: int
    lone_starts: int
    rejoins: int
    cpu_s: float


@dataclass(frozen=True)
class Bench:
    command: list[str]
    store: Path

    def run(self, schedule: str, seed: int) -> Tried:
        options = ["--nodes=3", "--rate=30", "--time-limit=4s", "--json"]
        own = [f"--seed={seed}", f"--schedule={schedule}", f"--store={self.store}"]
        command = [*self.command, *options, *own]
        with tempfile.TemporaryFile() as output:
            child = subprocess.Popen(command, stdout=output, stderr=subprocess.DEVNULL)
            _, status, usage = os.wait4(child.pid, 0)
            output.seek(0)
            text = output.read()
        if not text:
            sys.exit(f"this command has no results; run it to see why: {subprocess.list2cmdline(command)}")
        results = json.loads(text)
        states = results.get("crash_states") or {}
        code = os.waitstatus_to_exitcode(status)
        if code != 0:
            print(f"exit code {code}: {results['dir']}", flush=True)
        cpu_s = usage.ru_utime + usage.ru_stime
        return Tried(code, states.get("started_alone", 0), states.get("tried", 0), cpu_s)


def cost(bench: Bench) -> None:
    """Rejoins grow with the lone starts only until each kind has had one, so three sizes tell them apart."""
    small, *larger = (bench.run(f"crash-states={it} on n3", 1) for it in (8, 64, 512))
    a, d = (it.lone_starts - small.lone_starts for it in larger)
    b, e = (it.rejoins - small.rejoins for it in larger)
    c, f = (it.cpu_s - small.cpu_s for it in larger)
    print(small, *larger, sep="\n")
    if a * e == b * d:
        sys.exit("the recording has too few states or too many kinds to tell lone starts from rejoins")
    print(f"CPU seconds of a lone start: {(c * e - b * f) / (a * e - b * d):.2f}")
    print(f"CPU seconds of a rejoin with its sequel: {(a * f - c * d) / (a * e - b * d):.2f}")


def alarms(bench: Bench, phases: list[str]) -> None:
    schedules = itertools.cycle(f"crash-states=192 on n3; {it}" for it in phases)
    runs: list[Tried] = []
    lone_starts = rejoins = 0
    with ThreadPoolExecutor(RUNS_AT_ONCE) as pool:
        for _ in range(ROUNDS_MAX):
            runs += pool.map(bench.run, schedules, range(len(runs) + 1, len(runs) + RUNS_AT_ONCE + 1))
            lone_starts = sum(it.lone_starts for it in runs)
            rejoins = sum(it.rejoins for it in runs)
            if lone_starts >= LONE_STARTS_MIN and rejoins >= REJOINS_MIN:
                break
    failed = sum(it.exit_code in (1, 3) for it in runs)
    valid = sum(it.exit_code == 0 for it in runs)
    print(f"{lone_starts} lone starts, {rejoins} rejoins, {len(runs)} runs: {valid} valid, {failed} failed")
    sys.exit(1 if failed or lone_starts < LONE_STARTS_MIN or rejoins < REJOINS_MIN else 0)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--store", type=Path, default=Path("store/states"), help="for the runs")
    parser.add_argument("faultbench")
    parser.add_argument("measure", choices=["cost", "alarms"])
    parser.add_argument("target", choices=list(PHASES))
    parser.add_argument("options", nargs=argparse.REMAINDER)
    args = parser.parse_args()
    workload = f"--workload={WORKLOADS[args.target]}"
    bench = Bench([args.faultbench, "run", args.target, workload, *args.options], args.store)
    if args.measure == "cost":
        cost(bench)
    else:
        alarms(bench, PHASES[args.target])


if __name__ == "__main__":
    main()
