"""Synchronization for both runtimes. Unlike those of asyncio, these classes are thread-safe and belong to no event loop."""

import threading
from collections import OrderedDict

from ._runtime import Runtime, Waiter, wake


class Flag:
    """Like threading.Event. It takes no mutex, so finalizers and forked processes may set it."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._is_set = False
        self._waiters: dict[Waiter, None] = {}

    def is_set(self) -> bool:
        return self._is_set

    def set(self) -> None:
        self._is_set = True
        wake(self._waiters.copy())

    def clear(self) -> None:
        self._is_set = False

    async def wait(self, timeout: float) -> bool:
        """Returns whether the flag is set."""
        waiter = self._runtime.waiter()
        self._waiters[waiter] = None
        try:
            if not self._is_set:
                await waiter.wait(timeout)
        finally:
            del self._waiters[waiter]
        return self._is_set


class Semaphore:
    """Serves its waiters in order of arrival."""

    def __init__(self, runtime: Runtime, count: int = 1) -> None:
        self._runtime = runtime
        self._mutex = threading.Lock()
        self._free = count
        self._waiters: OrderedDict[Waiter, None] = OrderedDict()

    async def acquire(self, timeout: float | None = None) -> bool:
        """Returns False after the timeout."""
        with self._mutex:
            if self._free:
                self._free -= 1
                return True
            waiter = self._runtime.waiter()
            self._waiters[waiter] = None
        try:
            await waiter.wait(timeout)
        except BaseException:
            if self._stop_waiting(waiter):
                self.release()
            raise
        return self._stop_waiting(waiter)

    def release(self) -> None:
        with self._mutex:
            if not self._waiters:
                self._free += 1
                return
            waiter, _ = self._waiters.popitem(last=False)
        wake([waiter])

    async def __aenter__(self) -> None:
        await self.acquire()

    async def __aexit__(self, *_: object) -> None:
        self.release()

    def _stop_waiting(self, waiter: Waiter) -> bool:
        """Returns whether release() has chosen this waiter."""
        with self._mutex:
            is_chosen = waiter not in self._waiters
            self._waiters.pop(waiter, None)
        return is_chosen
