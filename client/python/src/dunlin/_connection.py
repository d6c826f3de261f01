"""The ways in which one attempt of a request reaches one node."""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, TypeVar

import grpc
from google.protobuf.message import Message

from ._credentials import Metadata
from ._errors import Code, NotApplied
from ._failure import Failure, failure_in, failure_of, too_old
from ._multiplexer import Multiplexer
from ._runtime import Runtime
from ._sync import Flag, Semaphore
from ._timeout import Timeout

M = TypeVar("M", bound=Message)
T = TypeVar("T")

# A node that resumes after a pause must read past all calls in its socket to learn that they were cancelled.
_UNARY_CALLS = 128
_STREAM_KINDS = {"KeyValue/Get": "get", "KeyValue/Put": "put", "KeyValue/Delete": "delete", "KeyValue/Update": "update"}
_BULK_METHODS = ("KeyValue/Batch", "KeyValue/Leaves")
VALUE_METHODS = ("KeyValue/Get", *_BULK_METHODS)  # their answers may be large
# Nodes before 0.5.0 lack these. That is a final answer, and no reason to leave the node.
_NEWER_METHODS = ("KeyValue/CountLeaves", "KeyValue/DeleteLeaves", "Admin/DeleteBucket", "Admin/SetBucketTtl")
_HEALTH_CHECK = "/grpc.health.v1.Health/Check"
_NO_ANSWER = (Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.CANCELLED)
_CHECKS_PER_ATTEMPT_TIME = 4
_IDLE_TIME = 1.0


class Link:
    """One gRPC channel, which opens its TCP connection when it is first used. `checks` is another channel to the same node."""

    def __init__(self, runtime: Runtime, channel: grpc.Channel, checks: grpc.Channel, endpoint: str, metadata: Metadata) -> None:
        self.channel = channel
        self.has_answered = False
        self._checks = checks
        self._transfers: list[None] = []  # an item for each that is running; a list needs no mutex
        self._last_active = -math.inf
        self._quick_bytes = 0.0  # requests up to this size fit into an ordinary attempt, to judge by earlier ones
        self._runtime = runtime
        self._endpoint = endpoint
        self._metadata = metadata
        self._connecting = Semaphore(runtime)
        self._slots = Semaphore(runtime, _UNARY_CALLS) if runtime.needs_backpressure else None

    def rpc(self, method: str) -> grpc.UnaryUnaryMultiCallable:
        return self.channel.unary_unary(f"/kv.v1.{method}")

    async def connect(self, timeout: float, *, is_transfer: bool = False) -> Failure | None:
        """Waits until the node has answered once. This keeps a write from getting an unknown outcome at a node that was never reached."""
        # A firewall may have forgotten an idle connection. Health checks on another one would not reveal that.
        if is_transfer and not self._transfers and time.monotonic() - self._last_active >= _IDLE_TIME:
            self.has_answered = False
        if self.has_answered:
            return None
        deadline = time.monotonic() + timeout
        if not await self._connecting.acquire(timeout):
            return Failure(NotApplied(Code.DEADLINE_EXCEEDED, f"{self._endpoint} did not answer in time"))
        try:
            return None if self.has_answered else await self._check_health(deadline - time.monotonic())
        finally:
            self._connecting.release()

    async def call(self, method: str, request: bytes, response: type[M], timeout: Timeout, transfer_bytes: float = 0) -> M | Failure:
        """Makes a unary call with a serialized request."""
        encoded = await self.send(self.rpc(method), request, timeout, transfer_bytes)
        if isinstance(encoded, Failure) and encoded.error.code == Code.UNIMPLEMENTED and method in _NEWER_METHODS:
            return Failure(too_old(method, Code.UNIMPLEMENTED), is_answer=True)
        answer: M | Failure = encoded if isinstance(encoded, Failure) else response.FromString(encoded)
        return answer

    async def send(self, rpc: grpc.UnaryUnaryMultiCallable, request: Any, timeout: Timeout, transfer_bytes: float) -> Any:
        """Calls a method of this link's channel. Returns its answer or a Failure."""
        # Ordinary attempts are better where they suffice: they also leave a node that is running, but has lost its peers.
        is_transfer = transfer_bytes > self._quick_bytes
        if failure := await self.connect(timeout.seconds(), is_transfer=is_transfer):
            return failure
        # The wait ends before the calls ahead time out, so that further ones do not follow them to a silent node.
        if self._slots and not await self._slots.acquire(timeout.seconds() / 2):
            return Failure(NotApplied(Code.DEADLINE_EXCEEDED, f"{self._endpoint} has not answered earlier calls"), is_connection_alive=True)
        try:
            if not is_transfer:
                return await self._runtime.unary(rpc, request, timeout.seconds(), self._metadata)
            began = time.monotonic()
            answer = await self.transfer(rpc.future(request, timeout=timeout.seconds(transfer_bytes), metadata=self._metadata), timeout)
            if transfer_bytes < math.inf and time.monotonic() - began < timeout.attempt_time / 4:
                self._quick_bytes = max(self._quick_bytes, 2 * transfer_bytes)
            return answer
        except grpc.RpcError as error:
            return failure_of(error, self._endpoint)
        finally:
            if self._slots:
                self._slots.release()

    async def transfer(self, call: Future[T], timeout: Timeout) -> T | Failure:
        """Waits for a call that moves much data. Cancels it if a health check gets no answer in the time of an ordinary attempt."""
        done = Flag(self._runtime)
        call.add_done_callback(lambda _: done.set())
        check: grpc.Future | None = None
        misses = 0
        self._transfers.append(None)
        try:
            while not await done.wait(timeout.attempt_time / _CHECKS_PER_ATTEMPT_TIME):
                if check is None or (check.done() and check.code() not in _NO_ANSWER):
                    misses = 0
                elif (misses := misses + 1) == _CHECKS_PER_ATTEMPT_TIME:
                    silent = NotApplied(Code.DEADLINE_EXCEEDED, f"{self._endpoint} answered neither the request nor a health check in time")
                    return Failure(silent, may_be_applied=True)
                if check is None or check.done():
                    with suppress(ValueError):  # the client has just been closed, which also ends `call`
                        check = self._checks.unary_unary(_HEALTH_CHECK).future(b"")
            return call.result()
        finally:
            self._last_active = time.monotonic()
            self._transfers.pop()
            call.cancel()
            if check is not None:
                check.cancel()

    async def _check_health(self, timeout: float) -> Failure | None:
        try:
            await self._runtime.unary(self.channel.unary_unary(_HEALTH_CHECK), b"", timeout, [])
        except grpc.RpcError as error:
            failure = failure_of(error, self._endpoint)
            if error.code() in _NO_ANSWER:
                return Failure(failure.error)
        self._last_active = time.monotonic()
        self.has_answered = True
        return None


class Connection:
    """Two links to one node. Large requests and answers use `bulk`, so that they do not delay the small ones on `main`.

    gRPC closes a channel with its last reference, so a connection that is replaced lasts until its calls have ended. Thread-safe.
    """

    def __init__(self, runtime: Runtime, new_channel: Callable[[], grpc.Channel], endpoint: str, metadata: Metadata, unary_only: bool) -> None:
        self.endpoint = endpoint
        self._checks = new_channel()  # for health checks during transfers, which would otherwise wait behind the data
        self.main = Link(runtime, new_channel(), self._checks, endpoint, metadata)
        self.bulk = Link(runtime, new_channel(), self._checks, endpoint, metadata)
        self._runtime = runtime
        self._multiplexer = None if unary_only else Multiplexer(runtime, self.main.channel, endpoint, metadata)
        self._running: list[None] = []  # an item for each operation that could use the stream; a list needs no mutex

    async def call(self, method: str, request: bytes, response: type[M], timeout: Timeout, *, may_share: bool = True) -> M | Failure:
        """Sends the request over the shared stream if that is possible and worthwhile, and otherwise as a unary call."""
        transfer_bytes = timeout.transfer_bytes(len(request), returns_values=method in VALUE_METHODS)
        if transfer_bytes or method in _BULK_METHODS:
            return await self.bulk.call(method, request, response, timeout, transfer_bytes)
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
        self._checks.close()

    async def _share(self, multiplexer: Multiplexer, method: str, request: bytes, response: type[M], timeout: Timeout) -> M | Failure:
        if not self.main.has_answered:
            multiplexer.renew(time.monotonic())  # the greeting can then arrive during the health check
            if failure := await self.main.connect(timeout.seconds()):
                return failure
        result = await multiplexer.run(_STREAM_KINDS[method], request, timeout.seconds())
        if result is None:
            return await self.main.call(method, request, response, timeout)
        if isinstance(result, Failure):
            return result
        if isinstance(answer := getattr(result, result.WhichOneof("kind") or "failure"), response):
            return answer
        if result.failure.left_out:
            return await self.bulk.call(method, request, response, timeout, math.inf)
        return failure_in(result.failure)
