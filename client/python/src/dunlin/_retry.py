"""Failover and retries of one request."""

from __future__ import annotations

import os
import random
import time
import traceback
from collections.abc import Awaitable, Callable, Iterator
from typing import Generic, TypeVar

from google.protobuf.message import Message

from . import _fork
from ._connection import Connection
from ._errors import Code, NotApplied, OutcomeUnknown
from ._failure import Failure
from ._nodes import Nodes
from ._sync import Semaphore
from ._timeout import LARGE_BYTES, Timeout
from ._types import Duration, Session, to_seconds

T = TypeVar("T")
M = TypeVar("M", bound=Message)

MAX_TIMEOUT = 300  # well within the 10 minutes for which nodes remember a request id
_FIRST_ATTEMPT_TIME = 2.0
_MAX_REQUEST_BYTES = (4 << 20) + (256 << 10)  # a value, with key, token and session
_random = random.SystemRandom()  # programs that seed the global one would retry in step


def backoff(longest: float = 1.0) -> Iterator[float]:
    wait = 0.02
    while True:
        yield _random.uniform(wait / 2, wait)
        wait = min(longest, 2 * wait)


def checked_timeout(timeout: Duration) -> float:
    timeout = to_seconds("timeout", timeout)
    if not 0 < timeout <= MAX_TIMEOUT:
        raise ValueError(f"timeout must be more than 0 and at most {MAX_TIMEOUT} seconds, not {timeout}")
    return timeout


def share_of(timeout: float, nodes: Nodes, least: float = 1.0) -> float:
    """An attempt that hangs must leave time for another node, or for a new connection to the only one, which gets `least` if possible."""
    return timeout / 2 if len(nodes.endpoints) > 1 else max(timeout / 2, min(timeout, least))


def unknown_outcome(last: NotApplied, write: Message | None) -> OutcomeUnknown:
    """The error of a write whose last attempt has failed with `last`, if any of its attempts may have been stored."""
    unknown = OutcomeUnknown(last.code, f"{last.message}; an attempt may have been stored", last.retry_after)
    unknown.request_id = getattr(write, "request_id", b"")
    return unknown


class Attempts(Generic[T]):
    """Calls `send` for one node after another. `write` is the request, if it changes anything. Each attempt waits for one of `slots`."""

    def __init__(
        self,
        nodes: Nodes,
        send: Callable[[Connection, Timeout], Awaitable[T | Failure]],
        timeout: float,
        write: Message | None = None,
        session: Session | None = None,
        slots: Semaphore | None = None,
        outlives_client: bool = False,
        is_repeatable: bool = True,
    ) -> None:
        self._is_repeatable = is_repeatable
        self._slots = slots
        self._outlives_client = outlives_client
        self._endpoint = self._first = ""  # of the current attempt and of the first one
        self._nodes = nodes
        self._send = send
        self._write = write
        self._session = session
        self._timeout = Timeout(time.monotonic() + timeout, min(_FIRST_ATTEMPT_TIME, share_of(timeout, nodes)))
        if not is_repeatable:
            self._timeout.attempt_time = timeout
        # An attempt that is cut short would turn a clear rejection into an unknown outcome.
        self._least_time = min(0.5, timeout / 4)
        self._may_be_applied = False
        self._failures: dict[str, Failure] = {}  # the last of each endpoint, the latest last
        if getattr(write, "request_id", None) == b"":
            setattr(write, "request_id", os.urandom(16))
            setattr(write, "first_attempt", True)

    async def run(self) -> T:
        try:
            return await self._until_answered()
        except BaseException as error:
            # Whoever keeps the exception, such as a cancelled task, must not keep a connection open through its frames.
            traceback.clear_frames(error.__traceback__)
            if isinstance(error, NotApplied):
                raise (unknown_outcome(error, self._write) if self._may_be_applied else error) from None
            raise

    async def _until_answered(self) -> T:
        pauses = backoff()
        while isinstance(result := await self._attempt(), Failure):
            if self._write is not None and result.may_be_applied:
                self._note_unknown(result)
            if not result.allows_retry(is_write=self._write is not None) or (self._may_be_applied and not self._is_repeatable):
                raise result.error
            self._failures.pop(self._endpoint, None)
            self._failures[self._endpoint] = result
            self._timeout.was_cut_off |= result.is_cut_off
            self._endpoint = self._nodes.after(self._endpoint, self._first)
            has_tried_all = self._endpoint == self._first
            wait = result.error.retry_after
            if has_tried_all or result.error.code == Code.RESOURCE_EXHAUSTED:
                wait += next(pauses)
            if has_tried_all and any(failure.error.code == Code.DEADLINE_EXCEEDED for failure in self._failures.values()):
                self._timeout.attempt_time = min(2 * self._timeout.attempt_time, MAX_TIMEOUT)
            if time.monotonic() + wait + self._least_time >= self._timeout.deadline:
                raise self._most_telling()
            await (self._nodes.runtime.sleep(wait) if self._outlives_client else self._nodes.closed.wait(wait))
        self._nodes.preferred = self._endpoint
        return result

    async def _attempt(self) -> T | Failure:
        _fork.check_usable()  # tasks of the parent process never return their slots
        if self._slots and not await self._slots.acquire(self._timeout.deadline - self._least_time - time.monotonic()):
            raise self._most_telling()
        try:
            if not self._first:
                self._endpoint = self._first = self._nodes.preferred
            with self._nodes.use(self._endpoint, even_if_closed=self._outlives_client) as connection:
                result = await self._send(connection, self._timeout)
            if isinstance(result, Failure) and not (result.is_answer or result.is_connection_alive):
                self._nodes.drop(self._endpoint, connection)
            return result
        except NotApplied as error:  # the client was closed before the call started
            if self._outlives_client:
                return Failure(error)
            raise
        finally:
            if self._slots:
                self._slots.release()

    def _note_unknown(self, failure: Failure) -> None:
        self._may_be_applied = True
        if hasattr(self._write, "first_attempt"):
            setattr(self._write, "first_attempt", False)
        if self._session:
            self._session._advance(failure.session)

    def _most_telling(self) -> NotApplied:
        failures = list(self._failures.values())
        if not failures:
            return NotApplied(Code.DEADLINE_EXCEEDED, "the request timed out behind others in this client; start fewer at once, or raise the timeout")
        if answers := [failure.error for failure in failures if failure.is_answer]:
            return answers[-1]
        code = failures[-1].error.code if failures[-1].may_be_applied else Code.UNAVAILABLE
        advice = "; if the value is large or the link is slow, raise the timeout" if failures[-1].is_cut_off else ""
        return NotApplied(code, "; ".join(failure.error.message for failure in failures) + advice)


async def call(
    nodes: Nodes,
    method: str,
    request: Message,
    response: type[M],
    timeout: float,
    *,
    is_write: bool = False,
    session: Session | None = None,
    is_urgent: bool = False,
    is_repeatable: bool = True,
) -> M:
    """Sends a request that has one answer. An urgent one does not wait behind the client's other requests, and goes on if the client is closed.

    A write that is not repeatable ends with the first attempt that may have been stored.
    """
    # gRPC itself would reject it at the node, which looks like a broken connection.
    if (size := request.ByteSize()) > _MAX_REQUEST_BYTES:
        raise NotApplied(Code.INVALID_ARGUMENT, f"the request has {size} bytes; the limit is 4 MiB for a value and 4 KiB for a key")
    may_share = True

    async def send(connection: Connection, seconds: Timeout) -> M | Failure:
        nonlocal may_share
        result = await connection.call(method, request.SerializeToString(), response, seconds, may_share=may_share)
        if isinstance(result, Failure) and not result.is_answer:
            may_share = False  # a proxy that breaks streams would also break the next one
        return result

    slots = None if is_urgent else nodes.large_slots if size > LARGE_BYTES else nodes.small_slots
    attempts: Attempts[M] = Attempts(
        nodes, send, timeout, request if is_write else None, session, slots, outlives_client=is_urgent, is_repeatable=is_repeatable
    )
    return await attempts.run()
