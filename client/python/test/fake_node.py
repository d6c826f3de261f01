"""A gRPC server on loopback that answers unary calls by itself, and leaves its Multiplex streams to the test."""

from __future__ import annotations

import queue
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any, NamedTuple

import grpc
from dunlin import _wire


class UnaryCall(NamedTuple):
    request: Any
    peer: str  # differs for each TCP connection


class FakeStream:
    """Answers each operation at once, unless its key begins with "held"."""

    def __init__(self, requests: Iterator[bytes], context: grpc.ServicerContext) -> None:
        self.peer = context.peer()
        self.operations: list[_wire.MultiplexRequest.Operation] = []
        self.cancelled: list[int] = []
        self.longest_message = 0  # in operations
        self.size = 0
        self.has_ended = False
        self.outgoing: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
        threading.Thread(target=self._read, args=[requests], daemon=True).start()

    def send(self, **fields: Any) -> None:
        self.outgoing.put(_wire.MultiplexResponse(**fields).SerializeToString())

    def answer(self, *operations: _wire.MultiplexRequest.Operation) -> None:
        self.send(results=[{"tag": operation.tag} | success(operation, "stream") for operation in operations])

    def end(self) -> None:
        self.outgoing.put(None)

    def _read(self, requests: Iterator[bytes]) -> None:
        with suppress(grpc.RpcError):
            for encoded in requests:
                message = _wire.MultiplexRequest.FromString(encoded)
                self.size += len(encoded) + 5
                self.longest_message = max(self.longest_message, len(message.operations))
                self.operations += message.operations
                self.cancelled += message.cancel
                if prompt := [each for each in message.operations if not (each.get.key or each.put.key).startswith(b"held")]:
                    self.answer(*prompt)
        self.has_ended = True
        self.end()


def success(operation: Any, route: str) -> dict[str, Any]:
    """A get returns its key as the value. A write names `route` as its coordinator."""
    return {"get": {"values": [operation.get.key]}} if operation.HasField("get") else {"write": {"coordinator": route}}


def failure(code: grpc.StatusCode, outcome: str = "NOT_APPLIED", **fields: object) -> dict[str, Any]:
    return {"failure": {"code": code.value[0], "outcome": outcome, **fields}}


def hold(context: grpc.ServicerContext, until: Callable[[], object] = lambda: False) -> None:
    """Delays the answer of a call, at most until the client gives up."""
    while context.is_active() and not until():
        time.sleep(0.02)


class FakeNode:
    def __init__(self) -> None:
        self.window = 1024  # 0: it sends no greeting
        self.is_old = False
        self.is_down = False  # it fails unary calls without recording them
        self.layout = _wire.LayoutResponse()
        self.before_answer: Callable[[grpc.ServicerContext], None] = lambda context: None
        self.before_check: Callable[[grpc.ServicerContext], None] = lambda context: None
        self.checks: list[str] = []  # the peer of each health check
        self.batch_result: Callable[[Any], dict[str, Any] | None] = lambda operation: None  # None: success
        self.answers: list[dict[str, Any]] = []  # for CountLeaves, DeleteLeaves and DeleteBucket, in turn
        self.streams: list[FakeStream] = []
        self.calls: list[UnaryCall] = []
        handlers = {
            "Get": self._unary(_wire.GetRequest, lambda get: _wire.GetResponse(values=[get.key])),
            "Put": self._unary(_wire.PutRequest, lambda put: _wire.WriteResponse(coordinator="unary")),
            "Batch": self._unary(_wire.BatchRequest, self._batch),
            "CountLeaves": self._unary(_wire.CountLeavesRequest, lambda _: _wire.CountLeavesResponse(**self.answers.pop(0))),
            "DeleteLeaves": self._unary(_wire.DeleteLeavesRequest, lambda _: _wire.DeleteLeavesResponse(**self.answers.pop(0))),
            "Multiplex": grpc.stream_stream_rpc_method_handler(self._multiplex),
            "Scan": grpc.unary_stream_rpc_method_handler(self._scan),
            "Watch": grpc.unary_stream_rpc_method_handler(self._watch),
        }
        admin = {
            "Layout": self._unary(_wire.LayoutRequest, lambda _: self.layout),
            "CreateBucket": self._unary(_wire.Bucket, lambda bucket: _wire.Bucket(name=bucket.name)),  # it knows no slots
            "DeleteBucket": self._unary(_wire.DeleteBucketRequest, lambda _: _wire.DeleteBucketResponse(**self.answers.pop(0))),
        }
        health = {"Check": grpc.unary_unary_rpc_method_handler(self._check)}
        services = {"kv.v1.KeyValue": handlers, "kv.v1.Admin": admin, "grpc.health.v1.Health": health}
        self._server = grpc.server(ThreadPoolExecutor(16), [grpc.method_handlers_generic_handler(*each) for each in services.items()])
        self.address = f"127.0.0.1:{self._server.add_insecure_port('127.0.0.1:0')}"
        self._server.start()

    def close(self) -> None:
        self._server.stop(None).wait()

    def _unary(self, kind: Any, respond: Callable[[Any], Any]) -> grpc.RpcMethodHandler:
        def handle(request: object, context: grpc.ServicerContext) -> Any:
            self._receive(request, context)
            return respond(request).SerializeToString()

        return grpc.unary_unary_rpc_method_handler(handle, kind.FromString)

    def _receive(self, request: object, context: grpc.ServicerContext) -> None:
        if self.is_down:
            context.abort(grpc.StatusCode.UNAVAILABLE, "down")
        self.calls.append(UnaryCall(request, context.peer()))
        self.before_answer(context)

    def _check(self, _: bytes, context: grpc.ServicerContext) -> bytes:
        self.checks.append(context.peer())
        self.before_check(context)
        return b""

    def _scan(self, request: bytes, context: grpc.ServicerContext) -> Iterator[bytes]:
        self._receive(request, context)
        yield _wire.ScanResponse(entries=[{"key": b"k"}]).SerializeToString()

    def _watch(self, _: bytes, context: grpc.ServicerContext) -> Iterator[bytes]:
        yield _wire.WatchResponse(cluster=True).SerializeToString()
        time.sleep(0.3)
        yield _wire.WatchResponse(events=[{"key": b"slow"}]).SerializeToString()

    def _batch(self, batch: _wire.BatchRequest) -> _wire.BatchResponse:
        return _wire.BatchResponse(results=[self.batch_result(each) or success(each, "batch") for each in batch.operations])

    def _multiplex(self, requests: Iterator[bytes], context: grpc.ServicerContext) -> Iterator[bytes | None]:
        self.streams.append(stream := FakeStream(requests, context))
        if self.is_old:
            context.abort(grpc.StatusCode.UNIMPLEMENTED, "")
        if self.window:
            stream.send(greeting={"window": self.window})
        yield from iter(stream.outgoing.get, None)
