"""One Watch call. gRPC cannot read a stream with a timeout, so a thread reads one message ahead."""

import sys
import threading
import weakref
from collections import deque
from collections.abc import Iterable

import grpc

from . import _fork, _wire
from ._connection import Connection
from ._errors import Code, NotApplied
from ._failure import Failure, failure_of
from ._nodes import Nodes
from ._sync import Flag


class WatchStream:
    def __init__(self, nodes: Nodes, endpoint: str, request: _wire.WatchRequest) -> None:
        self.has_begun = False
        self.is_suspended = False
        self._items: deque[bytes | Failure] = deque()
        self._arrived = Flag(nodes.runtime)
        self._taken = threading.Semaphore(0)
        with _fork.mutex:
            self._reader = self._start(nodes, endpoint, request)
            _fork.note_stream(self)

    async def take(self, timeout: float) -> _wire.WatchResponse | Failure | None:
        self._arrived.clear()
        if not self._items:
            await self._arrived.wait(timeout)
        if not self._items:
            return None
        item = self._items.popleft()
        self._taken.release()
        return item if isinstance(item, Failure) else _wire.WatchResponse.FromString(item)

    def cancel(self) -> None:
        # When the interpreter exits, it stops the reading thread, which may hold the mutex that cancelling needs.
        if not sys.is_finalizing() and (call := self._call()):
            call.cancel()
            self._taken.release()

    def suspend(self) -> None:
        """Gives up the connection before a fork. The watch then opens a new stream."""
        self.is_suspended = True
        self.cancel()
        self._reader.join()

    def _start(self, nodes: Nodes, endpoint: str, request: _wire.WatchRequest) -> threading.Thread:
        """Only the thread keeps the call and its connection alive, so that gRPC can shut down once the stream has ended."""
        with nodes.use(endpoint) as connection:
            call = connection.main.channel.unary_stream("/kv.v1.KeyValue/Watch")(request.SerializeToString(), metadata=nodes.metadata)
        self.connection = weakref.ref(connection)
        self._call = weakref.ref(call)
        reader = threading.Thread(target=self._read, args=[endpoint, call, connection], name="dunlin-watch", daemon=True)
        reader.start()
        return reader

    def _read(self, endpoint: str, call: Iterable[bytes], _kept_open: Connection) -> None:
        end = Failure(NotApplied(Code.UNAVAILABLE, f"{endpoint} ended the watch"))
        try:
            for message in call:
                self._put(message)
                self._taken.acquire()
        except grpc.RpcError as error:
            end = failure_of(error, endpoint)
        finally:
            self._put(end)

    def _put(self, item: bytes | Failure) -> None:
        self._items.append(item)
        self._arrived.set()
