"""A MongoDB client. The driver finds the primary and reconnects by itself."""

import sys
from contextlib import contextmanager

from pymongo import MongoClient
from pymongo.errors import OperationFailure, PyMongoError, ServerSelectionTimeoutError
from pymongo.monitoring import CommandListener
from pymongo.read_concern import ReadConcern

from skeleton.faultbench_client import Declined, Unavailable, no_effect, serve

# Below the default --op-timeout, so that a missing primary is a definite failure.
SELECTION_TIMEOUT_MS = 600
WRITE_CONFLICT = 112


class Router(CommandListener):
    """Notes the node to which the driver sends each command."""

    def started(self, event):
        Mongo.node = event.connection_id[0]

    succeeded = failed = started


class Mongo:
    def __init__(self, driver):
        self.driver = driver
        self.documents = driver.bench.documents

    def get(self, key, session=None):
        document = self.documents.find_one({"_id": key}, session=session)
        return document and document["value"]

    def update(self, match, operator, value, upsert=True, session=None):
        change = {operator: {"value": value}}
        try:
            return self.documents.update_one(match, change, upsert=upsert, session=session)
        except ServerSelectionTimeoutError as error:
            raise Unavailable("no primary") from error

    @contextmanager
    def transaction(self):
        with self.driver.start_session() as session:
            session.start_transaction(ReadConcern("snapshot"))
            try:
                with no_effect():
                    yield session
            except OperationFailure as error:
                if error.code == WRITE_CONFLICT:
                    raise Declined("write conflict") from error
                raise
            # The driver always retries a commit, so after any commit error the outcome is unknown.
            session.commit_transaction()


class Bank(Mongo):
    def open(self, bank):
        with self.transaction() as session:
            for account in range(bank["accounts"]):
                self.update({"_id": account}, "$setOnInsert", bank["balance"], session=session)

    def transfer(self, transfer):
        amount = transfer["amount"]
        with self.transaction() as session:
            if (self.get(transfer["from"], session) or 0) < amount:
                raise Declined("insufficient funds")
            self.update({"_id": transfer["from"]}, "$inc", -amount, session=session)
            self.update({"_id": transfer["to"]}, "$inc", amount, session=session)

    def read(self):
        with self.transaction() as session:
            accounts = self.documents.find(session=session)
            return {account["_id"]: account["value"] for account in accounts}


class Registers(Mongo):
    def read(self, key):
        return self.get(key)

    def write(self, key, value):
        self.update({"_id": key}, "$set", value)

    def cas(self, key, value):
        old, new = value
        if not self.update({"_id": key, "value": old}, "$set", new, upsert=False).matched_count:
            raise Declined("the register holds another value")


class Set(Mongo):
    """The set is one document, because only reads of a single document are linearizable."""

    def add(self, element):
        self.update({"_id": "set"}, "$push", element)

    def read(self):
        return self.get("set") or []


class Transactions(Mongo):
    def txn(self, steps):
        with self.transaction() as session:
            return [self.step(session, *step) for step in steps]

    def step(self, session, f, key, value):
        if f == "r":
            return [f, key, self.get(key, session)]
        self.update({"_id": key}, "$push" if f == "append" else "$set", value, session=session)
        return [f, key, value]


class Watch(Mongo):
    """Change streams. A revision is a cluster time."""

    # Shared by all instances, so that a watch resumes after the client has reconnected.
    tokens = {}

    def write(self, key, value):
        with self.driver.start_session() as session:
            self.documents.insert_one({"key": key, "value": value}, session=session)
            return revision(session.operation_time)

    def watch(self, key):
        documents = self.documents.with_options(read_concern=ReadConcern("majority"))
        token, events = self.tokens.get(key), []
        pipeline = [{"$match": {"fullDocument.key": key}}]
        # A new watch starts now. The oplog of a resynced member has no earlier changes.
        with documents.watch(pipeline, max_await_time_ms=1, resume_after=token) as stream:
            while change := stream.try_next():
                events.append([revision(change["clusterTime"]), change["fullDocument"]["value"]])
            self.tokens[key] = stream.resume_token
        return events


def revision(timestamp):
    return timestamp.time * 1_000_000 + timestamp.inc


WORKLOADS = {
    "bank": Bank,
    "list-append": Transactions,
    "register": Registers,
    "rw-register": Transactions,
    "set": Set,
    "watch": Watch,
}


def main(workload, nodes, reads, writes):
    driver = MongoClient(
        f"mongodb://{nodes}/?replicaSet=bench&readConcernLevel={reads}&w={writes}",
        event_listeners=[Router()],
        retryReads=False,
        retryWrites=False,
        serverSelectionTimeoutMS=SELECTION_TIMEOUT_MS,
    )
    serve(lambda: WORKLOADS[workload](driver), errors=[PyMongoError])


main(*sys.argv[1:])
