"""One Watch call. gRPC cannot read a stream with a timeout, so a thread reads one message ahead."""

import queue
import threading

import grpc

from . import _wire
from ._errors import Code, NotApplied
from ._failure import Failure, failure_of
from ._nodes import Nodes


class WatchStream:
    def __init__(self, nodes: Nodes, endpoint: str, request: _wire.WatchRequest) -> None:
        self.has_begun = False
        with nodes.use(endpoint) as self.connection:
            self._call = self.connection.channel.unary_stream("/kv.v1.KeyValue/Watch")(request.SerializeToString(), metadata=nodes.metadata)
        self._items: queue.SimpleQueue[bytes | Failure] = queue.SimpleQueue()
        self._taken = threading.Semaphore(0)
        threading.Thread(target=self._read, args=[endpoint], name="dunlin-watch", daemon=True).start()

    def take(self, timeout: float) -> _wire.WatchResponse | Failure | None:
        try:
            item = self._items.get(timeout=max(0, timeout))
        except queue.Empty:
            return None
        self._taken.release()
        return item if isinstance(item, Failure) else _wire.WatchResponse.FromString(item)

    def cancel(self) -> None:
        self._call.cancel()
        self._taken.release()

    def _read(self, endpoint: str) -> None:
        end = Failure(NotApplied(Code.UNAVAILABLE, f"{endpoint} ended the watch"))
        try:
            for message in self._call:
                self._items.put(message)
                self._taken.acquire()
        except grpc.RpcError as error:
            end = failure_of(error, endpoint)
            error.__traceback__ = None  # its cycle would keep a dropped connection open
        finally:
            self._items.put(end)
