"""n1 keeps the data, and acknowledges a write once a follower has it. Followers forward to n1.

Usage: store.py IP FIRST OTHERS FLAW
"""

import json
import sys
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor, as_completed
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

ip, first, others, flaw = sys.argv[1:]
followers = [it.split(":")[0] for it in others.split(",") if it]
log = Path("log")
has_restarted = log.exists()
lines = log.read_text().splitlines() if has_restarted else []
values: dict[str, str] = dict(json.loads(line) for line in lines)
if not has_restarted:
    log.write_text("")
if flaw == "forgets":
    values.clear()
lock = threading.Lock()
pool = ThreadPoolExecutor(256)


def ask(host: str, method: str, path: str, body: bytes) -> tuple[int, bytes]:
    request = urllib.request.Request(f"http://{host}:8000{path}", body, method=method)
    try:
        with urllib.request.urlopen(request, timeout=20) as response:
            return response.status, response.read()
    except OSError:
        return 500, b""


def replicate() -> bool:
    hosts = followers[:1] if flaw == "needs-n2" else followers
    copies = [pool.submit(ask, host, "POST", "/copy", b"") for host in hosts]
    return not hosts or any(it.result()[0] == 200 for it in as_completed(copies))


def answer(method: str, path: str, body: bytes) -> tuple[int, bytes]:
    if path == "/copy":
        return (500 if flaw == "stays-behind" and has_restarted else 200), b""
    if ip != first:
        return ask(first, method, path, body)
    with lock:
        if method == "GET":
            return 200, values.get(path, "null").encode()
        values[path] = body.decode()
        with log.open("a") as file:
            print(json.dumps([path, values[path]]), file=file)
    return (200 if replicate() else 500), b""


class Handler(BaseHTTPRequestHandler):
    def respond(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, text = answer(self.command, self.path, body)
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_PUT = do_POST = respond

    def log_message(self, *_: object) -> None:
        pass


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer((ip, 8000), Handler).serve_forever()
