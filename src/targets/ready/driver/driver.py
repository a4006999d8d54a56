"""A driver for SQLite. Replace the calls of `db` with those of your engine."""

import json
import re
import sqlite3
import sys
from contextlib import suppress


def respond(db: sqlite3.Connection, statement: str) -> object:
    """Answers a request of the workload `api`. An error that a fault may cause is no response."""
    try:
        cursor = db.execute(statement)
        rows = cursor.fetchall()
    except sqlite3.Error as error:
        if re.search("(?i)i/o|disk|space|locked|busy|readonly|unable to open|not a database", str(error)):
            raise
        return {"error": str(error)}
    return [{cursor.description[at][0]: repr(it) for at, it in enumerate(row)} for row in rows]


for request in map(json.loads, sys.stdin):
    value = request["value"]
    answer = {"id": request["id"], "type": "ok"}
    try:
        match request["f"]:
            case "start":
                db = sqlite3.connect(f"{value}/db", isolation_level=None)
                db.executescript("""pragma journal_mode = wal; pragma synchronous = full;
                    create table if not exists kv (k text primary key, v)""")
                # This also creates sqlite_sequence, which the dumps of the workload `api` read.
                db.execute("create table if not exists counted (id integer primary key autoincrement)")
                with suppress(sqlite3.Error):  # Some compatible engines lack this setting.
                    db.execute("pragma wal_autocheckpoint = 50")
            case "stop":
                db.close()
            case "batch":
                with db:
                    db.execute("begin")
                    db.executemany("replace into kv values (?, ?)", [row for row in value if row[1]])
                    db.executemany("delete from kv where k = ?", [[k] for k, v in value if v is None])
                    db.commit()  # Some bindings hide the error of the commit that ends the block.
            case "get":
                answer["value"] = db.execute("select max(v) from kv where k = ?", [value]).fetchone()[0]
            case "scan":
                answer["value"] = db.execute("select k, v from kv where k >= ? and k < ?", value).fetchall()
            case "requests":
                try:
                    answer["value"] = [respond(db, statement) for statement in value]
                finally:
                    db.rollback()
                    db.execute("pragma foreign_keys = off")
            case "maintain" | "flush":
                db.execute("pragma wal_checkpoint(truncate)").fetchall()
            case _:
                answer |= {"type": "fail", "error": "unsupported"}
    except sqlite3.Error as error:
        answer |= {"type": "info", "error": str(error)}
    print(json.dumps(answer), flush=True)
