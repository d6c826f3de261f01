#!/usr/bin/python3
"""kv bucket drop with restarts, an absent node and writers. Usage: KV_BIN_DIR=build/bin bucket_deletion_test.py"""

import itertools
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cli.bucket_case import BucketCase
from harness.nodes import eventually


class Deletion(BucketCase):
    def fill(self, policy: str, keys: int) -> None:
        self.create(policy)
        self.load((f"{number % 50}/{number}", "1") for number in range(keys))

    def is_being_deleted(self) -> bool:
        return f'"{self.bucket}" is being deleted' in self.attempt("bucket ls").stderr

    def returns_empty(self, policy: str) -> None:
        self.kv(f"bucket create {self.bucket} --policy {policy}")
        self.assertEqual(self.kv("scan --level all"), "")

    def test_the_name_is_free_when_the_command_returns(self) -> None:
        for policy in "lww --separator /", "siblings", "counter --ttl 1h", "strict", "set":
            with self.subTest(policy):
                self.fill(policy, 30)
                if policy == "set":
                    self.kv("set add 0/0 a b c")
                self.assertEqual(self.json(f"bucket drop {self.bucket}", at="n2"), {"name": self.bucket, "keys_deleted": 30, "name_is_free": True})
                self.kv(f"bucket drop {self.bucket}", 1)
                self.returns_empty(policy.split()[0])

    def test_a_redis_database(self) -> None:
        self.bucket = "redis3"
        with self.nodes.redis("n1", db=3) as client:
            client.set("text", "v")
            client.hset("hash", mapping={"a": 1, "b": 2})
        self.assertEqual(self.json("bucket drop redis3")["keys_deleted"], 2)
        self.returns_empty("redis")

    def test_the_nodes_finish_when_an_absent_one_returns(self) -> None:
        self.fill("lww", 100)
        self.nodes.settle()
        self.nodes.kill("n3")
        try:
            dropped = self.json(f"bucket drop {self.bucket}")
            self.assertEqual((dropped["keys_deleted"], dropped["name_is_free"]), (100, False))
            self.assertIn("every node has confirmed", dropped["waiting"])
            self.kv("get 0/0", 2, at="n2")
            self.kv(f"bucket show {self.bucket}", 1, "is being deleted")
            self.assertNotIn(f'"{self.bucket}"', self.kv("bucket ls -o json", says=f'{{"name":"{self.bucket}","deleting":true}}'))
            self.kv(f"bucket create {self.bucket} --policy lww", 5)
            self.assertFalse(self.json(f"bucket drop {self.bucket}")["name_is_free"])
        finally:
            self.nodes.start("n3")
        eventually(lambda: not self.is_being_deleted(), "the end of the deletion")
        self.returns_empty("lww")

    def test_it_survives_a_crash_of_all_nodes(self) -> None:
        self.fill("lww", 10_000)
        self.nodes.kill("n3")  # so that the deletion cannot end before the crash
        with ThreadPoolExecutor() as pool:
            pool.submit(self.attempt, f"bucket drop {self.bucket}")
            eventually(self.is_being_deleted, "the deletion to begin", pause=0)
            self.nodes.kill("n1", "n2")
        self.nodes.start(*self.nodes.ids)
        self.kv("get 0/0", 2)
        eventually(lambda: not self.is_being_deleted(), "the end of the deletion")
        self.returns_empty("lww")

    def test_concurrent_writers_leave_nothing_behind(self) -> None:
        self.fill("lww", 1000)
        is_over, active = threading.Event(), set()

        def write(node: str) -> None:
            numbers = itertools.count()
            while not is_over.is_set():
                if self.attempt("shell --level one", at=node, text="".join(f"put {node}:{next(numbers)} v\n" for _ in range(50))).returncode == 0:
                    active.add(node)

        with ThreadPoolExecutor() as pool:
            writers = pool.map(write, self.nodes.ids)
            try:
                eventually(lambda: len(active) == len(self.nodes.ids), "writes at every node")
                self.assertTrue(self.json(f"bucket drop {self.bucket}")["name_is_free"])
            finally:
                is_over.set()
            list(writers)
        self.returns_empty("lww")


if __name__ == "__main__":
    unittest.main()
