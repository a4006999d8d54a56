"""A starter client for the workloads `register` and `key-value`.

Replace the Redis calls with your store's calls. Only `read` and `write` are required.

    client = { command = ["python3", "{dir}/client.py", "{ip}", "{port}"] }
"""

import socket
import sys

from faultbench_client import Declined, StoreError, no_effect, serve

CAS = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('SET', KEYS[1], ARGV[2]) end"


class Client:
    def __init__(self, host, port):
        # No timeout is needed: faultbench restarts a client that exceeds --op-timeout.
        self.socket = socket.create_connection((host, port))
        self.replies = self.socket.makefile("rb")

    def read(self, key):
        value = self.send("GET", key)
        # Keys and values are numbers in `register`, and strings in `key-value`.
        return value if value is None or isinstance(key, str) else int(value)

    def write(self, key, value):
        self.send("SET", key, value)

    def cas(self, key, value):
        old, new = value
        if self.send("EVAL", CAS, 1, key, old, new) is None:
            raise Declined("the register holds another value")

    def delete(self, key):
        self.send("DEL", key)

    def put_if_absent(self, key, value):
        if self.send("SET", key, value, "NX") is None:
            raise Declined("the key is present")

    def put_with_ttl(self, key, value):
        text, seconds = value
        self.send("SET", key, text, "EX", seconds)

    def scan(self, bounds):
        start, end = bounds
        with no_effect():
            rows = [(key, self.read(key)) for key in self.send("KEYS", "*") if start <= key < end]
        return [row for row in rows if row[1] is not None]

    def close(self):
        self.replies.close()
        self.socket.close()

    def send(self, *words):
        encoded = [str(word).encode() for word in words]
        parts = b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in encoded)
        self.socket.sendall(b"*%d\r\n%s" % (len(words), parts))
        return self.reply()

    def reply(self):
        line = self.line()
        kind, rest = line[0], line[1:]
        if kind == "-":
            raise StoreError(line)
        if kind == "*":
            return [self.reply() for _ in range(int(rest))]
        if kind == "$":
            return None if rest == "-1" else self.line(int(rest))
        return rest

    def line(self, length=0):
        """Reads `length` bytes, and then the rest of the line."""
        start, rest = self.replies.read(length), self.replies.readline()
        if not rest.endswith(b"\r\n"):
            raise StoreError("the server closed the connection")
        return (start + rest[:-2]).decode()


# If you use a driver, list its exception classes: serve(..., errors=[driver.Error]).
serve(lambda: Client(*sys.argv[1:]))
