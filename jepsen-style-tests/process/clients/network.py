"""TCP relays on loopback, between a client and a node or between nodes."""

import re
import sys
import threading
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection

from clients.drivers import SOURCE, run
from harness.nodes import PORTS, Nodes, eventually

sys.path.append(str(SOURCE / "scripts"))
from cluster_proxy import Connection, PeerProxy, Proxy, shut

PORTS_MUTEX = threading.Lock()
background = ThreadPoolExecutor(16).submit


def free_port():
    with PORTS_MUTEX:
        return int(next(PORTS))


def streamed_operations(nodes: Nodes, node: str) -> int:
    """How many operations have reached the node on shared streams."""
    with closing(HTTPConnection(nodes.address(node, "metrics"))) as connection:
        connection.request("GET", "/metrics")
        [count] = re.findall(rb"^dunlin_shared_stream_operations_total\S* (\d+)", connection.getresponse().read(), re.M)
    return int(count)


class Calls:
    """Follows the HTTP/2 frames of a connection without TLS. Only on a shared stream does a request follow a message of the node."""

    PREFACE_BYTES = 24
    HEADER_BYTES = 9
    DATA = 0

    def __init__(self) -> None:
        self.unparsed = {False: b"", True: b""}  # by is_answer
        self.next_frame = {False: self.PREFACE_BYTES, True: 0}  # its offset in `unparsed`
        self.answered: set[bytes] = set()  # the ids of calls

    def streamed_requests(self, data: bytes, is_answer: bool) -> bytes:
        """Takes the next bytes of either direction. Returns what the client has thereby sent on shared streams."""
        data, start, streamed = self.unparsed[is_answer] + data, self.next_frame[is_answer], b""
        while (end := start + self.HEADER_BYTES + int.from_bytes(data[start : start + 3], "big")) <= len(data):
            kind, call = data[start + 3], data[start + 5 : start + self.HEADER_BYTES]
            if kind == self.DATA and is_answer:
                self.answered.add(call)
            elif kind == self.DATA and call in self.answered:
                streamed += data[start + self.HEADER_BYTES : end]
            start = end
        self.unparsed[is_answer], self.next_frame[is_answer] = data[start:], max(start - len(data), 0)
        return streamed


class Relay(Proxy):
    """Stands between a client and a node."""

    def __init__(self, target, port=None):
        self.admits = lambda source_port: True
        self.marker = None  # bytes that tell a request
        self.marked = 0  # requests with the marker
        self.loses_answer = False  # from a marked request on, its connection gets nothing more
        self.answer_limit = float("inf")  # a connection breaks after so many bytes
        self.muted = set()  # connections that have lost an answer
        self.answered = Counter()  # bytes by connection
        super().__init__(("127.0.0.1", port or free_port()), ("127.0.0.1", target))
        self.address = f"127.0.0.1:{self.port}"

    def lose_answer_to(self, marker):
        self.marker, self.marked, self.loses_answer = marker.encode(), 0, True

    def admit_only(self, admits):
        self.admits = admits
        shut(*(each.client for each in self.connections.copy() if not self.accepts(each)))

    def accepts(self, connection):
        return self.admits(connection.source_port)

    def forwards(self, connection, data, is_answer):
        if is_answer:
            self.answered[connection] += len(data)
            if self.answered[connection] > self.answer_limit:
                raise ConnectionAbortedError
            return connection not in self.muted
        if self.marker and self.marker in data:
            self.marked += 1
            if self.loses_answer:
                self.muted.add(connection)
        return True


class GrpcRelay(Relay):
    """Also records what clients send on shared streams. It needs gRPC without TLS."""

    def __init__(self, target: int) -> None:
        self.calls: dict[Connection, Calls] = defaultdict(Calls)
        self.streamed = bytearray()
        super().__init__(target)

    def forwards(self, connection: Connection, data: bytes, is_answer: bool) -> bool:
        self.streamed.extend(self.calls[connection].streamed_requests(data, is_answer))
        return super().forwards(connection, data, is_answer)


class Cluster(Nodes):
    """Nodes that reach each other through relays."""

    def __init__(self, count=3, settings=""):
        super().__init__(count, f"partitions = 8\n{settings}")
        self.cuts = set()
        self.relays = {
            node: PeerProxy(node, ("127.0.0.1", self.ports[node]["peer"]), ("127.0.0.1", free_port()), lambda: self.cuts, self.pids)
            for node in self.ids
        }
        config = self.folder / "config.toml"
        for node, relay in self.relays.items():
            config.write_text(config.read_text().replace(f'id = "{node}"', f'id = "{node}"\nlisten_peer = "127.0.0.1:{relay.target[1]}"'))

    def __exit__(self, *_):
        for relay in self.relays.values():
            relay.close()
        super().__exit__()

    def pids(self):
        return {node: process.pid for node, process in self.processes.copy().items()}

    @contextmanager
    def killed(self, node):
        self.kill(node)
        try:
            yield
        finally:
            self.start(node)
            self.settle()

    @contextmanager
    def paused(self, node):
        self.pause(node)
        try:
            yield
        finally:
            self.resume(node)
            self.settle()

    @contextmanager
    def isolated(self, alone):
        try:
            self.cuts = {(a, b) for a in self.ids for b in self.ids if (a == alone) != (b == alone)}
            others = len(self.ids) - 1
            eventually(lambda: sorted(self.views()) == [0] + [others - 1] * others, "the nodes to notice the partition")
            yield
        finally:
            self.cuts = set()
            self.settle()


def secure_cluster(folder):
    """One node that offers TLS. The folder gets ca.crt, and root.crt and root.key of a user."""
    for arguments in ("authority", "node n1 127.0.0.1", "user root"):
        run(SOURCE / "scripts/dunlin-certificates", *arguments.split(), cwd=folder)
    return Cluster(1, f'[tls]\ncertificate = "{folder}/n1.crt"\nkey = "{folder}/n1.key"\nauthority = "{folder}/ca.crt"')
