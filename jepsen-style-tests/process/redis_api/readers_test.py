#!/usr/bin/python3
"""kv and the HTTP API show of Redis keys what commands show. Usage: KV_BIN_DIR=build/bin readers_test.py"""

import json
import sys
import time
import unittest
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PORTS, Nodes, eventually

SMALL = "partitions = 4"
LARGE = 12_000  # fields, more than a page holds
VISIBLE = ["fields", "large", "text"]


def fetch(address, path):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{address}{path}") as page:
        return json.load(page)


class Readers(unittest.TestCase):
    """n3 is down, so expired keys stay stored."""

    def setUp(self):
        self.nodes, self.http = Nodes(3, SMALL), f"127.0.0.1:{next(PORTS)}"
        self.nodes.flags["n1"] += ["--http-address", self.http]
        self.enterContext(self.nodes)
        self.redis = self.nodes.redis("n1")
        self.redis.sadd("flushed", *range(LARGE))
        self.nodes.stop("n3")
        self.redis.flushdb()
        self.redis.sadd("deleted", *range(LARGE))
        self.redis.delete("deleted")
        self.redis.set("text", "." * 5000, ex=3600)
        self.redis.setrange("text", 2, "xy")
        self.redis.hset("fields", mapping={"stays": 1, "goes": 2})
        self.redis.hset("gone:fields", "goes", 1)
        self.redis.expire("gone:fields", 3600)
        for key in "fields", "gone:fields":
            self.redis.execute_command("HPEXPIRE", key, 50, "FIELDS", 1, "goes")
        self.redis.set("gone:text", 1, px=50)
        for key in "large", "gone:large":
            self.redis.hset(key, mapping=dict.fromkeys(range(LARGE), 1))
        self.redis.pexpire("gone:large", 50)
        self.redis.wait(1, 0)
        eventually(lambda: sorted(self.redis.keys()) == VISIBLE, "the keys to expire")

    def kv(self, *arguments, **options):
        return self.nodes.kv("--bucket", "redis0", *arguments, **options)

    def http_keys(self):
        keys, query = set(), ""
        while True:
            page = fetch(self.http, f"/v1/buckets/redis0/keys?limit=1000{query}")
            keys |= {entry["key"] for entry in page["entries"]}
            if "cursor" not in page:
                return sorted(keys)
            query = f"&cursor={page['cursor']}"

    def test_readers_agree_with_commands(self):
        for level in "one", "quorum":
            with self.subTest("scan", level=level):
                self.assertEqual(self.kv("scan", "--keys", "--level", level).stdout.split(), VISIBLE)
        with self.subTest("scan with a limit"):
            self.assertEqual(json.loads(self.kv("scan", "--start", "gone", "--limit", 1, "-o", "json").stdout)["key"], "large")
        with self.subTest("count"):
            self.assertEqual(int(self.kv("count").stdout), self.redis.dbsize())
        with self.subTest("get"):
            self.assertEqual(self.kv("get", "text").stdout.strip(), self.redis.get("text"))
            self.assertEqual(self.kv("get", "gone:text", check=False).returncode, 1)
        with self.subTest("map get"):
            fields = self.kv("map", "get", "fields").stdout
            self.assertEqual(("stays" in fields, "goes" in fields), (True, False))
        with self.subTest("export"):
            keys = [json.loads(line)["key"] for line in self.kv("export", "--format", "json").stdout.splitlines()]
            self.assertEqual({key: keys.count(key) for key in set(keys)}, {"fields": 1, "large": LARGE, "text": 1})
        with self.subTest("HTTP"):
            self.assertEqual(self.http_keys(), VISIBLE)

    def test_deletes_reach_expired_keys(self):
        for expected in 3, 0:
            self.assertEqual(json.loads(self.kv("del", "--prefix", "gone:", "-o", "json").stdout), {"deleted": expected})
        self.redis.pexpire("text", 50)
        eventually(lambda: not self.redis.exists("text"), "the key to expire")
        self.assertEqual(json.loads(self.nodes.kv("bucket", "drop", "redis0", "-o", "json").stdout)["keys_deleted"], 3)


class Renewal(unittest.TestCase):
    def test_a_backup_has_a_key_whose_renewal_one_replica_missed(self):
        with Nodes(3, SMALL) as nodes, Nodes(1, SMALL) as target:
            client = nodes.redis("n1")
            client.set("session", "ada", ex=10)
            expired_at = time.monotonic() + 10
            client.wait(2, 0)
            nodes.stop("n3")
            self.assertTrue(client.expire("session", 3600))
            client.wait(1, 0)
            nodes.stop("n1")
            time.sleep(max(0, expired_at - time.monotonic()))
            nodes.start("n3")
            target.kv("restore", nodes.kv("backup", nodes.folder / "backups", "--level", "quorum", at="n3").stdout.strip())
            self.assertEqual(target.redis("n1").get("session"), "ada")
            self.assertGreater(target.redis("n1").ttl("session"), 3000)


if __name__ == "__main__":
    unittest.main()
