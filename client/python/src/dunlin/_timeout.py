"""How long one attempt of a request may take.

An ordinary attempt is short, so that a frozen node leaves time for another one. That may be too short to move a large value. Such an
attempt is a *transfer*: it gets more time, and health checks tell whether its node is still running (see _connection.py).
"""

import math
import time
from dataclasses import dataclass

LARGE_BYTES = (64 << 10) - 32  # the shared stream's limit, less room for an operation's tag and timeout
_MAX_ATTEMPT_TIME = 50.0  # nodes before 0.5.0 allow no more than 60 s, and gRPC rounds up
_SLOW_BYTES_PER_SECOND = 64_000


@dataclass(slots=True)
class Timeout:
    """Shared by the attempts of one request."""

    deadline: float
    attempt_time: float
    # A running node answers before a call's deadline, if only with an error. So after a call without any answer, either its node was
    # frozen or its data was still under way.
    was_cut_off: bool = False

    def seconds(self, transfer_bytes: float = 0) -> float:
        """The timeout for a call that starts now."""
        wanted = self.attempt_time + transfer_bytes / _SLOW_BYTES_PER_SECOND
        return max(0.001, min(wanted, _MAX_ATTEMPT_TIME, self.deadline - time.monotonic()))

    def transfer_bytes(self, request_bytes: int, *, returns_values: bool) -> float:
        """How many bytes the next attempt gets time for: 0 if it is no transfer, and infinity if it gets all the remaining time."""
        if request_bytes > LARGE_BYTES:
            return math.inf if self.was_cut_off else request_bytes
        return math.inf if self.was_cut_off and returns_values else 0
