"""redis-py, redis-cli and gRPC for Python, by name and by address, at a node that requires TLS."""
import os
import subprocess
import unittest
from pathlib import Path

import grpc
import redis
from kv.v1 import kv_pb2

from under_test import PATIENCE, number, require

HOSTS = ["localhost", "127.0.0.1"]
LARGE = os.urandom(3_000_000)


def redis_at(host, **more):
    return redis.Redis(host, number("redis"), ssl=True, ssl_ca_certs="ca.crt", ssl_check_hostname=True, socket_timeout=PATIENCE, **more)


def channel_to(host, files=("ca.crt",)):
    credentials = grpc.ssl_channel_credentials(*(Path(file).read_bytes() for file in files))
    return grpc.secure_channel(f"{host}:{number('client')}", credentials, [("grpc.enable_http_proxy", 0)])


def put_and_get(channel, value):
    """Through all nodes."""
    def call(method, request):
        return channel.unary_unary("/kv.v1.KeyValue/" + method)(request.SerializeToString(), timeout=PATIENCE)

    call("Put", kv_pb2.PutRequest(key=b"python", value=value, level="LEVEL_ALL"))
    return kv_pb2.GetResponse.FromString(call("Get", kv_pb2.GetRequest(key=b"python", level="LEVEL_ALL"))).values[0]


class Clients(unittest.TestCase):
    def setUp(self):
        require("everything")

    def tearDown(self):
        require("nothing")

    def test_redis_py(self):
        for host in HOSTS:
            client = redis_at(host)
            client.set(host, LARGE)
            many = client.pipeline(transaction=False)
            for _ in range(5):  # more than a socket takes at once
                many.get(host).echo("between")
            self.assertTrue(many.execute() == [LARGE, b"between"] * 5)

    def test_redis_py_hears_what_is_published(self):
        listener = redis_at("localhost").pubsub()
        listener.subscribe("news")
        messages = listener.listen()
        self.assertEqual(next(messages)["type"], "subscribe")
        redis_at("localhost").publish("news", "sealed")
        self.assertEqual(next(messages)["data"], b"sealed")

    def test_redis_cli(self):
        def cli(*arguments):
            return subprocess.run(["redis-cli", "-p", str(number("redis")), *arguments], capture_output=True, text=True).stdout

        for count, host in enumerate(HOSTS, 1):
            self.assertEqual(cli("-h", host, "--tls", "--cacert", "ca.crt", "INCR", "cli"), f"{count}\n")
        self.assertIn("redis-cli --tls", cli("INCR", "cli"))

    def test_grpc(self):
        for host in HOSTS:
            with channel_to(host) as channel:
                self.assertTrue(put_and_get(channel, LARGE) == LARGE)
        with channel_to("localhost", ["ca.crt", "n1.key", "n1.crt"]) as channel:
            self.assertEqual(put_and_get(channel, b"small"), b"small")
