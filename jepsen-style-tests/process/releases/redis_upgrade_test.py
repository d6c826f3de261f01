#!/usr/bin/python3
"""Redis keys of version 0.3.0 or 0.4.0 keep their values and TTLs in the latest disk format, in place and through backups.

Usage: KV_BIN_DIR=build/bin KV_RELEASE_DIR=$(scripts/released --find 3ebd383) redis_upgrade_test.py
"""

import json
import os
import subprocess
import sys
import unittest
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import LATEST_FORMAT, Nodes, eventually

RELEASE = Path(os.environ["KV_RELEASE_DIR"])
RELEASED_FORMAT = {"0.3.0": 2, "0.4.0": 3}[subprocess.check_output([RELEASE / "kvnode", "--version"], text=True).split()[1]]
# For each key: how the release creates it, a later write that leaves its TTL alone, and how it is read.
KEYS = {
    "set-ex": ("SET K a EX 3600", "APPEND K b", "GET K"),
    "expire": ("SET K a; EXPIRE K 3700", "SET K b KEEPTTL", "GET K"),
    "prolonged": ("SET K a EX 3600; EXPIRE K 7200", "SETRANGE K 1 b", "GET K"),
    "shortened": ("SET K a EX 7200; EXPIRE K 3600", "APPEND K b", "GET K"),
    "persisted": ("SET K a EX 3600; PERSIST K", "APPEND K b", "GET K"),
    "overwritten": ("SET K a; EXPIRE K 3600; SET K b", "APPEND K c", "GET K"),
    "counter": ("INCR K; EXPIRE K 3800", "INCR K", "GET K"),
    "number": ("SET K 10 EX 3900; INCR K", "INCRBYFLOAT K 0.25", "GET K"),
    "hash": ("HSET K a 1; EXPIRE K 4000", "HINCRBYFLOAT K a 0.5", "HGETALL K"),
    "list": ("RPUSH K a b; EXPIRE K 4100", "LPUSH K c", "LRANGE K 0 -1"),
    "scores": ("ZADD K 1.5 a; ZINCRBY K 2 a; EXPIRE K 4200", "ZINCRBY K 0.25 a", "ZSCORE K a"),
}


def run(client: redis.Redis, key: str, lines: str) -> list[object]:
    return [client.execute_command(*(key if word == "K" else word for word in line.split())) for line in lines.split(";")]


def contents(client: redis.Redis) -> dict[str, list[object]]:
    """Returns the value and the deadline of each key."""
    return {key: run(client, key, f"{read}; PEXPIRETIME K") for key, (_, _, read) in KEYS.items()}


class ReleasedNodes(Nodes):
    """Nodes that run the release until they are replaced."""

    def __init__(self, count: int = 1) -> None:
        super().__init__(count, f"replicas = {min(count, 3)}")
        for node in self.ids:
            self.launchers[node] = ["sh", "-c", 'shift; exec "$0" "$@"', str(RELEASE / "kvnode")]
        self.format = RELEASED_FORMAT

    def has_voted(self, node: str) -> bool:
        return bool(json.loads(self.kv("cluster", "status", "-o", "json", at=node).stdout)["voted_format"] == self.format)

    def replace(self, node: str) -> None:
        self.stop(node)
        self.launchers[node] = []
        self.start(node)

    def upgrade(self) -> None:
        """Replaces the remaining nodes of the release, and votes on the disk format."""
        for node in self.ids:
            if self.launchers[node]:
                self.replace(node)
        self.format = LATEST_FORMAT
        self.kv("cluster", "upgrade")
        eventually(lambda: all(map(self.has_voted, self.ids)), "the vote on the disk format")

    def back_up_with_release(self, name: str) -> Path:
        folder = Path(self.folder, name)
        subprocess.run([RELEASE / "kv", "backup", folder], env=os.environ | {"KV_ENDPOINTS": self.address("n1")}, check=True)
        return folder


class RedisUpgrade(unittest.TestCase):
    def restored(self, backup: Path) -> dict[str, list[object]]:
        with Nodes(1, "replicas = 1") as nodes:
            nodes.kv("restore", backup)
            return contents(nodes.redis("n1"))

    def test_values_and_deadlines_stay(self) -> None:
        node = self.enterContext(ReleasedNodes())
        client = node.redis("n1")
        for key, (create, _, _) in KEYS.items():
            run(client, key, create)
        before = contents(client)
        self.assertEqual([key for key in KEYS if before[key][1] == -1], ["persisted", "overwritten"])
        self.assertEqual(self.restored(node.back_up_with_release("before")), before)

        node.upgrade()
        client = node.redis("n1")
        self.assertEqual(contents(client), before)
        for key, (_, change, _) in KEYS.items():
            run(client, key, change)
        after = contents(client)
        self.assertEqual({key: after[key][1] for key in KEYS}, {key: before[key][1] for key in KEYS})
        self.assertEqual([after[key][0] for key in ("number", "hash", "list", "scores")], ["11.25", {"a": "1.5"}, ["c", "a", "b"], 3.75])
        self.assertEqual(self.restored(node.back_up_with_release("after")), after)

        for key in KEYS:
            client.persist(key)
        self.assertEqual(contents(client), {key: [after[key][0], -1] for key in KEYS})

    def test_keys_expire_and_leave_the_disk(self) -> None:
        node = self.enterContext(ReleasedNodes())
        creations = ["SET K a EX 5", "SET K a; EXPIRE K 5", "INCR K; EXPIRE K 5", "HSET K a 1; EXPIRE K 5"]
        for key in creations:
            run(node.redis("n1"), key, key)
        node.upgrade()
        eventually(lambda: node.redis("n1").exists(*creations) == 0, "the keys to expire")
        eventually(lambda: json.loads(node.kv("status", "-o", "json").stdout)["nodes"][0]["keys"] == 0, "garbage collection")

    def test_a_sharded_database_works_during_a_rolling_upgrade(self) -> None:
        nodes = self.enterContext(ReleasedNodes(4))
        nodes.kv("bucket", "create", "redis0", "--policy", "redis", "--sharded")
        tags = [f"{{{number}}}" for number in range(12)]
        turn = 0
        for change in (lambda: None, lambda: nodes.replace("n1"), lambda: nodes.replace("n2"), nodes.upgrade):
            change()
            for node in nodes.ids:
                nodes.settle()
                client, turn = nodes.redis(node), turn + 1
                for tag in tags:
                    a, b = tag + "a", tag + "b"
                    self.assertEqual(client.incr(tag), turn)
                    self.assertEqual(client.pipeline().mset({a: turn, b: 0}).rename(a, b).execute(), [True, True])
                    self.assertEqual(client.mget(a, b), [None, str(turn)])
                    self.assertEqual(client.evalsha(client.script_load("return redis.call('DEL', KEYS[1])"), 1, b), 1)
                self.assertEqual((client.mget(tags), client.dbsize()), ([str(turn)] * len(tags), len(tags)))


if __name__ == "__main__":
    unittest.main()
