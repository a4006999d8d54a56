"""A member's files: its identity, its vote, a snapshot, and a log in segments."""

from __future__ import annotations

import marshal
import os
import zlib

# Importing `typing` would double the time of a start.
TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

HEADER_BYTES = 8
LOG = "log"
SNAPSHOT = "snapshot"


class Damaged(Exception):
    pass


def framed(value: Any) -> bytes:
    body = marshal.dumps(value)
    return len(body).to_bytes(4) + zlib.crc32(body).to_bytes(4) + body


def intact(data: bytes | bytearray) -> tuple[list[Any], int]:
    """The records before the first one that is torn, and their size."""
    records = []
    at = 0
    while at + HEADER_BYTES <= len(data):
        size = int.from_bytes(data[at : at + 4])
        body = data[at + HEADER_BYTES : at + HEADER_BYTES + size]
        if not body or zlib.crc32(body).to_bytes(4) != data[at + 4 : at + HEADER_BYTES]:
            break
        records.append(marshal.loads(body))
        at += HEADER_BYTES + size
    return records, at


def read(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()


def exists(name: str) -> bool:
    """`os.path.exists` would take an I/O error for a missing file."""
    return name in os.listdir(".")


def load(path: str) -> Any:
    if not exists(path):
        return None
    records, _ = intact(read(path))
    if not records:
        raise Damaged(f"{path} is damaged")
    return records[0]


def write_all(descriptor: int, data: bytes) -> None:
    while data:
        data = data[os.write(descriptor, data) :]


def sync_directory(path: str) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def write_file(path: str, data: bytes) -> None:
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
    write_all(descriptor, data)
    os.fsync(descriptor)
    os.close(descriptor)


def publish(temporary: str, path: str) -> None:
    os.rename(temporary, path)
    sync_directory(os.path.dirname(path) or ".")


def replace(path: str, data: bytes) -> None:
    write_file(path + ".tmp", data)
    publish(path + ".tmp", path)


def segment_path(number: int) -> str:
    return f"{LOG}/{number:08}.log"


class Entry:
    def __init__(self, term: int, command: Any) -> None:
        self.term: int = term
        self.command: Any = command


class Log:
    """A record replaces the entries from its index on. One without a term begins the log anew."""

    def __init__(self, segment_bytes: int) -> None:
        self.segment_bytes: int = segment_bytes
        # The index and the term of the entry before the first.
        self.base: int = 0
        self.base_term: int = 0
        self.entries: list[Entry] = []
        # The highest index in each segment, by its number.
        self.segments: dict[int, int] = {}
        self.descriptor: int = -1
        self.size: int = 0

    def last(self) -> int:
        return self.base + len(self.entries)

    def term(self, index: int) -> int | None:
        if index < self.base or index > self.last():
            return None
        return self.base_term if index == self.base else self.entry(index).term

    def entry(self, index: int) -> Entry:
        return self.entries[index - self.base - 1]

    def recover(self) -> None:
        os.makedirs(LOG, exist_ok=True)
        # The last process may have been killed between a change and its sync.
        sync_directory(".")
        sync_directory(LOG)
        numbers = sorted(int(name[:8]) for name in os.listdir(LOG) if name.endswith(".log"))
        for number in numbers:
            self.replay(number, number == numbers[-1])
        self.open(max(numbers, default=1))

    def replay(self, number: int, is_last: bool) -> None:
        data = read(segment_path(number))
        records, size = intact(data)
        if size < len(data) and not is_last:
            raise Damaged(f"{segment_path(number)} is damaged")
        self.segments[number] = 0
        for record in records:
            self.take(*record)
        if is_last:
            # After a failed sync, only a new write makes the same pages durable.
            replace(segment_path(number), data[:size])

    def take(self, before: int, before_term: int, term: int | None, command: Any) -> None:
        is_first = not any(self.segments.values())
        if term is None or is_first or before < self.base:
            self.entries.clear()
            self.base = before
            self.base_term = before_term
        if self.term(before) != before_term:
            raise Damaged(f"the log has a gap before entry {before + 1}")
        del self.entries[before - self.base :]
        if term is not None:
            self.entries.append(Entry(term, command))
        current = max(self.segments)
        self.segments[current] = max(self.segments[current], self.last())

    def open(self, number: int) -> None:
        self.descriptor = os.open(segment_path(number), os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
        self.size = os.fstat(self.descriptor).st_size
        self.segments.setdefault(number, 0)
        sync_directory(LOG)

    def write(self, records: list[Any]) -> None:
        data = b"".join(map(framed, records))
        write_all(self.descriptor, data)
        os.fdatasync(self.descriptor)
        self.size += len(data)
        for record in records:
            self.take(*record)
        if self.size >= self.segment_bytes:
            os.close(self.descriptor)
            self.open(max(self.segments) + 1)

    def append(self, before: int, entries: list[Entry]) -> None:
        records = []
        before_term = self.term(before)
        for at, entry in enumerate(entries):
            records.append((before + at, before_term, entry.term, entry.command))
            before_term = entry.term
        self.write(records)

    def begin_after(self, index: int, term: int) -> None:
        """Keeps the entries after a snapshot only if the log has the snapshot's last entry."""
        if self.term(index) != term:
            self.write([(index, term, None, None)])

    def drop_through(self, index: int) -> None:
        for number in sorted(self.segments)[:-1]:
            if self.segments[number] > index:
                break
            os.remove(segment_path(number))
            sync_directory(LOG)
            del self.segments[number]
        if index > self.base:
            self.base_term = self.entry(index).term
            del self.entries[: index - self.base]
            self.base = index
