#!/usr/bin/python3
"""What kv does with the commands of disk format 4 during an upgrade.

Usage: KV_BIN_DIR=build/bin KV_RELEASE_DIR=$(scripts/released --find 3ebd383) older_nodes_test.py
"""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cli.bucket_case import BucketCase
from releases.redis_upgrade_test import ReleasedNodes

NEW, OLD = "n1", "n2"


class MixedCluster(BucketCase):
    nodes: ReleasedNodes

    @classmethod
    def setUpClass(cls) -> None:
        cls.nodes = cls.enterClassContext(ReleasedNodes(3))
        cls.nodes.replace(NEW)

    def asks_for_upgrade(self, line: str, node: str) -> None:
        with self.subTest(line, node=node):
            done = self.attempt(line, at=node)
            self.assertIn(done.returncode, (2, 5), done)
            self.assertIn("upgrade", done.stderr)
            self.assertEqual(done.stdout, "")

    def test_new_operations_change_nothing(self) -> None:
        self.create("lww")
        self.kv("put k v")
        before = self.kv("bucket ls"), self.kv("export --format json")
        for node in OLD, NEW:
            for line in "touch k --ttl 1h", "del k --if-exists", "scan --reverse", f"bucket set {self.bucket} --ttl 1h":
                self.asks_for_upgrade(line, node)
            for definition in "lww --separator /", "counter --ttl 1h":
                self.asks_for_upgrade(f"bucket create new --policy {definition}", node)
        self.assertEqual((self.kv("bucket ls"), self.kv("export --format json")), before)

    def test_sets_and_buckets_are_still_deleted(self) -> None:
        for node in OLD, NEW:
            self.create("set")
            self.load((key, element) for key in "abc" for element in "xy")
            self.asks_for_upgrade("set has a x", OLD)
            self.asks_for_upgrade("set size a", OLD)
            self.kv("del a", at=node)
            self.assertEqual(self.json(f"bucket drop {self.bucket}", at=node), {"name": self.bucket, "keys_deleted": 2, "name_is_free": True})
            self.kv(f"bucket create {self.bucket} --policy set")
            self.assertEqual(self.kv("scan"), "")


if __name__ == "__main__":
    unittest.main()
