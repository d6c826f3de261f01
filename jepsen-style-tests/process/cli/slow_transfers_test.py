#!/usr/bin/python3
"""The C++ library moves the largest values over a slow link. Usage: KV_BIN_DIR=build/bin slow_transfers_test.py"""

import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from clients.drivers import Driver
from clients.network import Connection, Relay, streamed_operations
from harness.nodes import Nodes, eventually, program

VALUE = "v" * (4 << 20)
BYTES_PER_SECOND = 750_000
PREAMBLE_BYTES = 50_000  # They pass at once, and the link's time counts from there.
TIMEOUT_MS = 10_000  # The transfer takes more than half of it.


class SlowRelay(Relay):
    """Also replaces the node's address in its answers, so that a client finds no faster way."""

    def __init__(self, target: int) -> None:
        self.start, self.carried = 0.0, 0
        super().__init__(target)

    def forwards(self, connection: Connection, data: bytes, is_answer: bool) -> bool:
        if self.carried < PREAMBLE_BYTES:
            self.start = time.monotonic()
        self.carried += len(data)
        time.sleep(max(0, self.start + (self.carried - PREAMBLE_BYTES) / BYTES_PER_SECOND - time.monotonic()))
        if is_answer:
            connection.client.sendall(data.replace(f"127.0.0.1:{self.target[1]}".encode(), self.address.encode()))
        return not is_answer


class SlowTransfers(unittest.TestCase):
    def client(self, nodes: Nodes, **options: bool) -> tuple[Driver, SlowRelay]:
        relay = self.enterContext(closing(SlowRelay(nodes.ports["n1"]["client"])))
        driver = Driver("cpp", [program("kv_e2e_client_driver")])
        self.enterContext(driver.process)
        driver.connect(endpoints=[relay.address], **options)
        if not options.get("unary_only"):
            before = streamed_operations(nodes, "n1")
            eventually(lambda: driver.get(key="small") and streamed_operations(nodes, "n1") > before, "a shared stream")
        return driver, relay

    def transfer(self, operation: str, key: str, driver: Driver, relay: SlowRelay) -> None:
        if operation == "put":
            driver.put(key=key, value=VALUE, timeout_ms=TIMEOUT_MS)
        else:
            self.assertTrue(driver.get(key="large", timeout_ms=TIMEOUT_MS)["values"] == [VALUE])
        self.assertEqual(relay.carried // len(VALUE), 1)

    def test_a_value_crosses_the_link_once(self) -> None:
        nodes = self.enterContext(Nodes(1, "partitions = 4"))
        nodes.kv("put", "large", "-", text=VALUE)
        kinds = {"create": {}, "connect": {"discover": True}, "unary": {"discover": True, "unary_only": True}}
        clients = {(operation, kind): self.client(nodes, **kinds[kind]) for kind in kinds for operation in ("put", "get")}
        with ThreadPoolExecutor(len(clients)) as pool:
            for case, result in {case: pool.submit(self.transfer, *case, *client) for case, client in clients.items()}.items():
                with self.subTest(case):
                    result.result()
        self.assertEqual([kind for kind in kinds if nodes.kv("get", kind).stdout != VALUE], [])


if __name__ == "__main__":
    unittest.main()
