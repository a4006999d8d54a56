"""The data, and the Redis commands that the built-in client uses."""

from __future__ import annotations

import zlib

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any


def encoded(value: Any) -> bytes:
    if value is None:
        return b"$-1\r\n"
    if isinstance(value, list):
        return b"*%d\r\n" % len(value) + b"".join(map(encoded, value))
    return b":%d\r\n" % value


class Machine:
    def __init__(self) -> None:
        self.data: dict[str, Any] = {}
        # The clients of this member that wait for a command, by its token.
        self.waiting: dict[int, Callable[[bytes], None]] = {}

    def apply(self, token: int, commands: list[list[str]], is_transaction: bool) -> None:
        results = [self.run(*it) for it in commands]
        if answer := self.waiting.pop(token, None):
            answer(encoded(results if is_transaction else results[0]))

    def run(self, name: str, *words: str) -> Any:
        match name, *words:
            case ["GET", key]:
                return self.data.get(key)
            case ["SET", key, value]:
                self.data[key] = int(value)
                return 1
            case ["EVAL", _, _, key, old, new]:
                return self.run("SET", key, new) if self.data.get(key) == int(old) else 0
            case ["SADD" | "RPUSH", key, value]:
                self.data.setdefault(key, []).append(int(value))
                return 1
            case ["SMEMBERS" | "LRANGE", key, *_]:
                return list(self.data.get(key, []))
            case ["DIGEST"]:
                return zlib.crc32(repr(sorted(self.data.items())).encode())
        return None
