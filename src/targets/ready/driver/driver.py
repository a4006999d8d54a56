"""A driver for SQLite. Replace the calls of `db` with those of your engine."""

import json
import sqlite3
import sys

for request in map(json.loads, sys.stdin):
    value = request["value"]
    answer = {"id": request["id"], "type": "ok"}
    try:
        match request["f"]:
            case "start":
                db = sqlite3.connect(f"{value}/db")
                db.executescript("""pragma journal_mode = wal; pragma synchronous = full;
                    pragma wal_autocheckpoint = 50; create table if not exists kv (k text primary key, v)""")
            case "stop":
                db.close()
            case "batch":
                with db:
                    db.executemany("replace into kv values (?, ?)", [row for row in value if row[1]])
                    db.executemany("delete from kv where k = ?", [[k] for k, v in value if v is None])
            case "get":
                answer["value"] = db.execute("select max(v) from kv where k = ?", [value]).fetchone()[0]
            case "scan":
                answer["value"] = db.execute("select k, v from kv where k >= ? and k < ?", value).fetchall()
            case "maintain" | "flush":
                db.execute("pragma wal_checkpoint(truncate)").fetchall()
            case _:
                answer |= {"type": "fail", "error": "unsupported"}
    except sqlite3.Error as error:
        answer |= {"type": "info", "error": str(error)}
    print(json.dumps(answer), flush=True)
