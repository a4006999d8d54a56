"""Replace the HTTP calls with yours. In the target file, write:
client.command = ["python3", "{dir}/client.py", "{ip}:{port}"]
"""

from http.client import HTTPConnection, HTTPException

from faultbench_client import NotLeader, StoreError, serve_keys


def get(store: HTTPConnection, key: str) -> str | None:
    store.request("GET", f"/kv/{key}")
    response = store.getresponse()
    text = response.read().decode()
    if response.status not in (200, 404):
        raise StoreError(text)
    return text if response.status == 200 else None


def put(store: HTTPConnection, key: str, value: str) -> None:
    store.request("PUT", f"/kv/{key}", value)
    response = store.getresponse()
    text = response.read().decode()
    if response.status != 200:
        # Either call may raise NotLeader, with the leader's address if the store names it.
        raise NotLeader(text) if response.status == 421 else StoreError(text)


serve_keys(HTTPConnection, get, put, errors=[HTTPException])
