"""The shared streams of one connection: opens and renews them, and runs operations on the current one."""

from __future__ import annotations

import math
import os
import threading
import time
import weakref

import grpc

from . import _wire
from ._credentials import Metadata
from ._errors import Code, NotApplied
from ._failure import Failure
from ._runtime import Runtime
from ._shared_stream import SILENCE, Operation, SharedStream

_REOPEN_AFTER = 5.0  # seconds after opening a stream that gets no greeting


class Multiplexer:
    """Thread-safe. Its streams are cancelled when its last reference is dropped, so they never keep a connection open."""

    def __init__(self, runtime: Runtime, channel: grpc.Channel, endpoint: str, metadata: Metadata) -> None:
        self._runtime = runtime
        self._channel = channel
        self._endpoint = endpoint
        self._metadata = metadata
        self._mutex = threading.Lock()
        self._current: SharedStream | None = None
        self._successor: SharedStream | None = None
        self._next_opening = -math.inf
        self._streams: list[SharedStream] = []  # including retired ones that wait for results
        finalizer = weakref.finalize(self, _cancel_all, self._streams, os.getpid())
        setattr(finalizer, "atexit", False)  # the exit handlers of the program may still use the client

    def renew(self, now: float) -> SharedStream | None:
        """Opens a stream if one is needed, without waiting for its greeting. Returns the stream to use now."""
        if (current := self._current) and not current.needs_successor(now):
            return current
        with self._mutex:
            if self._successor and self._successor.is_open:
                if self._current:
                    self._current.retire()
                self._current, self._successor, self._next_opening = self._successor, None, -math.inf
            if now >= self._next_opening and (not self._current or self._current.needs_successor(now)):
                self._open_successor(now)
            return self._current

    async def run(self, kind: str, request: bytes, timeout: float) -> _wire.MultiplexResponse.Result | Failure | None:
        """Returns None, and sends nothing, if no stream can take the operation."""
        began = now = time.monotonic()
        operation = Operation(kind, request, now + timeout, self._runtime.waiter())
        if not (stream := self.renew(now)):
            return None
        try:
            if not stream.submit(operation, now):
                return None
            while operation.result is None and now < operation.deadline:
                stream.reset_if_silent(now)
                await operation.waiter.wait(min(operation.deadline - now, SILENCE))
                now = time.monotonic()
        finally:
            if operation.result is None:
                stream.abandon(operation)
        if operation.result is not None:
            return operation.result
        error = NotApplied(Code.DEADLINE_EXCEEDED, f"{self._endpoint} did not answer in time")
        return Failure(error, may_be_applied=operation.tag > 0, is_connection_alive=stream.has_heard_since(began))

    def _open_successor(self, now: float) -> None:
        if self._successor:
            self._successor.cancel()
        self._next_opening = now + _REOPEN_AFTER
        self._successor = SharedStream(self._channel, self._endpoint, self._metadata)
        self._streams[:] = [*(stream for stream in self._streams if not stream.has_ended), self._successor]


def _cancel_all(streams: list[SharedStream], process: int) -> None:
    if os.getpid() == process:  # a forked process must leave the streams of its parent alone
        for stream in streams:
            stream.cancel()
