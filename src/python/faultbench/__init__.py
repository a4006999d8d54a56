"""Faults on demand, for a test that `faultbench run -- PROGRAM` has started."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

__all__ = ["Cluster", "Fault", "FaultError", "Node"]


class FaultError(Exception):
    """A fault could not be injected, or the cluster did not recover."""


@dataclass(frozen=True)
class Node:
    name: str
    ip: str
    # `None` if the target names no port.
    port: int | None


class _Nodes(dict):  # type: ignore[type-arg]
    def __missing__(self, name: str) -> Node:
        raise KeyError(f"there is no node {name}; the cluster has {', '.join(self)}")


class Fault:
    """A fault that is in effect, or whose trigger is armed."""

    def __init__(self, cluster: Cluster, state: dict[str, Any]) -> None:
        self._cluster: Cluster = cluster
        self._state: dict[str, Any] = state

    @property
    def nodes(self) -> list[Node]:
        """The nodes that it has hit. Empty while its trigger is armed."""
        return [self._cluster.nodes[it] for it in self._state["nodes"] if it in self._cluster.nodes]

    def fired(self, within_s: float | None = None) -> None:
        """Waits until its trigger has fired."""
        self._state = self._cluster._ask("fired", str(self._state["fault"]), *_within(within_s))

    def end(self) -> str:
        """Ends it, and returns the evidence of its effect. Without any, the run is `not covered`."""
        (self._state,) = self._cluster._ask("end", str(self._state["fault"]))["faults"]
        return str(self._state["evidence"])

    def _has_ended(self) -> bool:
        if self._state["state"] == "active":
            self.fired()
        return bool(self._state["state"] == "ended")


# The plugin for pytest learns here of a fault that is about to start, and of all that have started.
_before_start: list[Callable[[], None]] = []
_started: list[Fault] = []


class Cluster:
    """The cluster of the run that has started this program."""

    def __init__(self) -> None:
        if "FAULTBENCH_RUN_DIR" not in os.environ:
            raise FaultError("there is no cluster; start the tests with `faultbench run TARGET -- pytest`")
        port = os.environ.get("FAULTBENCH_PORT", "")
        pairs = (it.split("=") for it in os.environ["FAULTBENCH_ADDRESSES"].split())
        self.nodes: dict[str, Node] = _Nodes(
            (name, Node(name, ip, int(port) if port.isdigit() else None)) for name, ip in pairs
        )

    def start(self, fault: str) -> Fault:
        """Starts a fault in the grammar of `--schedule`. It lasts until it is ended."""
        for prepare in _before_start:
            prepare()
        started = Fault(self, self._ask("start", "--", fault))
        _started.append(started)
        return started

    @contextmanager
    def fault(self, fault: str) -> Iterator[Fault]:
        """Keeps a fault in effect for a `with` block."""
        started = self.start(fault)
        try:
            yield started
        finally:
            started.end()

    def end_all(self) -> None:
        """Ends the faults that are left, except those of tests that run in parallel."""
        self._ask("end")

    def wait(self) -> None:
        """Waits until every node is ready again, and all agree on the leader."""
        self._ask("wait")

    def leader(
        self, other_than: Node | None = None, role: str | None = None, within_s: float | None = None
    ) -> Node:
        """Waits until there is a leader."""
        other = [f"--not={other_than.name}"] if other_than else []
        other += [f"--role={role}"] if role else []
        return self.nodes[self._ask("leader", *other, *_within(within_s))["node"]]

    def _ask(self, verb: str, *words: str) -> dict[str, Any]:
        command = [os.environ["FAULTBENCH_BINARY"], "fault", verb, "--json", *words]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        answer: dict[str, Any] = json.loads(done.stdout) if done.stdout else {"error": done.stderr.strip()}
        if "error" in answer:
            raise FaultError(answer["error"])
        return answer


def _within(seconds: float | None) -> list[str]:
    return [] if seconds is None else [f"--within={round(seconds * 1000)}ms"]
