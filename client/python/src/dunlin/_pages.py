"""Iteration over results that are fetched in pages."""

from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from typing import TypeVar

T = TypeVar("T")


class Pages(AsyncIterator[T]):
    """`fetch()` returns the next items, and whether more may follow.

    This is no asynchronous generator, because an event loop would close that when it ends, even if the blocking client is using it.
    """

    def __init__(self, fetch: Callable[[], Awaitable[tuple[Iterable[T], bool]]]) -> None:
        self._fetch = fetch
        self._items: deque[T] = deque()
        self._has_more = True

    async def __anext__(self) -> T:
        while not self._items:
            if not self._has_more:
                raise StopAsyncIteration
            items, self._has_more = await self._fetch()
            self._items.extend(items)
        return self._items.popleft()
