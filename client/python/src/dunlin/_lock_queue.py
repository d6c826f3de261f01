"""The queue of a fair lock. It only decides who tries next; exclusion does not depend on it."""

import math
import random
import re
from contextlib import suppress

from ._errors import Code, ConditionFailed, DunlinError, NotApplied
from ._keys import Keys
from ._lock import now, put_over

_MAX_WAITERS = 100
_QUEUE_TTL = 600
_WAITER_TTL = 5


class LockQueue:
    def __init__(self, keys: Keys, name: bytes, own_id: bytes, holder: bytes) -> None:
        self.pause = 0.1  # until the next round
        self._keys = keys
        self._key = name + b"#queue"
        self._waiter_prefix = name + b"#waiter:"
        self._id = own_id
        self._holder = holder
        self._stored: list[bytes] = []
        self._token = b""
        self._ids: list[bytes] = []  # without waiters that were found dead
        self._has_joined = False
        self._waiter_put = self._queue_put = -math.inf

    async def count_ahead(self) -> int:
        await self._read()
        ahead = self._ids.index(self._id) if self._id in self._ids else len(self._ids)
        while ahead and not (await self._keys.get(self._waiter_prefix + self._ids[ahead - 1])).values:
            ahead -= 1
            del self._ids[ahead]
        self.pause = min(0.1 + 0.1 * ahead, 1)
        return ahead

    async def stay(self) -> None:
        """Joins, or keeps its place. Follows count_ahead()."""
        if self._id not in self._ids:
            if len(self._ids) >= _MAX_WAITERS:
                return
            self._ids.append(self._id)
        self._has_joined = True
        if (sent := now()) - self._waiter_put >= 1:
            await self._keys.put(self._waiter_prefix + self._id, self._holder, ttl=_WAITER_TTL)
            self._waiter_put = sent
        if self._ids != self._stored or sent - self._queue_put >= _QUEUE_TTL / 2:
            try:
                await self._write()
                self._queue_put = sent
            except ConditionFailed:
                self.pause = random.SystemRandom().uniform(0, 0.05)

    async def leave(self) -> None:
        if not self._has_joined:
            return
        self._keys = self._keys._urgent()
        with suppress(DunlinError):  # the next waiter drops the id
            await self._keys.delete(self._waiter_prefix + self._id)
            await self._read()
            if self._id in self._ids:
                self._ids.remove(self._id)
                await self._write()

    async def _read(self) -> None:
        read = await self._keys.get(self._key)
        if not re.fullmatch(rb"([0-9a-f]{24}\n)*", value := read.value or b""):
            raise NotApplied(Code.FAILED_PRECONDITION, f"the key {self._key!r} is not the queue of a lock; delete it, or rename the lock")
        self._stored, self._ids = value.split(), value.split()
        self._token = read.token if read.values else b""

    async def _write(self) -> None:
        if self._ids:
            await put_over(self._keys, self._key, b"\n".join(self._ids) + b"\n", self._token, _QUEUE_TTL)
        else:
            await self._keys.delete(self._key, token=self._token, condition="if_current")
