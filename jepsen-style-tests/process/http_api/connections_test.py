#!/usr/bin/python3
"""Connections of the HTTP API: framing, slow clients, limits and shutdown. Usage: KV_BIN_DIR=build/bin connections_test.py [TEST...]"""

import contextlib
import os
import socket
import unittest
from concurrent.futures import ThreadPoolExecutor

from http_nodes import PATIENCE, HttpNodes, eventually, read_head

KEY = f"/v1/buckets/default/keys/k?timeout_ms={PATIENCE}000"
LARGE = os.urandom(4 << 20)


def head(method, *headers, target=KEY):
    return "\r\n".join([f"{method} {target} HTTP/1.1", "Host: localhost", *headers, "", ""]).encode()


def read(stream):
    answer = read_head(stream)
    return answer.status, stream.read(int(answer.headers.get("Content-Length", 0)))


class Connections(unittest.TestCase):
    def setUp(self):
        self.nodes = self.enterContext(HttpNodes(1, '[limits]\nmemory_bytes = "192MiB"\nmax_watchers = 2'))

    def send(self, data):
        """On a new connection, of which the kernel buffers little."""
        with socket.socket() as connection:
            connection.settimeout(PATIENCE)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
            connection.connect(("127.0.0.1", self.nodes.ports["n1"]["http"]))
            connection.sendall(data)
            return self.enterContext(connection.makefile("rwb"))

    def charged(self, kind):
        return self.nodes.metric(f'memory_charged_bytes{{kind="http_{kind}"}}')

    def test_one_connection_serves_many_requests(self):
        stream = self.send(head("PUT", "Content-Length: 3", "Expect: 100-continue"))
        self.assertEqual(read(stream), (100, b""))
        stream.write(b"Ada" + head("HEAD") + head("GET", "If-None-Match: *") + head("PATCH") + head("GET", "Connection: close"))
        stream.flush()
        self.assertEqual(read(stream)[0], 200)
        self.assertEqual(read_head(stream).headers["Content-Length"], "3")
        self.assertEqual([read(stream)[0], read(stream)[0], read(stream), stream.read()], [304, 405, (200, b"Ada"), b""])

    def test_bad_framing_is_answered_and_ends_the_connection(self):
        for status, data in (
            (413, head("PUT", "Content-Length: 99999999999", "Expect: 100-continue")),
            (413, head("PUT", f"Content-Length: {2 * len(LARGE)}") + 2 * LARGE),
            (431, head("PUT", "X: " + "x" * (2 << 20))),
            (431, head("PUT", *["X: x"] * 200)),
            (400, head("PUT", "Content-Length: 1", "Content-Length: 2") + b"ab"),
            (400, head("PUT", "Content-Length: 5", "Transfer-Encoding: chunked") + b"0\r\n\r\n"),
            (400, head("PUT", "Transfer-Encoding: gzip")),
            (400, head("PUT", "Transfer-Encoding: chunked") + b"z\r\n"),
        ):
            stream = self.send(data)
            self.assertEqual(read_head(stream).status, status, data[:200])
            self.assertIn(b'"not_applied"', stream.read())
        self.assertEqual(read(self.send(head("GET", "X: " + "x" * 1_400_000)))[0], 404, "the longest id of a watch must fit")

    def check_stalled_clients_give_way(self, kind, data):
        limit = self.nodes.metric("max_client_memory_bytes")
        stalled = [self.send(data) for _ in range(int(2 * limit / len(LARGE)))]
        eventually(lambda: self.charged(kind) > limit / 2, "the charge")

        def has_disconnected():
            self.assertLess(self.charged(kind), limit * 1.25)
            self.nodes.ask("PUT", "default/keys/small", "v")
            stalled.append(self.send(data))
            return "disconnected the HTTP client" in self.nodes.log("n1")

        eventually(has_disconnected, "a stalled client to be dropped")
        for stream in stalled:
            stream.close()
        eventually(lambda: self.charged(kind) == 0, "the memory to be free")

    def test_slow_readers_are_bounded(self):
        self.nodes.ask("PUT", KEY, LARGE)
        self.check_stalled_clients_give_way("responses", 3 * head("GET"))

    def test_slow_senders_are_bounded(self):
        self.check_stalled_clients_give_way("requests", head("PUT", f"Content-Length: {len(LARGE)}") + b"a")
        self.nodes.ask("GET", KEY, status=404)

    def test_a_long_chunked_body_is_charged_in_advance(self):
        self.send(head("PUT", "Transfer-Encoding: chunked") + b"20000\r\n" + bytes(0x20000))
        eventually(lambda: self.charged("requests") >= len(LARGE), "the charge")

    def test_a_watcher_that_leaves_frees_its_place(self):
        watch = lambda: self.nodes.ask("GET", "default/watch", status=None).status
        with self.nodes.watch("default/watch"), self.nodes.watch("default/watch?scope=node"):
            self.assertEqual(watch(), 503)
        for _ in range(4):
            eventually(lambda: watch() == 200, "a place")
            self.assertTrue(self.send(head("HEAD", target="/v1/buckets/default/watch")).read().endswith(b"\r\n\r\n"))

    def test_a_shutdown_answers_each_write_that_it_applies(self):
        self.nodes.ask("PUT", "n", {"policy": "counter"})
        target = f"/v1/buckets/n/counters/n?durability=disk&timeout_ms={PATIENCE}000"
        request = head("POST", "Content-Type: application/json", "Content-Length: 9", target=target) + b'{"add":1}'
        value = lambda: int(self.nodes.ask("GET", "n/counters/n").json["value"])

        def add(stream):
            count = 0
            try:
                while stream.peek(1):
                    count += read(stream)[0] == 200
                    stream.write(request)
                    stream.flush()
            except ConnectionError:
                pass
            with contextlib.suppress(ConnectionError):
                stream.close()
            return count

        with ThreadPoolExecutor(8) as pool:
            counts = pool.map(add, [self.send(request) for _ in range(8)])
            try:
                eventually(lambda: value() > 50, "writes")
            finally:
                self.nodes.stop("n1")
        self.nodes.start("n1")
        self.assertEqual(value(), sum(counts))


if __name__ == "__main__":
    unittest.main()
