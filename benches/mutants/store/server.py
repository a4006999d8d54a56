"""The process of a member: ADDRESS FOUNDERS SNAPSHOT_EVERY SEGMENT_BYTES [--join].

Every command goes through the log, and the member that the client has called answers it from its own
data. Any error of the disk ends the process.
"""

from __future__ import annotations

import os
import select
import socket
import sys
import time

from replica import Replica, drawn
from storage import Damaged, Log, framed, intact

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

CLIENT_PORT = 6379
PEER_PORT = 7000
TICK_S = 0.05
# A connection is given up if the other side takes nothing for this long.
SILENCE_MS_MAX = 1000
BACKLOG_BYTES_MAX = 8 << 20


class Connection:
    def __init__(self, stream: socket.socket, is_client: bool) -> None:
        stream.setblocking(False)
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.stream = stream
        self.is_client = is_client
        self.input = bytearray()
        self.output = bytearray()
        self.transaction: list[list[str]] | None = None

    def fileno(self) -> int:
        return self.stream.fileno()

    def flush(self) -> None:
        try:
            del self.output[: self.stream.send(self.output)]
        except BlockingIOError:
            if len(self.output) > BACKLOG_BYTES_MAX:
                self.stream.close()
        except OSError:
            self.stream.close()

    def fill(self) -> None:
        try:
            data = self.stream.recv(1 << 18)
        except OSError:
            data = b""
        self.input += data
        if not data:
            self.stream.close()

    def commands(self) -> list[list[str]]:
        """Takes the whole commands from the input. A line without RESP's framing is one too."""
        lines = self.input.decode().split("\r\n")
        commands = []
        while len(lines) > 1:
            count = 1 + 2 * int(lines[0][1:]) if lines[0].startswith("*") else 1
            if len(lines) <= count:
                break
            commands.append(lines[2:count:2] or lines[0].split())
            del lines[:count]
        self.input = bytearray("\r\n".join(lines).encode())
        return commands


class Server:
    def __init__(self, address: str, log: Log, snapshot_every: int) -> None:
        self.replica = Replica(address, log, snapshot_every, self.send)
        self.connections: list[Connection] = []
        self.peers: dict[str, Connection] = {}
        self.proposals: list[Any] = []

    def send(self, address: str, message: Any) -> None:
        peer = self.peers.get(address)
        if peer is None or peer.fileno() < 0:
            peer = self.peers[address] = Connection(socket.socket(), False)
            peer.stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, SILENCE_MS_MAX)
            peer.stream.connect_ex((address, PEER_PORT))
            self.connections.append(peer)
        peer.output += framed(message)
        peer.flush()

    def ask_leader(self, kind: str, *rest: Any) -> None:
        replica = self.replica
        if replica.leads():
            getattr(replica, f"on_{kind}")(replica.address, replica.identity, *rest)
        elif replica.leader:
            replica.send(replica.leader, None, kind, *rest)

    def submit(self, client: Connection, commands: list[list[str]], is_transaction: bool) -> bytes:
        if self.replica.leader is None:
            return b"-TRYAGAIN there is no leader\r\n"
        token = drawn()
        self.replica.machine.waiting[token] = client.output.extend
        self.proposals.append((token, commands, is_transaction))
        return b""

    def answer(self, client: Connection, command: list[str]) -> bytes:
        replica = self.replica
        match command:
            case ["LEADS"]:
                return b":%d\r\n" % replica.leads()
            case ["SNAPSHOT"]:
                replica.take_snapshot()
                return b":1\r\n"
            case ["REMOVE" | "REPLACE" as verb, node]:
                # The address of n3 ends in 3.
                address = f"{replica.address.rpartition('.')[0]}.{node[1:]}"
                wanted = "gone" if verb == "REMOVE" else None
                is_done = replica.applied_members.get(address, "gone") == wanted
                if not is_done:
                    self.ask_leader("remove", address, verb == "REPLACE")
                return b":%d\r\n" % is_done
            case ["MULTI"]:
                client.transaction = []
            case ["EXEC"]:
                commands = client.transaction or []
                client.transaction = None
                return self.submit(client, commands, True)
            case _ if client.transaction is not None:
                client.transaction.append(command)
            case _:
                return self.submit(client, [command], False)
        return b"+OK\r\n"

    def take(self, connection: Connection) -> None:
        connection.fill()
        if connection.is_client:
            for command in connection.commands():
                connection.output += self.answer(connection, command)
        else:
            messages, size = intact(connection.input)
            del connection.input[:size]
            for message in messages:
                self.replica.receive(*message)

    def serve(self) -> None:
        ports = {socket.create_server((self.replica.address, it)): it for it in (CLIENT_PORT, PEER_PORT)}
        while True:
            self.connections = [it for it in self.connections if it.fileno() >= 0]
            writers = [it for it in self.connections if it.output]
            wait_s = min(TICK_S, max(0.0, self.replica.due_at - time.monotonic()))
            readers: list[Any] = [*ports, *self.connections]
            for ready in select.select(readers, writers, [], wait_s)[0]:
                if ready in ports:
                    self.connections.append(Connection(ready.accept()[0], ports[ready] == CLIENT_PORT))
                else:
                    self.take(ready)
            if self.proposals:
                self.ask_leader("commands", self.proposals)
                self.proposals = []
            self.replica.tick()
            for connection in self.connections:
                if connection.output:
                    connection.flush()


def end(error: BaseException | None) -> None:
    if isinstance(error, OSError | Damaged):
        print(f"stopping: {error}", file=sys.stderr, flush=True)
    elif error:
        sys.excepthook(type(error), error, error.__traceback__)
    os._exit(1)


def main() -> None:
    address, founders, snapshot_every, segment_bytes, *flags = sys.argv[1:]
    # Python passes the errors of other threads to this hook.
    sys.unraisablehook = lambda failure: end(failure.exc_value)
    server = Server(address, Log(int(segment_bytes)), int(snapshot_every))
    try:
        server.replica.recover(founders.split(","), "--join" in flags)
        server.serve()
    except Exception as error:
        end(error)
