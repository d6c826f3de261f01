"""The ways in which one attempt of a request reaches one node."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

import grpc
from google.protobuf.message import Message

from ._credentials import Metadata
from ._errors import Code, NotApplied
from ._failure import Failure, failure_in, failure_of
from ._multiplexer import Multiplexer
from ._runtime import Runtime
from ._sync import Semaphore

M = TypeVar("M", bound=Message)
Timeout = Callable[[], float]  # returns the seconds for a call that starts now

LARGE_BYTES = (64 << 10) - 32  # the stream's limit, less room for an operation's tag and timeout
# A node that resumes after a pause must read past all calls in its socket to learn that they were cancelled.
_UNARY_CALLS = 128
_STREAM_KINDS = {"KeyValue/Get": "get", "KeyValue/Put": "put", "KeyValue/Delete": "delete", "KeyValue/Update": "update"}
_BULK_METHODS = ("KeyValue/Batch", "KeyValue/Leaves")


class Link:
    """One gRPC channel, which opens its TCP connection when it is first used."""

    def __init__(self, runtime: Runtime, channel: grpc.Channel, endpoint: str, metadata: Metadata) -> None:
        self.channel = channel
        self.has_answered = False
        self._runtime = runtime
        self._endpoint = endpoint
        self._metadata = metadata
        self._connecting = Semaphore(runtime)
        self._slots = Semaphore(runtime, _UNARY_CALLS) if runtime.needs_backpressure else None

    async def connect(self, timeout: float) -> Failure | None:
        """Waits until the node has answered once. This keeps a write from getting an unknown outcome at a node that was never reached."""
        if self.has_answered:
            return None
        deadline = time.monotonic() + timeout
        if not await self._connecting.acquire(timeout):
            return Failure(NotApplied(Code.DEADLINE_EXCEEDED, f"{self._endpoint} did not answer in time"))
        try:
            return None if self.has_answered else await self._check_health(deadline - time.monotonic())
        finally:
            self._connecting.release()

    async def call(self, method: str, request: bytes, response: type[M], timeout: Timeout) -> M | Failure:
        """Makes a unary call."""
        if not self.has_answered and (failure := await self.connect(timeout())):
            return failure
        # The wait ends before the calls ahead time out, so that further ones do not follow them to a silent node.
        if self._slots and not await self._slots.acquire(timeout() / 2):
            return Failure(NotApplied(Code.DEADLINE_EXCEEDED, f"{self._endpoint} has not answered earlier calls"), is_connection_alive=True)
        try:
            encoded = await self._runtime.unary(self.channel.unary_unary(f"/kv.v1.{method}"), request, timeout(), self._metadata)
        except grpc.RpcError as error:
            return failure_of(error, self._endpoint)
        finally:
            if self._slots:
                self._slots.release()
        answer: M = response.FromString(encoded)
        return answer

    async def _check_health(self, timeout: float) -> Failure | None:
        try:
            await self._runtime.unary(self.channel.unary_unary("/grpc.health.v1.Health/Check"), b"", timeout, [])
        except grpc.RpcError as error:
            failure = failure_of(error, self._endpoint)
            if error.code() in (Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.CANCELLED):
                return Failure(failure.error)
        self.has_answered = True
        return None


class Connection:
    """Two links to one node. Large requests and answers use `bulk`, so that they do not delay the small ones on `main`.

    gRPC closes a channel with its last reference, so a connection that is replaced lasts until its calls have ended. Thread-safe.
    """

    def __init__(self, runtime: Runtime, new_channel: Callable[[], grpc.Channel], endpoint: str, metadata: Metadata, unary_only: bool) -> None:
        self.endpoint = endpoint
        self.main = Link(runtime, new_channel(), endpoint, metadata)
        self.bulk = Link(runtime, new_channel(), endpoint, metadata)
        self._runtime = runtime
        self._multiplexer = None if unary_only else Multiplexer(runtime, self.main.channel, endpoint, metadata)
        self._running: list[None] = []  # an item for each operation that could use the stream; a list needs no mutex

    async def call(self, method: str, request: bytes, response: type[M], timeout: Timeout, *, may_share: bool = True) -> M | Failure:
        """Sends the request over the shared stream if that is possible and worthwhile, and otherwise as a unary call."""
        if len(request) > LARGE_BYTES or method in _BULK_METHODS:
            return await self.bulk.call(method, request, response, timeout)
        if not (self._multiplexer and may_share and method in _STREAM_KINDS):
            return await self.main.call(method, request, response, timeout)
        self._running.append(None)
        try:
            if len(self._running) < self._runtime.stream_threshold:
                return await self.main.call(method, request, response, timeout)
            return await self._share(self._multiplexer, method, request, response, timeout)
        finally:
            self._running.pop()

    def close(self) -> None:
        self.main.channel.close()
        self.bulk.channel.close()

    async def _share(self, multiplexer: Multiplexer, method: str, request: bytes, response: type[M], timeout: Timeout) -> M | Failure:
        if not self.main.has_answered:
            multiplexer.renew(time.monotonic())  # the greeting can then arrive during the health check
            if failure := await self.main.connect(timeout()):
                return failure
        result = await multiplexer.run(_STREAM_KINDS[method], request, timeout())
        if result is None:
            return await self.main.call(method, request, response, timeout)
        if isinstance(result, Failure):
            return result
        if isinstance(answer := getattr(result, result.WhichOneof("kind") or "failure"), response):
            return answer
        if result.failure.left_out:
            return await self.bulk.call(method, request, response, timeout)
        return failure_in(result.failure)
