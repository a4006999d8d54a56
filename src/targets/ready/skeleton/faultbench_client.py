"""Speaks faultbench's client protocol, and decides between `ok`, `fail` and `info`.

A client is an object with one method per operation, such as `read(key)`, `cas(key, value)` or
`add(value)`. A method receives the request's key and value, unless they are absent or null.

    the method                                                       answer
    returns                                                          ok
    raises Declined or Unavailable, or does not exist                fail
    raises a store error while connecting, reading or in no_effect   fail
    raises a store error at any other time                           info

Any other exception is a bug in the client, and ends the program with a traceback.

If the client chooses a node itself, keep that node's address in the attribute `node`.

Never retry a write, and disable the driver's retries: a retry can apply a write twice.
"""

import json
import sys
from contextlib import contextmanager, suppress

READS = {"read", "inspect", "breaker"}


class Declined(Exception):
    """The store processed the request and refused it, as when a compare-and-set does not match."""


class Unavailable(Exception):
    """The store could not process the request. The request has no effect, now or later."""


class StoreError(Exception):
    """The request failed, but may still have taken effect."""


@contextmanager
def no_effect():
    """Marks calls that cannot change the store, such as a transaction before its commit.

    A store error in the block makes the whole operation `fail`. Use the block only before the
    first call that can take effect.
    """
    try:
        yield
    except Exception as error:
        error.had_no_effect = True
        raise


def serve(connect, errors=()):
    """Answers requests until stdin is closed.

    `connect()` returns the client. After any error except Declined, `serve` calls the client's
    optional `close()` and connects again, so that a delayed response is not matched to the next
    request.
    Store errors are OSError, StoreError and the driver's exception classes listed in `errors`.
    """
    errors = (OSError, StoreError, Unavailable, *errors)
    # A stray print() must not be mistaken for an answer.
    answers, sys.stdout = sys.stdout, sys.stderr
    client = None
    for line in sys.stdin:
        request = json.loads(line)
        try:
            if client is None:
                with no_effect():
                    client = connect()
            answer = {"type": "ok", "value": _call(client, request)}
        except Declined as error:
            answer = {"type": "fail", "error": str(error)}
        except errors as error:
            answer = _classify(request, error)
            if hasattr(client, "close"):
                with suppress(*errors):
                    client.close()
            client = None
        if isinstance(getattr(client, "node", None), str):
            answer["node"] = client.node
        print(json.dumps({"id": request["id"], **answer}), file=answers, flush=True)


def _call(client, request):
    method = getattr(client, request["f"], None)
    if method is None:
        raise Declined(f"the client has no operation `{request['f']}`")
    return method(*(request[part] for part in ("key", "value") if request.get(part) is not None))


def _classify(request, error):
    message = str(error).strip() or type(error).__name__
    if isinstance(error, Unavailable) or hasattr(error, "had_no_effect") or _only_reads(request):
        return {"type": "fail", "error": f"unavailable: {message}"}
    return {"type": "info", "error": message}


def _only_reads(request):
    if request["f"] == "txn":
        return all(step[0] == "r" for step in request["value"])
    return request["f"] in READS
