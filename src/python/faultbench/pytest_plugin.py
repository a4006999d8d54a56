"""Gives pytest the fixture `cluster`."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from faultbench import Cluster, Fault, _before_start, _started

# For each test or fixture that has the cluster, the faults that it holds.
_holders: dict[object, list[Fault]] = {}
_lock: ExitStack = ExitStack()


@contextmanager
def _turn(held: list[Fault]) -> Iterator[Cluster]:
    """Has the cluster for this process alone, and then ends the faults that nobody else holds."""
    shared = Cluster()
    # pytest loads this file on every system, also where no cluster can run.
    import fcntl

    if not _holders:
        # A fault would also hit the tests of other processes, as with `pytest -n`.
        path = Path(os.environ["FAULTBENCH_RUN_DIR"], "pytest.lock")
        fcntl.lockf(_lock.enter_context(path.open("a")), fcntl.LOCK_EX)
    holder = object()
    _holders[holder] = held
    try:
        yield shared
        others = (faults for other, faults in _holders.items() if other is not holder)
        _clean_up(shared, [fault for faults in others for fault in faults if not fault._has_ended()])
    finally:
        del _holders[holder]
        if not _holders:
            _lock.close()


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
