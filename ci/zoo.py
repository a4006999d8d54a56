#!/usr/bin/env python3
"""Measures which known bugs of released servers a campaign finds without hints.

Runs `faultbench campaign TARGET --binary PROGRAM=PATH` on each server in zoo.toml, and prints
what each tolerates and which bugs showed. Fails if too few bugs are found, or if a campaign accuses
a fixed version.

    ci/zoo.py                       # every server, once
    ci/zoo.py --tries 3 etcd-3.5.1  # only this one, with three seeds
    ci/zoo.py --tries 0             # the table of the campaigns that are there
"""

import argparse
import itertools
import json
import os
import re
import signal
import subprocess
import sys
import time
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
# Ends a campaign that hangs. Its own limit is 13 minutes, but its last runs are not cut short.
TIMEOUT = ["timeout", "--foreground", "20m"]

Json = dict[str, Any]


def run_campaign(server: Json, installed: Path, into: Path, awaited: list[Json]) -> None:
    """Runs one campaign in a new directory, and records its exit code and its times.

    If bugs are awaited, the campaign is stopped once they have all shown.
    """
    gate = into / "store/gate" / f"campaign-{server['target']}"
    earlier = len(list(into.parent.glob("*/ended.json")))
    gate.mkdir(parents=True)
    # A campaign takes its seeds from the number of earlier ones. It learns nothing else from them.
    memory = {"campaigns": earlier, "sequences": 0, "tried": {}, "has_tried_all_points": False}
    by_options = {"": {**memory, "findings": []}}
    (gate / "memory.json").write_text(json.dumps({"version": 1, "by_options": by_options}))
    binary = f"{server['program']}={installed / server['name'] / server['path']}"
    command = ["faultbench", "campaign", server["target"], "--binary", binary]
    if newer := server.get("upgrade-to"):
        command += ["--upgrade-to", f"{server['program']}={installed / newer / server['path']}"]
    print(f"{into}: {' '.join(command)}", flush=True)
    start = time.monotonic()
    with (into / "output.txt").open("w") as output:
        child = subprocess.Popen([*TIMEOUT, *command], cwd=into, stdout=output, stderr=output)
        while awaited and not os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
            time.sleep(1)
            if all(sightings(bug, findings_of(server, into)) for bug in awaited):
                child.send_signal(signal.SIGINT)
                break
        _, status, usage = os.wait4(child.pid, 0)
    ended = {
        "exit": os.waitstatus_to_exitcode(status),
        "seconds": time.monotonic() - start,
        "cpu_seconds": usage.ru_utime + usage.ru_stime,
    }
    (into / "ended.json").write_text(json.dumps(ended))


def report_of(server: Json, into: Path) -> Json:
    report = into / "store/gate" / f"campaign-{server['target']}" / "report.json"
    return dict(json.loads(report.read_text())) if report.exists() else {"findings": []}


def findings_of(server: Json, into: Path) -> list[Json]:
    return list(report_of(server, into)["findings"])


def finished_campaigns(server: Json, store: Path) -> list[Json]:
    ended = sorted((store / server["name"]).glob("*/ended.json"))
    return [{**report_of(server, it.parent), **json.loads(it.read_text())} for it in ended]


def print_tolerance(servers: list[Json], store: Path) -> None:
    """Prints what each server has tolerated in its last campaign. Promised classes are bold."""
    last = {it["name"]: one for it in servers for one in finished_campaigns(it, store)}
    rows: dict[str, dict[str, str]] = {}
    for name, campaign in last.items():
        for it in campaign.get("tolerance", []):
            cells = rows.setdefault(it["title"], {})
            if text := {"holds": f"holds ({it['faults']})", "fails": "fails"}.get(it["answer"]):
                cells[name] = f"**{text}**" if it["promised"] else text
    print(f"\n| class | {' | '.join(last)} |\n|---|{'---|' * len(last)}")
    for title, cells in rows.items():
        if cells:
            print(f"| {title} | {' | '.join(cells.get(name, '') for name in last)} |")


def sightings(bug: Json, findings: list[Json]) -> list[Json]:
    """The failed runs that have the bug's symptom and its circumstances."""
    return [
        run
        for finding in findings
        for run in finding["runs"]
        if re.search(bug["symptom"], f"{finding['signature']} {run['text']}", re.DOTALL)
        and re.search(bug.get("command", ""), run["command"])
    ]


def plan_size(run: Json) -> tuple[int, int]:
    """The numbers of faults and calls in the run's smallest plan."""
    smallest = Path(run["dir"]) / "smallest.json"
    plan = json.loads((smallest if smallest.exists() else smallest.with_name("plan.json")).read_text())
    return len(plan["faults"]), len(plan["ops"])


def row(bug: Json, server: Json, campaigns: list[Json]) -> str:
    """The bug's row of the table."""
    minutes, sizes = [], []
    for campaign in campaigns:
        if runs := sightings(bug, campaign["findings"]):
            share = min(run["found_after_s"] for run in runs) / campaign["seconds"]
            minutes.append(f"{share * campaign['cpu_seconds'] / 60:.1f}")
            sizes += [plan_size(run) for run in runs]
    plan = "faults: {}, calls: {}".format(*min(sizes)) if sizes else ""
    cells = [bug["name"], server["name"], f"{len(minutes)} of {len(campaigns)}", ", ".join(minutes), plan]
    return f"| {' | '.join(cells)} |"


def counted_bugs(server: Json) -> list[Json]:
    """The bugs that can fail the check by being missed."""
    return [bug for bug in server.get("bug", []) if bug.get("counts", True)]


def misses(server: Json, store: Path) -> list[str]:
    """The bugs that count, and that fewer than half of the server's campaigns have found."""
    campaigns = finished_campaigns(server, store)
    return [
        bug["name"]
        for bug in counted_bugs(server)
        if 2 * sum(bool(sightings(bug, it["findings"])) for it in campaigns) < len(campaigns)
    ]


def second_tries(zoo: Json, servers: list[Json], store: Path) -> Iterator[Json]:
    """The servers whose only campaign has missed a bug, for as long as too many bugs are missed."""
    for server in sorted(servers, key=lambda it: len(misses(it, store))):
        is_failing = sum(len(misses(it, store)) for it in servers) > zoo["misses-allowed"]
        if is_failing and misses(server, store) and len(finished_campaigns(server, store)) == 1:
            yield server


def explains(flaw: Json, run: Path) -> bool:
    """A campaign may remove the logs of a finding's runs, but not those of its best one."""
    results = run / "results.json"
    logs = [it.read_text(errors="replace") for it in run.glob("nodes/*/stderr.log")]
    is_logged = not logs or any(re.search(flaw.get("log", ""), it) for it in logs)
    text = results.read_text() if results.exists() else ""
    return is_logged and bool(re.search(flaw.get("results", ""), text))


def is_accepted(server: Json, finding: Json) -> bool:
    """Whether a known flaw of a fixed version explains each run in which it broke this promise."""
    flaws = [it for it in server.get("accepted", []) if re.search(it["symptom"], finding["signature"])]
    runs = [it for it in finding["runs"] if it["promised"]] or finding["runs"]
    return bool(runs) and all(any(explains(flaw, Path(it["dir"])) for flaw in flaws) for it in runs)


def judge(zoo: Json, servers: list[Json], store: Path) -> list[str]:
    """Prints the table, and returns what is wrong."""
    problems, missed = [], []
    print("\n| bug | server | found in | CPU minutes to find it | smallest plan |\n|---|---|---|---|---|")
    for server in servers:
        campaigns = finished_campaigns(server, store)
        if not campaigns:
            problems.append(f"{server['name']} has no finished campaign")
            continue
        for bug in server.get("bug", []):
            print(row(bug, server, campaigns))
        missed += misses(server, store)
        for campaign in campaigns if server.get("fixed") else []:
            broken = [it for it in campaign["findings"] if it["promised"]]
            new = [it["signature"] for it in broken if not is_accepted(server, it)]
            if new or campaign["exit"] != 0 and not broken:
                problems.append(f"{server['name']} is fixed, but exited with {campaign['exit']}: {new}")
            # A server that never starts may have nothing but accepted findings.
            if all(run["exit_code"] for it in campaign.get("combinations", []) for run in it["runs"]):
                problems.append(f"{server['name']} is fixed, but had no valid run")
    print(f"\nmissed: {', '.join(missed) or 'none'}")
    if len(missed) > zoo["misses-allowed"]:
        problems.append(f"at most {zoo['misses-allowed']} bugs may be missed")
    return problems


def main() -> None:
    zoo = tomllib.loads((HERE / "zoo.toml").read_text())
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("servers", nargs="*", metavar="SERVER", help="names from zoo.toml [default: all]")
    parser.add_argument("--tries", type=int, default=1, help="new campaigns for each server")
    parser.add_argument("--until-found", action="store_true", help="stop when a server's bugs have shown")
    parser.add_argument("--counted", action="store_true", help="spend no time on bugs that may be missed")
    parser.add_argument("--retry", action="store_true", help="try once more if too many bugs are missed")
    parser.add_argument("--installed", type=Path, default=HERE.parent / "target/zoo", help="for the servers")
    parser.add_argument("--store", type=Path, default=HERE.parent / "store/zoo", help="for the campaigns")
    args = parser.parse_args()
    known = {server["name"]: server for server in zoo["server"]}
    if unknown := [name for name in args.servers if name not in known]:
        parser.error(f"there is no server {unknown[0]}; choose from {', '.join(known)}")
    servers = [known[name] for name in args.servers or known]
    if args.counted:
        servers = [it for it in servers if it.get("fixed") or counted_bugs(it)]
    installed = args.installed.resolve()
    retried = second_tries(zoo, servers if args.retry else [], args.store)
    for server in itertools.chain(servers * args.tries, retried):
        # A server that cannot be installed is reported below.
        names = [server["name"], server.get("upgrade-to") or server["name"]]
        if subprocess.run([HERE / "zoo-install.sh", installed, *names], check=False).returncode == 0:
            into = args.store / server["name"] / time.strftime("%Y%m%dT%H%M%S")
            bugs = counted_bugs(server) if args.counted else server.get("bug", [])
            run_campaign(server, installed, into, bugs if args.until_found else [])
    print_tolerance(servers, args.store)
    if problems := judge(zoo, servers, args.store):
        sys.exit("\n".join(problems))


if __name__ == "__main__":
    main()
