"""Reads and writes of the keys of one bucket."""

from __future__ import annotations

import copy
import os
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from typing import Self, TypeAlias, TypeVar

from . import _wire
from ._errors import Code, ConditionFailed, DunlinError, NotApplied, PartlyApplied
from ._failure import too_old
from ._many import send_many
from ._nodes import Nodes
from ._pages import Pages
from ._removal import remove_leaves
from ._retry import backoff, call, checked_timeout
from ._scan import Scan
from ._types import BucketInfo, Condition, Data, Durability, Duration, Entry, Leaf, LeafPolicy, Level, Path, Read, Session, Written
from ._types import expiry_times, leaf_of, to_bytes, to_enum, to_path, to_seconds, to_ttl_ms
from ._watch import AsyncWatch

_Key = TypeVar("_Key", bound=Data)
_WriteRequest: TypeAlias = "_wire.PutRequest | _wire.DeleteRequest | _wire.UpdateRequest | _wire.DeleteLeavesRequest"
_ReadRequest: TypeAlias = "_wire.GetRequest | _wire.LeavesRequest | _wire.CountLeavesRequest"
_Response = TypeVar(
    "_Response", _wire.GetResponse, _wire.LeavesResponse, _wire.CountLeavesResponse, _wire.WriteResponse, _wire.DeleteLeavesResponse
)


async def list_buckets(nodes: Nodes, level: Level, timeout: float) -> list[BucketInfo]:
    request = _wire.ListBucketsRequest(level=to_enum(level, Level, "LEVEL_"))
    listed = await call(nodes, "Admin/ListBuckets", request, _wire.ListBucketsResponse, timeout)
    return [
        BucketInfo(each.name, each.policy, each.ttl_ms / 1000 or None, each.merge, each.n, each.separator, each.slots, each.spread)
        for each in listed.buckets
    ]


class Keys:
    """Every write takes a `request_id` of up to 64 bytes. Without one it gets a random id. A duration is seconds or a timedelta."""

    def __init__(self, nodes: Nodes, name: str, timeout: float) -> None:
        self.name = name
        self._nodes = nodes
        self._timeout = timeout
        self._level: str | None = None
        self._durability: str | None = None
        self._session: Session | None = None
        self._is_urgent = False

    def using(
        self, *, level: Level | None = None, durability: Durability | None = None, session: Session | None = None, timeout: Duration | None = None
    ) -> Self:
        """A copy of this handle with other options."""
        other = copy.copy(self)
        other._level = to_enum(level, Level, "LEVEL_") or self._level
        other._durability = to_enum(durability, Durability, "DURABILITY_") or self._durability
        other._session = session or self._session
        other._timeout = self._timeout if timeout is None else checked_timeout(timeout)
        return other

    async def get(self, key: Data) -> Read:
        """A missing key is no error: it has no values."""
        request = _wire.GetRequest(bucket=self.name, key=to_bytes(key), level=self._level)
        return _read(request, await self._send_get(request))

    async def get_many(self, keys: Iterable[Data]) -> list[Read]:
        """Reads any number of keys in batches, and returns them in the given order. The timeout applies to each batch.

        The reads are no snapshot. If some fail, it raises the error of the first.
        """
        if isinstance(keys, (bytes, str)):
            raise TypeError("get_many() takes a list of keys; use get() for one key")
        requests = [_wire.GetRequest(bucket=self.name, key=to_bytes(key), level=self._level) for key in keys]
        outcomes = await send_many(self._nodes, requests, self._send_get, self._timeout, one_by_one=bool(self._session))
        reads = []
        for request, outcome in zip(requests, outcomes):
            if isinstance(outcome, DunlinError):
                raise NotApplied(outcome.code, f"the key {request.key[:100]!r}: {outcome.message}", outcome.retry_after)
            reads.append(_read(request, outcome))
        return reads

    async def put(
        self, key: Data, value: Data, *, token: bytes = b"", condition: Condition | None = None, ttl: Duration | None = None, request_id: Data = b""
    ) -> Written:
        """With the token of a read, it replaces exactly what that read saw.

        Outside strict buckets, two writes can both meet their `condition` while a node fails or the network is partitioned.
        """
        request = _wire.PutRequest(value=to_bytes(value), token=token, condition=to_enum(condition, Condition), ttl_ms=to_ttl_ms(ttl))
        return await self._write("Put", request, key, request_id)

    async def put_many(
        self, entries: Mapping[_Key, Data] | Iterable[tuple[Data, Data]], *, ttl: Duration | None = None, request_id: Data = b""
    ) -> list[Written]:
        """Writes any number of distinct keys in batches, and returns their results in the given order. The timeout applies to each batch.

        It is not atomic. If a key fails, it raises PartlyApplied, or NotApplied if no key can have been stored.
        """
        common = _wire.PutRequest(ttl_ms=to_ttl_ms(ttl), first_attempt=not request_id)
        self._fill_in(common, b"", request_id or os.urandom(16))  # nodes remember a request id together with its key
        requests: dict[bytes, _wire.PutRequest] = {}
        pairs: Iterable[tuple[Data, Data]] = entries.items() if isinstance(entries, Mapping) else entries
        for key, value in pairs:
            request = _wire.PutRequest(key=to_bytes(key), value=to_bytes(value))
            request.MergeFrom(common)
            if requests.setdefault(request.key, request) is not request:
                raise ValueError(f"the key {key[:100]!r} is given twice; put_many() writes in no order, so give each key once")

        def send_one(put: _wire.PutRequest) -> Awaitable[_wire.WriteResponse]:
            return self._send("Put", put)

        outcomes = await send_many(self._nodes, list(requests.values()), send_one, self._timeout, one_by_one=bool(self._session))
        return _all_written(list(requests), outcomes, common.request_id)

    async def delete(self, key: Data, *, token: bytes = b"", condition: Condition | None = None, request_id: Data = b"") -> Written:
        """Also deletes a whole set or map, not atomically and without a token or condition. If that was empty, `acks` is 0.

        Outside strict buckets, two writes can both meet their `condition` while a node fails or the network is partitioned.
        """
        try:
            return await self._write("Delete", _wire.DeleteRequest(token=token, condition=to_enum(condition, Condition)), key, request_id)
        except NotApplied as error:
            if not await self._is_about_collection(error):
                raise
        if token or condition:
            raise NotApplied(Code.INVALID_ARGUMENT, "a set or map has no token and takes no condition; delete it without them")
        return _written((await self._remove(key, (), request_id)).last)

    async def delete_if_exists(self, key: Data, *, request_id: Data = b"") -> bool:
        """Deletes a key, a set or a map, and returns whether it had a value. That answer is exact only in strict buckets.

        Elsewhere, two calls can both return True while a node fails or the network is partitioned.
        For a set or map, concurrent calls can too, and a retry after a lost answer can return False.
        """
        try:
            return await self._update_existing(_wire.UpdateRequest(delete_if_exists=True), key, request_id)
        except NotApplied as error:
            if not await self._is_about_collection(error):
                raise
        return (await self._remove(key, (), request_id)).count > 0

    async def touch(self, key: Data, *, ttl: Duration | None = None, request_id: Data = b"") -> bool:
        """Gives the key's value a new TTL, by default the bucket's. Returns False, and changes nothing, if there is no value.

        It needs policy "lww" or "strict". It never overwrites a concurrent put or undoes a delete.
        Earlier tokens stay valid under "lww". In a strict bucket they do not, because the key gets a new fence.
        """
        return await self._update_existing(_wire.UpdateRequest(touch=True, ttl_ms=to_ttl_ms(ttl)), key, request_id)

    async def modify(
        self, key: Data, change: Callable[[list[bytes]], Data | None | Awaitable[Data | None]], *, ttl: Duration | None = None
    ) -> Written:
        """Replaces the key's values by `change(values)`; None deletes the key. If another writer was faster, it calls `change` again.

        Without `ttl` the key keeps its expiry time. In a bucket with a default TTL, that TTL starts again instead.
        Outside strict buckets, two calls can both succeed on the same values while a node fails or the network is partitioned.
        With asyncio, `change` may be a coroutine function.
        """
        deadline = time.monotonic() + self._timeout
        pauses = backoff(0.25)
        while True:
            read = await self.get(key)
            condition: Condition = "if_current" if read.values else "if_absent"
            value: Data | None = await self._nodes.runtime.resolve(change(read.values))
            try:
                if value is None:
                    return await self.delete(key, token=read.token, condition=condition)
                put = _wire.PutRequest(value=to_bytes(value), token=read.token, condition=to_enum(condition, Condition), ttl_ms=to_ttl_ms(ttl))
                if ttl is None:
                    put.expires_ms = await self._kept_expiry_ms(read)
                return await self._write("Put", put, key, b"")
            except NotApplied as error:
                has_expired = error.code == Code.OUT_OF_RANGE  # since it was read
                if not (has_expired or isinstance(error, ConditionFailed)) or time.monotonic() >= deadline:
                    raise
            await self._nodes.runtime.sleep(next(pauses))

    async def add(self, key: Data, amount: int = 1, *, ttl: Duration | None = None, request_id: Data = b"") -> Written:
        """Adds to a counter, or to the number in a strict key.

        A counter takes `ttl` only if its bucket has a TTL. The key's first write begins its window, and later ones do not extend it.
        """
        return await self._write("Update", _wire.UpdateRequest(add=amount, ttl_ms=to_ttl_ms(ttl)), key, request_id)

    async def counter(self, key: Data) -> int:
        return int((await self.get(key)).value or 0)

    async def set_add(self, key: Data, element: Data, *, path: Path = (), ttl: Duration | None = None, request_id: Data = b"") -> Written:
        """`path` names a set inside a map."""
        return await self._write("Update", _wire.UpdateRequest(leaf=_element(path, element), present=True, ttl_ms=to_ttl_ms(ttl)), key, request_id)

    async def set_remove(self, key: Data, element: Data, *, path: Path = (), request_id: Data = b"") -> Written:
        return await self._write("Update", _wire.UpdateRequest(leaf=_element(path, element), present=False), key, request_id)

    async def set_has(self, key: Data, element: Data, *, path: Path = ()) -> bool:
        """Reads only that element, however large the set is."""
        try:
            got = await self._send_get(_wire.GetRequest(bucket=self.name, key=to_bytes(key), level=self._level, leaf=_element(path, element)))
            if got.of_leaf:
                return bool(got.values)
        except NotApplied as error:
            # An older node ignores the leaf, and rejects the get of a whole set with these words.
            if error.code != Code.INVALID_ARGUMENT or "piece by piece" not in error.message:
                raise
        raise too_old("set_has()")

    async def set_size(self, key: Data, *, path: Path = ()) -> int:
        """The number of elements of a set, or of all leaves of a map at or below `path`. The node counts them in linear time."""
        request = _wire.CountLeavesRequest(bucket=self.name, key=to_bytes(key), level=self._level, path=to_path(path))
        size = 0
        while True:
            part = await self._call("CountLeaves", request, _wire.CountLeavesResponse)
            size += part.count
            if not part.cursor:
                return size
            request.cursor = part.cursor

    async def set_members(self, key: Data, *, path: Path = ()) -> set[bytes]:
        fields = tuple(to_path(path))
        return {leaf.element async for leaf in self.leaves(key, path=fields) if leaf.element and leaf.path == fields}

    async def map_put(self, key: Data, path: Path, value: Data, *, ttl: Duration | None = None, request_id: Data = b"") -> Written:
        request = _wire.UpdateRequest(leaf=_field(path, "register"), put=to_bytes(value), ttl_ms=to_ttl_ms(ttl))
        return await self._write("Update", request, key, request_id)

    async def map_add(self, key: Data, path: Path, amount: int = 1, *, request_id: Data = b"") -> Written:
        return await self._write("Update", _wire.UpdateRequest(leaf=_field(path, "counter"), add=amount), key, request_id)

    async def map_flag(self, key: Data, path: Path, on: bool, *, ttl: Duration | None = None, request_id: Data = b"") -> Written:
        return await self._write("Update", _wire.UpdateRequest(leaf=_field(path, "flag"), present=on, ttl_ms=to_ttl_ms(ttl)), key, request_id)

    async def map_remove(self, key: Data, path: Path, policy: LeafPolicy | None = None, *, request_id: Data = b"") -> Written:
        """Removes everything at and below `path`, not atomically. With `policy`, it removes only the field of that type at `path`."""
        if policy is None and to_path(path) and (removed := await self._remove(key, path, request_id)).HasField("last"):
            return _written(removed.last)
        # Removing a missing field is a write like any other. The node rejects an empty path, which must not clear the map.
        return await self._write("Update", _wire.UpdateRequest(leaf=_field(path, policy or "register"), remove=True), key, request_id)

    def leaves(self, key: Data, *, path: Path = ()) -> AsyncIterator[Leaf]:
        """What a set or map holds at or below `path`."""
        return self._leaves(key, path, visible_only=True)

    def _leaves(self, key: Data, path: Path, *, visible_only: bool) -> AsyncIterator[Leaf]:
        request = _wire.LeavesRequest(bucket=self.name, key=to_bytes(key), level=self._level, path=to_path(path), visible_only=visible_only)

        async def next_page() -> tuple[list[Leaf], bool]:
            page = await self._call("Leaves", request, _wire.LeavesResponse)
            request.after = page.next
            return [leaf_of(entry.leaf, [entry.value]) for entry in page.entries], bool(page.next)

        return Pages(next_page)

    def scan(
        self, *, prefix: Data = b"", start: Data = b"", end: Data = b"", limit: int | None = None, reverse: bool = False
    ) -> AsyncIterator[Entry]:
        """Keys in byte order, from `start` and before `end`. `reverse` returns the same range in descending order.

        The timeout applies to each page. A session covers the scan only if its range lies within one key group.
        """
        if limit is not None and limit < 0:
            raise ValueError(f"limit must be None or at least 0, not {limit}")
        request = _wire.ScanRequest(bucket=self.name, level=self._level, prefix=to_bytes(prefix), start=to_bytes(start), end=to_bytes(end))
        request.visible_only, request.reverse = True, reverse
        return Pages(Scan(self._nodes, request, limit, self._timeout, self._session).next_page)

    def watch(self, key: Data | None = None, *, prefix: Data = b"", token: bytes = b"", cluster: bool = True, patience: Duration = 60) -> AsyncWatch:
        """Starts a watch, which fails if no node serves it for `patience` seconds.

        It has begun when the blocking call returns. With asyncio, it has begun after `async with` or `await`.
        It gives the latest state of each changed key at least once. With cluster=False: every change at one node, exactly once.
        """
        if key is not None and prefix:
            raise ValueError("watch a key or a prefix, not both")
        request = _wire.WatchRequest(bucket=self.name, prefix=to_bytes(prefix), token=token, cluster=cluster)
        if key is not None:
            request.key = to_bytes(key)
        return AsyncWatch(self._nodes, request, self._timeout, to_seconds("patience", patience))

    async def _info(self) -> BucketInfo | None:
        levels: list[Level] = ["one", "quorum"]  # one node may not know a new bucket
        for level in levels:
            for each in await list_buckets(self._nodes, level, self._timeout):
                if each.name == (self.name or "default"):
                    return each
        return None

    def _urgent(self, is_urgent: bool = True) -> Self:
        """A copy of this handle for locks. Its requests do not wait behind the client's other requests, and go on if the client is closed."""
        other = copy.copy(self)
        other._is_urgent = is_urgent
        return other

    async def _kept_expiry_ms(self, read: Read) -> int:
        """When the last of the values expires. It is 0 if one never does, or if the bucket's default TTL applies."""
        if not read.expires_at or None in read.expires_at:
            return 0
        if self.name != "default" and (info := await self._info()) and info.ttl:
            return 0
        return round(1000 * max(filter(None, read.expires_at)))

    async def _is_about_collection(self, rejection: NotApplied) -> bool:
        """The policy is looked up only after a rejection, so that a delete in other buckets needs a single request."""
        return rejection.code == Code.INVALID_ARGUMENT and (info := await self._info()) is not None and info.policy in ("set", "map")

    async def _remove(self, key: Data, path: Path, request_id: Data) -> _wire.DeleteLeavesResponse:
        request = _wire.DeleteLeavesRequest(path=to_path(path))
        self._fill_in(request, key, request_id)

        async def send(part: _wire.DeleteLeavesRequest) -> _wire.DeleteLeavesResponse:
            return await self._call("DeleteLeaves", part, _wire.DeleteLeavesResponse, is_write=True)

        async def remove(leaf: Leaf) -> _wire.WriteResponse:
            update = _wire.UpdateRequest(leaf=_wire.Leaf(path=leaf.path, policy=leaf.policy, element=leaf.element), remove=True)
            self._fill_in(update, key, request.request_id)
            return await self._send("Update", update)

        return await remove_leaves(request, send, self._leaves(key, path, visible_only=False), remove)

    async def _update_existing(self, request: _wire.UpdateRequest, key: Data, request_id: Data) -> bool:
        self._fill_in(request, key, request_id)
        return not (await self._send("Update", request)).absent

    async def _write(self, method: str, request: _WriteRequest, key: Data, request_id: Data) -> Written:
        self._fill_in(request, key, request_id)
        return _written(await self._send(method, request))

    def _fill_in(self, request: _WriteRequest, key: Data, request_id: Data) -> None:
        common = type(request)(bucket=self.name, key=to_bytes(key), level=self._level, durability=self._durability, request_id=to_bytes(request_id))
        request.MergeFromString(common.SerializeToString())

    def _send_get(self, request: _wire.GetRequest) -> Awaitable[_wire.GetResponse]:
        return self._call("Get", request, _wire.GetResponse)

    async def _send(self, method: str, request: _WriteRequest) -> _wire.WriteResponse:
        try:
            return await self._call(method, request, _wire.WriteResponse, is_write=True)
        except NotApplied as error:
            raise _write_error(error) from None

    async def _call(self, method: str, request: _ReadRequest | _WriteRequest, response: type[_Response], *, is_write: bool = False) -> _Response:
        """Sends a request in this handle's session."""
        if self._session:
            request.session = self._session.to_bytes()
        answer = await call(
            self._nodes, f"KeyValue/{method}", request, response, self._timeout, is_write=is_write, session=self._session, is_urgent=self._is_urgent
        )
        if self._session:
            self._session._advance(answer.session)
        return answer


def _read(request: _wire.GetRequest, got: _wire.GetResponse) -> Read:
    return Read(request.key, list(got.values), expiry_times(got.expires_ms, len(got.values)), got.token, got.fence)


def _write_error(error: DunlinError) -> DunlinError:
    is_condition = isinstance(error, NotApplied) and error.code in (Code.ALREADY_EXISTS, Code.ABORTED)
    return ConditionFailed(error.code, error.message) if is_condition else error


def _all_written(keys: list[bytes], outcomes: list[_wire.WriteResponse | DunlinError], request_id: bytes) -> list[Written]:
    """Returns the results of put_many(), or raises its error."""
    results: list[Written | DunlinError] = [_write_error(each) if isinstance(each, DunlinError) else _written(each) for each in outcomes]
    if not (failed := [(key, result) for key, result in zip(keys, results) if isinstance(result, DunlinError)]):
        return [result for result in results if isinstance(result, Written)]
    key, first = failed[0]
    message = f"{len(failed)} of {len(keys)} keys failed, first {key[:100]!r}: {first.message}"
    if all(isinstance(result, NotApplied) for result in results):
        raise type(first)(first.code, message, first.retry_after)
    error = PartlyApplied(first.code, message, first.retry_after)
    error.request_id, error.results = request_id, results
    raise error


def _written(done: _wire.WriteResponse) -> Written:
    return Written(done.token, done.acks, done.coordinator, done.fence, done.sum if done.HasField("sum") else None)


def _field(path: Path, policy: str) -> _wire.Leaf:
    return _wire.Leaf(path=to_path(path), policy=policy)


def _element(path: Path, element: Data) -> _wire.Leaf:
    fields = to_path(path)
    return _wire.Leaf(path=fields, policy="set" if fields else "", element=to_bytes(element))
