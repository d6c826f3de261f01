"""The files of a node are replaced while it runs. It reads them in the folder that the link `live` names."""
import contextlib
import os
import ssl
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc

from clients import channel_to, put_and_get, redis_at
from under_test import PORTS, answers, await_log, connect, hear, is_served, log, metric, reload, tls


def text(name):
    return Path(name).read_text()


def files_of(name, authorities=("ca",)):
    return {"n1.crt": text(name + ".crt"), "n1.key": text(name + ".key"), "ca.crt": "".join(text(each + ".crt") for each in authorities)}


def overwrite(files, folder="live"):
    for name, content in files.items():
        Path(folder, name).write_text(content)


def swap(files):
    """As Kubernetes does it."""
    folder = tempfile.mkdtemp(dir=".")
    overwrite(files, folder)
    os.symlink(folder, "next")
    os.replace("next", "live")


class Replacing(unittest.TestCase):
    def setUp(self):
        swap(files_of("n1"))
        reload()

    tearDown = setUp

    def expect_shown(self, name, ports=PORTS):
        for port in ports:
            with connect(port, tls(shows="n1")) as connection:
                self.assertTrue(connection.getpeercert(True) == ssl.PEM_cert_to_DER_cert(text(name + ".crt")), f"{name} at {port}")

    @contextlib.contextmanager
    def load(self):
        """Fails if a request does, or a connection ends."""
        since, states, enough = len(log()), [], threading.Event()
        client = redis_at("127.0.0.1", single_connection_client=True)
        first = client.client_id()

        def work():
            while not enough.is_set():
                value = b"%d" % client.incr("load")
                self.assertEqual(put_and_get(channel, value), value)

        with channel_to("127.0.0.1") as channel, ThreadPoolExecutor() as pool:
            put_and_get(channel, b"0")
            channel.subscribe(states.append)
            working = pool.submit(work)
            try:
                yield
            finally:
                enough.set()
            working.result()
            self.assertEqual(states, [grpc.ChannelConnectivity.READY])
            channel.unsubscribe(states.append)
        self.assertEqual(client.client_id(), first)
        self.assertNotIn("lost n", log()[since:])

    def test_a_hundred_times_under_load(self):
        now, then = "n1", "renewed"
        with self.load():
            for turn in range(100):
                files = files_of(then)
                mistakes = [
                    ({"n1.crt": files["n1.crt"][:300]}, "corrupt or incomplete"),
                    ({"n1.key": files["n1.key"][:100]}, "no complete private key"),
                    ({"n1.key": text(now + ".key")}, "is not the key of"),
                    ({"ca.crt": ""}, "has no certificate"),
                    ({"ca.crt": files["ca.crt"] + text("strange/ca.crt")[:300]}, "corrupt or incomplete"),
                    (files_of("strange/n1"), "is not valid by"),
                    (files_of("ada"), 'common name "ada"'),
                    (files_of("expired"), "has expired"),
                    (files_of("n1", ["short"]) | {"n1.crt": text("of_short.crt")}, "too weak"),
                ]
                ports = [PORTS[turn // len(mistakes) % len(PORTS)]]  # each with each mistake
                put = swap if turn % 3 else overwrite
                mistake, why = mistakes[turn % len(mistakes)]
                put(mistake | files | mistake)  # the mistake first: the node also looks by itself, and would take a set that is whole
                self.assertIn(why, reload())
                self.expect_shown(now, ports)
                put(files)
                reload()
                self.expect_shown(then, ports)
                now, then = then, now

    def test_another_authority_in_three_rounds(self):
        both = ["ca", "strange/ca"]
        for files, trusts, takes_old in [(files_of("n1", both), "ca", True), (files_of("strange/n1", both), "strange/ca", True),
                                         (files_of("strange/n1", both[1:]), "strange/ca", False)]:
            swap(files)
            reload()
            for port in PORTS:
                self.assertTrue(is_served(port, tls("strange/n1", trusts)), port)
                self.assertEqual(is_served(port, tls("n1", trusts)), takes_old, port)

    def test_rsa_and_an_authority_in_between(self):
        swap(files_of("chained"))
        self.assertIn("TLS is required", reload())
        for port in PORTS:
            self.assertTrue(is_served(port, tls("chained")), port)
        self.assertEqual(round(metric("dunlin_certificate_expires_seconds") / 86400), 30, "that in between ends first")

    def test_without_a_signal_and_while_connections_are_silent(self):
        """Two things in one test, because each takes ten seconds."""
        pooled = self.enterContext(connect("redis"))
        silent = [self.enterContext(connect(port)) for port in PORTS]
        for connection in silent:
            connection.sendall(b"\x16")
        since = len(log())
        swap(files_of("renewed"))
        self.assertTrue(all(is_served(port) and is_served(port, tls("n1")) for port in PORTS))
        for connection in silent:
            self.assertEqual(hear(connection), b"")
        self.assertTrue(answers(pooled, "redis"))
        await_log("new connections use the certificate", since)
        await_log("replace the certificate")
        self.expect_shown("renewed")
        self.assertEqual(round(metric("dunlin_certificate_expires_seconds") / 86400), 7)
