"""The Raft store of fixtures/raft behind other protocols.

usage: store.py PROTOCOL BUG N       the server of node N
       store.py cli PORT WORD...     the command-line program for the protocol `lines`
       store.py program PORT         a client program for the same

The bug `deposed` reads without asking a majority. With `drops`, followers acknowledge writes.
"""

import json
import socket
import socketserver
import sys
from pathlib import Path

from raft import NotLeader, Raft


def ask(port, words):
    with socket.create_connection(("127.0.0.1", int(port))) as node:
        node.sendall(" ".join(words).encode() + b"\n")
        return node.makefile().readline().strip()


def cli(port, *words):
    reply = ask(port, words)
    if reply.startswith("GOTO"):
        sys.exit(f"error: this node is not the leader ({reply})")
    print(reply)


def program(port):
    for line in sys.stdin:
        call = json.loads(line)
        try:
            words = ["GET"] if call["f"] == "read" else ["SET", str(call["value"])]
            word, *rest = ask(port, [words[0], str(call["key"]), *words[1:]]).split()
            answer = {"type": "ok", "value": int(rest[0]) if word == "VALUE" else None}
            if word == "GOTO":
                answer = {"type": "not-leader", "leader": rest[0]}
        except (OSError, ValueError) as error:
            answer = {"type": "info", "error": str(error)}
        print(json.dumps({"id": call["id"], **answer}), flush=True)


def execute(key, value):
    """Returns the key's value, or None."""
    if value is None:
        state = raft.own_state() if bug == "deposed" else raft.agreed_state()
        return state["values"].get(key)
    if bug != "drops" or raft.leader in (None, raft.name):
        raft.agreed_state({key: value})
    return value


def lines(stream):
    _, key, *value = stream.readline().decode().split()
    try:
        found = execute(key, *value or [None])
        return "STORED\n" if value else "NONE\n" if found is None else f"VALUE {found}\n"
    except NotLeader as refusal:
        return f"GOTO {refusal.args[0]}\n"


def sessions(stream):
    """JSON without a newline. A repeated request gets its earlier response."""
    request = json.loads(stream.readline())
    try:
        known = seen.get((request["client"], request["seq"]))
        reply = known or {"ok": True, "data": execute(request["key"], request.get("value"))}
        seen[request["client"], request["seq"]] = reply
    except NotLeader:
        reply = {"ok": False, "data": None}
    return json.dumps(reply)


def resp(stream):
    count = int(stream.readline()[1:])
    words = [stream.readline() and stream.readline().decode().strip() for _ in range(count)]
    try:
        found = execute(words[1], words[2] if words[0] == "SET" else None)
    except NotLeader as refusal:
        return f"-NOTLEADER {refusal.args[0]}\r\n"
    if words[0] == "SET":
        return "+OK\r\n"
    return "$-1\r\n" if found is None else f"${len(found)}\r\n{found}\r\n"


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        while self.rfile.peek(1):
            self.wfile.write(globals()[protocol](self.rfile).encode())


if sys.argv[1] in ("cli", "program"):
    globals()[sys.argv[1]](*sys.argv[2:])
else:
    protocol, bug, n, seen = sys.argv[1], sys.argv[2], int(sys.argv[3]), {}
    peers = [9000 + other for other in (1, 2, 3) if other != n]
    raft = Raft(f"localhost:{8000 + n}", 9000 + n, peers, Path("."))
    socketserver.ThreadingTCPServer(("127.0.0.1", 8000 + n), Handler).serve_forever()
