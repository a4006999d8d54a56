"""A PostgreSQL client that connects to any node that accepts writes."""

import random
import sys
from contextlib import contextmanager

import psycopg2
from psycopg2.extensions import TransactionRollbackError

from skeleton.faultbench_client import Declined, no_effect, serve


class Postgres:
    def __init__(self, addresses, port, isolation, reads):
        hosts = addresses.split(",")
        # With a fixed order, a paused first node would block every client.
        random.shuffle(hosts)
        self.connection = psycopg2.connect(
            host=",".join(hosts), port=port, user="postgres", target_session_attrs="read-write"
        )
        self.connection.set_session(isolation_level=isolation.replace("-", " "))
        self.node = self.connection.info.host
        self.replicates_reads = reads == "replicated"

    def close(self):
        self.connection.close()

    @contextmanager
    def transaction(self):
        try:
            with no_effect():
                yield
                if self.replicates_reads:
                    # A commit waits for the standby only if its transaction wrote to the log.
                    self.sql("SELECT pg_logical_emit_message(true, 'faultbench', '')")
            self.connection.commit()
        except (Declined, TransactionRollbackError) as error:
            self.connection.rollback()
            raise Declined(str(error).splitlines()[0]) from error

    def sql(self, statement, *parameters):
        cursor = self.connection.cursor()
        cursor.execute(statement, parameters)
        return cursor.fetchall() if cursor.description else None

    def commit(self, statement, *parameters):
        with self.transaction():
            return self.sql(statement, *parameters)


class Bank(Postgres):
    def open(self, bank):
        insert = "INSERT INTO accounts SELECT generate_series(0, %s), %s ON CONFLICT DO NOTHING"
        self.commit(insert, bank["accounts"] - 1, bank["balance"])

    def transfer(self, transfer):
        update = "UPDATE accounts SET balance = balance + %s WHERE id = %s RETURNING balance"
        with self.transaction():
            rows = self.sql(update, -transfer["amount"], transfer["from"])
            if not rows or rows[0][0] < 0:
                raise Declined("insufficient funds")
            self.sql(update, transfer["amount"], transfer["to"])

    def read(self):
        return dict(self.commit("SELECT id, balance FROM accounts"))


class Lists(Postgres):
    def txn(self, steps):
        with self.transaction():
            return [self.step(*step) for step in steps]

    def step(self, f, key, element):
        if f == "r":
            rows = self.sql("SELECT elements FROM lists WHERE key = %s", key)
            return [f, key, rows[0][0] if rows else []]
        append = """INSERT INTO lists VALUES (%s, %s)
            ON CONFLICT (key) DO UPDATE SET elements = lists.elements || excluded.elements"""
        self.sql(append, key, [element])
        return [f, key, element]


class Registers(Postgres):
    def read(self, key):
        rows = self.commit("SELECT value FROM registers WHERE key = %s", key)
        return rows[0][0] if rows else None

    def write(self, key, value):
        upsert = """INSERT INTO registers VALUES (%s, %s)
            ON CONFLICT (key) DO UPDATE SET value = excluded.value"""
        self.commit(upsert, key, value)

    def cas(self, key, value):
        old, new = value
        update = "UPDATE registers SET value = %s WHERE key = %s AND value = %s RETURNING key"
        if not self.commit(update, new, key, old):
            raise Declined("the register holds another value")


class Set(Postgres):
    def add(self, element):
        self.commit("INSERT INTO elements VALUES (%s)", element)

    def read(self):
        return [element for (element,) in self.commit("SELECT element FROM elements")]


WORKLOADS = {"bank": Bank, "list-append": Lists, "register": Registers, "set": Set}
serve(lambda: WORKLOADS[sys.argv[1]](*sys.argv[2:]), errors=[psycopg2.Error])
