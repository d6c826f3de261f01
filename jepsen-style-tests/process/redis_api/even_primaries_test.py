#!/usr/bin/python3
"""Primaries return to restarted nodes, unnoticed by clients. Usage: KV_BIN_DIR=build/bin even_primaries_test.py"""

import json
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import Nodes, eventually

KEYS = 100


def primaries(nodes: Nodes) -> list[int]:
    return sorted(node.get("redis_homes", 0) for node in json.loads(nodes.kv("status", "-o", "json").stdout)["nodes"])


class EvenPrimaries(unittest.TestCase):
    def count(self, client: redis.Redis, prefix: str, is_over: Event) -> None:
        """Increments and reads counters in pipelines, and expects what a single server would answer."""
        client.execute_command("CLIENT MODE STANDALONE")
        value = 0
        while value == 0 or not is_over.wait(0.01):
            pipeline = client.pipeline(transaction=False)
            for key in (f"{prefix}:{number}" for number in range(KEYS)):
                pipeline.incr(key).incr(key).get(key)
            value += 2
            self.assertEqual(pipeline.execute(), [value - 1, value, str(value)] * KEYS)

    def test_a_restarted_node_gets_its_share_back_under_load(self) -> None:
        for mode in ("standalone", "replicated", "cluster"):
            with self.subTest(mode):
                self.restart_under_load(mode)

    def restart_under_load(self, mode: str) -> None:
        with Nodes(3, f'partitions = 8\n[server]\nshards = 2\nredis_mode = "{mode}"') as nodes, ThreadPoolExecutor(6) as pool:
            nodes.kv("bucket", "create", "redis0", "--policy", "redis", "--slots")
            nodes.kv("bucket", "create", "redis1", "--policy", "redis", "--sharded")
            nodes.stop("n1")
            is_over = Event()
            callers = []

            def call_at(node: str) -> None:
                for db, level in enumerate(["quorum", "one"]):
                    callers.append(pool.submit(self.count, nodes.redis(node, db=db, client_name=f"@{level}"), node, is_over))

            try:
                call_at("n2")
                call_at("n3")
                eventually(lambda: sum(primaries(nodes)) == 8, "two nodes to lead all partitions", pause=0.5)
                nodes.start("n1")
                call_at("n1")
                eventually(lambda: primaries(nodes) == [2, 3, 3], "the primaries to return", pause=0.5)
            finally:
                is_over.set()
            for caller in callers:
                caller.result()


if __name__ == "__main__":
    unittest.main()
