"""Replace the HTTP calls with yours. In the target file, write:
client.command = ["python3", "{dir}/client.py", "{ip}:{port}"]
"""

from http.client import HTTPConnection, HTTPException

from faultbench_client import NotLeader, StoreError, serve_keys


def get(store: HTTPConnection, key: str) -> str | None:
    return send(store, "GET", key, None)


def put(store: HTTPConnection, key: str, value: str) -> None:
    send(store, "PUT", key, value)


def send(store: HTTPConnection, method: str, key: str, value: str | None) -> str | None:
    store.request(method, f"/kv/{key}", value)
    response = store.getresponse()
    text = response.read().decode()
    if response.status == 200 or response.status == 404 and method == "GET":
        return text if response.status == 200 else None
    # NotLeader takes the leader's address, if the store names it.
    raise NotLeader(text) if response.status == 421 else StoreError(text)


serve_keys(HTTPConnection, get, put, errors=[HTTPException])
