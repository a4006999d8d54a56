"""A key-value store in memory, made with grpcio.

usage: store.py ADDRESS AUTHORIZATION [reflection | tls]
"""

import importlib
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
from google.protobuf.empty_pb2 import Empty

address, authorization, *modes = sys.argv[1:]
messages, services = grpc.protos_and_services("store.proto")
stored = {}


def rows(context):
    if dict(context.invocation_metadata()).get("authorization") != authorization:
        context.abort(grpc.StatusCode.UNAUTHENTICATED, "wrong login")
    now = time.monotonic()
    return {key: row for key, (row, end) in stored.items() if not row.ttl_ms or now < end}


class Store:
    def Get(self, request, context):
        return rows(context).get(request.key) or context.abort(grpc.StatusCode.NOT_FOUND, "")

    def Put(self, request, context):
        rows(context)
        stored[request.key] = request, time.monotonic() + request.ttl_ms / 1000
        return Empty()

    def Delete(self, request, context):
        self.Get(request, context)
        del stored[request.key]
        return Empty()

    def Scan(self, request, context):
        return (row for key, row in sorted(rows(context).items()) if request.start <= key < request.end)

    def Shutdown(self, request, context):
        os.abort()


server = grpc.server(ThreadPoolExecutor(1))
services.add_StoreServicer_to_server(Store(), server)
if "reflection" in modes:
    reflection = importlib.import_module("grpc_reflection.v1alpha.reflection")
    reflection.enable_server_reflection(["example.v1.Store", reflection.SERVICE_NAME], server)
if "tls" in modes:
    key, certificate, ca = (Path(it).read_bytes() for it in ("db1.key", "db1.pem", "ca.pem"))
    server.add_secure_port(address, grpc.ssl_server_credentials([(key, certificate)], ca, True))
else:
    server.add_insecure_port(address)
server.start()
server.wait_for_termination()
