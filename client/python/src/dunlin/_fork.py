"""Lets gRPC shut down before a fork. Otherwise it can hang in the child, also on new channels.

Watches are suspended for that, and resume from their tokens. Shared streams end with their connections, and each process opens new
ones. If another thread or task has a call under way, gRPC cannot shut down. Calls in the child then raise an error instead of hanging.
"""

import os
import threading
import time
import weakref
from contextlib import suppress
from pathlib import Path
from typing import Protocol

import grpc

from ._errors import Code, NotApplied

_LONGEST_WAIT = 2.0  # other libraries may keep gRPC running


class _Owner(Protocol):
    def disconnect(self) -> bool: ...


class _Stream(Protocol):
    def suspend(self) -> None: ...


# A fork holds this mutex, and so does a watch while it opens a stream. Other calls never wait for it: a lock could expire meanwhile.
mutex = threading.RLock()
_owners: weakref.WeakValueDictionary[int, _Owner] = weakref.WeakValueDictionary()
_streams: weakref.WeakSet[_Stream] = weakref.WeakSet()
_has_connected = False  # since the last shutdown
_is_usable = True


def note_connection(owner: _Owner) -> None:
    global _has_connected
    _owners[id(owner)] = owner
    _has_connected = True


def note_stream(stream: _Stream) -> None:
    """The caller holds `mutex`."""
    _streams.add(stream)


def is_usable() -> bool:
    return _is_usable


def check_usable() -> None:
    if not _is_usable:
        raise NotApplied(
            Code.FAILED_PRECONDITION,
            "this process was forked while a call to Dunlin was under way, and gRPC can hang after that; "
            'fork while no other thread or task uses a client, or use the "spawn" or "forkserver" start method of multiprocessing',
        )


def _is_grpc_running() -> bool:
    """It shuts down in the background after its last channel, and has no call that waits for that."""
    with suppress(OSError):  # a thread has just ended
        names = [file.read_bytes() for file in Path("/proc/self/task").glob("*/comm")]
        return any(name.startswith((b"grpc_", b"event_engine", b"lifeguard")) for name in names)
    return True


def _disconnect_all() -> bool:
    """Returns whether all clients are idle."""
    return all([owner.disconnect() for reference in _owners.valuerefs() if (owner := reference())])


def _prepare() -> None:
    global _has_connected
    mutex.acquire()
    if not (_is_usable and _has_connected):
        return
    for stream in list(_streams):
        stream.suspend()
    _has_connected = False  # first, so that a connection which another thread opens from now on is noticed
    if not _disconnect_all():
        _has_connected = True
    deadline = time.monotonic() + _LONGEST_WAIT
    while not _has_connected and _is_grpc_running() and time.monotonic() < deadline:
        time.sleep(0.005)


def _begin_child() -> None:
    global _is_usable
    _is_usable = _is_usable and not _has_connected and _disconnect_all()
    mutex.release()


if hasattr(os, "register_at_fork"):
    # Older versions of gRPC keep their epoll set when they shut down. Parent and child would then take each other's events, and hang or
    # crash. gRPC reads the variable once, when it first starts.
    if tuple(map(int, grpc.__version__.split(".")[:2])) < (1, 60):
        os.environ.setdefault("GRPC_POLL_STRATEGY", "poll")
    os.register_at_fork(before=_prepare, after_in_parent=mutex.release, after_in_child=_begin_child)
