#!/usr/bin/env python3
"""Measures how many bugs go the whole way from a campaign's finding to a regression case.

    benches/mutants/regressions.py FAULTBENCH
    benches/mutants/regressions.py FAULTBENCH raft/stale-reads 0c5d7376

Each bug gets a campaign, `gate add`, five gates with the bug, and five with its fix. It is kept if
at least four of the first are red, and all of the others are green. Its gates end once it cannot
be kept any more. Needs namespaces and /dev/fuse.
"""

import argparse
import json
import shutil
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from rules import STORE, all_mutants

# Each needs a cluster, and a fault at the right time or place.
PLANTED = """raft/stale-reads raft/ack-before-commit raft/lost-on-restart raft/forgotten-vote
    quorum/lost-hints quorum/newest-by-wall-clock primary-replica/ack-before-replicated
    primary-replica/ignored-token causal/reused-numbers cached/split-brain""".split()
# The first ten of the open half that campaigns find.
MUTANTS = """01806db6 0c5d7376 0c602cf0 109c004c 2080ba38 26b74712 31820484 331a1464 34375adc
    374a474e""".split()
GATES = 5
RED_MIN = 4
KEPT_SHARE_MIN = 0.9
RED = (1, 3)


@dataclass
class Bug:
    """One bug in a directory of its own, and what has become of it."""

    name: str
    home: Path
    faultbench: str
    finding: str = "not found"
    odds: str = "not added"
    add_s: float | None = None
    broken: list[int] = field(default_factory=list)
    fixed: list[int] = field(default_factory=list)
    case_s: list[float] = field(default_factory=list)

    def command(self, log: str, *args: str) -> tuple[int, str, float]:
        """Returns the exit code, the output and the seconds."""
        began = time.monotonic()
        output = self.home / f"{log}.out"
        with output.open("w") as out, output.with_suffix(".err").open("w") as err:
            code = subprocess.call([self.faultbench, *args], cwd=self.home, stdout=out, stderr=err)
        return code, output.read_text(), time.monotonic() - began

    def plant(self) -> list[str]:
        """Returns the last arguments of the campaign."""
        if "/" in self.name:
            target, bug = self.name.split("/")
            return [target, "--", "--bug", bug]
        mutant = next(it for it in all_mutants() if it.name == self.name)
        self.fix()
        (self.home / "source" / mutant.file).write_text(mutant.source)
        return ["source/store.toml", f"--binary=python3={sys.executable}"]

    def fix(self) -> None:
        shutil.rmtree(self.home / "source", ignore_errors=True)
        shutil.copytree(STORE, self.home / "source")
        for file in self.home.glob("plans/*.json"):
            plan = json.loads(file.read_text())
            plan["setting"]["bug"] = None
            file.write_text(json.dumps(plan))

    def find(self, reuses: bool) -> str | None:
        """Returns the directory of a run that breaks a promise."""
        report = self.home / "campaign.out"
        reuses = reuses and report.exists() and report.stat().st_size > 0
        shutil.rmtree(self.home / "plans" if reuses else self.home, ignore_errors=True)
        self.home.mkdir(parents=True, exist_ok=True)
        for file in [*self.home.glob("gate.toml"), *self.home.glob("store/*/*/smallest*")]:
            file.unlink()
        target = self.plant()
        if not reuses:
            options = "--until-fails --no-shrink --json --jobs=4 --time-limit=8m"
            self.command("campaign", "campaign", *options.split(), *target)
        for finding in json.loads(report.read_text() or "{}").get("findings", []):
            if finding["promised"]:
                self.finding = finding["title"].partition(":")[0]
                return str(finding["runs"][0]["dir"])
        return None

    def measure(self, reuses: bool, gates: int) -> "Bug":
        if not (run := self.find(reuses)):
            return self
        code, output, self.add_s = self.command("add", "gate", "add", run, "--json")
        if code != 0:
            return self
        self.odds = "{shown} of {runs}".format(**json.loads(output)["rate"])
        gate = ["gate", "gate.toml", "--jobs=3"]
        while len(self.broken) < gates and self.can_be_kept():
            self.broken.append(self.command(f"broken-{len(self.broken)}", *gate)[0])
        self.fix()
        while len(self.fixed) < gates and self.can_be_kept():
            code, _, seconds = self.command(f"fixed-{len(self.fixed)}", *gate)
            self.fixed.append(code)
            self.case_s.append(seconds)
        return self

    def can_be_kept(self) -> bool:
        return sum(it not in RED for it in self.broken) <= GATES - RED_MIN and not any(self.fixed)

    def is_kept(self) -> bool:
        return any(it in RED for it in self.broken) and self.can_be_kept()

    def row(self) -> str:
        codes = [" ".join(map(str, it)) for it in (self.broken, self.fixed)]
        times = [median([self.add_s] if self.add_s else []), median(self.case_s)]
        cells = [self.name, self.finding, self.odds, *codes, *times, "yes" if self.is_kept() else "NO"]
        return f"| {' | '.join(cells)} |"


def median(seconds: list[float]) -> str:
    return f"{statistics.median(seconds):.0f} s" if seconds else ""


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("faultbench")
    parser.add_argument("bugs", nargs="*", default=PLANTED + MUTANTS, help="STORE/BUG, or a mutant")
    parser.add_argument("--at-once", type=int, default=2, help="bugs")
    parser.add_argument("--gates", type=int, default=GATES, help="fewer give a quick impression")
    parser.add_argument("--reuse", action="store_true", help="take the findings of the last pass")
    parser.add_argument("--store", type=Path, default=STORE.parents[2] / "store/regressions")
    args = parser.parse_intermixed_args()
    known = {it.name for it in all_mutants()}
    if unknown := [it for it in args.bugs if "/" not in it and it not in known]:
        parser.error(f"there is no mutant {unknown[0]}")
    program = str(Path(shutil.which(args.faultbench) or args.faultbench).resolve())
    bugs = [Bug(it, args.store.resolve() / it, program) for it in args.bugs]
    began = time.monotonic()
    print("| bug | finding | fails in | exit codes | with the fix | `gate add` | green gate | kept |")
    print("|---" * 8 + "|", flush=True)
    with ThreadPoolExecutor(args.at_once) as pool:
        list(pool.map(lambda it: print(it.measure(args.reuse, args.gates).row(), flush=True), bugs))
    kept = [it for it in bugs if it.is_kept()]
    print(f"\nkept {len(kept)} of {len(bugs)}, in {(time.monotonic() - began) / 60:.0f} minutes")
    print(f"median of gate add: {median([it.add_s for it in bugs if it.add_s])}")
    print(f"median of a green gate: {median([statistics.median(it.case_s) for it in kept])}")
    sys.exit(len(kept) < KEPT_SHARE_MIN * len(bugs))


if __name__ == "__main__":
    main()
