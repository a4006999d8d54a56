"""Gives pytest the fixture `cluster`."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from pathlib import Path
from typing import IO

import pytest

from faultbench import Cluster, Fault, _before_start, _started

__all__ = ["cluster", "pytest_fixture_setup", "pytest_runtest_protocol"]

# For each test or fixture that has the cluster, the faults that it holds.
_holders: dict[object, list[Fault]] = {}
# All entries are the same open file, which is locked until the last one is removed.
_locks: list[IO[str]] = []


@contextmanager
def _alone() -> Iterator[None]:
    """Keeps other processes waiting, as with `pytest -n`, since a fault would hit their tests too."""
    # pytest loads this file on every system, also where no cluster can run.
    import fcntl

    lock = _locks[0] if _locks else Path(os.environ["FAULTBENCH_RUN_DIR"], "pytest.lock").open("a")
    fcntl.lockf(lock, fcntl.LOCK_EX)
    _locks.append(lock)
    try:
        yield
    finally:
        _locks.pop()
        if not _locks:
            lock.close()


@contextmanager
def _turn(held: list[Fault]) -> Iterator[Cluster]:
    """Has the cluster for this process alone, and then ends the faults that nobody else holds."""
    shared = Cluster()
    holder = object()
    with _alone():
        _holders[holder] = held
        try:
            yield shared
        finally:
            del _holders[holder]
        _clean_up(
            shared, [fault for faults in _holders.values() for fault in faults if not fault._has_ended()]
        )


def _clean_up(shared: Cluster, spared: list[Fault]) -> None:
    left = [fault for fault in _started if fault not in spared]
    _started[:] = spared
    if spared:
        for fault in left:
            fault.end()
    else:
        shared.end_all()
        shared.wait()


@pytest.hookimpl(hookwrapper=True)  # type: ignore[untyped-decorator, unused-ignore]
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    """Extends a test's turn to its other fixtures, which may call the store too."""
    has_cluster = "FAULTBENCH_RUN_DIR" in os.environ and "cluster" in getattr(item, "fixturenames", ())
    with _alone() if has_cluster else nullcontext():
        yield


@pytest.hookimpl(hookwrapper=True)  # type: ignore[untyped-decorator, unused-ignore]
def pytest_fixture_setup(request: pytest.FixtureRequest) -> Iterator[None]:
    """Lets a fixture of several tests hold the faults that it starts."""
    held: list[Fault] = []
    earlier = list(_started)
    turn = ExitStack()

    def take_turn() -> None:
        if all(faults is not held for faults in _holders.values()):
            turn.enter_context(_turn(held))
            request.addfinalizer(turn.close)

    if request.scope == "function":
        yield
        return
    _before_start.append(take_turn)
    yield
    _before_start.remove(take_turn)
    held.extend(fault for fault in _started if fault not in earlier)


@pytest.fixture  # type: ignore[untyped-decorator, unused-ignore]
def cluster() -> Iterator[Cluster]:
    """faultbench's cluster. Tests take turns with it, and each leaves it without faults and recovered."""
    with _turn([]) as shared:
        yield shared
