#!/usr/bin/python3
"""A list, a hash and a sorted set of 2 million elements stay cheap to use in 256 MiB, also right after a failover or a restart.

Usage: KV_BIN_DIR=build/bin [KV_ELEMENTS=2000000] large_collections_test.py
"""

import json
import os
import re
import sys
import unittest
from collections.abc import Iterator
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import Nodes, eventually

MEMORY_BYTES = 256 << 20
SETTINGS = f"[limits]\nmemory_bytes = {MEMORY_BYTES}"
BATCH = 250
SCATTER = 2_654_435_761  # a prime, so that multiplying by it permutes the ranks
# A command needs a few blocks of each table. Reading one of the collections takes more than 20,000.
MOST_READ_CALLS = 1000


def element(number: int) -> str:
    return f"user:{number:015d}"


def fill(client: redis.Redis, command: str, size: int) -> None:
    """Fills the key of RPUSH, HSET or ZADD. A member's score is its rank, and is unrelated to its name."""
    for first in range(0, size, BATCH):
        numbers = range(first, min(first + BATCH, size))
        if command == "RPUSH":
            client.rpush("list", *map(element, numbers))
        elif command == "HSET":
            client.hset("hash", mapping={element(number): 1 for number in numbers})
        else:
            client.zadd("zset", {element(number): number * SCATTER % size for number in numbers})


def commands(size: int, popped: int) -> Iterator[tuple[str, object]]:
    """Yields commands that take turns on the keys, with their answers. `popped` says how often they have run."""
    member = size // 2 + popped
    yield "LPOP list", element(popped)
    yield "HLEN hash", size
    yield f"ZRANK zset {element(member)}", member * SCATTER % size
    yield "ZRANGE zset 0 9", [element(rank * pow(SCATTER, -1, size) % size) for rank in range(10)]


def number_in(path: Path, name: str) -> int:
    return int(re.findall(rf"{name}:\s*(\d+)", path.read_text())[0])


def peak_bytes(pid: int) -> int:
    return 1024 * number_in(Path(f"/proc/{pid}/status"), "VmHWM")


def read_calls(nodes: Nodes) -> int:
    """Counts the system calls by which the nodes have read, apart from those of compactions."""
    calls = 0
    for process in nodes.processes.values():
        calls += number_in(Path(f"/proc/{process.pid}/io"), "syscr")
        for thread in Path(f"/proc/{process.pid}/task").iterdir():
            try:
                if (thread / "comm").read_text().startswith("rocksdb"):
                    calls -= number_in(thread / "io", "syscr")
            except (FileNotFoundError, ProcessLookupError):
                continue  # The thread has ended.
    return calls


def primary(nodes: Nodes) -> str:
    _, port = nodes.redis(nodes.running()[0]).execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
    return next(node for node in nodes.ids if nodes.ports[node]["redis"] == int(port))


class LargeCollections(unittest.TestCase):
    size = int(os.environ.get("KV_ELEMENTS", "2000000"))
    popped = 0

    def use_in_turn(self, nodes: Nodes) -> None:
        client = nodes.redis(nodes.running()[0], client_name="@quorum")
        client.set("small", 1)  # waits for the election
        for _ in range(5):
            for line, answer in commands(self.size, self.popped):
                before = read_calls(nodes)
                self.assertEqual(client.execute_command(*line.split()), answer, line)
                self.assertLess(read_calls(nodes) - before, MOST_READ_CALLS, line)
            self.popped += 1
        for node in json.loads(nodes.kv("status", "-o", "json", check=False).stdout)["nodes"]:
            if node["id"] in nodes.running():
                self.assertEqual((node["stored_indexes"], node["stored_index_resets"]), (3, 0), node["id"])
                self.assertLessEqual(peak_bytes(nodes.processes[node["id"]].pid), MEMORY_BYTES, node["id"])

    def test_commands_read_little_and_memory_stays_within_the_budget(self) -> None:
        with Nodes(3, SETTINGS) as nodes:
            for command in ("RPUSH", "HSET", "ZADD"):
                fill(nodes.redis("n1", client_name="@quorum"), command, self.size)
            eventually(lambda: nodes.kv("converged", check=False).returncode == 0, "equal replicas", seconds=600, pause=1)
            old = primary(nodes)
            self.assertLessEqual(peak_bytes(nodes.processes[old].pid), MEMORY_BYTES)
            nodes.kill(old)
            self.use_in_turn(nodes)

            nodes.kill(*nodes.running())
            nodes.start(*nodes.ids)
            nodes.settle()
            self.use_in_turn(nodes)


if __name__ == "__main__":
    unittest.main()
