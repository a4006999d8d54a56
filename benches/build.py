#!/usr/bin/env python3
"""Measures cold builds: their CPU time, and their longest chain of compile units.

    benches/build.py CHECKOUT [CHECKOUT...] -- build --release --features databases

Each checkout is built into an empty target/cold. The chain is what the build would take with
enough cores. It is computed from the CPU time of each compiler thread, so any machine can measure
it. It leaves out the work of build scripts.
"""

import contextlib
import functools
import json
import os
import resource
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

SAMPLE_S = 0.1


class Unit(NamedTuple):
    name: str
    needs: list[str]
    is_linked: bool
    cpu_s: float
    metadata_s: float
    length_s: float


def children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def compile_unit(command: list[str], log: Path) -> int:
    """Runs rustc. Its own thread works alone, and hands each codegen unit to a further one."""

    def values(flag: str) -> list[str]:
        return [value for before, value in zip(command, command[1:], strict=False) if before == flag]

    if not values("--out-dir") or not values("--crate-name"):
        os.execvp(command[0], command)
    suffix = "".join(it.partition("extra-filename=")[2] for it in values("-C"))
    name = "lib" + values("--crate-name")[0] + suffix
    metadata = Path(values("--out-dir")[0], name + ".rmeta")
    rustc = subprocess.Popen(command, close_fds=False)
    own_s = metadata_s = length_s = 0.0
    began_s: dict[Path, float] = {}
    while rustc.poll() is None:
        with contextlib.suppress(OSError):
            for thread in Path(f"/proc/{rustc.pid}/task").iterdir():
                title, _, fields = (thread / "stat").read_text().rpartition(")")
                used_s = sum(map(int, fields.split()[11:13])) / os.sysconf("SC_CLK_TCK")
                if title.endswith("(rustc"):
                    own_s = max(own_s, used_s)
                else:
                    length_s = max(length_s, began_s.setdefault(thread, own_s) + used_s)
        if not metadata.exists():
            metadata_s = own_s
        time.sleep(SAMPLE_S)
    needs = [Path(it).stem for it in values("--extern")]
    is_linked = not {"lib", "rlib"} & set(values("--crate-type"))
    unit = Unit(name, needs, is_linked, children_cpu_s(), metadata_s, max(length_s, own_s))
    with log.open("a") as file:
        print(json.dumps(unit), file=file)
    return rustc.returncode


def longest_chain_s(units: dict[str, Unit], is_pipelined: bool) -> float:
    """With pipelining, a library waits only for the metadata of other libraries."""

    def needs(name: str) -> list[str]:
        return [it for it in units[name].needs if it in units]

    @functools.cache
    def start_s(name: str) -> float:
        def ready_s(other: str) -> float:
            if is_pipelined and not units[name].is_linked and not units[other].is_linked:
                return start_s(other) + units[other].metadata_s
            return end_s(other)

        return max(map(ready_s, needs(name)), default=0.0)

    @functools.cache
    def end_s(name: str) -> float:
        return max([start_s(name) + units[name].length_s, *map(end_s, needs(name))])

    return max(map(end_s, units))


def measure(checkout: Path, arguments: list[str]) -> dict[str, float]:
    target = checkout / "target/cold"
    log = target / "units.jsonl"
    shutil.rmtree(target, ignore_errors=True)
    subprocess.run(["cargo", "fetch", "--locked", "--quiet"], cwd=checkout, check=True)
    variables = {"CARGO_TARGET_DIR": target, "RUSTC_WRAPPER": Path(__file__).resolve(), "UNITS_LOG": log}
    before_s = children_cpu_s()
    subprocess.run(
        ["cargo", *arguments, "--locked", "--quiet", "--timings"],
        cwd=checkout,
        env=os.environ | {name: str(value) for name, value in variables.items()},
        check=True,
    )
    units = {it[0]: Unit(*it) for it in map(json.loads, log.read_text().splitlines())}
    for unit in sorted(units.values(), key=lambda it: -it.cpu_s)[:6]:
        print(f"  {unit.name}: {unit.cpu_s:.0f} CPU s, {unit.length_s:.0f} s long")
    return {
        "CPU time": children_cpu_s() - before_s,
        "longest chain of whole units": longest_chain_s(units, False),
        "longest chain with pipelining": longest_chain_s(units, True),
    }


def main() -> None:
    if "UNITS_LOG" in os.environ:
        sys.exit(compile_unit(sys.argv[1:], Path(os.environ["UNITS_LOG"])))
    if "--" not in sys.argv[2:]:
        sys.exit(__doc__)
    split = sys.argv.index("--")
    first: dict[str, float] = {}
    for checkout in sys.argv[1:split]:
        print(checkout)
        for name, seconds in measure(Path(checkout).resolve(), sys.argv[split + 1 :]).items():
            print(f"{name}: {seconds:.0f} s, ratio {seconds / first.setdefault(name, seconds):.2f}")


if __name__ == "__main__":
    main()
