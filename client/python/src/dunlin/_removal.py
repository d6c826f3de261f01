"""Deletes a set, a map or a part of a map, and reports that as one write."""

from __future__ import annotations

import os
from collections.abc import AsyncIterator, Awaitable, Callable

from . import _wire
from ._errors import Code, DunlinError, OutcomeUnknown
from ._types import Leaf


async def remove_leaves(
    request: _wire.DeleteLeavesRequest,
    send: Callable[[_wire.DeleteLeavesRequest], Awaitable[_wire.DeleteLeavesResponse]],
    leaves: AsyncIterator[Leaf],
    remove: Callable[[Leaf], Awaitable[_wire.WriteResponse]],
) -> _wire.DeleteLeavesResponse:
    """Returns the total count and the last removal. `leaves` and `remove` are used only at a node that lacks DeleteLeaves."""
    has_new_id = not request.request_id
    request.request_id = request.request_id or os.urandom(16)
    total = _wire.DeleteLeavesResponse()
    is_unknown = False
    try:
        try:
            while True:
                request.first_attempt = has_new_id and not request.cursor
                part = await send(request)
                total.count += part.count
                if part.HasField("last"):
                    total.last.CopyFrom(part.last)
                if not part.cursor:
                    return total
                request.cursor = part.cursor
        except DunlinError as error:
            if error.code != Code.UNIMPLEMENTED:
                raise
            is_unknown = isinstance(error, OutcomeUnknown)
        for leaf in [each async for each in leaves]:
            total.last.CopyFrom(await remove(leaf))
            total.count += 1
        return total
    except DunlinError as error:
        if not (is_unknown or total.HasField("last") or isinstance(error, OutcomeUnknown)):
            raise
        unknown = OutcomeUnknown(error.code, f"a part may have been removed, so repeat the call: {error.message}", error.retry_after)
        unknown.request_id = request.request_id
        raise unknown from None
