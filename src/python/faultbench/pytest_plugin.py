"""Gives pytest the fixture `cluster`."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from faultbench import Cluster


@pytest.fixture  # type: ignore[untyped-decorator, unused-ignore]
def cluster() -> Iterator[Cluster]:
    """faultbench's cluster. Tests take turns with it, and each leaves it without faults and recovered."""
    shared = Cluster()
    # pytest loads this file on every system, also where no cluster can run.
    import fcntl

    # A fault would also hit the tests of other processes, as with `pytest -n`.
    with Path(os.environ["FAULTBENCH_RUN_DIR"], "pytest.lock").open("a") as turn:
        fcntl.lockf(turn, fcntl.LOCK_EX)
        yield shared
        shared.end_all()
        shared.wait()
