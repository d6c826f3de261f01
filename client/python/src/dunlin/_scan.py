"""A scan as a series of short requests, so that a slow reader holds no stream open and any node can continue."""

from __future__ import annotations

from collections.abc import Iterator

import grpc

from . import _wire
from ._nodes import Nodes
from ._retry import Attempts
from ._types import Entry, expiry_times, leaf_of

_BATCH_ENTRIES = 2000
_BATCH_BYTES = 8 << 20


def scan(nodes: Nodes, request: _wire.ScanRequest, limit: int | None, timeout: float) -> Iterator[Entry]:
    # `start` is inclusive, and the successor of the longest key would be over the limit. So the last key comes again.
    last_key: bytes | None = None

    def fetch(channel: grpc.Channel, seconds: float) -> tuple[list[_wire.ScanResponse.Entry], bool]:
        """The next entries, and whether more may follow."""
        entries: list[_wire.ScanResponse.Entry] = []
        count = size = 0
        began_at = request.cursor
        pages = channel.unary_stream("/kv.v1.KeyValue/Scan")(request.SerializeToString(), timeout=seconds, metadata=nodes.metadata)
        try:
            for page in pages:
                response = _wire.ScanResponse.FromString(page)
                received, request.cursor = response.entries, response.cursor
                entries += (entry for entry in received if entry.key != last_key)
                count += len(received)
                size += len(page)
                if entries and size >= _BATCH_BYTES:
                    return entries, True
        except grpc.RpcError:
            if not entries and request.cursor in (b"", began_at):
                raise
            return entries, True
        finally:
            pages.cancel()
        return entries, count >= request.limit

    has_more = True
    while has_more and limit != 0:
        request.limit = min(limit or _BATCH_ENTRIES, _BATCH_ENTRIES) + (last_key is not None)
        batch, has_more = Attempts(nodes, fetch, timeout).run()
        if not batch:
            continue
        yield from map(_entry_of, batch[:limit])
        if limit is not None:
            limit = max(0, limit - len(batch))
        request.start = batch[-1].key
        if batch[-1].HasField("leaf"):
            request.after.CopyFrom(batch[-1].leaf)
            last_key = None
        else:
            request.ClearField("after")
            last_key = request.start


def _entry_of(entry: _wire.ScanResponse.Entry) -> Entry:
    values = list(entry.values)
    leaf = leaf_of(entry.leaf, values) if entry.HasField("leaf") else None
    return Entry(entry.key, values, expiry_times(entry.expires_ms, len(values)), entry.token, leaf)
