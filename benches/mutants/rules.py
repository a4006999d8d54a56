"""Makes the mutants of the store, by five rules that know nothing about it."""

import ast
import copy
import hashlib
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

STORE = Path(__file__).resolve().parent / "store"
# The code for logs, snapshots, recovery, catch-up and members.
FILES = ("storage.py", "replica.py")
SHIFTED = {ast.Lt: ast.LtE, ast.LtE: ast.Lt, ast.Gt: ast.GtE, ast.GtE: ast.Gt}
# The calls that change files, and so can fail.
WRITES = {
    "os.fsync", "os.fdatasync", "os.rename", "os.remove", "write_all", "write_file", "sync_directory",
    "publish", "replace", "self.write", "self.log.append", "self.log.begin_after", "self.log.drop_through",
    "self.save_vote",
}  # fmt: skip


@dataclass
class Mutant:
    rule: str
    file: str
    function: str
    # The code that the rule has changed.
    code: str
    source: str
    # Tells it from others of the same description.
    nth: int = 0

    def __str__(self) -> str:
        return f"{self.rule} in {self.function}: {self.code}" + f" (#{self.nth + 1})" * (self.nth > 0)

    @property
    def name(self) -> str:
        return hashlib.sha256(str(self).encode()).hexdigest()[:8]

    @property
    def half(self) -> str:
        return "closed" if int(self.name, 16) % 2 else "open"


@dataclass
class Edit:
    rule: str
    code: str
    # What takes the place of the statements `start` to `end` of a block.
    start: int
    end: int
    statements: list[ast.stmt]


def callee(statement: ast.stmt) -> str | None:
    is_call = isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Call)
    return ast.unparse(statement).split("(")[0] if is_call else None


def has_effect(statement: ast.stmt) -> bool:
    """Without the first value of a local variable, the code would only fail at once."""
    if isinstance(statement, ast.Assign):
        return not isinstance(statement.targets[0], ast.Name | ast.Tuple)
    if isinstance(statement, ast.Return):
        return statement.value is None
    simple = ast.AugAssign | ast.Delete | ast.Raise | ast.Break
    return bool(callee(statement)) or isinstance(statement, simple)


def shifts(statement: ast.stmt, at: int) -> Iterator[Edit]:
    if not isinstance(statement, ast.If | ast.While):
        return
    for position, node in enumerate(ast.walk(statement.test)):
        if isinstance(node, ast.Compare) and type(node.ops[0]) in SHIFTED:
            changed = copy.deepcopy(statement)
            twin = list(ast.walk(changed.test))[position]
            assert isinstance(twin, ast.Compare)
            twin.ops[0] = SHIFTED[type(node.ops[0])]()
            yield Edit("shift", ast.unparse(node), at, at + 1, [changed])


def edits(block: list[ast.stmt]) -> Iterator[Edit]:
    for at, statement in enumerate(block):
        code = ast.unparse(statement)
        name = callee(statement)
        if has_effect(statement):
            yield Edit("drop a sync" if "sync" in (name or "") else "drop", code, at, at + 1, [ast.Pass()])
        if name in WRITES:
            ignoring = ast.parse(f"try:\n    {code}\nexcept OSError:\n    pass").body
            yield Edit("ignore an error", code, at, at + 1, ignoring)
        for following in block[at + 1 : at + 2]:
            if name and callee(following):
                yield Edit("swap", f"{code}; {ast.unparse(following)}", at, at + 2, [following, statement])
        yield from shifts(statement, at)


def mutants_of(file: str) -> Iterator[Mutant]:
    tree = ast.parse((STORE / file).read_text())
    for function in [it for it in ast.walk(tree) if isinstance(it, ast.FunctionDef)]:
        blocks = [getattr(node, part, None) for node in ast.walk(function) for part in ("body", "orelse")]
        for block in [it for it in blocks if isinstance(it, list)]:
            original = list(block)
            for edit in list(edits(block)):
                block[edit.start : edit.end] = edit.statements
                yield Mutant(edit.rule, file, function.name, edit.code, ast.unparse(tree))
                block[:] = original


def all_mutants() -> list[Mutant]:
    """In the order of their names, which are hashes."""
    mutants = [it for file in FILES for it in mutants_of(file)]
    seen = Counter[str]()
    for mutant in mutants:
        description = str(mutant)
        mutant.nth = seen[description]
        seen[description] += 1
    return sorted(mutants, key=lambda it: it.name)
