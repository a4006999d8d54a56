"""A store that keeps each value as it came. Usage: store.py HABIT IP FIRST-IP

It takes the lines `GET key` and `PUT key value`, or the same over HTTP/1.0, without a length.

plain     nothing special
moody     one read in five gets the word `later`
stalls    before its first restart, it stops in the middle of one number
siblings  each read of a written key gets 409 and two versions
lags      other nodes than the one that took a write show it after six seconds
expires   a value lasts for one second
"""

import itertools
import json
import socket
import socketserver
import sys
import threading
import time
from pathlib import Path

habit, ip, first = sys.argv[1:]
file, lock, reads = Path("values"), threading.Lock(), itertools.count()
may_stall = habit == "stalls" and not file.exists()
values = json.loads(file.read_text()) if file.exists() else {}


def execute(node: str, key: str, value: str | None) -> str | None:
    if ip != first:
        with socket.create_connection((first, 7000)) as peer:
            peer.sendall(f"PASS {json.dumps([node, key, value])}\n".encode())
            passed: str | None = json.loads(peer.makefile().readline())
            return passed
    with lock:
        if value is not None:
            values[key] = value, node, time.time()
            Path("next").write_text(json.dumps(values))
            Path("next").replace(file)
            return "OK"
        found, writer, written = values.get(key, (None, node, 0))
    age = time.time() - written
    is_hidden = habit == "lags" and writer != node and age < 6 or habit == "expires" and age > 1
    return None if is_hidden else str(found) if key in values else None


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        verb, _, rest = self.rfile.readline().decode().strip().partition(" ")
        key, _, value = rest.partition(" ")
        if verb == "PASS":
            self.send(json.dumps(execute(*json.loads(rest))) + "\n")
        elif value.startswith("HTTP/"):
            self.over_http(verb, key)
        elif verb == "GET" and habit == "moody" and next(reads) % 5 == 4:
            self.send("later\n")
        elif verb:
            self.send(f"{execute(ip, key, value or None)}\n")

    def over_http(self, verb: str, key: str) -> None:
        global may_stall
        length = 0
        while header := self.rfile.readline().strip():
            length = int(header[15:]) if header.startswith(b"content-length") else length
        found = execute(ip, key, self.rfile.read(length).decode() or None)
        if found is None:
            self.send("HTTP/1.0 404 None\r\n\r\n")
        elif verb == "GET" and habit == "siblings":
            self.send(f"HTTP/1.0 409 Conflict\r\n\r\n[{found}, {found}]")
        elif verb == "GET" and may_stall and len(found) > 1:
            may_stall = False
            self.send(f"HTTP/1.0 200 OK\r\n\r\n{found[0]}")
            threading.Event().wait()
        else:
            self.send(f"HTTP/1.0 200 OK\r\n\r\n{found}")

    def send(self, text: str) -> None:
        self.wfile.write(text.encode())


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, request_queue_size = True, 128


Server((ip, 7000), Handler).serve_forever()
