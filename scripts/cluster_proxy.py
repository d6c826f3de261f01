#!/usr/bin/env python3
"""A TCP proxy that cuts the links between the nodes on one machine. It needs neither root nor network namespaces.

Usage: cluster_proxy.py DIR NODE=ADDRESS=TARGET...

The proxy listens on ADDRESS, the peer address of NODE, and forwards to TARGET, where the node listens (kvnode --listen-peer). Nodes tell
each other only ADDRESS, so they find no way around the proxy when they restart or rejoin. It prints "ready" once it listens.

DIR/cuts has a line "FROM TO" for each direction that is cut; without that file, nothing is cut. The file is read before any data is
forwarded, so a cut is in force as soon as the file has been replaced. DIR/NODE/pid tells the proxy which node has opened a connection.

Data that meets a cut waits until the cut ends or the connection is closed. So, as in a real partition, the nodes get no error, and have to
notice the silence.
"""

from __future__ import annotations

import os
import select
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

Address = tuple[str, int]
Cuts = set[tuple[str, str]]

CHUNK_BYTES = 1 << 18
RECHECK_MS = 50


def in_thread(function: Callable[..., None], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def shut(*sockets: socket.socket) -> None:
    for each in sockets:
        with suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)


@dataclass(eq=False)
class Connection:
    client: socket.socket
    source_port: int
    caller: str | None = None  # the node that opened it, once that is known
    accepted_at: float = field(default_factory=time.monotonic)


class Proxy:
    """Forwards connections from one address to another. Subclasses inject faults by overriding accepts() and forwards()."""

    def __init__(self, address: Address, target: Address) -> None:
        self.port = address[1]
        self.target = target
        self.connections: set[Connection] = set()
        self.is_closed = False
        self.listener = socket.create_server(address, family=socket.AF_INET6 if ":" in address[0] else socket.AF_INET)
        in_thread(self._listen)

    def accepts(self, connection: Connection) -> bool:
        """Whether to connect to the target. It may block."""
        return True

    def forwards(self, connection: Connection, data: bytes, is_answer: bool) -> bool:
        """Whether to send the data on, or to drop it. It may block, or raise OSError to break the connection."""
        return True

    def close(self) -> None:
        self.is_closed = True
        shut(self.listener, *(connection.client for connection in self.connections.copy()))

    def _listen(self) -> None:
        with self.listener, suppress(OSError):
            while True:
                client, source = self.listener.accept()
                connection = Connection(client, source[1])
                self.connections.add(connection)
                in_thread(self._serve, connection)

    def _serve(self, connection: Connection) -> None:
        with connection.client as client, suppress(OSError):
            if not self.is_closed and self.accepts(connection):
                with socket.create_connection(self.target) as server:
                    answers = in_thread(self._copy, connection, server, client)
                    self._copy(connection, client, server)
                    answers.join()
        self.connections.discard(connection)

    def _copy(self, connection: Connection, source: socket.socket, sink: socket.socket) -> None:
        with suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(CHUNK_BYTES):
                if self.forwards(connection, data, sink is connection.client):
                    sink.sendall(data)
        shut(source, sink)


def read_socket_owners(pids: Mapping[str, int]) -> dict[tuple[int, int], str]:
    """Maps the local and remote port of each TCP connection of these processes to the node that holds it."""
    nodes = {}
    for node, pid in pids.items():
        # The process may end, or close a descriptor, at any moment.
        with suppress(OSError):
            for descriptor in os.listdir(f"/proc/{pid}/fd"):
                with suppress(OSError):
                    nodes[os.readlink(f"/proc/{pid}/fd/{descriptor}")] = node
    rows = (row.split() for table in Path("/proc/net").glob("tcp*") for row in table.read_text().splitlines()[1:])
    return {(int(row[1][-4:], 16), int(row[2][-4:], 16)): owner for row in rows if (owner := nodes.get(f"socket:[{row[9]}]"))}


class Callers:
    """Finds the node that opened a connection. Threads that ask at the same time share one reading of the kernel's socket tables.

    A reading is slow. With one for each connection, nodes on a busy machine would time out and reconnect faster than they are identified.
    """

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.owners: dict[tuple[int, int], str] = {}
        self.read_at = 0.0  # when the last reading began
        self.pids: Mapping[str, int] = {}

    def find(self, pids: Mapping[str, int], connection: Connection, target_port: int) -> str | None:
        ports = (connection.source_port, target_port)
        asked_at = time.monotonic()
        with self.lock:
            # Ports are reused, so an entry counts only if it was read after the connection was accepted.
            fresh_after = connection.accepted_at if ports in self.owners else asked_at
            if self.read_at <= fresh_after or pids != self.pids:
                began = time.monotonic()
                self.owners, self.read_at, self.pids = read_socket_owners(pids), began, dict(pids)
            return self.owners.get(ports)


CALLERS = Callers()


class PeerProxy(Proxy):
    """Stands before the peer port of one node, and holds back the data that would cross a cut."""

    def __init__(self, node: str, address: Address, target: Address, cuts: Callable[[], Cuts], pids: Callable[[], Mapping[str, int]]) -> None:
        self.node = node
        self.cuts = cuts
        self.pids = pids
        super().__init__(address, target)

    def accepts(self, connection: Connection) -> bool:
        # The handshake of TCP needs both directions.
        return self.forwards(connection, b"", False) and self.forwards(connection, b"", True)

    def forwards(self, connection: Connection, data: bytes, is_answer: bool) -> bool:
        while self._is_cut(connection, is_answer):
            # Nodes give up silent connections and open new ones. The old ones must not pile up during a long partition.
            hangup = select.poll()
            hangup.register(connection.client, select.POLLRDHUP)
            if hangup.poll(RECHECK_MS):
                raise ConnectionAbortedError
        return True

    def _is_cut(self, connection: Connection, is_answer: bool) -> bool:
        cuts = self.cuts()
        if not cuts:
            return False
        caller = connection.caller or CALLERS.find(self.pids(), connection, self.port)
        if caller is None:
            return True  # An unknown process could carry data from one side to the other.
        connection.caller = caller
        return ((self.node, caller) if is_answer else (caller, self.node)) in cuts


def read_cuts(folder: Path) -> Cuts:
    try:
        names = (folder / "cuts").read_text().split()
    except FileNotFoundError:
        return set()
    return set(zip(names[::2], names[1::2]))


def read_pids(folder: Path) -> dict[str, int]:
    pids = {}
    for file in folder.glob("[!.]*/pid"):
        with suppress(OSError, ValueError):  # The node is just starting or stopping.
            pids[file.parent.name] = int(file.read_text())
    return pids


def parse_address(text: str) -> Address:
    host, _, port = text.rpartition(":")
    return host.strip("[]"), int(port)


def main(arguments: list[str]) -> None:
    routes = [argument.split("=") for argument in arguments[1:]]
    if not routes or any(len(route) != 3 for route in routes):
        sys.exit(__doc__)
    folder = Path(arguments[0])
    for node, address, target in routes:
        try:
            PeerProxy(node, parse_address(address), parse_address(target), lambda: read_cuts(folder), lambda: read_pids(folder))
        except (OSError, ValueError) as error:
            sys.exit(f"cannot forward {address}, the peer address of {node}, to {target}: {error}")
    print("ready", flush=True)
    while True:
        signal.pause()


if __name__ == "__main__":
    main(sys.argv[1:])
