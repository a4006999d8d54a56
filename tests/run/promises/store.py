"""A primary whose replicas copy its data five times a second.

usage: store.py FLAW IP PORT PRIMARY DATA

none      no flaw, but the replicas' reads lag
forgets   keeps nothing on disk
drops     acknowledges every 20th write without storing it
invents   a replica answers its 10th read with a value that nobody wrote
freezes   the replicas stop copying once they have 20 keys
stalls    the replicas stop copying once the load is over
hangs     does not start again once it has data
torn      its recovery skips a torn last record, but does not remove it
"""

import http.client
import itertools
import json
import os
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

flaw, ip, port, primary, data = sys.argv[1:]
values: dict[str, str] = {}
lock = threading.Lock()
reads, writes = itertools.count(1), itertools.count(1)


def recover(path: str) -> None:
    whole = 0
    with open(path, "rb") as records:
        for record in records:
            try:
                key, value = json.loads(record[: record.rindex(b"\n")])
            except ValueError:
                break
            values[key] = value
            whole += len(record)
    if flaw != "torn":
        os.truncate(path, whole)


def ask_primary(method: str, path: str, body: str = "") -> tuple[int, str]:
    connection = http.client.HTTPConnection(primary, int(port), timeout=5)
    try:
        connection.request(method, path, body)
        response = connection.getresponse()
        return response.status, response.read().decode()
    except (OSError, http.client.HTTPException):
        return 504, ""
    finally:
        connection.close()


def follow() -> None:
    while flaw != "freezes" or len(values) < 20:
        status, copy = ask_primary("GET", "/all")
        # Only the final updates have such long keys.
        if flaw == "stalls" and "/kv/100000" in copy:
            return
        if status == 200:
            values.update(json.loads(copy))
        time.sleep(0.2)


def write(key: str, value: str) -> None:
    if flaw == "drops" and next(writes) % 20 == 0:
        return
    if flaw != "forgets":
        record = json.dumps([key, value]).encode() + b"\n"
        os.write(log, record[:4])
        os.write(log, record[4:])
        os.fsync(log)
    values[key] = value


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def answer(self, status: int, text: str) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self) -> None:
        with lock:
            value = json.dumps(values) if self.path == "/all" else values.get(self.path)
        if flaw == "invents" and ip != primary and next(reads) == 10:
            value = "777777"
        self.answer(404 if value is None else 200, value or "")

    def do_PUT(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if ip != primary:
            self.answer(*ask_primary("PUT", self.path, body))
            return
        with lock:
            write(self.path, body)
        self.answer(200, "")

    def log_message(self, format: str, *args: object) -> None:
        pass


log = os.open(f"{data}/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
os.fsync(os.open(data, os.O_RDONLY))
recover(f"{data}/log")
if flaw == "hangs" and values:
    threading.Event().wait()
if ip != primary:
    threading.Thread(target=follow, daemon=True).start()
ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer((ip, int(port)), Handler).serve_forever()
