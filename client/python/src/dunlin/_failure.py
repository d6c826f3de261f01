"""What one failed gRPC call means."""

from dataclasses import dataclass

import grpc

from . import _wire
from ._errors import Code, NotApplied, is_transient

# gRPC has no other way to say that a request never left. With another wording the outcome counts as unknown, which is safe.
_NOT_SENT = "failed to connect to all addresses"
_CODES = {code.value[0]: code for code in Code if code != Code.OK}
# Nodes before 0.5.0 reject a new kind of update, and a TTL of a counter, with these words.
_OLD_REJECTIONS = ("the update names no operation that is known here", "where a write sums up others")


@dataclass(frozen=True)
class Failure:
    error: NotApplied  # what to raise if nothing can have been applied
    is_answer: bool = False  # from a node, not from the connection
    may_be_applied: bool = False
    session: bytes = b""
    is_connection_alive: bool = False  # this request got no answer, but that is no reason to drop the connection
    is_cut_off: bool = False  # a gRPC call reached its deadline without an answer

    @property
    def is_transient(self) -> bool:
        return not self.is_answer or is_transient(self.error)

    def allows_retry(self, *, is_write: bool) -> bool:
        """A retry settles an unknown outcome, unless the node says with FAILED_PRECONDITION that it may have forgotten the request id."""
        return self.is_transient or (is_write and self.may_be_applied and self.error.code != Code.FAILED_PRECONDITION)


def too_old(what: str, code: Code = Code.FAILED_PRECONDITION) -> NotApplied:
    return NotApplied(code, f"the node runs an older version, which does not support {what}: upgrade all nodes")


def failure_in(said: _wire.Failure) -> Failure:
    """Converts the answer of a node."""
    rejection = NotApplied(_CODES.get(said.code, Code.UNKNOWN), said.message, said.retry_after_ms / 1000)
    if rejection.code == Code.INVALID_ARGUMENT and any(words in said.message for words in _OLD_REJECTIONS):
        rejection = too_old(f"this request ({said.message})", rejection.code)
    return Failure(rejection, True, said.outcome != _wire.Failure.NOT_APPLIED, said.session)


def failure_of(error: grpc.RpcError, endpoint: str) -> Failure:
    """Converts the error of a call, and clears its traceback, whose reference cycle would keep a dropped connection open."""
    error.__traceback__ = None
    trailer = dict(error.trailing_metadata() or ()).get("grpc-status-details-bin", b"")
    for detail in _wire.RpcStatus.FromString(trailer).details:
        if detail.type_url.endswith("/kv.v1.Failure"):
            return failure_in(_wire.Failure.FromString(detail.value))
    details = error.details() or ""
    if error.code() == Code.UNIMPLEMENTED and not details:
        return Failure(NotApplied(Code.UNIMPLEMENTED, f"{endpoint} lacks this operation: it is no client port, or the node is too old"))
    is_cut_off = error.code() == Code.DEADLINE_EXCEEDED
    unanswered = NotApplied(Code.DEADLINE_EXCEEDED if is_cut_off else Code.UNAVAILABLE, f"{endpoint} did not answer: {details}")
    return Failure(unanswered, may_be_applied=not details.startswith(_NOT_SENT), is_cut_off=is_cut_off)
