"""Removes many leaves of one set or map, and reports them as one write."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence

from . import _wire
from ._errors import DunlinError, NotApplied, OutcomeUnknown

_PER_BATCH = 250  # so many of the largest leaves, with the largest key, fit into one batch


async def remove_leaves(
    common: _wire.UpdateRequest,
    leaves: Sequence[_wire.Leaf],
    send: Callable[[_wire.UpdateRequest], Awaitable[_wire.WriteResponse]],
    send_batch: Callable[[_wire.BatchRequest], Awaitable[_wire.BatchResponse]] | None,
) -> _wire.WriteResponse:
    """Returns the answer to the last removal. `common` is a removal with a request id, and without a leaf."""
    last = _wire.WriteResponse()
    may_have_removed = False
    try:
        for first in range(0, len(leaves), _PER_BATCH):
            batch = _wire.BatchRequest()
            for leaf in leaves[first : first + _PER_BATCH]:
                batch.operations.add(update=common).update.leaf.CopyFrom(leaf)
            results = list((await send_batch(batch)).results) if send_batch and len(batch.operations) > 1 else []
            may_have_removed |= any(result.failure.outcome != _wire.Failure.NOT_APPLIED for result in results)
            for place, operation in enumerate(batch.operations):
                # What has failed in the batch is sent alone, which gives it failover and retries.
                last = results[place].write if results and results[place].HasField("write") else await send(operation.update)
                may_have_removed = True
    except DunlinError as error:
        if isinstance(error, NotApplied) and not may_have_removed:
            raise
        unknown = OutcomeUnknown(error.code, f"a part may have been removed, so repeat the call: {error.message}", error.retry_after)
        unknown.request_id = common.request_id
        raise unknown from None
    return last
