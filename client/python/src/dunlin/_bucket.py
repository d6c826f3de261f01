"""The handle of a bucket: its keys, and the locks that are built from them."""

import time
from collections.abc import Callable, Iterator

from ._errors import Code, LockLost, NotApplied, is_transient
from ._keys import Keys
from ._lock import Lock, Terms, checked_value
from ._lock_taking import LockHolder, Taking, holder_in, not_strict
from ._types import Data, to_bytes


class Bucket(Keys):
    """From Client.bucket(). Thread-safe, unless it has a session."""

    def lock(
        self,
        name: Data,
        ttl: float,
        *,
        wait: float = 0,
        fair: bool = False,
        value: Data = b"",
        min_hold: float = 0,
        holder: str = "",
        on_lost: Callable[[LockLost], object] | None = None,
    ) -> Lock:
        """Takes a lock in this strict bucket, or raises LockHeld after `wait` seconds, which may be math.inf.

        `fair` waiters get it in order of arrival. Others can read `value`. Nobody else gets the lock within `min_hold` seconds.
        `holder` names you in messages. `on_lost` is called once, on the thread whose renewal or publish() notices the loss.
        """
        if not wait >= 0:
            raise ValueError(f"wait must be at least 0 seconds, not {wait}")
        terms = Terms(to_bytes(name), ttl, min_hold, checked_value(value), on_lost)
        return Taking(self._strict_keys(name), terms, holder, fair, wait).run()

    def lock_holder(self, name: Data) -> LockHolder | None:
        return next(self.watch_lock(name))

    def watch_lock(self, name: Data) -> Iterator[LockHolder | None]:
        """The holder now, and after each change of the holder or its value. It polls four times per second."""
        keys = self._strict_keys(name)
        yield (last := holder_in(keys.get(name).value))
        while True:
            time.sleep(0.25)
            try:
                holder = holder_in(keys.get(name).value)
            except NotApplied as error:
                if not is_transient(error):
                    raise
                time.sleep(error.retry_after)
                continue
            if holder != last:
                yield (last := holder)

    def _strict_keys(self, lock: Data) -> Keys:
        """Without this handle's level and session."""
        keys = Keys(self._nodes, self.name, self._timeout).using(level="quorum")
        if not (info := self._info()):
            keys.get(lock)  # tells a missing bucket from one that this user may not see
            raise NotApplied(Code.NOT_FOUND, f'there is no bucket "{self.name}"; use create_bucket("{self.name}", "strict")')
        if info.policy != "strict":
            raise not_strict(self.name)
        return keys
