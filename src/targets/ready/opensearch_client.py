"""An OpenSearch client."""

import sys

from json_http import JsonHttp
from skeleton.faultbench_client import Declined, StoreError, no_effect, serve

# The index's max_result_window.
ELEMENTS_MAX = 1_000_000


class OpenSearch(JsonHttp):
    def __init__(self, address, preference):
        super().__init__(address)
        self.preference = f"preference={preference}"

    def put(self, key, value, query=""):
        # 409 Conflict is not a definite failure: after a failover, the server retries the write,
        # and the retry can conflict with the first attempt.
        self.request("PUT", f"/bench/_doc/{key}?{query}", {"value": value}, expect=(200, 201))


class Broadcast(OpenSearch):
    def broadcast(self, element):
        self.put(element, element)

    def read(self):
        if self.request("POST", "/bench/_refresh")["_shards"]["failed"]:
            raise StoreError("a copy of the shard did not refresh")
        query = {"size": ELEMENTS_MAX, "_source": False, "track_total_hits": True}
        found = self.request("POST", f"/bench/_search?{self.preference}", query)
        hits, shards = found["hits"], found["_shards"]
        # The total counts only what the shards that answered have found in time.
        is_partial = found["timed_out"] or shards["successful"] < shards["total"]
        if is_partial or len(hits["hits"]) != hits["total"]["value"]:
            raise StoreError("the search returned a partial result")
        return [int(hit["_id"]) for hit in hits["hits"]]


class Registers(OpenSearch):
    def get(self, key):
        document = self.request("GET", f"/bench/_doc/{key}?{self.preference}", expect=(200, 404))
        if "error" in document:
            raise StoreError(document["error"])
        return document

    def read(self, key):
        return self.get(key).get("_source", {}).get("value")

    def write(self, key, value):
        self.put(key, value)

    def cas(self, key, value):
        old, new = value
        with no_effect():
            document = self.get(key)
        if document.get("_source") != {"value": old}:
            raise Declined("the register holds another value")
        self.put(key, new, "if_seq_no={_seq_no}&if_primary_term={_primary_term}".format(**document))


WORKLOADS = {"broadcast": Broadcast, "register": Registers}
serve(lambda: WORKLOADS[sys.argv[1]](*sys.argv[2:]))
