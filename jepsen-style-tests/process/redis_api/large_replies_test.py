#!/usr/bin/python3
"""Many clients ask at once for far more than a node's memory budget. Usage: KV_BIN_DIR=build/bin large_replies_test.py"""

import re
import selectors
import socket
import sys
import unittest
from pathlib import Path

import grpc

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PATIENCE, Nodes

MEGABYTE = "x" * 1_000_000
BUDGET_MIB = 384


class LargeReplies(unittest.TestCase):
    def read_at_once(self, port, clients, command, size):
        waiting = self.enterContext(selectors.DefaultSelector())
        lacking = {self.enterContext(socket.create_connection(("127.0.0.1", port))): size for _ in range(clients)}
        for client in lacking:
            waiting.register(client, selectors.EVENT_READ)
            client.sendall(command + b"\r\n")
        buffer = bytearray(1 << 20)
        while any(lacking.values()):
            ready = waiting.select(PATIENCE)
            self.assertTrue(ready, "no reply")
            for key, _ in ready:
                count = key.fileobj.recv_into(buffer)
                self.assertGreater(count, 0, "a client was disconnected")
                self.assertNotEqual(buffer[:1], b"-", buffer[:200])
                lacking[key.fileobj] -= count

    def test_all_are_answered_within_the_budget(self):
        nodes = self.enterContext(Nodes(2, f'partitions = 4\n[limits]\nmemory_bytes = "{BUDGET_MIB}MiB"'))
        for _ in range(6):
            nodes.redis("n1").rpush("list", MEGABYTE)
        size = len("*6\r\n" + 6 * f"$1000000\r\n{MEGABYTE}\r\n")
        for node in nodes.ids:  # one is the primary
            for command in b"LRANGE list 0 -1", b"EVAL \"return redis.call('LRANGE', KEYS[1], 0, -1)\" 1 list":
                self.read_at_once(nodes.ports[node]["redis"], 80, command, size)
        self.check_peaks(nodes)

    def test_gets_of_a_large_value_take_turns(self):
        nodes = self.enterContext(Nodes(4, f'partitions = 4\n[limits]\nmemory_bytes = "{BUDGET_MIB}MiB"'))
        value = 3 * MEGABYTE
        nodes.kv("put", "k", "-", "--level", "all", text=value)
        request = b"\x12\x01k"  # a GetRequest for that key
        for node in nodes.ids:  # one has no replica
            with grpc.insecure_channel(f"127.0.0.1:{nodes.ports[node]['client']}", [("grpc.enable_http_proxy", 0)]) as channel:
                get = channel.unary_unary("/kv.v1.KeyValue/Get", response_deserializer=len)
                for call in [get.future(request, timeout=PATIENCE - 5) for _ in range(100)]:
                    self.assertGreater(call.result(), len(value))
        self.check_peaks(nodes)

    def check_peaks(self, nodes):
        for process in nodes.processes.values():
            peak_kib = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text())[1]
            self.assertLess(int(peak_kib) >> 10, BUDGET_MIB)


if __name__ == "__main__":
    unittest.main()
