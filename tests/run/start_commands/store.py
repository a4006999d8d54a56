"""A store that starts as a README would start it: at localhost, with its data at a fixed path.

The node without --join keeps all data, and the others pass each request on to its peer port, which
is its client port plus 1000. With --bug, they answer a read from memory if they cannot reach it.
"""

import argparse
import os
import socket
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import StreamRequestHandler, ThreadingTCPServer

parser = argparse.ArgumentParser()
parser.add_argument("--port", type=int, required=True)
parser.add_argument("--bind", default="127.0.0.1")
parser.add_argument("--join", help="HOST:PORT of the first node; refused once this node has data")
parser.add_argument("--bug", action="store_true")
parser.add_argument("dir", type=Path)
args = parser.parse_args()
lock = threading.Lock()
seen: dict[str, str] = {}


def save(name: str, text: str) -> None:
    with open(args.dir / "new", "w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    os.replace(args.dir / "new", args.dir / name)
    directory = os.open(args.dir, os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


def load(name: str) -> str:
    path = args.dir / name
    return path.read_text() if path.exists() else ""


def call(key: str, value: str) -> str:
    """Writes the value, or reads the key if the value is empty."""
    if not first:
        with lock:
            if value:
                save(f"key-{key}", value)
            return load(f"key-{key}")
    host, port = first.split(":")
    with socket.create_connection((host, int(port) + 1000), timeout=0.3) as peer:
        peer.sendall(f"{key} {value}\n".encode())
        answer = peer.makefile().readline()
    if not answer:
        raise ConnectionError("the first node has gone")
    seen[key] = answer.strip()
    return answer.strip()


class Peer(StreamRequestHandler):
    def handle(self) -> None:
        line = self.rfile.readline().decode()
        if line.endswith("\n"):
            key, _, value = line.strip().partition(" ")
            self.wfile.write(f"{call(key, value)}\n".encode())


class Client(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        key = self.path.rsplit("/", 1)[1]
        value = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        try:
            body = call(key, value)
            status = 200 if body else 404
        except OSError as error:
            print(f"cannot reach the first node: {type(error).__name__}", flush=True)
            body = seen.get(key, "")
            status = (200 if body else 404) if args.bug and not value else 503
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    do_PUT = do_GET

    def log_message(self, format: str, *values: object) -> None:
        pass


args.dir.mkdir(parents=True, exist_ok=True)
print(f"{socket.gethostname()} starts with {sys.argv[1:]}", flush=True)
if args.join:
    if load("first"):
        sys.exit("this node has already joined")
    save("first", args.join)
first = load("first")
if not first:
    save("founded", "yes")
ThreadingTCPServer.allow_reuse_address = True
ThreadingTCPServer.request_queue_size = ThreadingHTTPServer.request_queue_size = 128
peers = ThreadingTCPServer((args.bind, args.port + 1000), Peer)
threading.Thread(target=peers.serve_forever, daemon=True).start()
ThreadingHTTPServer((args.bind, args.port), Client).serve_forever()
