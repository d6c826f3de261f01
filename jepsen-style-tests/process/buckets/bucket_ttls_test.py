#!/usr/bin/python3
"""TTLs with merge functions and in maps. Usage: KV_BIN_DIR=build/bin bucket_ttls_test.py"""

import json
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PATIENCE, Nodes, eventually
from manuals.pages_test import SOURCE

SMALL = "partitions = 4"
HOUR_MS = 3_600_000


class Case(unittest.TestCase):
    COUNT = 1

    def setUp(self):
        self.nodes = self.enterContext(Nodes(self.COUNT, SMALL))

    def kv(self, line, *more, **how):
        return self.nodes.kv("--bucket", "b", "--timeout", f"{PATIENCE}s", *line.split(), *more, **how)

    def restore_elsewhere(self):
        before = self.nodes.kv("export", "--all").stdout
        backup = self.nodes.kv("backup", self.nodes.folder / "backups").stdout.strip()
        self.nodes = self.enterContext(Nodes(1, SMALL))
        self.nodes.kv("restore", backup)
        self.assertEqual(self.nodes.kv("export", "--all").stdout, before)


class Merged(Case):
    COUNT = 3

    def create(self, *flags):
        self.kv("bucket create b --policy custom --merge", SOURCE / "client/examples/cart.lua", *flags)

    def shown(self, key):
        """The items and the hours left, on which gets and scans agree."""
        ttl = json.loads(self.kv(f"ttl {key} -o json").stdout)
        scanned = json.loads(self.kv(f"export --format json --prefix {key}").stdout)
        self.assertEqual((scanned["value"], scanned.get("expires_ms")), (self.kv(f"get {key}").stdout, ttl["expires_ms"]))
        return "".join(json.loads(scanned["value"])), ttl["ttl_ms"] and round(ttl["ttl_ms"] / HOUR_MS)

    def test_each_put_sets_the_ttl_of_the_whole_value(self):
        self.create("--ttl", "2h")
        self.kv('put k {"a":1}')
        self.assertEqual(self.shown("k"), ("a", 2))
        self.kv('put k {"b":1} --ttl 5h')
        self.assertEqual(self.shown("k"), ("ab", 5))
        self.kv('put k {"c":1} --ttl 1ms')
        eventually(lambda: self.kv("get k", check=False).returncode == 1, "the cart to expire")
        self.kv('put k {"d":1}')
        self.restore_elsewhere()
        self.assertEqual(self.shown("k"), ("d", 2))

    def test_concurrent_values_expire_one_by_one(self):
        self.create()
        for key, ttls in {"up": ("1h", "3h"), "down": ("3h", "1h"), "never": ("1h", None), "part": ("1h", "1ms")}.items():
            self.kv(f"put {key} {{}}")
            token = self.kv(f"get {key} --token-only").stdout.strip()
            for item, ttl in zip("ab", ttls):
                self.kv(f'put {key} {{"{item}":1}} --token={token}', *(["--ttl", ttl] if ttl else []))
        eventually(lambda: self.kv("get part").stdout == '{"a":1}', "one of the values to expire")
        expected = {"up": ("ab", 3), "down": ("ab", 3), "never": ("ab", None), "part": ("a", 1)}
        self.assertEqual({key: self.shown(key) for key in expected}, expected)
        self.restore_elsewhere()


class Maps(Case):
    COUNT_ONE = "map put ada logins 1 --type counter"

    def rejects_counters(self):
        done = self.kv(self.COUNT_ONE, check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn("would never expire", done.stderr)
        self.assertEqual(self.kv("map get ada logins", check=False).returncode, 1)

    def test_a_new_bucket_with_a_ttl_rejects_counters(self):
        self.kv("bucket create b --policy map --ttl 1h")
        self.kv("map put ada city London")
        self.rejects_counters()
        self.assertEqual(self.kv("bucket create b --policy map --ttl 1h --lasting-counters", check=False).returncode, 8)
        self.restore_elsewhere()
        self.rejects_counters()

    def test_a_bucket_of_an_older_backup_keeps_its_counters(self):
        lines = [
            {"name": "b", "policy": "map", "ttl_ms": HOUR_MS},
            {"bucket": "b", "key": "ada", "path": ["logins"], "policy": "counter", "value": "7"},
        ]
        self.nodes.kv("import", "-", text="\n".join(map(json.dumps, lines)))
        self.kv("bucket create b --policy map --ttl 1h")
        self.restore_elsewhere()
        self.kv(self.COUNT_ONE)
        self.assertEqual(self.kv("map get ada logins").stdout, "8")


if __name__ == "__main__":
    unittest.main()
