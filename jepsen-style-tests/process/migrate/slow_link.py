"""A TCP proxy that puts a server at a distance, and counts the round trips to it."""

import queue
import socket
import socketserver
import threading
import time
from contextlib import suppress
from typing import Any

from servers import PORTS


class SlowLink(socketserver.ThreadingTCPServer):
    """Listens on `port` within a `with`, and delays everything that the server sends by `delay` seconds."""

    daemon_threads = allow_reuse_address = True

    def __init__(self, server_port: int, delay: float) -> None:
        self.server_port, self.delay, self.port = server_port, delay, int(next(PORTS))
        self.turns: list[bytearray] = []  # each is what a client sent between two replies
        super().__init__(("127.0.0.1", self.port), socketserver.BaseRequestHandler)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *details: object) -> None:
        self.shutdown()
        self.server_close()

    def round_trips(self, text: bytes) -> int:
        """Counts those whose request contains `text`."""
        return sum(text in turn for turn in self.turns)

    def finish_request(self, client: Any, address: object) -> None:
        replies: queue.Queue[tuple[float, bytes]] = queue.Queue()
        answered = threading.Event()
        answered.set()

        def receive() -> None:
            with suppress(OSError):
                while piece := server.recv(1 << 20):
                    replies.put((time.monotonic() + self.delay, piece))
            replies.put((0, b""))

        def deliver() -> None:
            with suppress(OSError):
                for due, piece in iter(replies.get, (0, b"")):
                    time.sleep(max(due - time.monotonic(), 0))
                    answered.set()
                    client.sendall(piece)
                client.shutdown(socket.SHUT_RDWR)

        with socket.create_connection(("127.0.0.1", self.server_port)) as server, suppress(OSError):
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for work in receive, deliver:
                threading.Thread(target=work, daemon=True).start()
            while piece := client.recv(1 << 20):
                if answered.is_set():
                    answered.clear()
                    self.turns.append(turn := bytearray())
                turn += piece
                server.sendall(piece)
            server.shutdown(socket.SHUT_RDWR)
