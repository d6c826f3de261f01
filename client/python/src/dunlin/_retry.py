"""Failover and retries of one request."""

from __future__ import annotations

import os
import random
import time
from collections.abc import Callable, Iterator
from typing import Generic, TypeVar

import grpc
from google.protobuf.message import Message

from ._errors import Code, DunlinError, NotApplied, OutcomeUnknown
from ._failure import Failure, failure_of
from ._nodes import Nodes
from ._types import Session

T = TypeVar("T")
M = TypeVar("M", bound=Message)

MAX_TIMEOUT = 300  # well within the 10 minutes for which nodes remember a request id
_FIRST_ATTEMPT_TIME = 2.0
_MAX_ATTEMPT_TIME = 50.0  # nodes reject more than 60 s, and gRPC rounds up
_MAX_REQUEST_BYTES = (4 << 20) + (256 << 10)  # a value, with key, token and session
_random = random.SystemRandom()  # programs that seed the global one would retry in step


def backoff(longest: float = 1.0) -> Iterator[float]:
    wait = 0.02
    while True:
        yield _random.uniform(wait / 2, wait)
        wait = min(longest, 2 * wait)


def checked_timeout(timeout: float) -> float:
    if not 0 < timeout <= MAX_TIMEOUT:
        raise ValueError(f"timeout must be more than 0 and at most {MAX_TIMEOUT} seconds, not {timeout}")
    return timeout


def share_of(timeout: float, nodes: Nodes, least: float = 1.0) -> float:
    """An attempt that hangs must leave time for another node, or for a new connection to the only one, which gets `least` if possible."""
    return timeout / 2 if len(nodes.endpoints) > 1 else max(timeout / 2, min(timeout, least))


class Attempts(Generic[T]):
    """Calls `send(channel, timeout)` at one node after another. `write` is the request, if it changes anything."""

    def __init__(
        self, nodes: Nodes, send: Callable[[grpc.Channel, float], T], timeout: float, write: Message | None = None, session: Session | None = None
    ) -> None:
        self._nodes = nodes
        self._send = send
        self._write = write
        self._session = session
        self._deadline = time.monotonic() + timeout
        self._attempt_time = min(_FIRST_ATTEMPT_TIME, share_of(timeout, nodes))
        # An attempt that is cut short would turn a clear rejection into an unknown outcome.
        self._least_time = min(0.5, timeout / 4)
        self._may_be_applied = False
        self._failures: dict[str, Failure] = {}  # the last of each endpoint, the latest last
        if getattr(write, "request_id", None) == b"":
            setattr(write, "request_id", os.urandom(16))
            setattr(write, "first_attempt", True)

    def run(self) -> T:
        try:
            return self._until_answered()
        except NotApplied as error:
            raise self._overall(error) from None

    def _until_answered(self) -> T:
        endpoint = first = self._nodes.preferred
        pauses = backoff()
        while isinstance(result := self._attempt(endpoint), Failure):
            is_unknown = self._write is not None and result.may_be_applied
            if is_unknown:
                self._note_unknown(result)
            elif not result.is_transient:
                raise result.error
            self._failures.pop(endpoint, None)
            self._failures[endpoint] = result
            endpoint = self._nodes.after(endpoint)
            wait = result.error.retry_after
            if endpoint == first or result.error.code == Code.RESOURCE_EXHAUSTED:
                wait += next(pauses)
            if endpoint == first and any(failure.error.code == Code.DEADLINE_EXCEEDED for failure in self._failures.values()):
                self._attempt_time = min(2 * self._attempt_time, _MAX_ATTEMPT_TIME)
            if time.monotonic() + wait + self._least_time >= self._deadline:
                raise self._most_telling()
            self._nodes.closed.wait(wait)
        self._nodes.preferred = endpoint
        return result

    def _attempt(self, endpoint: str) -> T | Failure:
        is_sent = False
        with self._nodes.use(endpoint) as connection:
            try:
                connection.await_ready(self._time())
                is_sent = True
                return self._send(connection.channel, self._time())
            except grpc.RpcError as error:
                failure = failure_of(error, endpoint)
                error.__traceback__ = None  # its cycle would keep a dropped connection open
        if not failure.is_answer:
            self._nodes.drop(endpoint, connection)
        return failure if is_sent else Failure(failure.error)

    def _time(self) -> float:
        return max(0.001, min(self._attempt_time, self._deadline - time.monotonic()))

    def _note_unknown(self, failure: Failure) -> None:
        self._may_be_applied = True
        if hasattr(self._write, "first_attempt"):
            setattr(self._write, "first_attempt", False)
        if self._session:
            self._session._advance(failure.session)

    def _most_telling(self) -> NotApplied:
        failures = list(self._failures.values())
        if answers := [failure.error for failure in failures if failure.is_answer]:
            return answers[-1]
        code = failures[-1].error.code if failures[-1].may_be_applied else Code.UNAVAILABLE
        return NotApplied(code, "; ".join(failure.error.message for failure in failures))

    def _overall(self, last: NotApplied) -> DunlinError:
        if not self._may_be_applied:
            return last
        unknown = OutcomeUnknown(last.code, f"{last.message}; an attempt may have been stored", last.retry_after)
        unknown.request_id = getattr(self._write, "request_id", b"")
        return unknown


def call(
    nodes: Nodes, method: str, request: Message, response: type[M], timeout: float, *, is_write: bool = False, session: Session | None = None
) -> M:
    # gRPC itself would reject it at the node, which looks like a broken connection.
    if (size := request.ByteSize()) > _MAX_REQUEST_BYTES:
        raise NotApplied(Code.INVALID_ARGUMENT, f"the request has {size} bytes; the limit is 4 MiB for a value and 4 KiB for a key")

    def send(channel: grpc.Channel, seconds: float) -> M:
        rpc = channel.unary_unary(f"/kv.v1.{method}", response_deserializer=response.FromString)
        answer: M = rpc(request.SerializeToString(), timeout=seconds, metadata=nodes.metadata)
        return answer

    return Attempts(nodes, send, timeout, request if is_write else None, session).run()
