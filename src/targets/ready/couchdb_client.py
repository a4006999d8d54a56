"""A CouchDB client."""

import sys

from json_http import JsonHttp
from skeleton.faultbench_client import Declined, StoreError, no_effect, serve


class Couch(JsonHttp):
    def __init__(self, address, copies, accepted):
        super().__init__(address)
        self.copies = copies
        self.acknowledged = (201, 202) if accepted == "ok" else (201,)

    def get(self, key):
        with no_effect():
            document = self.request("GET", f"/bench/{key}?r={self.copies}", expect=(200, 404))
            # A node that does not know the database answers 404 too.
            if "error" in document and document.get("reason") not in ("missing", "deleted"):
                raise StoreError(document.get("reason"))
        return {} if "error" in document else document

    def put(self, key, document):
        # 409 Conflict is not a definite failure, because another copy may have stored the write.
        self.request("PUT", f"/bench/{key}?w={self.copies}", document, expect=self.acknowledged)


class Broadcast(Couch):
    def broadcast(self, element):
        self.put(element, {})

    def read(self):
        listing = self.request("GET", "/bench/_all_docs")
        # The rows are streamed, so an error can follow the status 200 and some of them.
        if "error" in listing:
            raise StoreError(f"the list of documents broke off: {listing['error']}")
        return [int(row["id"]) for row in listing["rows"]]


class Registers(Couch):
    def read(self, key):
        return self.get(key).get("value")

    def write(self, key, value):
        self.put(key, {**self.get(key), "value": value})

    def cas(self, key, value):
        old, new = value
        document = self.get(key)
        if document.get("value") != old:
            raise Declined("the register holds another value")
        self.put(key, {**document, "value": new})


WORKLOADS = {"broadcast": Broadcast, "register": Registers}
serve(lambda: WORKLOADS[sys.argv[1]](*sys.argv[2:]))
