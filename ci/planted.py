#!/usr/bin/env python3
"""Measures how long a campaign needs to find each planted bug of the embedded stores.

The campaign is told the store and the bug, but not the conditions that show it.

    ci/planted.py                     # every bug that breaks a promise
    ci/planted.py --time-limit 2m raft/stale-reads
"""

import argparse
import json
import subprocess
import sys
import time
import tomllib
from pathlib import Path

BUGS = Path(__file__).resolve().parent.parent / "src/series/gate/bugs.toml"
# A campaign tests only promises, and this store makes none about stale reads of a register.
UNPROMISED = ["cached/late-fill"]
# Campaigns find these only by luck; see docs/results/bugs-found.md.
MAY_BE_MISSED = ["raft/lease-by-wall-clock", "causal/ignored-dependencies"]


def planted_bugs() -> list[str]:
    """Each bug as STORE/BUG."""
    names = []
    for case in tomllib.loads(BUGS.read_text())["case"]:
        targets = case["target"] if isinstance(case["target"], list) else [case["target"]]
        names += [f"{target}/{case['bug']}" for target in targets]
    return [name for name in dict.fromkeys(names) if name not in UNPROMISED]


def is_found(name: str, time_limit: str) -> bool:
    """Runs the campaign, and prints its row of the table."""
    target, bug = name.split("/")
    options = ["--until-fails", "--no-shrink", "--json", "--quiet", f"--time-limit={time_limit}"]
    store = f"--store=store/planted/{name}/{time.time_ns()}"
    command = ["faultbench", "campaign", target, *options, store, "--", "--bug", bug]
    ended = subprocess.run(command, stdout=subprocess.PIPE, check=False)
    findings = json.loads(ended.stdout)["findings"] if ended.stdout else []
    # A correct store fails under faults that it does not promise to survive, too.
    findings = [it for it in findings if it["promised"]]
    if not findings:
        print(f"| `{target}` | `{bug}` | missed | exit code {ended.returncode} | |", flush=True)
        return False
    run = findings[0]["runs"][0]
    cells = [f"{run['found_after_s']:.0f} s", f"`{findings[0]['signature']}`", run["circumstances"]]
    print(f"| `{target}` | `{bug}` | {' | '.join(cells)} |", flush=True)
    return True


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("bugs", nargs="*", metavar="STORE/BUG", help="default: all")
    parser.add_argument("--time-limit", default="13m", help="for each campaign")
    args = parser.parse_args()
    if unknown := [name for name in args.bugs if name not in planted_bugs()]:
        parser.error(f"there is no bug {unknown[0]}; choose from {', '.join(planted_bugs())}")
    print("| store | bug | found after | finding | workload and faults |\n|---|---|---|---|---|")
    missed = [name for name in args.bugs or planted_bugs() if not is_found(name, args.time_limit)]
    if required := [name for name in missed if name not in MAY_BE_MISSED]:
        sys.exit(f"missed: {', '.join(required)}")


if __name__ == "__main__":
    main()
