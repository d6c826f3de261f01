"""One call of KeyValue.Multiplex, which concurrent operations share. The comment on that call in kv.proto is the protocol."""

from __future__ import annotations

import math
import threading
import time
import weakref
from collections import OrderedDict
from collections.abc import Iterable, Iterator

import grpc

from . import _wire
from ._credentials import Metadata
from ._errors import Code, NotApplied
from ._failure import Failure
from ._runtime import Waiter, wake

SILENCE = 1.0  # seconds for which a result may be overdue
_WATCH_PERIOD = 0.25
_PER_MESSAGE = 128
_RENEW_BYTES = 512 << 10
_RENEW_AGE = 30.0
_MAX_BYTES = 960 << 10
_MAX_IDLE = 50.0
_OVERHEAD_BYTES = 32  # of an operation: its tag, its timeout, its cancellation and their framing


class Operation:
    """`kind` names the request's field in MultiplexRequest.Operation. The stream sets `result`, and then wakes `waiter`."""

    def __init__(self, kind: str, request: bytes, deadline: float, waiter: Waiter) -> None:
        self.kind = kind
        self.request = request
        self.deadline = deadline
        self.waiter = waiter
        self.tag = 0  # until it is handed to gRPC
        self.result: _wire.MultiplexResponse.Result | Failure | None = None


class SharedStream:
    """Thread-safe. A thread of gRPC takes the messages to send, and a thread of this class reads the results."""

    def __init__(self, channel: grpc.Channel, endpoint: str, metadata: Metadata) -> None:
        self.has_ended = False
        self._endpoint = endpoint
        self._mutex = threading.Lock()
        self._has_work = threading.Condition(self._mutex)
        self._window = 0  # until the greeting
        self._is_retired = False
        self._queued: OrderedDict[Operation, None] = OrderedDict()
        self._sent: dict[int, Operation] = {}  # by tag; abandoned operations also fill the window until they have a result
        self._cancellations: list[int] = []
        self._is_watched = False
        self._last_tag = 0
        self._bytes = 0
        self._opened = self._last_heard = time.monotonic()
        call = channel.stream_stream("/kv.v1.KeyValue/Multiplex")(self._messages(), metadata=metadata)
        # Only the threads keep the call alive, so that gRPC can shut down before a fork.
        self._call = weakref.ref(call)
        threading.Thread(target=self._read, args=[call], name="dunlin-stream", daemon=True).start()

    @property
    def is_open(self) -> bool:
        """Whether the node has greeted, and the stream is not ending."""
        return self._window > 0 and not self._is_retired

    def needs_successor(self, now: float) -> bool:
        return self._is_retired or self._bytes >= _RENEW_BYTES or now - self._opened >= _RENEW_AGE

    def submit(self, operation: Operation, now: float) -> bool:
        """Returns False if the stream cannot take the operation."""
        size = len(operation.request) + _OVERHEAD_BYTES
        with self._mutex:
            if not self.is_open or self._bytes + size > _MAX_BYTES or now - self._last_heard >= _MAX_IDLE:
                return False
            self._bytes += size
            self._queued[operation] = None
            if len(self._queued) == 1:
                self._has_work.notify()
        return True

    def abandon(self, operation: Operation) -> None:
        """Afterwards, the operation's tag tells whether it was sent. If so, the node is asked not to start it."""
        with self._mutex:
            self._queued.pop(operation, None)
            if operation.tag in self._sent and operation.kind != "get":
                self._cancellations.append(operation.tag)
            self._has_work.notify()
            if self._sent and not self._is_watched:
                self._is_watched = True
                threading.Thread(target=self._watch, name="dunlin-silence", daemon=True).start()

    def has_heard_since(self, moment: float) -> bool:
        return self._last_heard > moment

    def reset_if_silent(self, now: float) -> None:
        if now - self._last_heard < SILENCE:
            return
        with self._mutex:
            is_overdue = any(now - operation.deadline >= SILENCE for operation in self._sent.values())
        if is_overdue:
            self._end("its stream is silent")

    def retire(self) -> None:
        """The stream takes no more operations, and ends when it has all its results."""
        with self._mutex:
            self._is_retired = True
            self._has_work.notify()

    def cancel(self) -> None:
        """Cancels the call and all its operations. It does not take the mutex, so finalizers may call it."""
        if call := self._call():
            call.cancel()

    def _watch(self) -> None:
        """Checks for silence in place of callers that have left. Otherwise a stalled link could deliver their writes much later."""
        while True:
            time.sleep(_WATCH_PERIOD)
            self.reset_if_silent(time.monotonic())
            with self._mutex:
                if not self._sent:
                    self._is_watched = False
                    return

    def _messages(self) -> Iterator[bytes]:
        while (message := self._next_message()) is not None:
            if message:
                yield message

    def _next_message(self) -> bytes | None:
        """Waits for something to send. The message is empty if all of that has expired. None half-closes the stream."""
        with self._mutex:
            while not self._cancellations and not (self._queued and len(self._sent) < self._window):
                if self._is_retired and not self._sent:
                    return None
                if not self._has_work.wait(_MAX_IDLE):
                    self._is_retired = True
            now = time.monotonic()
            cancellations, self._cancellations = self._cancellations, []
            operations = self._take_queued(now)
        message = _wire.MultiplexRequest(cancel=cancellations)
        for operation in operations:
            added = message.operations.add(tag=operation.tag, timeout_ms=math.ceil(1000 * (operation.deadline - now)))
            getattr(added, operation.kind).MergeFromString(operation.request)
        return bytes(message.SerializeToString())

    def _take_queued(self, now: float) -> list[Operation]:
        taken: list[Operation] = []
        while self._queued and len(taken) < _PER_MESSAGE and len(self._sent) < self._window:
            operation, _ = self._queued.popitem(last=False)
            if operation.deadline > now:
                operation.tag = self._last_tag = self._last_tag + 1
                self._sent[operation.tag] = operation
                taken.append(operation)
        return taken

    def _read(self, call: Iterable[bytes]) -> None:
        why = "its stream has ended"
        try:
            for message in call:
                self._accept(_wire.MultiplexResponse.FromString(message))
        except grpc.RpcError as error:
            why = error.details() or why
            error.__traceback__ = None  # its cycle would keep a dropped connection open
        finally:
            self._end(why)

    def _accept(self, message: _wire.MultiplexResponse) -> None:
        finished: list[Operation] = []
        with self._mutex:
            self._last_heard = time.monotonic()
            self._window = self._window or message.greeting.window
            for result in message.results:
                if operation := self._sent.pop(result.tag, None):
                    operation.result = result
                    finished.append(operation)
            if message.HasField("drain"):
                finished += self._fail_above(message.drain.last_tag, "it is shutting down", may_have_started=False)
            if self._queued or self._is_retired:
                self._has_work.notify()
        wake(operation.waiter for operation in finished)

    def _end(self, why: str) -> None:
        with self._mutex:
            failed = self._fail_above(0, why, may_have_started=True)
        self.cancel()  # before any caller retries its write elsewhere
        self.has_ended = True
        self.retire()
        wake(operation.waiter for operation in failed)

    def _fail_above(self, last_tag: int, why: str, *, may_have_started: bool) -> list[Operation]:
        """Stops taking operations. Fails and returns the queued ones, and those that were sent with a greater tag."""
        self._is_retired = True
        failed = [*(self._sent.pop(tag) for tag in list(self._sent) if tag > last_tag), *self._queued]
        self._queued.clear()
        for operation in failed:
            error = NotApplied(Code.UNAVAILABLE, f"{self._endpoint} did not answer: {why}")
            operation.result = Failure(error, may_be_applied=may_have_started and operation.tag > 0)
        return failed
