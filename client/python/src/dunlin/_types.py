"""Arguments and results, and their conversion from and to messages."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Literal, SupportsFloat, get_args

from . import _wire
from ._errors import Code, Siblings

Data = bytes | str  # a str is sent as UTF-8
Path = Data | Sequence[Data]  # a field of a map, or nested fields from the outermost
Duration = float | timedelta  # a number is seconds
Level = Literal["one", "local", "quorum", "all"]
Durability = Literal["os", "disk"]
Condition = Literal["if_absent", "if_current"]
LeafPolicy = Literal["register", "counter", "flag"]


class Session:
    """Makes each read see what earlier calls have written and read, at any node. For one call at a time."""

    def __init__(self, state: bytes = b"") -> None:
        self._state = state

    def to_bytes(self) -> bytes:
        """`Session(these_bytes)` continues the session, also in another process."""
        return self._state

    def _advance(self, state: bytes) -> None:
        self._state = state or self._state


@dataclass(frozen=True)
class Leaf:
    """An element of a set, or a field of a map."""

    path: tuple[bytes, ...]
    policy: str
    element: bytes
    value: bytes


@dataclass(frozen=True)
class _State:
    key: bytes
    values: list[bytes]
    expires_at: list[float | None]  # of each value, as time.time() counts

    @property
    def value(self) -> bytes | None:
        """None if the key has no value. Raises Siblings if it has several."""
        if len(self.values) > 1:
            raise Siblings(Code.FAILED_PRECONDITION, f"{self.key!r} has {len(self.values)} values; use .values, or merge them with modify()")
        return self.values[0] if self.values else None


@dataclass(frozen=True)
class Read(_State):
    token: bytes = field(repr=False)  # a write with it replaces exactly these values
    fence: int  # of a strict key


@dataclass(frozen=True)
class Entry(_State):
    """A key of a scan. A set or map has one entry for each leaf."""

    token: bytes = field(repr=False)
    leaf: Leaf | None


@dataclass(frozen=True)
class Event(_State):
    """The new state of a key or leaf. It has no values after a delete."""

    leaf: Leaf | None


@dataclass(frozen=True)
class Written:
    token: bytes = field(repr=False)
    acks: int  # replicas that had the write when it was answered
    coordinator: str
    fence: int  # of a strict key
    sum: int | None  # after an addition to a strict key, or to a counter whose bucket has a TTL


@dataclass(frozen=True)
class BucketInfo:
    name: str
    policy: str
    ttl: float | None
    merge: str
    n: int  # replicas; 0: as many as the cluster's
    separator: str = ""  # of key groups
    slots: bool = False
    sharded: bool = False


def to_bytes(data: Data) -> bytes:
    if isinstance(data, str):
        return data.encode()
    if not isinstance(data, (bytes, bytearray, memoryview)):
        raise TypeError(f"expected bytes or str, not {type(data).__name__}")
    return bytes(data)


def to_path(path: Path) -> list[bytes]:
    return [to_bytes(path)] if isinstance(path, (bytes, str)) else [to_bytes(name) for name in path]


def to_seconds(name: str, duration: Duration) -> float:
    if isinstance(duration, (int, float)):
        return duration
    if isinstance(duration, timedelta):
        return duration.total_seconds()
    if isinstance(duration, SupportsFloat):  # such as Decimal
        return float(duration)
    raise TypeError(f"{name} must be a number of seconds or a datetime.timedelta, not {duration!r}")


def to_ttl_ms(ttl: Duration | None) -> int:
    if ttl is None:
        return 0
    ttl = to_seconds("ttl", ttl)
    # On the wire 0 means "no TTL", the opposite of what a caller would expect.
    if not 0 < ttl < math.inf:
        raise ValueError(f"ttl must be a positive number of seconds or None, not {ttl}")
    return max(1, round(ttl * 1000))


def to_enum(name: str | None, choices: object, prefix: str = "") -> str | None:
    if name is None:
        return None
    if name not in get_args(choices):
        raise ValueError(f"{name!r} is not one of {', '.join(get_args(choices))}")
    return prefix + name.upper()


def expiry_times(expires_ms: Sequence[int], count: int) -> list[float | None]:
    return [ms / 1000 if ms else None for ms in expires_ms or [0] * count]


def leaf_of(leaf: _wire.Leaf, values: Sequence[bytes]) -> Leaf:
    return Leaf(tuple(leaf.path), leaf.policy, leaf.element, values[0] if values else b"")
