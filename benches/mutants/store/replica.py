"""Raft with snapshots and changes of one member at a time (Ongaro's thesis, chapters 3 to 5).

A member is an address and an id. The founders have the id 0, and each later member draws its own,
so that nobody takes an empty member for the one that it has replaced.
"""

from __future__ import annotations

import _thread
import os
import time

from machine import Machine
from storage import (
    SNAPSHOT,
    Damaged,
    Entry,
    Log,
    exists,
    framed,
    intact,
    load,
    publish,
    read,
    replace,
    write_file,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

    # `None` stands for a member that is invited, and has not joined.
    Members = dict[str, int | None]

HEARTBEAT_S = 0.1
ELECTION_S = 0.5
# A member that lacks an older entry than these gets a snapshot.
ENTRIES_KEPT = 200
MESSAGE_ENTRIES_MAX = 64
CHUNK_BYTES = 1024
RECEIVED = "received.tmp"
TAKEN = "taken.tmp"


def drawn() -> int:
    return 1 + int.from_bytes(os.urandom(7))


class Follower:
    """What the leader knows of another member."""

    def __init__(self, identity: int, next_index: int) -> None:
        self.identity: int = identity
        self.next: int = next_index
        self.match: int = 0


class Replica:
    def __init__(self, address: str, log: Log, every: int, send: Callable[[str, Any], None]) -> None:
        self.address: str = address
        self.log: Log = log
        self.snapshot_every: int = every
        self.transmit: Callable[[str, Any], None] = send
        self.machine: Machine = Machine()
        self.identity: int = 0
        self.term: int = 0
        self.vote: str | None = None
        self.leader: str | None = None
        self.votes: set[str] = set()
        self.followers: dict[str, Follower] = {}
        self.commit: int = 0
        self.applied: int = 0
        self.snapshot_index: int = 0
        # The members as of the last entry, that entry's index, and the members as of `applied`.
        self.members: Members = {}
        self.members_index: int = 0
        self.applied_members: Members = {}
        self.heard_at: float = 0.0
        self.due_at: float = 0.0
        self.chunks: bytearray = bytearray()
        # The index of the snapshot that a thread writes, and whether the thread has ended.
        self.taking: int | None = None
        self.is_taken: bool = False

    # Recovery

    def recover(self, founders: list[str], joins: bool) -> None:
        self.log.recover()
        if not exists("identity"):
            replace(SNAPSHOT, framed((0, 0, dict.fromkeys(founders, 0), {})))
            replace("identity", framed(drawn() if joins else 0))
        self.identity = load("identity")
        self.term, self.vote = load("vote") or (0, None)
        snapshot = load(SNAPSHOT)
        if snapshot is None or snapshot[0] < self.log.base:
            raise Damaged("the log begins after the snapshot")
        self.restore(*snapshot)
        self.wait()

    def restore(self, index: int, term: int, members: Members, data: Any) -> None:
        self.log.begin_after(index, term)
        self.machine.data = data
        self.applied_members = members
        self.snapshot_index = index
        self.applied = index
        self.commit = index
        self.find_members()

    # Elections

    def wait(self) -> None:
        self.due_at = time.monotonic() + ELECTION_S * (1 + drawn() % 1000 / 1000)

    def save_vote(self, term: int, vote: str | None) -> None:
        replace("vote", framed((term, vote)))
        self.term = term
        self.vote = vote

    def step_down(self) -> None:
        self.leader = None
        self.votes.clear()
        self.followers.clear()

    def tick(self) -> None:
        if self.is_taken:
            self.keep_snapshot()
        if time.monotonic() < self.due_at:
            return
        if self.leads():
            self.heard_at = time.monotonic()
            self.due_at = self.heard_at + HEARTBEAT_S
            self.replicate()
            return
        self.wait()
        self.step_down()
        if self.identity and not self.is_voter(self.address, self.identity):
            for address in self.members:
                self.send(address, None, "join")
        # A member that is removed may be needed to commit its removal.
        if self.identity in (self.members.get(self.address), self.applied_members.get(self.address)):
            self.save_vote(self.term + 1, self.address)
            for address, identity in self.voters().items():
                self.send(address, identity, "ask", self.log.term(self.log.last()), self.log.last())
            self.on_vote(self.address, self.identity)

    def on_ask(self, sender: str, identity: int, last_term: int, last: int) -> None:
        own = (self.log.term(self.log.last()) or 0, self.log.last())
        if self.vote in (None, sender) and (last_term, last) >= own:
            self.save_vote(self.term, sender)
            self.send(sender, identity, "vote")
            self.wait()

    def on_vote(self, sender: str, identity: int) -> None:
        if self.vote == self.address and self.leader is None and self.is_voter(sender, identity):
            self.votes.add(sender)
            if 2 * len(self.votes) > len(self.voters()):
                self.leader = self.address
                self.due_at = 0.0
                self.propose([None])

    # Messages

    def leads(self) -> bool:
        return self.leader == self.address

    def send(self, address: str, identity: int | None, *message: Any) -> None:
        if address != self.address:
            self.transmit(address, (self.address, self.identity, identity, self.term, *message))

    def receive(self, sender: str, identity: int, to: int | None, term: int, kind: str, *rest: Any) -> None:
        if to is None:
            if self.leads():
                getattr(self, f"on_{kind}")(sender, identity, *rest)
        elif to == self.identity and not (kind == "ask" and time.monotonic() < self.heard_at + ELECTION_S):
            if term > self.term:
                self.save_vote(term, None)
                self.step_down()
            if term == self.term:
                getattr(self, f"on_{kind}")(sender, identity, *rest)
            elif kind in ("entries", "chunk"):
                self.send(sender, identity, "lack", 0)

    def follow(self, leader: str) -> None:
        self.leader = leader
        self.heard_at = time.monotonic()
        self.wait()

    # The log

    def on_commands(self, sender: str, identity: int, commands: list[Any]) -> None:
        self.propose(commands)

    def propose(self, commands: list[Any]) -> None:
        self.log.append(self.log.last(), [Entry(self.term, it) for it in commands])
        self.find_members()
        self.advance()
        self.replicate()

    def replicate(self) -> None:
        for address in self.followers:
            self.feed(address)

    def feed(self, address: str) -> None:
        follower = self.followers[address]
        before = follower.next - 1
        if before < self.log.base:
            self.send_snapshot(address)
            return
        last = min(self.log.last(), before + MESSAGE_ENTRIES_MAX)
        entries = [(it.term, it.command) for it in map(self.log.entry, range(before + 1, last + 1))]
        self.send(address, follower.identity, "entries", before, self.log.term(before), entries, self.commit)
        follower.next = last + 1

    def on_entries(self, sender: str, identity: int, before: int, term: int, sent: Any, commit: int) -> None:
        self.follow(sender)
        if before < self.commit:
            self.send(sender, identity, "have", self.commit)
            return
        if self.log.term(before) != term:
            self.send(sender, identity, "lack", self.commit)
            return
        entries = [Entry(*it) for it in sent]
        while entries and self.log.term(before + 1) == entries[0].term:
            before += 1
            del entries[0]
        if entries:
            self.log.append(before, entries)
            self.find_members()
        self.send(sender, identity, "have", before + len(entries))
        self.commit = max(self.commit, min(commit, before + len(entries)))
        self.apply()

    def follower(self, address: str, identity: int) -> Follower | None:
        known = self.followers.get(address)
        return known if known and known.identity == identity else None

    def on_have(self, sender: str, identity: int, index: int) -> None:
        if follower := self.follower(sender, identity):
            follower.match = max(follower.match, index)
            follower.next = max(follower.next, index + 1)
            commit = self.commit
            self.advance()
            if self.commit > commit:
                self.replicate()
            elif follower.next <= self.log.last():
                self.feed(sender)

    def on_lack(self, sender: str, identity: int, commit: int) -> None:
        if follower := self.follower(sender, identity):
            follower.next = max(follower.match, commit) + 1

    def advance(self) -> None:
        matches = [it.match for it in self.followers.values()]
        if self.is_voter(self.address, self.identity):
            matches.append(self.log.last())
        index = sorted(matches, reverse=True)[len(matches) // 2]
        if index > self.commit and self.log.term(index) == self.term:
            self.commit = index
            self.apply()
        if self.commit >= self.members_index and not self.is_voter(self.address, self.identity):
            self.step_down()

    def apply(self) -> None:
        while self.applied < self.commit:
            self.applied += 1
            command = self.log.entry(self.applied).command
            if isinstance(command, dict):
                self.applied_members = command
            elif command:
                self.machine.apply(*command)
        if self.applied - self.snapshot_index >= self.snapshot_every:
            self.take_snapshot()

    # Snapshots

    def take_snapshot(self) -> None:
        if self.taking is None:
            term = self.log.term(self.applied)
            data = framed((self.applied, term, self.applied_members, self.machine.data))
            self.taking = self.applied
            _thread.start_new_thread(self.write_snapshot, (data,))

    def write_snapshot(self, data: bytes) -> None:
        write_file(TAKEN, data)
        self.is_taken = True

    def keep_snapshot(self) -> None:
        index = self.taking or 0
        self.taking = None
        self.is_taken = False
        # A newer one may have arrived from the leader.
        if index <= self.snapshot_index:
            os.remove(TAKEN)
            return
        publish(TAKEN, SNAPSHOT)
        self.log.drop_through(index - ENTRIES_KEPT)
        self.snapshot_index = index

    def send_snapshot(self, address: str) -> None:
        follower = self.followers[address]
        data = read(SNAPSHOT)
        for at in range(0, len(data), CHUNK_BYTES):
            self.send(address, follower.identity, "chunk", at, data[at : at + CHUNK_BYTES], len(data))
        follower.next = self.snapshot_index + 1

    def on_chunk(self, sender: str, identity: int, at: int, chunk: bytes, size: int) -> None:
        self.follow(sender)
        if at == 0:
            self.chunks.clear()
        self.chunks += chunk
        if at + len(chunk) >= size:
            for snapshot in intact(self.chunks)[0]:
                self.install(snapshot)
                self.send(sender, identity, "have", self.commit)

    def install(self, snapshot: Any) -> None:
        if snapshot[0] <= self.commit:
            return
        write_file(RECEIVED, framed(snapshot))
        publish(RECEIVED, SNAPSHOT)
        self.restore(*snapshot)
        self.log.drop_through(self.snapshot_index)

    # Members

    def voters(self) -> dict[str, int]:
        return {address: identity for address, identity in self.members.items() if identity is not None}

    def is_voter(self, address: str, identity: int) -> bool:
        return self.members.get(address) == identity

    def find_members(self) -> None:
        """A change counts as soon as it is in the log."""
        self.members = self.applied_members
        self.members_index = self.applied
        for index in range(self.applied + 1, self.log.last() + 1):
            if isinstance(self.log.entry(index).command, dict):
                self.members = self.log.entry(index).command
                self.members_index = index
        if self.leads():
            self.followers = {
                address: self.follower(address, identity) or Follower(identity, self.log.last())
                for address, identity in self.voters().items()
                if address != self.address
            }

    def change_members(self, members: Members) -> None:
        if self.members_index > self.commit or self.log.term(self.commit) != self.term:
            return
        if members != self.members:
            self.propose([members])

    def on_remove(self, sender: str, identity: int, address: str, invites: bool) -> None:
        members = dict(self.members)
        members.pop(address, None)
        if invites:
            members[address] = None
        self.change_members(members)

    def on_join(self, sender: str, identity: int) -> None:
        if self.members.get(sender, 0) is None:
            self.change_members({**self.members, sender: identity})
