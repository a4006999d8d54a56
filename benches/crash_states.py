#!/usr/bin/env python3
"""Counts the crash states of SQLite in WAL mode that are checked in one CPU second.

    benches/crash_states.py FAULTBENCH [BASELINE]

Compares plain states with those of BASELINE, with states that have the sequel, with crash points, which
need a server, and with the bare cost of a state: writing its files, opening it, reading all rows and
closing it, in one process. Also measures the way to the first state if SQLite syncs nothing.
"""

import json
import os
import sqlite3
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

SECONDS = 30
BUDGETS = (1, 1000, 9000)
SERVER = """
import json, sqlite3, sys
from http.server import BaseHTTPRequestHandler, HTTPServer
db = sqlite3.connect("db", isolation_level=None)
db.executescript('''pragma journal_mode = wal; pragma synchronous = full; pragma wal_autocheckpoint = 50;
    create table if not exists kv (k integer primary key, v)''')
class Calls(BaseHTTPRequestHandler):
    def answer(self, text):
        self.wfile.write(f"HTTP/1.0 200 OK\\r\\nContent-Length: {len(text)}\\r\\n\\r\\n{text}".encode())
    def do_PUT(self):
        key = int(self.rfile.read(int(self.headers["Content-Length"])))
        db.execute("replace into kv values (?, randomblob(300))", [key])
        self.answer("")
    def do_GET(self):
        self.answer(json.dumps([k for k, in db.execute("select k from kv")]))
HTTPServer((sys.argv[1], 8000), Calls).serve_forever()
"""
SERVER_TARGET = """
nodes = 1
workloads = ["set"]
survives = ["power"]
client.http = { url = "http://{ip}:8000/", ops.read = {}, ops.add = {} }
process = [{ command = ["python3", "{dir}/server.py", "{ip}"], ready.tcp = "{ip}:8000" }]
"""


@dataclass
class Measured:
    states: int
    cpu_s: float

    def rate(self) -> float:
        return self.states / self.cpu_s


@dataclass
class Finished:
    report: Any
    cpu_s: float


@dataclass
class Added:
    """What one run has done beyond another."""

    plain: int
    sequels: int
    cpu_s: float

    @staticmethod
    def between(less: Finished, more: Finished) -> "Added":
        def added(field: str) -> int:
            return int(more.report["crash_states"].get(field, 0) - less.report["crash_states"].get(field, 0))

        return Added(added("tried") - added("with_sequel"), added("with_sequel"), more.cpu_s - less.cpu_s)


@dataclass
class Costs:
    plain: Measured
    sequels: Measured
    # The states after the first 1,000, of which one in 200 has the sequel.
    mixed: Added


def call(*command: str) -> Finished:
    before = os.times()
    printed = subprocess.run([*command, "--json"], capture_output=True, check=False).stdout
    return Finished(json.loads(printed), sum(os.times()[2:4]) - sum(before[2:4]))


def run(program: str, schedule: str, seconds: int = 3, target: str = "engine.toml") -> Finished:
    load = [f"--time-limit={seconds}s", "--rate=200", "--seed=1"]
    return call(program, "run", f"--target={target}", f"--schedule={schedule}", *load)


def further_states(program: str) -> Costs:
    """Solves for the two costs, from what two higher budgets add to a run."""
    runs = [run(program, f"crash-states={it}") for it in BUDGETS]
    first = Added.between(runs[0], runs[1])
    second = Added.between(runs[1], runs[2])
    if first.sequels == 0:
        return Costs(Measured(second.plain, second.cpu_s), Measured(0, 1), second)
    determinant = first.plain * second.sequels - second.plain * first.sequels
    plain_s = (first.cpu_s * second.sequels - second.cpu_s * first.sequels) / determinant
    sequel_s = (first.cpu_s - first.plain * plain_s) / first.sequels
    plain = Measured(second.plain, second.plain * plain_s)
    return Costs(plain, Measured(first.sequels, first.sequels * sequel_s), second)


def campaign(program: str, target: str, strategy: str) -> Measured:
    done = call(program, "campaign", target, f"--only={strategy}", f"--time-limit={SECONDS}s")
    crashes = sum(point["crashes"] for point in done.report["crash_points"])
    return Measured(crashes or done.report["crash_states"]["tried"], done.cpu_s)


def first_state(program: str, seconds: int) -> float:
    """The CPU time beyond that of a run on a virtual disk without crash states."""
    states = run(program, "crash-states=1", seconds, "lazy.toml")
    return states.cpu_s - run(program, "disk:lying-sync for 1ms", seconds, "lazy.toml").cpu_s


def bare(program: str) -> Measured:
    """Uses the files that a kill leaves in the middle of a campaign's load."""
    samples = []
    for seed in range(8):
        options = ["--target=engine.toml", "--rate=200", "--time-limit=1s", f"--seed={seed}", "--keep-data"]
        subprocess.run([program, "run", *options], capture_output=True, check=True)
        samples.append({it.name: it.read_bytes() for it in Path("store/latest/nodes/n1/data").iterdir()})
    samples *= 250
    before = time.process_time()
    for files in samples:
        with tempfile.TemporaryDirectory(dir="/dev/shm") as state:
            for name, data in files.items():
                Path(state, name).write_bytes(data)
            db = sqlite3.connect(f"{state}/db")
            db.execute("select k, v from kv").fetchall()
            db.close()
    return Measured(len(samples), time.process_time() - before)


def main() -> None:
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    programs = [os.path.abspath(it) for it in sys.argv[1:]]
    with tempfile.TemporaryDirectory() as home:
        os.chdir(home)
        Path("server.py").write_text(SERVER)
        Path("server.toml").write_text(SERVER_TARGET)
        subprocess.run([programs[0], "new", "driver"], capture_output=True, check=True)
        Path("lazy.py").write_text(Path("driver.py").read_text().replace("= full", "= off"))
        Path("lazy.toml").write_text(Path("engine.toml").read_text().replace("driver.py", "lazy.py"))
        own = further_states(programs[0])
        rows = {
            "plain states": own.plain,
            "baseline's": further_states(programs[-1]).plain,
            "with some sequels": Measured(own.mixed.plain + own.mixed.sequels, own.mixed.cpu_s),
            "with the sequel": own.sequels,
            "campaign": campaign(programs[0], "engine.toml", "crash-states"),
            "baseline's campaign": campaign(programs[-1], "engine.toml", "crash-states"),
            "crash points": campaign(programs[0], "server.toml", "crash-points"),
            "bare": bare(programs[0]),
        }
        for name, it in rows.items():
            ratio = rows["plain states"].rate() / it.rate()
            print(f"{name:20}{it.states:6} states, {it.rate():7.1f} per CPU s, ratio {ratio:.2f}")
        for seconds in (2, 20):
            cost = first_state(programs[0], seconds)
            print(f"first state after {seconds} s without syncs: {cost:.2f} CPU s")


if __name__ == "__main__":
    main()
