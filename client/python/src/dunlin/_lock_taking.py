"""Taking a lock, and telling who has it."""

import os
import re
import secrets
import socket
from contextlib import suppress
from dataclasses import dataclass

from ._errors import Code, ConditionFailed, DunlinError, LockHeld, NotApplied, OutcomeUnknown, is_transient
from ._keys import Keys
from ._lock import AsyncLock, Terms, now
from ._lock_queue import LockQueue
from ._retry import backoff
from ._runtime import deferred_cancellation


@dataclass(frozen=True)
class LockHolder:
    name: str  # for people; differs each time the lock is taken
    value: bytes  # what it has published


def holder_in(value: bytes | None) -> LockHolder | None:
    if value is None:
        return None
    if not (claim := re.search(rb" #[0-9a-f]{24}\.[0-9]+( released)?(?=\n|\Z)", value)):
        return LockHolder(value.decode(errors="replace"), b"")
    return None if claim[1] else LockHolder(value[: claim.end()].decode(errors="replace"), value[claim.end() + 1 :])


def not_strict(bucket: str) -> NotApplied:
    return NotApplied(Code.INVALID_ARGUMENT, f'bucket "{bucket}" is not strict, so two could hold a lock in it; use create_bucket(NAME, "strict")')


class Taking:
    def __init__(self, keys: Keys, terms: Terms, holder: str, fair: bool, wait: float) -> None:
        own_id = secrets.token_hex(12).encode()
        name = (holder or f"{socket.gethostname()}, process {os.getpid()}").encode()
        self._keys = keys
        self._terms = terms
        self._own = b"%s #%s." % (name, own_id)
        self._queue = LockQueue(keys, terms.name, own_id, name) if fair else None
        self._deadline = now() + wait
        self._puts = 0
        self._is_waiting = False
        self._may_have_it = False

    async def run(self) -> AsyncLock:
        try:
            lock = await self._rounds()
        except BaseException as error:
            with deferred_cancellation():
                if self._puts and not isinstance(error, DunlinError):
                    await self._withdraw()
                await self._leave()
            raise
        try:
            with deferred_cancellation():
                await self._leave()
        except BaseException:  # after a cancellation or Ctrl-C, nobody else could stop the renewals
            with suppress(DunlinError):
                await lock._discard()
            raise
        return lock

    async def _withdraw(self) -> None:
        """Deletes the lock's key if it has a claim of this call, which was interrupted. If that fails, the claim expires."""
        keys = self._keys._urgent()
        with suppress(DunlinError):
            read = await keys.get(self._terms.name)
            if (read.value or b"").startswith(self._own):
                await keys.delete(self._terms.name, token=read.token, condition="if_current")

    async def _leave(self) -> None:
        if self._queue:
            await self._queue.leave()

    async def _rounds(self) -> AsyncLock:
        pauses = backoff(0.5)
        second_looks = 2
        while True:
            try:
                return await self._round()
            except DunlinError as error:
                is_unknown = isinstance(error, OutcomeUnknown)
                if is_unknown and self._may_have_it and second_looks:
                    second_looks -= 1
                    continue
                may_pass = (self._is_waiting or self._may_have_it) and (is_unknown or is_transient(error))
                left = self._deadline - now()
                if not (isinstance(error, LockHeld) or may_pass) or left <= error.retry_after:
                    raise self._overall(error) from None
                await self._keys._nodes.runtime.sleep(min(left, error.retry_after + (self._queue.pause if self._queue else next(pauses))))

    def _overall(self, error: DunlinError) -> DunlinError:
        """The outcome is that of the lock's key, not of the queue."""
        kind = OutcomeUnknown if self._may_have_it else NotApplied
        return error if isinstance(error, kind) else kind(error.code, error.message, error.retry_after)

    async def _round(self) -> AsyncLock:
        if not self._queue or self._may_have_it:
            return await self._attempt()
        try:
            if ahead := await self._queue.count_ahead():
                raise self._busy(f"has {ahead} waiting ahead")
            return await self._attempt()
        except LockHeld:
            if now() < self._deadline:
                with deferred_cancellation():  # so that leave() sees its writes
                    await self._queue.stay()
            raise

    async def _attempt(self) -> AsyncLock:
        terms = self._terms
        read = await self._keys.get(terms.name)
        # An own value is from a put whose answer was lost. Its remaining time is not known, so it is put again.
        if read.value is not None and not read.value.startswith(self._own):
            holder = holder_in(read.value)
            raise self._busy(f"is held by {holder.name[:200]}" if holder else "is kept for its minimum hold time")
        self._puts += 1
        claim = b"%s%d" % (self._own, self._puts)
        sent = now()
        try:
            with deferred_cancellation():  # an abandoned put could be stored after _withdraw() has looked for it
                taken = await terms.put(self._keys._urgent(), claim, terms.value, read.token if read.values else b"", terms.min_hold)
        except ConditionFailed:
            raise self._busy("is held by somebody who was faster") from None
        except OutcomeUnknown:
            self._may_have_it = True
            raise
        if not taken.fence:
            raise not_strict(self._keys.name)
        if sent + terms.lease - now() <= terms.ttl / 3:
            self._may_have_it = True
            raise OutcomeUnknown(Code.DEADLINE_EXCEEDED, f"{terms} took most of its TTL to acquire; choose a longer one")
        return AsyncLock(self._keys, terms, claim, taken, sent)

    def _busy(self, how: str) -> LockHeld:
        self._is_waiting = True
        self._may_have_it = False
        return LockHeld(Code.ALREADY_EXISTS, f"{self._terms} {how}")
