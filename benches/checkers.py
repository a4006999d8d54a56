#!/usr/bin/env python3
"""Prints the CPU time and memory of `faultbench check` on generated histories, as a Markdown table.

    benches/checkers.py FAULTBENCH [WORD]

Each time is the best of several runs, which alternate with `gzip -1` on the same file. WORD selects
the histories whose titles contain it. All histories are valid, and the same in every run.
"""

import heapq
import itertools
import os
import random
import subprocess
import sys
import tempfile
from collections import defaultdict
from collections.abc import Callable, Generator, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path

ROUNDS = 3

# A call yields the text of its invocation. It then takes effect, and yields that of its completion.
Call = Generator[str, None, None]
Store = Callable[[int], Call]


def below(bound: int) -> int:
    return int(random.random() * bound)


def event(kind: str, f: str, key: int, value: object) -> str:
    return f'"type":"{kind}","f":"{f}","key":{key},"value":{"null" if value is None else value}'


def registers(keys: int, values: int | None) -> Store:
    """Half of the calls read. Unless all values differ, half of the others compare and set."""
    held: dict[int, int] = {}

    def call(number: int) -> Call:
        key = below(keys)
        choice = below(4)
        new = below(values) if values else number
        if choice < 2:
            yield event("invoke", "read", key, None)
            yield event("ok", "read", key, held.get(key))
        elif choice == 2 or not values:
            yield event("invoke", "write", key, new)
            held[key] = new
            yield event("ok", "write", key, new)
        else:
            old = below(values)
            yield event("invoke", "cas", key, f"[{old},{new}]")
            is_applied = held.get(key) == old
            if is_applied:
                held[key] = new
            yield event("ok" if is_applied else "fail", "cas", key, f"[{old},{new}]")

    return call


def container(put: str, take: str, rank: Callable[[int, int], int]) -> Store:
    """`rank` gets the number of earlier inserts and the element. The lowest leaves first."""
    held: list[tuple[int, int]] = []
    inserts = itertools.count()

    def call(number: int) -> Call:
        if below(2):
            yield event("invoke", put, 0, number)
            heapq.heappush(held, (rank(next(inserts), number), number))
            yield event("ok", put, 0, number)
        else:
            yield event("invoke", take, 0, None)
            yield event("ok", take, 0, heapq.heappop(held)[1] if held else None)

    return call


def transactions(write: str) -> Store:
    """Up to four steps on ten keys, each of which retires after 100 writes."""
    held: dict[int, list[str]] = defaultdict(list)
    writes = [0] * 10

    def step() -> tuple[int, int | None]:
        slot = below(10)
        key = writes[slot] // 100 * 10 + slot
        if below(2):
            return key, None
        writes[slot] += 1
        return key, writes[slot] % 100 + 1

    def asked(key: int, value: int | None) -> str:
        return f"[:{write} {key} {value}]" if value else f"[:r {key} nil]"

    def done(key: int, value: int | None) -> str:
        if value:
            held[key].append(str(value))
        elif held[key]:
            found = held[key][-1] if write == "w" else f"[{' '.join(held[key])}]"
            return f"[:r {key} {found}]"
        return asked(key, value)

    def call(_: int) -> Call:
        steps = [step() for _ in range(1 + below(4))]
        yield f":type :invoke, :f :txn, :value [{' '.join(asked(*it) for it in steps)}]"
        yield f":type :ok, :f :txn, :value [{' '.join(done(*it) for it in steps)}]"

    return call


@dataclass
class Case:
    title: str
    store: Callable[[], Store]
    clients: int
    calls: int = 1_000_000

    def lines(self) -> Iterator[str]:
        """In each step, a random client begins a call, has it take effect, or hears its answer."""
        random.seed(1)
        store = self.store()
        busy: dict[int, Call | str] = {}
        begun = 0
        while begun < self.calls or busy:
            client = below(self.clients)
            text = busy.pop(client, None)
            if text is None and begun < self.calls:
                begun += 1
                busy[client] = call = store(begun)
                text = next(call)
            if isinstance(text, str):
                process = f":process {client}, " if text[0] == ":" else f'"process":{client},'
                yield f"{{{process}{text}}}\n"
            elif text:
                busy[client] = next(text)


CASES = [
    Case("1M operations on 1,000 registers with 5 values", partial(registers, 1000, 5), 10),
    Case("100k operations on one register with 5 values", partial(registers, 1, 5), 50, 100_000),
    Case("1M operations on one register", partial(registers, 1, None), 30),
    Case("1M operations on a queue", partial(container, "enqueue", "dequeue", lambda n, _: n), 30),
    Case("1M operations on a stack", partial(container, "push", "pop", lambda n, _: -n), 30),
    Case(
        "1M operations on a priority queue",
        partial(container, "insert", "delete-min", lambda _, element: element),
        30,
    ),
    Case("100k `list-append` transactions", partial(transactions, "append"), 20, 100_000),
    Case("100k `rw-register` transactions", partial(transactions, "w"), 20, 100_000),
]


@dataclass(order=True)
class Cost:
    seconds: float
    megabytes: float


def cost(*command: str) -> Cost:
    child = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(child.pid, 0)
    if status:
        sys.exit(f"{' '.join(command)} exited with {os.waitstatus_to_exitcode(status)}; expected 0")
    return Cost(usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024 / 1e6)


def measure(program: str, case: Case, path: Path) -> None:
    with path.open("w") as file:
        file.writelines(case.lines())
    ours: list[Cost] = []
    theirs: list[Cost] = []
    for _ in range(ROUNDS):
        theirs.append(cost("gzip", "-1", "-c", str(path)))
        ours.append(cost(program, "check", str(path)))
    seconds = min(ours).seconds
    print(
        f"| {case.title} | {case.clients} | {path.stat().st_size / 1e6:.0f} MB | {seconds:.2f} s "
        f"| {seconds / min(theirs).seconds:.2f} | {max(it.megabytes for it in ours):.0f} MB |",
        flush=True,
    )


def main() -> None:
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    facts = Path("/proc/cpuinfo").read_text().splitlines()
    processor = next((it.split(": ")[1] for it in facts if it.startswith("model name")), "unknown")
    print(f"{processor}, {os.cpu_count()} cores, load average {os.getloadavg()[0]:.1f}\n")
    print("| history | clients | file | CPU time | relative to `gzip -1` | memory |")
    print("|---|---|---|---|---|---|")
    with tempfile.TemporaryDirectory() as scratch:
        for case in CASES:
            if all(word in case.title for word in sys.argv[2:]):
                measure(sys.argv[1], case, Path(scratch, "history"))


if __name__ == "__main__":
    main()
