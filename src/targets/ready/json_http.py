"""The base class of clients that exchange JSON over HTTP."""

import json
from http.client import HTTPConnection, HTTPException

from skeleton.faultbench_client import StoreError


class JsonHttp:
    def __init__(self, address):
        self.connection = HTTPConnection(address)
        self.connection.connect()

    def close(self):
        self.connection.close()

    def request(self, method, path, body=None, expect=(200,)):
        """Returns the response's JSON, if any. An unexpected status raises StoreError."""
        body = None if body is None else json.dumps(body)
        try:
            self.connection.request(method, path, body, {"Content-Type": "application/json"})
            response = self.connection.getresponse()
            text = response.read().decode(errors="replace")
            if response.status not in expect:
                raise StoreError(f"HTTP {response.status}: {text}")
            return json.loads(text) if text else None
        except (HTTPException, json.JSONDecodeError) as error:
            raise StoreError(repr(error)) from error
