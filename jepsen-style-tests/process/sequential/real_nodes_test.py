"""One sequential client must get the answers of one plain server, through every interface of real nodes.

KV_INTERFACES selects interfaces, KV_SEED other operations, and KV_ROUNDS how often each client visits every bucket.
"""

import json
import os
import subprocess
import tempfile
import unittest
import zlib
from pathlib import Path

import grpc

from clients.drivers import INSTALLERS, Driver, Failed, run
from clients.network import background
from harness.nodes import program
from sequential.distant_nodes import DistantNodes
from sequential.grpc_driver import GrpcDriver, compile_messages
from sequential.http_driver import HttpDriver

INTERFACES = os.environ.get("KV_INTERFACES", "grpc,http,cpp,python" + ("" if "KV_NO_NODEJS" in os.environ else ",node")).split(",")
SEED = int(os.environ.get("KV_SEED", 1))
ROUNDS = os.environ.get("KV_ROUNDS", "2")
CLIENT = program("kv_e2e_sequential_client")


def run_client(drivers, seed, prefix, mode):
    """Carries each operation of the client to the driver of its node. Returns the client's exit code and report."""
    command = [CLIENT, str(seed), ROUNDS, str(len(drivers)), prefix, mode]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as client:
        session = ""
        for step in map(json.loads, client.stdout):
            request = step["request"] | ({"session": session} if step["in_session"] else {})
            try:
                answer = {"ok": drivers[step["node"]].call(timeout_ms=30_000, **request)}
                session = answer["ok"].get("session") or session
            except Failed as failed:
                answer = {"error": failed.error}
            print(json.dumps(answer), file=client.stdin, flush=True)
        report = client.stderr.read()
    return client.returncode, report


class SequentialClient(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.commands = {name: background(INSTALLERS[name], folder / name) for name in INTERFACES if name in INSTALLERS}
        cls.messages = compile_messages(folder)
        cls.nodes = cls.enterClassContext(DistantNodes())
        for name, policy, ttl_ms, *separator in map(str.split, run(CLIENT, "buckets").splitlines()):
            ttl = ["--ttl", f"{ttl_ms}ms"] if int(ttl_ms) else []
            groups = ["--separator", *separator] if separator else []
            merge = ["--merge", Path(__file__).with_name("letters.lua")] if policy == "custom" else []
            cls.nodes.kv("bucket", "create", name, "--policy", policy, *ttl, *merge, *groups)
        cls.nodes.kv("converged", "--wait")
        cls.drivers = {name: [cls.connect(name, node) for node in cls.nodes.ids] for name in INTERFACES}

    @classmethod
    def connect(cls, interface, node):
        if interface == "http":
            return HttpDriver(cls.nodes.address(node, "http"))
        if interface == "grpc":
            channel = grpc.insecure_channel(cls.nodes.address(node), [("grpc.enable_http_proxy", 0)])
            return GrpcDriver(cls.enterClassContext(channel), cls.messages)
        driver = Driver(interface, cls.commands[interface].result())
        cls.addClassCleanup(driver.kill)
        driver.connect(endpoints=[cls.nodes.address(node)])
        return driver

    def check(self, mode):
        """The clients mostly wait, so those of all interfaces run at once, each with its own keys."""
        runs = {}
        for name, drivers in self.drivers.items():
            prefix = f"{name}-{mode}-"
            runs[name] = background(run_client, drivers, zlib.crc32(f"{prefix}{SEED}".encode()), prefix, mode)
        for name, running in runs.items():
            with self.subTest(name):
                code, report = running.result()
                self.assertEqual(code, 0, report)
                print(f"{name}, {mode}: {report}", end="")

    def test_at_quorum_and_all(self):
        self.check("quorum")

    def test_in_a_session_at_one(self):
        self.check("session")


if __name__ == "__main__":
    unittest.main()
