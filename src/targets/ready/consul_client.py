"""A client for Consul's key-value store."""

import sys
from base64 import b64decode

from json_http import JsonHttp
from skeleton.faultbench_client import Declined, no_effect, serve


class Consul(JsonHttp):
    def __init__(self, address, reads):
        super().__init__(address)
        self.reads = reads

    def get(self, key, query=""):
        return self.request("GET", f"/v1/kv/{key}?{query}&{self.reads}", expect=(200, 404))

    def put(self, key, value, query=""):
        if not self.request("PUT", f"/v1/kv/{key}?{query}", value):
            raise Declined("the key has changed")


class Registers(Consul):
    def read(self, key):
        return self.get(key, "raw")

    def write(self, key, value):
        self.put(key, value)

    def cas(self, key, value):
        old, new = value
        with no_effect():
            entries = self.get(key)
        if not entries or int(b64decode(entries[0]["Value"])) != old:
            raise Declined("the register holds another value")
        self.put(key, new, f"cas={entries[0]['ModifyIndex']}")


class Set(Consul):
    def add(self, element):
        self.put(f"set/{element}", element)

    def read(self):
        return [int(key.split("/")[1]) for key in self.get("set/", "keys") or []]


WORKLOADS = {"register": Registers, "set": Set}
serve(lambda: WORKLOADS[sys.argv[1]](*sys.argv[2:]))
