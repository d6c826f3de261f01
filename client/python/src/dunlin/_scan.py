"""A scan as a series of short requests, so that a slow reader holds no stream open and any node can continue."""

from __future__ import annotations

import functools
from collections.abc import Iterable
from dataclasses import dataclass

import grpc

from . import _wire
from ._connection import Connection
from ._failure import Failure, failure_of, too_old
from ._nodes import Nodes
from ._retry import Attempts
from ._runtime import in_thread
from ._timeout import Timeout
from ._types import Entry, Session, expiry_times, leaf_of

_BATCH_ENTRIES = 2000
_BATCH_BYTES = 8 << 20


@dataclass
class _Batch:
    entries: list[_wire.ScanResponse.Entry]
    cursor: bytes
    has_more: bool = True
    session: bytes = b""


class Scan:
    """Its position changes only when next_page() returns, so a cancelled call skips no entry."""

    def __init__(self, nodes: Nodes, request: _wire.ScanRequest, limit: int | None, timeout: float, session: Session | None) -> None:
        self._nodes = nodes
        self._request = request
        self._limit = limit
        self._timeout = timeout
        self._session = session
        # `start` is inclusive, and the successor of the longest key would be over the limit. So the last key comes again.
        self._last_key: bytes | None = None

    async def next_page(self) -> tuple[list[Entry], bool]:
        """Returns the next entries, and whether more may follow."""
        if self._limit == 0:
            return [], False
        self._request.limit = min(self._limit or _BATCH_ENTRIES, _BATCH_ENTRIES) + (self._last_key is not None)
        if self._session:
            self._request.session = self._session.to_bytes()
        batch = await Attempts[_Batch](self._nodes, self._fetch, self._timeout, slots=self._nodes.large_slots).run()
        self._request.cursor = batch.cursor
        if self._session:
            self._session._advance(batch.session)
        entries = batch.entries[: self._limit]
        if self._request.reverse:
            batch.has_more &= bool(batch.cursor)
        elif entries:
            self._continue_after(entries[-1])
        if self._limit is not None:
            self._limit -= len(entries)
        return list(map(_entry_of, entries)), batch.has_more

    def _continue_after(self, entry: _wire.ScanResponse.Entry) -> None:
        self._request.start = entry.key
        if entry.HasField("leaf"):
            self._request.after.CopyFrom(entry.leaf)
            self._last_key = None
        else:
            self._request.ClearField("after")
            self._last_key = entry.key

    async def _fetch(self, connection: Connection, timeout: Timeout) -> _Batch | Failure:
        transfer_bytes = timeout.transfer_bytes(0, returns_values=True)
        if failure := await connection.bulk.connect(timeout.seconds(), is_transfer=transfer_bytes > 0):
            return failure
        rpc = connection.bulk.channel.unary_stream("/kv.v1.KeyValue/Scan")
        pages = rpc(self._request.SerializeToString(), timeout=timeout.seconds(transfer_bytes), metadata=self._nodes.metadata)
        read = functools.partial(self._read, pages, connection.endpoint)
        try:
            if transfer_bytes:
                return await connection.bulk.transfer(in_thread(read), timeout)
            return await self._nodes.runtime.run_blocking(read)
        finally:
            pages.cancel()

    def _read(self, pages: Iterable[bytes], endpoint: str) -> _Batch | Failure:
        batch = _Batch([], self._request.cursor)
        count = size = 0
        try:
            for page in pages:
                response = _wire.ScanResponse.FromString(page)
                if self._request.reverse and not response.reverse:
                    return Failure(too_old("reverse scans"), is_answer=True)
                batch.cursor = response.cursor
                batch.session = response.session or batch.session
                batch.entries += (entry for entry in response.entries if entry.key != self._last_key)
                count += len(response.entries)
                size += len(page)
                if batch.entries and size >= _BATCH_BYTES:
                    return batch
        except grpc.RpcError as error:
            failure = failure_of(error, endpoint)
            return batch if batch.entries or batch.cursor not in (b"", self._request.cursor) else failure
        batch.has_more = count >= self._request.limit
        return batch


def _entry_of(entry: _wire.ScanResponse.Entry) -> Entry:
    values = list(entry.values)
    leaf = leaf_of(entry.leaf, values) if entry.HasField("leaf") else None
    return Entry(entry.key, values, expiry_times(entry.expires_ms, len(values)), entry.token, leaf)
