"""A starter client for the `register` workload. Replace the Redis calls with your store's calls.

    client = { command = ["python3", "{dir}/client.py", "{ip}", "{port}"] }
"""

import socket
import sys

from faultbench_client import Declined, StoreError, serve

CAS = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('SET', KEYS[1], ARGV[2]) end"


class Client:
    def __init__(self, host, port):
        # No timeout is needed: faultbench restarts a client that exceeds --op-timeout.
        self.socket = socket.create_connection((host, port))
        self.replies = self.socket.makefile()

    def read(self, key):
        value = self.send(f"GET {key}")
        return None if value is None else int(value)

    def write(self, key, value):
        self.send(f"SET {key} {value}")

    def cas(self, key, value):
        old, new = value
        if self.send(f'EVAL "{CAS}" 1 {key} {old} {new}') is None:
            raise Declined("the register holds another value")

    def close(self):
        self.replies.close()
        self.socket.close()

    def send(self, command):
        self.socket.sendall(f"{command}\r\n".encode())
        reply = self.line()
        if reply.startswith("-"):
            raise StoreError(reply)
        if reply == "$-1":
            return None
        return self.line() if reply.startswith("$") else reply

    def line(self):
        line = self.replies.readline()
        if not line.endswith("\n"):
            raise StoreError("the server closed the connection")
        return line.strip()


# If you use a driver, list its exception classes: serve(..., errors=[driver.Error]).
serve(lambda: Client(*sys.argv[1:]))
