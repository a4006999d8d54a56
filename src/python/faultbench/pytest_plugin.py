"""Gives pytest the fixture `cluster`."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from faultbench import Cluster


@pytest.fixture  # type: ignore[untyped-decorator, unused-ignore]
def cluster() -> Iterator[Cluster]:
    """faultbench's cluster. All tests share it, and each leaves it without faults and recovered."""
    shared = Cluster()
    yield shared
    shared.end_all()
    shared.wait()
