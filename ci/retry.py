#!/usr/bin/env python3
"""Repeats the cases of a self-test that missed their bug or had too little coverage.

On real processes, about one run in fifty misses its bug. Each such case gets two more seeds. Any
other unexpected result, such as a false alarm, fails at once.

    faultbench selftest --json >selftest.json
    ci/retry.py selftest.json
"""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

INCONCLUSIVE = 4
SEEDS = (2, 3)

Case = dict[str, Any]


def exit_codes(case: Case) -> set[int]:
    """The exit codes of the case's unexpected results."""
    if not case["runs"]:
        return {INCONCLUSIVE}
    surprises = [case["missing"], *(run["surprise"] for run in case["runs"])]
    return {surprise["exit_code"] for surprise in surprises if surprise}


def run_again(case: Case, shard: str, seed: int) -> Case:
    print(f"{case['name']}: inconclusive, so trying seed {seed}", flush=True)
    command = ["faultbench", "selftest", "--json", f"--shard={shard}", f"--seeds={seed}"]
    output = subprocess.run(command, stdout=subprocess.PIPE, check=False).stdout
    cases: list[Case] = json.loads(output)["cases"]
    [again] = cases
    if again["name"] != case["name"]:
        sys.exit(f"shard {shard} ran {again['name']} instead of {case['name']}")
    return again


def main(summary: Path) -> None:
    cases = json.loads(summary.read_text())["cases"]
    failed = []
    for number, case in enumerate(cases, start=1):
        latest = case
        for seed in SEEDS:
            if exit_codes(latest) == {INCONCLUSIVE}:
                # With as many shards as cases, each shard is one case.
                latest = run_again(case, f"{number}/{len(cases)}", seed)
        if exit_codes(latest):
            failed.append(case["name"])
    print(f"{len(cases) - len(failed)} of {len(cases)} cases went as expected")
    if failed:
        sys.exit(f"failed: {', '.join(failed)}")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]))
