"""Whom each of the four ports serves."""
import itertools
import json
import ssl
import unittest
from urllib.error import HTTPError

from under_test import PORTS, TALK, answers, await_log, connect, eventually, hear, is_served, log, metric, page, require, tls

OF_CLIENTS = ["client", "redis", "metrics"]


def served(**how):
    return [port for port in PORTS if is_served(port, tls(**how))]


class Ports(unittest.TestCase):
    def tearDown(self):
        require("nothing")

    def test_all_take_plain_and_tls(self):
        self.assertEqual(list(filter(is_served, PORTS)), PORTS)
        self.assertEqual(served(shows="n1"), PORTS)

    def test_all_take_both_versions_and_resume_no_session(self):
        for port, version in itertools.product(PORTS, [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3]):
            context = tls(shows="n1")
            context.maximum_version = version
            with self.subTest(port=port, version=version), connect(port, context) as first:
                self.assertTrue(answers(first, port))
                with connect(port, context, first.session) as second:
                    self.assertFalse(second.session_reused)

    def test_the_peer_port_takes_only_the_certificate_of_a_node(self):
        self.assertEqual(served(), OF_CLIENTS)
        self.assertEqual(served(shows="ada"), OF_CLIENTS)
        await_log("from 127.0.0.1 at the peer port: its certificate is not that of a node")

    def test_none_takes_a_certificate_of_a_strange_authority(self):
        for _ in range(3):
            self.assertEqual(served(shows="strange/n1"), [])
        for port in PORTS:
            said = await_log(f"from 127.0.0.1 at the {port} port: its certificate is not valid")
            self.assertEqual(log().count(said), 1)

    def test_the_log_names_who_trusts_a_strange_authority(self):
        self.assertEqual(served(shows="n1", trusts="strange/ca"), [])
        for port in PORTS:
            await_log(f"from 127.0.0.1 at the {port} port: .* not trust the CA")

    def test_a_plain_greeting_of_a_node_may_begin_as_tls_does(self):
        with connect("peer") as connection:
            connection.sendall(b"\x16\0\0\x80\x0a\x14\x12\x12" + b"n" * 0x12)
            self.assertIn(TALK["peer"][1], hear(connection, TALK["peer"][1]))

    def test_what_is_not_sealed_ends_the_connection(self):
        for port in PORTS:
            with connect(port, tls(shows="n1")) as connection:
                super(ssl.SSLSocket, connection).sendall(TALK[port][0])
                self.assertNotIn(TALK[port][1], hear(connection))

    def test_plain_connections_end_when_tls_becomes_required(self):
        plain = {port: self.enterContext(connect(port)) for port in PORTS}
        sealed = {port: self.enterContext(connect(port, tls(shows="n1"))) for port in PORTS}

        def await_plain(*counts):
            eventually(lambda: tuple(metric(f'dunlin_connections{{port="{port}",tls="false"}}') for port in PORTS) == counts, counts)

        self.assertTrue(all(answers(plain[port], port) for port in PORTS))
        await_plain(1, 1, 1, 1)
        self.assertEqual(metric('dunlin_connections{port="redis",tls="true"}'), 1)
        require("nodes")
        await_plain(1, 0, 1, 1)
        self.assertEqual(list(filter(is_served, PORTS)), OF_CLIENTS)
        require("everything")
        await_plain(0, 0, 0, 0)
        self.assertEqual(list(filter(is_served, PORTS)), [])
        for port in PORTS:
            hear(plain[port])
            self.assertTrue(answers(sealed[port], port), port)

    def test_who_is_refused_learns_why_and_nothing_else(self):
        require("everything")
        for port in ["peer", "redis", "metrics"]:
            with connect(port) as connection:
                connection.sendall(TALK[port][0])
                said = hear(connection)
            self.assertIn(b"requires TLS", said)
            self.assertNotIn(b"n1", said)
        with connect("peer") as connection:
            self.assertFalse(answers(connection, "client"), "nor by gRPC")

    def test_a_mistake_in_the_file_changes_nothing(self):
        require("everything")
        self.assertIn("stays as it was", require("all"))
        self.assertFalse(is_served("redis"))

    def test_the_page_shows_the_other_nodes(self):
        eventually(lambda: [node["state"] for node in json.loads(page("/status.json"))["nodes"]] == ["up"] * 3, "three nodes")

    def test_the_page_is_served_under_the_names_in_the_certificate(self):
        self.assertIn("<html", page("/", headers={"Host": "n1.example.test:7401"}))
        for other in ["n2.example.test", ".example.test", "node"]:
            with self.assertRaises(HTTPError) as refused:
                page("/", headers={"Host": other})
            self.assertEqual(refused.exception.code, 403)
