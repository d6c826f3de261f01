"""Lets gRPC shut down before a fork. Otherwise it can hang in the child, also on new channels."""

import os
import time
import weakref
from contextlib import suppress
from pathlib import Path
from typing import Protocol

_LONGEST_WAIT = 2.0  # other libraries may keep gRPC running


class _Owner(Protocol):
    def disconnect(self) -> bool: ...


_owners: weakref.WeakValueDictionary[int, _Owner] = weakref.WeakValueDictionary()
_has_connected = False  # since the last shutdown


def note_connection(owner: _Owner) -> None:
    global _has_connected
    _owners[id(owner)] = owner
    _has_connected = True


def _is_grpc_running() -> bool:
    """It shuts down in the background after its last channel, and has no call that waits for that."""
    with suppress(OSError):  # a thread has just ended
        names = [file.read_bytes() for file in Path("/proc/self/task").glob("*/comm")]
        return any(name.startswith((b"grpc_", b"event_engine", b"lifeguard")) for name in names)
    return True


def _prepare() -> None:
    global _has_connected
    are_idle = [owner.disconnect() for reference in _owners.valuerefs() if (owner := reference())]
    if _has_connected and all(are_idle):
        _has_connected = False
        deadline = time.monotonic() + _LONGEST_WAIT
        while _is_grpc_running() and time.monotonic() < deadline:
            time.sleep(0.005)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_prepare)
