"""A lock that has been taken: renewed, lost and released. docs/design/locks.md is the protocol."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

from . import _fork
from ._errors import Code, DunlinError, LockLost, OutcomeUnknown
from ._keys import Keys
from ._retry import backoff
from ._runtime import deferred_cancellation
from ._sync import Flag, Semaphore
from ._types import Data, Written, to_bytes

_MAX_VALUE_BYTES = 64 << 10
_DAY = 24 * 3600


def now() -> float:
    """On Linux it also counts while the machine sleeps."""
    clock = getattr(time, "CLOCK_BOOTTIME", None)
    return time.monotonic() if clock is None else time.clock_gettime(clock)


def checked_value(value: Data) -> bytes:
    if len(encoded := to_bytes(value)) > _MAX_VALUE_BYTES:
        raise ValueError(f"a lock's value may have 64 KiB, not {len(encoded)} bytes")
    return encoded


async def put_over(keys: Keys, key: bytes, value: bytes, token: bytes, ttl: float) -> Written:
    return await keys.put(key, value, token=token, condition="if_current" if token else "if_absent", ttl=ttl)


@dataclass(frozen=True)
class Terms:
    name: bytes
    ttl: float
    min_hold: float
    value: bytes
    on_lost: Callable[[LockLost], object] | None

    def __post_init__(self) -> None:
        if not 1 <= self.ttl <= _DAY:
            raise ValueError(f"{self} needs a ttl of 1 s to 24 h, not {self.ttl} s")
        if not 0 <= self.min_hold <= _DAY:
            raise ValueError(f"{self} needs a min_hold of 0 to 24 h, not {self.min_hold} s")

    def __str__(self) -> str:
        return f'the lock "{self.name.decode(errors="replace")}"'

    @property
    def lease(self) -> float:
        return 0.9 * self.ttl

    async def put(self, keys: Keys, claim: bytes, value: bytes, token: bytes, hold_left: float) -> Written:
        # The key outlasts the lease by the second that the clocks of two nodes may differ.
        stored = max(self.ttl, self.lease + 1, hold_left)
        return await put_over(keys, self.name, claim + b"\n" + value if value else claim, token, stored)


class AsyncLock:
    """From AsyncBucket.lock(). A task renews it until it is released, so blocking the event loop can lose it.

    A program can stall for longer than any TTL. So the protected resource must reject a `fence` below one that it has seen.
    """

    def __init__(self, keys: Keys, terms: Terms, claim: bytes, taken: Written, sent: float) -> None:
        self.fence = taken.fence
        self._runtime = keys._nodes.runtime
        self._keys = keys._urgent()
        self._terms = terms
        self._claim = claim
        self._hold_until = now() + terms.min_hold
        self._ended = Flag(self._runtime)
        self._lease_mutex = threading.RLock()
        self._sent = sent  # of the last put that succeeded
        self._error: DunlinError | None = None
        self._writing = Semaphore(self._runtime)  # guards the rest
        self._value = terms.value
        self._token = taken.token  # empty: not known
        self._is_released = False
        self._runtime.spawn(self._keep(), "dunlin-lock")

    def is_held(self) -> bool:
        """Asks no node. Once false, it stays false."""
        return self.time_left() > 0

    def time_left(self) -> float:
        """Seconds until is_held() is false, if no renewal succeeds."""
        with self._lease_mutex:
            return 0 if self._ended.is_set() else max(0, self._sent + self._terms.lease - now())

    async def publish(self, value: Data) -> None:
        """Replaces the value that Bucket.lock_holder() shows. After any error but LockLost, the next renewal carries the value."""
        _fork.check_usable()
        if loss := await self._renew(checked_value(value)):
            raise loss

    async def release(self) -> None:
        """Raises LockLost if it had been lost. After any other error it is free when its TTL is over."""
        _fork.check_usable()  # a renewal at the time of a fork never releases the mutexes in the child
        with self._lease_mutex:
            if not self._ended.is_set() and not self.is_held():
                self._error = self._lost("it was not renewed in time")
            self._ended.set()
        with deferred_cancellation():
            async with self._writing:
                if not self._is_released:
                    self._is_released = True
                    try:
                        await self._remove()  # also after a loss: an unanswered renewal may keep others out
                    except DunlinError as error:
                        self._error = self._error or error
        if self._error:
            raise self._error

    async def _discard(self) -> None:
        """Releases a lock that its caller never got, and to which the minimum hold time therefore does not apply."""
        self._hold_until = now()
        await self.release()

    def _lost(self, why: str) -> LockLost:
        return LockLost(Code.ABORTED, f"{self._terms} is lost: {why}")

    def _until_renewal(self) -> float:
        return max(0, self._sent + self._terms.ttl / 3 - now())

    async def _keep(self) -> None:
        while not await self._ended.wait(min(self._until_renewal(), 1)):  # a wait does not count a sleep of the machine
            if self._until_renewal() == 0:
                await self._renew()

    async def _renew(self, value: bytes | None = None) -> LockLost | None:
        async with self._writing:
            if value is not None:
                self._value = value
            if not (loss := await self._put_while_held(math.inf if value is None else 3)):
                return None
            with self._lease_mutex:
                if self._ended.is_set():
                    return self._error if isinstance(self._error, LockLost) else self._lost("it was released")
                self._ended.set()
                self._error = loss
        if self._terms.on_lost:
            await self._runtime.resolve(self._terms.on_lost(loss))
        return loss

    async def _put_while_held(self, tries: float) -> LockLost | None:
        pauses = backoff(min(1, self._terms.ttl / 10))
        why = ""
        while self.is_held():
            try:
                token = await self._take_token(self._hurried())
                sent = now()
                self._token = (await self._terms.put(self._hurried(), self._claim, self._value, token, self._hold_until - sent)).token
            except LockLost as loss:
                return loss
            except DunlinError as error:
                if not (tries := tries - 1):
                    raise OutcomeUnknown(error.code, f"{error.message}; the next renewal carries the value", error.retry_after) from None
                why = why or f": {error.message}"
                await self._ended.wait(min(self.time_left(), error.retry_after + next(pauses)))
                continue
            with self._lease_mutex:
                if self.is_held():
                    self._sent = sent
                    return None
        return self._lost(f"it was not renewed in time{why}")

    def _hurried(self) -> Keys:
        keys = self._keys._urgent(not self._keys._nodes.closed.is_set())  # a closed client releases locks, but renews none
        return keys.using(timeout=max(0.001, min(self.time_left() / 3, self._keys._timeout)))

    async def _take_token(self, keys: Keys) -> bytes:
        """After a failed write the value tells whose the lock is: a failed condition may be due to an earlier renewal."""
        token, self._token = self._token, b""
        if token:
            return token
        read = await keys.get(self._terms.name)
        if read.value is None:
            raise self._lost("its key was deleted, or has expired")
        if not (read.value + b"\n").startswith(self._claim + b"\n"):
            raise self._lost("another has it")
        return read.token

    async def _remove(self) -> None:
        may_be_removed = False
        for tries_left in (2, 1, 0):
            try:
                token = await self._take_token(self._keys)
            except LockLost:
                if may_be_removed:
                    return
                raise
            try:
                if (hold_left := self._hold_until - now()) >= 0.001:
                    await put_over(self._keys, self._terms.name, self._claim + b" released", token, hold_left)
                else:
                    await self._keys.delete(self._terms.name, token=token, condition="if_current")
                return
            except DunlinError as error:
                if not tries_left:
                    raise
                may_be_removed |= isinstance(error, OutcomeUnknown)
