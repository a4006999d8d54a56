"""Gives pytest the fixture `cluster`, and tells faultbench if only the tests themselves are wrong."""

from __future__ import annotations

import linecache
import os
import re
import traceback
from collections.abc import Generator, Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from pathlib import Path
from typing import IO, Any

import pytest

from faultbench import Cluster, Fault, FaultError, _before_start, _started

__all__ = [
    "cluster",
    "pytest_fixture_setup",
    "pytest_runtest_logreport",
    "pytest_runtest_makereport",
    "pytest_runtest_protocol",
    "pytest_sessionfinish",
    "pytest_unconfigure",
]

# No store can cause these errors.
_OWN_KINDS = (ImportError, SyntaxError, FileNotFoundError, PermissionError, pytest.FixtureLookupError)
_WRONG_CALL = re.compile(r"\(\) (got an unexpected keyword|got multiple values|missing \d+ required|takes )")
# Reads a variable without a default, and may give its value a name.
_READS_VARIABLE = re.compile(r"""(?:(\w+) *= *)?(?:os\.)?\b(?:getenv|environ\.get)\(["'](\w+)["']\)""")
_OWN_OBJECT = re.compile(r"module |'(faultbench\.)?(Cluster|Fault|Node|_Nodes|SubRequest)' object")
# The parts of pytest that fail a test because of its fixtures, marks or signature.
_OF_PYTEST = ("_pytest.fixtures", "_pytest.skipping", "_pytest.python")

# For each test or fixture that has the cluster, the faults that it holds.
_holders: dict[object, list[Fault]] = {}
# All entries are the same open file, which is locked until the last one is removed.
_locks: list[IO[str]] = []
# For each failure, its place and its error, with its kind.
_failures: dict[str, str] = {}
_last_lines: list[str] = []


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
    """Lets a fixture of several tests hold the faults that it starts, and gives its teardown a turn."""
    held: list[Fault] = []
    earlier = list(_started)
    turn = ExitStack()

    def take_turn() -> None:
        if all(faults is not held for faults in _holders.values()):
            turn.enter_context(_turn(held))
            request.addfinalizer(turn.close)

    if request.scope == "function" or "FAULTBENCH_RUN_DIR" not in os.environ:
        yield
        return
    # Finalizers run in reverse order, so these two surround those of the fixture.
    teardown = ExitStack()
    request.addfinalizer(teardown.close)
    _before_start.append(take_turn)
    yield
    _before_start.remove(take_turn)
    request.addfinalizer(lambda: teardown.enter_context(_alone()))
    held.extend(fault for fault in _started if fault not in earlier)


@pytest.fixture  # type: ignore[untyped-decorator, unused-ignore]
def cluster() -> Iterator[Cluster]:
    """faultbench's cluster. Tests take turns with it, and each leaves it without faults and recovered."""
    with _turn([]) as shared:
        yield shared


def _uses_unset_variable(frame: traceback.FrameSummary) -> bool:
    line = frame.line or ""
    reads = _READS_VARIABLE.finditer("".join(linecache.getlines(frame.filename)))
    unset = (read for read in reads if read[2] not in os.environ)
    return any(read[0] in line or read[1] in re.findall(r"\w+", line) for read in unset)


def _is_own(failure: pytest.ExceptionInfo[BaseException]) -> bool:
    error = failure.value
    frames = traceback.extract_tb(failure.tb)
    modules = [frame.f_globals.get("__name__") for frame, _ in traceback.walk_tb(failure.tb)]
    if isinstance(error, (TypeError, AttributeError)):
        # Unpacked arguments may come from a response.
        is_wrong_call = _WRONG_CALL.search(str(error)) is not None and "*" not in (frames[-1].line or "")
        is_unset = "NoneType" in str(error) and any(map(_uses_unset_variable, frames))
        return is_wrong_call or is_unset or _OWN_OBJECT.match(str(error)) is not None
    if isinstance(error, KeyError):
        return modules[-1] in ("os", "faultbench")
    if isinstance(error, pytest.fail.Exception):
        return [module for module in modules if module != "_pytest.outcomes"][-1] in _OF_PYTEST
    # A variable may be unbound because the store never answered.
    return isinstance(error, _OWN_KINDS) or type(error) is NameError


def _kind(failure: pytest.ExceptionInfo[BaseException]) -> str:
    """A failed assertion is `hidden` if the clean-up after it has raised another error."""
    chain = [failure.value]
    while (earlier := chain[-1].__context__) is not None and earlier not in chain:
        chain.append(earlier)
    if any(isinstance(error, FaultError) for error in chain):
        return "fault"
    if any(isinstance(error, AssertionError) for error in chain):
        return "assertion" if isinstance(chain[0], AssertionError) else "hidden"
    if _is_own(failure):
        return "own"
    return "assertion" if isinstance(failure.value, pytest.fail.Exception) else "other"


@pytest.hookimpl(hookwrapper=True)  # type: ignore[untyped-decorator, unused-ignore]
def pytest_runtest_makereport(call: pytest.CallInfo[None]) -> Generator[None, Any, None]:
    """Marks the report, which alone reaches the first process with `pytest -n`."""
    outcome = yield
    if call.excinfo is not None:
        report = outcome.get_result()
        report.faultbench_kind = _kind(call.excinfo)
        report.faultbench_error = call.excinfo.exconly().partition("\n")[0]


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    if report.failed and hasattr(report, "faultbench_kind"):
        _failures[f"{report.nodeid} ({report.when}): {report.faultbench_error}"] = report.faultbench_kind


def pytest_sessionfinish(session: pytest.Session) -> None:
    first = {kind: failure for failure, kind in reversed(_failures.items())}
    if hasattr(session.config, "workerinput"):
        return
    if list(first) == ["own"] and session.testsfailed == len(_failures):
        _last_lines.append(f"faultbench: the tests have only errors of their own, as in {first['own']}")
    elif "hidden" in first or ("assertion" in first and "fault" in first):
        failure = first.get("hidden") or first["assertion"]
        _last_lines.append(f"faultbench: a test has failed by itself: {failure}")
    # The wheel and a `conftest.py` may both have loaded this plugin.
    _failures.clear()


def pytest_unconfigure() -> None:
    """Prints the last line, whatever the options for pytest's own output are."""
    if _last_lines and "FAULTBENCH_RUN_DIR" in os.environ:
        print(f"\n{_last_lines.pop()}")
