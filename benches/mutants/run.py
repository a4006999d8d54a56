#!/usr/bin/env python3
"""Measures how many mutants of a correct Raft store a campaign finds within two CPU minutes each.

    benches/mutants/run.py FAULTBENCH open      # the half to work with
    benches/mutants/run.py FAULTBENCH closed    # the half to run only when the work is done
    benches/mutants/run.py FAULTBENCH original  # fails if the correct store is accused
    benches/mutants/run.py FAULTBENCH 0c5d7376  # one mutant
    benches/mutants/run.py FAULTBENCH screen    # writes kept.txt anew, after a change of the store

Needs namespaces and /dev/fuse.
"""

import argparse
import json
import os
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from rules import STORE, Mutant, all_mutants

HERE = Path(__file__).resolve().parent
KEPT = HERE / "kept.txt"
MUTANTS_PER_HALF = 20
# A campaign that chooses its own number of jobs would get fewer on a busy machine.
JOBS = "8"
CALM_RUN = "--workload set --time-limit 3s --seed 1 --with snapshot-every=20 --with segment-bytes=4000"


@dataclass
class Outcome:
    cpu_s: float
    runs: int
    # The title of the first finding that breaks a promise.
    finding: str | None


def prepare(mutant: Mutant | None, into: Path) -> list[str]:
    """Writes the store, and returns the options that name it."""
    shutil.rmtree(into, ignore_errors=True)
    shutil.copytree(STORE, into / "source")
    if mutant:
        (into / "source" / mutant.file).write_text(mutant.source)
    return [f"--target={into}/source/store.toml", f"--binary=python3={sys.executable}", f"--store={into}"]


def cpu_s(root: int) -> float:
    """The time of a process and all its descendants, also of those that have ended."""
    ticks = 0
    pids = [root]
    for pid in pids:
        try:
            ticks += sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]))
            for children in Path(f"/proc/{pid}/task").glob("*/children"):
                pids += map(int, children.read_text().split())
        except OSError:
            continue
    return ticks / os.sysconf("SC_CLK_TCK")


def campaign(args: argparse.Namespace, mutant: Mutant | None) -> Outcome:
    into = args.store / (mutant.name if mutant else "original")
    options = [*prepare(mutant, into), "--until-fails", "--no-shrink", "--jobs", JOBS, "--time-limit=1h"]
    report = into / "gate/campaign-store/report.json"
    used_s = 0.0
    with (into / "output.txt").open("w") as output:
        child = subprocess.Popen([args.faultbench, "campaign", *options], stdout=output, stderr=output)
        while child.poll() is None and (used_s := max(used_s, cpu_s(child.pid))) < args.cpu_seconds:
            time.sleep(0.5)
        # What the runs in progress go on to find does not count.
        text = report.read_text() if report.exists() else None
        child.send_signal(signal.SIGINT)
        child.wait()
    if text is None:
        sys.exit(f"the campaign wrote no report; see {into}/output.txt")
    results = json.loads(text)
    titles = [it["title"] for it in results["findings"] if it["promised"]]
    return Outcome(used_s, sum(len(it["runs"]) for it in results["combinations"]), min(titles, default=None))


def measure(args: argparse.Namespace, mutants: list[Mutant]) -> None:
    print("| mutant | change | CPU seconds | runs | finding |\n|---|---|---|---|---|", flush=True)
    times_s = []
    with ThreadPoolExecutor(args.at_once) as pool:
        for mutant, it in zip(mutants, pool.map(lambda it: campaign(args, it), mutants), strict=True):
            finding = it.finding or "missed"
            print(f"| {mutant.name} | `{mutant}` | {it.cpu_s:.0f} | {it.runs} | {finding} |", flush=True)
            times_s += [it.cpu_s] * bool(it.finding)
    median = f", in a median of {statistics.median(times_s):.0f} CPU seconds" if times_s else ""
    print(f"\nfound {len(times_s)} of {len(mutants)}{median}")


def screen(args: argparse.Namespace) -> None:
    """Keeps the first mutants of each half that pass a run without faults, and are not harmless."""
    harmless = {line.split("\t")[0] for line in (HERE / "harmless.tsv").read_text().splitlines()}

    def passes(mutant: Mutant) -> bool:
        with tempfile.TemporaryDirectory() as into:
            command = [args.faultbench, "run", *prepare(mutant, Path(into)), *CALM_RUN.split()]
            return subprocess.run(command, capture_output=True, check=False).returncode == 0

    lines = []
    for half in ("open", "closed"):
        left = [it for it in all_mutants() if it.half == half and it.name not in harmless]
        kept: list[Mutant] = []
        while left and len(kept) < MUTANTS_PER_HALF:
            batch = left[: min(int(JOBS), MUTANTS_PER_HALF - len(kept))]
            del left[: len(batch)]
            with ThreadPoolExecutor(len(batch)) as pool:
                kept += [it for it, passed in zip(batch, pool.map(passes, batch), strict=True) if passed]
        lines += [f"{it.name} {half} {it}\n" for it in kept]
    KEPT.write_text("".join(lines))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("faultbench")
    parser.add_argument("what", nargs="+", help="open, closed, original, screen, or names of mutants")
    parser.add_argument("--cpu-seconds", type=float, default=120, help="for each campaign")
    parser.add_argument("--at-once", type=int, default=os.cpu_count(), help="campaigns [default: cores]")
    parser.add_argument("--store", type=Path, default=HERE.parents[1] / "store/mutants", help="for the runs")
    args = parser.parse_args()
    args.store = args.store.resolve()
    if args.what == ["screen"]:
        return screen(args)
    if args.what == ["original"]:
        outcome = campaign(args, None)
        print(f"{outcome.runs} runs in {outcome.cpu_s:.0f} CPU seconds: {outcome.finding or 'no finding'}")
        sys.exit(bool(outcome.finding))
    known = {it.name: it for it in all_mutants()}
    kept = [line.split() for line in KEPT.read_text().splitlines()]
    names = [name for name, half, *_ in kept if half in args.what] or args.what
    if unknown := [it for it in names if it not in known]:
        parser.error(f"there is no mutant {unknown[0]}; if the store has changed, run `screen`")
    measure(args, [known[it] for it in names])


if __name__ == "__main__":
    main()
