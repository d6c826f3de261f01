#!/usr/bin/python3
"""Compares one writer's numbers with a real redis-server. Usage: KV_BIN_DIR=build/bin redis_numbers_test.py"""

import random
import subprocess
import sys
import unittest
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PATIENCE, Nodes, eventually

KEYS = 40
SPECIAL = "0 1.0 1.50 007 +3 .5 5. 0x10 1e3 1e17 9007199254740993 9e18 -9e18 9.9e29 1e30 -1e30 1e-17 1e-20 1e-36 1e-40 1e300".split()
WRITES = [
    *["INCRBYFLOAT n{key} {number}", "HINCRBYFLOAT h {key} {number}", "ZINCRBY z {number} {key}"] * 5,
    *["INCRBY n{key} {integer}", "HINCRBY h {key} {integer}", "ZADD z INCR {number} {key}", "ZADD z GT INCR {number} {key}"],
    *["SET n{key} {number}", "HSET h {key} {number}", "ZADD z {number} {key}", "ZADD z GT CH {number} {key}", "ZADD z LT CH {number} {key}"],
    *["DEL n{key}", "HDEL h {key}", "ZREM z {key}", "APPEND n{key} 1"],
]


def any_number(rng: random.Random) -> str:
    plain = [str(rng.randint(-9, 9) / 2), str(rng.randint(-9, 9)), f"{rng.uniform(-5000, 5000):.2f}"]
    return rng.choice([*plain, repr(rng.uniform(-1, 1) * 10 ** rng.randint(-22, 22)), rng.choice(SPECIAL)])


def reads_of(key: int) -> list[str]:
    return [f"GET n{key}", f"HGET h {key}", f"ZSCORE z {key}", f"ZRANK z {key}"]


def replies_of(client: redis.Redis, lines: list[str]) -> list[object]:
    """Scores are compared as doubles, since Redis before 7.2 prints them with more digits. All else is compared as text."""
    client.response_callbacks.clear()
    pipeline = client.pipeline(transaction=False)
    for line in lines:
        pipeline.execute_command(*line.split())
    replies = pipeline.execute(raise_on_error=False)
    return [float(reply) if line[0] == "Z" and isinstance(reply, str) else str(reply) for line, reply in zip(lines, replies, strict=True)]


class OneWriter(unittest.TestCase):
    def setUp(self) -> None:
        self.nodes = self.enterContext(Nodes(1, "replicas = 1"))
        path = self.nodes.folder / "redis.sock"
        command = ["redis-server", "--port", "0", "--unixsocket", str(path), "--save", "", "--dir", str(path.parent)]
        self.addCleanup(self.enterContext(subprocess.Popen(command, stdout=subprocess.DEVNULL)).kill)
        eventually(path.exists, "redis-server")
        self.real = redis.Redis(unix_socket_path=str(path), decode_responses=True, socket_timeout=PATIENCE)

    def compare(self, nodes: Nodes, lines: list[str]) -> None:
        ours, real = replies_of(nodes.redis("n1"), lines), replies_of(self.real, lines)
        for at in range(len(lines)):
            self.assertEqual(ours[at], real[at], lines[max(at - 10, 0) : at + 1])

    def test_replies_and_backups_have_the_rounding_of_redis(self) -> None:
        rng = random.Random(1)
        for key in range(KEYS):
            lines = []
            for _ in range(150):
                lines += [rng.choice(WRITES).format(key=key, number=any_number(rng), integer=rng.randint(-3, 3)), *reads_of(key)]
            self.compare(self.nodes, lines)

        backup = self.nodes.folder / "backups"
        self.nodes.kv("backup", backup)
        restored = self.enterContext(Nodes(1, "replicas = 1"))
        restored.kv("restore", backup)
        self.compare(restored, [line for key in range(KEYS) for line in reads_of(key)])


if __name__ == "__main__":
    unittest.main()
