#!/usr/bin/python3
"""What load balancers need of the HTTP API, and docs/nginx.conf. Usage: KV_BIN_DIR=build/bin proxies_test.py"""

import http.client
import os
import re
import shutil
import socket
import socketserver
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

import requests
from http_nodes import PATIENCE, SOURCE, HttpNodes, eventually, nodes

CONFIG = (SOURCE / "docs/nginx.conf").read_text()
NGINX = shutil.which("nginx") or "/usr/sbin/nginx"
BUCKET = "/v1/buckets/default"


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.client = self.enterContext(requests.Session())
        self.client.trust_env = False

    def send(self, method: str, url: str, body: bytes = b"", session: str | None = None) -> requests.Response:
        headers = {"Dunlin-Session": session} if session else {}
        return self.client.request(method, f"{url}?timeout_ms={PATIENCE}000", data=body, headers=headers, timeout=2 * PATIENCE)

    def start_nginx(self, upstreams: list[int], config: str = CONFIG) -> str:
        """Runs nginx in front of these three ports until the test ends, and returns its URL."""
        folder, port = Path(self.enterContext(tempfile.TemporaryDirectory())), int(next(nodes.PORTS))
        folder.chmod(0o755)
        ports = dict(zip(["8080", "7501", "7502", "7503"], [port, *upstreams]))
        config = re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda found: str(ports[found[0]]), config)
        paths = "".join(f"{kind}_temp_path {folder / kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (folder / "conf").write_text(f"daemon off; master_process off; pid {folder}/pid; events {{}} http {{ access_log off; {paths}\n{config}}}")
        process = self.enterContext(subprocess.Popen([NGINX, "-e", folder / "log", "-c", folder / "conf"]))
        self.addCleanup(process.kill)
        eventually(lambda: process.poll() is not None or is_listening(port), "nginx to start")
        self.assertIsNone(process.poll(), (folder / "log").read_text())
        return f"http://127.0.0.1:{port}"


class ThreeNodes(Case):
    cluster: HttpNodes
    ports: list[int]

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(HttpNodes(3, "partitions = 256"))
        cls.ports = [each["http"] for each in cls.cluster.ports.values()]

    def test_a_session_outgrows_the_default_buffer_of_nginx(self) -> None:
        proxy, session = self.start_nginx(self.ports), "new"
        for number in range(2000):
            for method in "PUT", "GET":
                answer = self.send(method, f"{proxy}{BUCKET}/keys/{number}", session=session)
                self.assertEqual(answer.status_code, 200, answer.text)
                session = answer.headers["Dunlin-Session"]
            if len(session) > 4096:
                break
        small = self.start_nginx(self.ports, CONFIG.replace("192k", "4k"))
        self.assertEqual(self.send("PUT", f"{small}{BUCKET}/keys/late", b"applied", session).status_code, 502, len(session))
        self.assertEqual(self.send("GET", f"{proxy}{BUCKET}/keys/late", session=session).text, "applied")

    def test_the_largest_requests_and_unusual_keys_pass(self) -> None:
        proxy, key, value = self.start_nginx(self.ports), f"{BUCKET}/keys/a//b%2F%3F%FF", os.urandom(4 << 20)
        self.client.headers["X-Padding"] = "x" * 1_400_000
        self.assertEqual(self.send("PUT", proxy + key, value).status_code, 200)
        for url in proxy, self.cluster.url():
            self.assertTrue(self.send("GET", url + key).content == value)
        self.assertEqual([self.send(method, proxy + key).status_code for method in ("DELETE", "GET")], [200, 404])

    def test_requests_sees_each_event_without_waiting_for_more(self) -> None:
        http_1_0 = CONFIG.replace("proxy_http_version 1.1", "proxy_http_version 1.0")
        for number, url in enumerate([self.cluster.url(), self.start_nginx(self.ports), self.start_nginx(self.ports, http_1_0)]):
            with self.client.get(f"{url}{BUCKET}/watch?key=w{number}", stream=True, timeout=PATIENCE) as stream:
                self.assertEqual(stream.headers.get("Transfer-Encoding"), "chunked")
                lines = stream.iter_lines(chunk_size=1 << 20)  # Without chunks, it would wait for that many bytes.
                self.assertEqual(next(lines), b"event: ready")
                self.send("PUT", f"{url}{BUCKET}/keys/w{number}", b"v")
                self.assertIn(b"event: change", lines)

    def test_an_http_1_0_client_gets_no_chunks(self) -> None:
        with socket.create_connection(("127.0.0.1", self.ports[0]), PATIENCE) as connection, connection.makefile("rb") as stream:
            connection.sendall(f"GET {BUCKET}/watch HTTP/1.0\r\n\r\n".encode())
            self.assertNotIn(b"chunked", b"".join(iter(stream.readline, b"\r\n")))
            self.assertEqual(stream.readline(), b"event: ready\n")

    def test_reads_avoid_a_node_that_is_down(self) -> None:
        proxy = self.start_nginx([int(next(nodes.PORTS)), *self.ports[1:]])
        self.assertEqual({self.send("GET", proxy + BUCKET).status_code for _ in range(3)}, {200})


class Failures(Case):
    def test_nginx_does_not_repeat_a_write_whose_node_fails(self) -> None:
        received = []

        class HangUp(socketserver.StreamRequestHandler):
            def handle(self) -> None:
                received.append(self.rfile.readline().split()[0].decode())

        failing = self.enterContext(socketserver.TCPServer(("127.0.0.1", 0), HangUp))
        threading.Thread(target=failing.serve_forever).start()
        self.addCleanup(failing.shutdown)
        for method in "PUT", "DELETE", "POST", "GET":
            self.assertEqual(self.send(method, self.start_nginx([failing.server_address[1]] * 3) + BUCKET).status_code, 502)
        self.assertEqual(received, ["PUT", "DELETE", "POST", "GET", "GET", "GET"])

    def test_a_node_that_lacks_its_data_is_not_healthy(self) -> None:
        cluster = HttpNodes(3, "partitions = 4")
        self.addCleanup(cluster.__exit__)
        cluster.config.write_text(re.sub("metrics = .*", "", cluster.config.read_text()))
        cluster.start("n1")
        eventually(lambda: is_listening(cluster.ports["n1"]["http"]), "the HTTP port")
        eventually(lambda: "starting" not in cluster.ask("GET", "/v1/health", status=503).json["message"], "the start")
        cluster.start("n2", "n3")
        eventually(lambda: cluster.ask("GET", "/v1/health", status=None).json == {"status": "ready"}, "a healthy node")

    def test_a_stream_ends_with_its_last_chunk(self) -> None:
        cluster = self.enterContext(HttpNodes(1, "partitions = 4"))
        connection = http.client.HTTPConnection("127.0.0.1", cluster.ports["n1"]["http"], timeout=PATIENCE)
        connection.request("GET", f"{BUCKET}/watch")
        with connection.getresponse() as stream:
            cluster.stop("n1")
            self.assertIn(b"event: failure", stream.read())  # It raises IncompleteRead if that chunk is missing.


if __name__ == "__main__":
    unittest.main()
