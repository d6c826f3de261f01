"""What a call raises. Bad arguments that the package can see itself raise ValueError or TypeError."""

from typing import TYPE_CHECKING, TypeAlias

import grpc

if TYPE_CHECKING:
    from ._types import Written

Code: TypeAlias = grpc.StatusCode


class DunlinError(Exception):
    """`code` is a gRPC status code. `retry_after` is the wait in seconds that the node asks for, or 0."""

    def __init__(self, code: Code, message: str, retry_after: float = 0) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message
        self.retry_after = retry_after

    def __str__(self) -> str:
        return f"{self.code.name}: {self.message}"


class NotApplied(DunlinError):
    """This call changed nothing, and never will."""


class OutcomeUnknown(DunlinError):
    """The write may have been stored. For 10 minutes the same call with this `request_id` counts as the same write."""

    request_id: bytes = b""


class PartlyApplied(OutcomeUnknown):
    """put_many() has failed, but some keys were stored or may have been. `results` has the outcome of each key, in the given order."""

    results: "list[Written | DunlinError]"


class ConditionFailed(NotApplied):
    """The key exists already, or has changed since its token was read."""


class TokenTooOld(NotApplied):
    """The watch cannot resume. Start one without a token, then read the current state."""


class LockHeld(NotApplied):
    """Somebody else holds the lock."""


class LockLost(DunlinError):
    """The lock was not renewed in time, or somebody changed its key."""


class Siblings(DunlinError):
    """One value was asked for, and the key has several."""


def is_transient(error: DunlinError) -> bool:
    return error.code in (Code.UNAVAILABLE, Code.RESOURCE_EXHAUSTED, Code.DEADLINE_EXCEEDED)
