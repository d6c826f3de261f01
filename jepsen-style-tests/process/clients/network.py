"""TCP relays on loopback, between a client and a node or between nodes."""

import os
import signal
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

from clients.drivers import SOURCE, run
from harness.nodes import PORTS, Nodes, eventually

PORTS_MUTEX = threading.Lock()
background = ThreadPoolExecutor(16).submit


def free_port():
    with PORTS_MUTEX:
        return int(next(PORTS))


def in_thread(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def shut(*sockets):
    for each in sockets:
        with suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)


class Relay:
    def __init__(self, target, port=None):
        self.target = target
        self.port = port or free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.admits = lambda source_port: True
        self.marker = None  # bytes that tell a request
        self.marked = 0  # requests with the marker
        self.loses_answer = False  # from a marked request on, its connection gets nothing more
        self.answer_limit = float("inf")  # a connection breaks after so many bytes
        self.connections = {}  # by source port
        self.listener = socket.create_server(("127.0.0.1", self.port))
        in_thread(self.accept)

    def lose_answer_to(self, marker):
        self.marker, self.marked, self.loses_answer = marker.encode(), 0, True

    def admit_only(self, admits):
        self.admits = admits
        shut(*(client for port, client in self.connections.copy().items() if not admits(port)))

    def close(self):
        shut(self.listener)
        self.admit_only(lambda port: False)

    def accept(self):
        with self.listener, suppress(OSError):
            while True:
                client, (_, port) = self.listener.accept()
                self.connections[port] = client
                in_thread(self.serve, client, port)

    def serve(self, client, port):
        with client, suppress(OSError):
            if self.admits(port):
                with socket.create_connection(("127.0.0.1", self.target)) as node:
                    for each in (client, node):
                        each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    muted = threading.Event()
                    answers = in_thread(self.pass_answers, node, client, muted)
                    self.pass_requests(client, node, muted)
                    answers.join()
        self.connections.pop(port, None)

    def pass_requests(self, client, node, muted):
        with suppress(OSError):
            while data := client.recv(1 << 18):
                if self.marker and self.marker in data:
                    self.marked += 1
                    if self.loses_answer:
                        muted.set()
                node.sendall(data)
        shut(client, node)

    def pass_answers(self, node, client, muted):
        passed = 0
        with suppress(OSError):
            while (data := node.recv(1 << 18)) and (passed := passed + len(data)) <= self.answer_limit:
                if not muted.is_set():
                    client.sendall(data)
        shut(client, node)


def has_connection(process, source_port, target_port):
    sockets = set()
    for descriptor in Path(f"/proc/{process.pid}/fd").iterdir():
        with suppress(OSError):
            sockets.add(os.readlink(descriptor))
    rows = [row.split() for table in Path("/proc/net").glob("tcp*") for row in table.read_text().splitlines()[1:]]
    return any(row[1].endswith(f":{source_port:04X}") and row[2].endswith(f":{target_port:04X}") and f"socket:[{row[9]}]" in sockets for row in rows)


class Cluster(Nodes):
    """Nodes that reach each other through relays."""

    def __init__(self, count=3, settings=""):
        super().__init__(count, f"partitions = 8\n{settings}")
        self.relays = {node: Relay(free_port(), self.ports[node]["peer"]) for node in self.ids}
        config = self.folder / "config.toml"
        for node, relay in self.relays.items():
            config.write_text(config.read_text().replace(f'id = "{node}"', f'id = "{node}"\nlisten_peer = "127.0.0.1:{relay.target}"'))

    def __exit__(self, *_):
        for relay in self.relays.values():
            relay.close()
        super().__exit__()

    def address(self, node):
        return f"127.0.0.1:{self.ports[node]['client']}"

    def settle(self):
        self.await_views()
        self.kv("converged", "--wait")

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
        self.processes[node].send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.processes[node].send_signal(signal.SIGCONT)
            self.settle()

    @contextmanager
    def isolated(self, alone):
        def admits_at(node):
            friends = [] if node == alone else [process for name, process in self.processes.items() if name != alone]
            return lambda port: any(has_connection(friend, port, self.relays[node].port) for friend in friends)

        try:
            for node, relay in self.relays.items():
                relay.admit_only(admits_at(node))
            others = len(self.ids) - 1
            eventually(lambda: sorted(self.views()) == [0] + [others - 1] * others, "the nodes to notice the partition")
            yield
        finally:
            for relay in self.relays.values():
                relay.admit_only(lambda port: True)
            self.settle()


def secure_cluster(folder):
    """One node that offers TLS. The folder gets ca.crt, and root.crt and root.key of a user."""
    for arguments in ("authority", "node n1 127.0.0.1", "user root"):
        run(SOURCE / "scripts/dunlin-certificates", *arguments.split(), cwd=folder)
    return Cluster(1, f'[tls]\ncertificate = "{folder}/n1.crt"\nkey = "{folder}/n1.key"\nauthority = "{folder}/ca.crt"')
