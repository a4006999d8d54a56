#!/usr/bin/env python3
"""Counts the crash states of SQLite in WAL mode that are checked in one CPU second.

    benches/crash_states.py FAULTBENCH [BASELINE]

Compares crash states with the crash points of BASELINE, which needs a server, and with the bare cost
of a state: writing its files, opening it, reading all rows and closing it, in one process.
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

SECONDS = 60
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
    wall_s: float

    def rate(self) -> float:
        return self.states / self.cpu_s


def campaign(program: str, target: str, strategy: str) -> Measured:
    before = os.times()
    command = [program, "campaign", target, f"--only={strategy}", f"--time-limit={SECONDS}s", "--json"]
    report: Any = json.loads(subprocess.run(command, capture_output=True, check=False).stdout)
    after = os.times()
    crashes = sum(point["crashes"] for point in report["crash_points"])
    states = crashes or report["crash_states"]["tried"]
    return Measured(states, sum(after[2:4]) - sum(before[2:4]), after.elapsed - before.elapsed)


def bare(program: str) -> Measured:
    """Uses the files that a kill leaves in the middle of a campaign's load."""
    samples = []
    for seed in range(8):
        options = ["--target=engine.toml", "--rate=200", "--time-limit=1s", f"--seed={seed}", "--keep-data"]
        subprocess.run([program, "run", *options], capture_output=True, check=True)
        samples.append({it.name: it.read_bytes() for it in Path("store/latest/nodes/n1/data").iterdir()})
    samples *= 250
    before = time.process_time()
    began = time.monotonic()
    for files in samples:
        with tempfile.TemporaryDirectory(dir="/dev/shm") as state:
            for name, data in files.items():
                Path(state, name).write_bytes(data)
            db = sqlite3.connect(f"{state}/db")
            db.execute("select k, v from kv").fetchall()
            db.close()
    return Measured(len(samples), time.process_time() - before, time.monotonic() - began)


def main() -> None:
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    programs = [os.path.abspath(it) for it in sys.argv[1:]]
    with tempfile.TemporaryDirectory() as home:
        os.chdir(home)
        Path("server.py").write_text(SERVER)
        Path("server.toml").write_text(SERVER_TARGET)
        subprocess.run([programs[0], "new", "driver"], capture_output=True, check=True)
        rows = {
            "crash states": campaign(programs[0], "engine.toml", "crash-states"),
            "crash points": campaign(programs[-1], "server.toml", "crash-points"),
            "bare": bare(programs[0]),
        }
    for name, it in rows.items():
        print(
            f"{name:13}{it.states:7} states, {it.cpu_s:6.1f} CPU s, {it.cpu_s / it.wall_s:.1f} cores, "
            f"{it.rate():7.1f} per CPU s, ratio {rows['crash states'].rate() / it.rate():.2f}"
        )


if __name__ == "__main__":
    main()
