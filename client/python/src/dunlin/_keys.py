"""Reads and writes of the keys of one bucket."""

from __future__ import annotations

import copy
import os
import time
from collections.abc import Callable, Iterator
from typing import Self, TypeAlias

from . import _wire
from ._errors import Code, ConditionFailed, NotApplied
from ._nodes import Nodes
from ._removal import remove_leaves
from ._retry import backoff, call, checked_timeout
from ._scan import scan
from ._types import BucketInfo, Condition, Data, Durability, Entry, Leaf, LeafPolicy, Level, Path, Read, Session, Written
from ._types import expiry_times, leaf_of, to_bytes, to_enum, to_path, to_ttl_ms
from ._watch import Watch

_WriteRequest: TypeAlias = "_wire.PutRequest | _wire.DeleteRequest | _wire.UpdateRequest"


def list_buckets(nodes: Nodes, level: Level, timeout: float) -> list[BucketInfo]:
    request = _wire.ListBucketsRequest(level=to_enum(level, Level, "LEVEL_"))
    listed = call(nodes, "Admin/ListBuckets", request, _wire.ListBucketsResponse, timeout)
    return [BucketInfo(each.name, each.policy, each.ttl_ms / 1000 or None, each.merge, each.n) for each in listed.buckets]


class Keys:
    """Every write takes a `request_id` of up to 64 bytes. Without one it gets a random id. Times are seconds."""

    def __init__(self, nodes: Nodes, name: str, timeout: float) -> None:
        self.name = name
        self._nodes = nodes
        self._timeout = timeout
        self._level: str | None = None
        self._durability: str | None = None
        self._session: Session | None = None

    def using(
        self, *, level: Level | None = None, durability: Durability | None = None, session: Session | None = None, timeout: float | None = None
    ) -> Self:
        """A copy of this handle with other options."""
        other = copy.copy(self)
        other._level = to_enum(level, Level, "LEVEL_") or self._level
        other._durability = to_enum(durability, Durability, "DURABILITY_") or self._durability
        other._session = session or self._session
        other._timeout = self._timeout if timeout is None else checked_timeout(timeout)
        return other

    def get(self, key: Data) -> Read:
        """A missing key is no error: it has no values."""
        request = _wire.GetRequest(bucket=self.name, key=to_bytes(key), level=self._level)
        if self._session:
            request.session = self._session.to_bytes()
        got = call(self._nodes, "KeyValue/Get", request, _wire.GetResponse, self._timeout)
        if self._session:
            self._session._advance(got.session)
        return Read(request.key, list(got.values), expiry_times(got.expires_ms, len(got.values)), got.token, got.fence)

    def put(
        self, key: Data, value: Data, *, token: bytes = b"", condition: Condition | None = None, ttl: float | None = None, request_id: Data = b""
    ) -> Written:
        """With the token of a read, it replaces exactly what that read saw."""
        request = _wire.PutRequest(value=to_bytes(value), token=token, condition=to_enum(condition, Condition), ttl_ms=to_ttl_ms(ttl))
        return self._write("Put", request, key, request_id)

    def delete(self, key: Data, *, token: bytes = b"", condition: Condition | None = None, request_id: Data = b"") -> Written:
        """Also deletes a whole set or map, leaf by leaf and without a token or condition. If that was empty, `acks` is 0."""
        try:
            return self._write("Delete", _wire.DeleteRequest(token=token, condition=to_enum(condition, Condition)), key, request_id)
        except NotApplied as error:
            # The policy is looked up only after a rejection, so that other buckets need a single request.
            if error.code != Code.INVALID_ARGUMENT or not (info := self._info()) or info.policy not in ("set", "map"):
                raise
        if token or condition:
            raise NotApplied(Code.INVALID_ARGUMENT, "a set or map has no token and takes no condition; delete it without them")
        return self._remove(key, self._leaf_names(key, ()), request_id)

    def modify(self, key: Data, change: Callable[[list[bytes]], Data | None], *, ttl: float | None = None) -> Written:
        """Replaces the key's values by `change(values)`; None deletes the key. If another writer was faster, it calls `change` again.

        Without `ttl` the key keeps its expiry time. In a bucket with a default TTL, that TTL starts again instead.
        """
        deadline = time.monotonic() + self._timeout
        pauses = backoff(0.25)
        while True:
            read = self.get(key)
            condition: Condition = "if_current" if read.values else "if_absent"
            value = change(read.values)
            try:
                if value is None:
                    return self.delete(key, token=read.token, condition=condition)
                put = _wire.PutRequest(value=to_bytes(value), token=read.token, condition=to_enum(condition, Condition), ttl_ms=to_ttl_ms(ttl))
                if ttl is None:
                    put.expires_ms = self._kept_expiry_ms(read)
                return self._write("Put", put, key, b"")
            except NotApplied as error:
                has_expired = error.code == Code.OUT_OF_RANGE  # since it was read
                if not (has_expired or isinstance(error, ConditionFailed)) or time.monotonic() >= deadline:
                    raise
            time.sleep(next(pauses))

    def add(self, key: Data, amount: int = 1, *, request_id: Data = b"") -> Written:
        """Adds to a counter, or to the number in a strict key."""
        return self._write("Update", _wire.UpdateRequest(add=amount), key, request_id)

    def counter(self, key: Data) -> int:
        return int(self.get(key).value or 0)

    def set_add(self, key: Data, element: Data, *, path: Path = (), ttl: float | None = None, request_id: Data = b"") -> Written:
        """`path` names a set inside a map."""
        return self._write("Update", _wire.UpdateRequest(leaf=_element(path, element), present=True, ttl_ms=to_ttl_ms(ttl)), key, request_id)

    def set_remove(self, key: Data, element: Data, *, path: Path = (), request_id: Data = b"") -> Written:
        return self._write("Update", _wire.UpdateRequest(leaf=_element(path, element), present=False), key, request_id)

    def set_members(self, key: Data, *, path: Path = ()) -> set[bytes]:
        fields = tuple(to_path(path))
        return {leaf.element for leaf in self.leaves(key, path=fields) if leaf.element and leaf.path == fields}

    def map_put(self, key: Data, path: Path, value: Data, *, ttl: float | None = None, request_id: Data = b"") -> Written:
        request = _wire.UpdateRequest(leaf=_field(path, "register"), put=to_bytes(value), ttl_ms=to_ttl_ms(ttl))
        return self._write("Update", request, key, request_id)

    def map_add(self, key: Data, path: Path, amount: int = 1, *, request_id: Data = b"") -> Written:
        return self._write("Update", _wire.UpdateRequest(leaf=_field(path, "counter"), add=amount), key, request_id)

    def map_flag(self, key: Data, path: Path, on: bool, *, ttl: float | None = None, request_id: Data = b"") -> Written:
        return self._write("Update", _wire.UpdateRequest(leaf=_field(path, "flag"), present=on, ttl_ms=to_ttl_ms(ttl)), key, request_id)

    def map_remove(self, key: Data, path: Path, policy: LeafPolicy | None = None, *, request_id: Data = b"") -> Written:
        """Removes everything at and below `path`, leaf by leaf. With `policy`, it removes only the field of that type at `path`."""
        if policy is None and to_path(path) and (leaves := self._leaf_names(key, path)):
            return self._remove(key, leaves, request_id)
        # Removing a missing field is a write like any other. The node rejects an empty path, which must not clear the map.
        return self._write("Update", _wire.UpdateRequest(leaf=_field(path, policy or "register"), remove=True), key, request_id)

    def leaves(self, key: Data, *, path: Path = ()) -> Iterator[Leaf]:
        """What a set or map holds at or below `path`."""
        return self._leaves(key, path, visible_only=True)

    def _leaves(self, key: Data, path: Path, *, visible_only: bool) -> Iterator[Leaf]:
        request = _wire.LeavesRequest(bucket=self.name, key=to_bytes(key), level=self._level, path=to_path(path), visible_only=visible_only)
        while True:
            if self._session:
                request.session = self._session.to_bytes()
            page = call(self._nodes, "KeyValue/Leaves", request, _wire.LeavesResponse, self._timeout)
            if self._session:
                self._session._advance(page.session)
            yield from (leaf_of(entry.leaf, [entry.value]) for entry in page.entries)
            if not page.next:
                return
            request.after = page.next

    def scan(self, *, prefix: Data = b"", start: Data = b"", end: Data = b"", limit: int | None = None) -> Iterator[Entry]:
        """Keys in byte order, from `start` and before `end`. The timeout applies to each page. A session does not cover it."""
        if limit is not None and limit < 0:
            raise ValueError(f"limit must be None or at least 0, not {limit}")
        request = _wire.ScanRequest(bucket=self.name, level=self._level, prefix=to_bytes(prefix), start=to_bytes(start), end=to_bytes(end))
        request.visible_only = True
        return scan(self._nodes, request, limit, self._timeout)

    def watch(self, key: Data | None = None, *, prefix: Data = b"", token: bytes = b"", cluster: bool = True, patience: float = 60) -> Watch:
        """Returns once the watch has begun. It fails if no node serves it for `patience` seconds.

        It gives the latest state of each changed key at least once. With cluster=False: every change at one node, exactly once.
        """
        if key is not None and prefix:
            raise ValueError("watch a key or a prefix, not both")
        request = _wire.WatchRequest(bucket=self.name, prefix=to_bytes(prefix), token=token, cluster=cluster)
        if key is not None:
            request.key = to_bytes(key)
        return Watch(self._nodes, request, self._timeout, patience)

    def _info(self) -> BucketInfo | None:
        levels: list[Level] = ["one", "quorum"]  # one node may not know a new bucket
        known = (each for level in levels for each in list_buckets(self._nodes, level, self._timeout))
        return next((each for each in known if each.name == (self.name or "default")), None)

    def _kept_expiry_ms(self, read: Read) -> int:
        """When the last of the values expires. It is 0 if one never does, or if the bucket's default TTL applies."""
        if not read.expires_at or None in read.expires_at:
            return 0
        if self.name != "default" and (info := self._info()) and info.ttl:
            return 0
        return round(1000 * max(filter(None, read.expires_at)))

    def _leaf_names(self, key: Data, path: Path) -> list[_wire.Leaf]:
        stored = self._leaves(key, path, visible_only=False)
        return [_wire.Leaf(path=leaf.path, policy=leaf.policy, element=leaf.element) for leaf in stored]

    def _remove(self, key: Data, leaves: list[_wire.Leaf], request_id: Data) -> Written:
        def send_batch(batch: _wire.BatchRequest) -> _wire.BatchResponse:
            return call(self._nodes, "KeyValue/Batch", batch, _wire.BatchResponse, self._timeout, is_write=True)

        common = _wire.UpdateRequest(remove=True)
        self._fill_in(common, key, request_id or os.urandom(16))
        # In a session each write needs the session of the answer before, which rules out batches.
        return _written(remove_leaves(common, leaves, lambda update: self._send("Update", update), None if self._session else send_batch))

    def _write(self, method: str, request: _WriteRequest, key: Data, request_id: Data) -> Written:
        self._fill_in(request, key, request_id)
        return _written(self._send(method, request))

    def _fill_in(self, request: _WriteRequest, key: Data, request_id: Data) -> None:
        common = type(request)(bucket=self.name, key=to_bytes(key), level=self._level, durability=self._durability, request_id=to_bytes(request_id))
        request.MergeFromString(common.SerializeToString())

    def _send(self, method: str, request: _WriteRequest) -> _wire.WriteResponse:
        if self._session:
            request.session = self._session.to_bytes()
        try:
            done = call(self._nodes, f"KeyValue/{method}", request, _wire.WriteResponse, self._timeout, is_write=True, session=self._session)
        except NotApplied as error:
            if error.code in (Code.ALREADY_EXISTS, Code.ABORTED):
                raise ConditionFailed(error.code, error.message) from None
            raise
        if self._session:
            self._session._advance(done.session)
        return done


def _written(done: _wire.WriteResponse) -> Written:
    return Written(done.token, done.acks, done.coordinator, done.fence, done.sum if done.HasField("sum") else None)


def _field(path: Path, policy: str) -> _wire.Leaf:
    return _wire.Leaf(path=to_path(path), policy=policy)


def _element(path: Path, element: Data) -> _wire.Leaf:
    fields = to_path(path)
    return _wire.Leaf(path=fields, policy="set" if fields else "", element=to_bytes(element))
