#!/usr/bin/python3
"""The cursors of Redis clients, across nodes and restarts. Usage: KV_BIN_DIR=build/bin scan_test.py"""

import itertools
import sys
import unittest
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import Nodes, program

KEYS = [f"a:long:common:prefix:{number:03}" for number in range(60)]
MEMBERS = [f"member:{number:03}" for number in range(600)]
DATABASES = {"one partition": 0, "sharded": 1, "strict": 2}

# As the object cache of WordPress does it.
FLUSH = """
local cursor, deleted = 0, 0
repeat
  local page = redis.call('SCAN', cursor, 'MATCH', 'wp:*')
  cursor = tonumber(page[1])
  for _, key in pairs(page[2]) do deleted = deleted + redis.call('DEL', key) end
until cursor == 0
return deleted
"""


class Cursors(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(Nodes(3, "partitions = 4"))
        cls.nodes.kv("bucket", "create", "redis1", "--policy", "redis", "--sharded")
        cls.nodes.kv("bucket", "create", "redis2", "--policy", "strict")

    def setUp(self):
        for db in DATABASES.values():
            writer = self.writer(db)
            for key in KEYS:
                writer.set(key, 1)

    def writer(self, db):
        return self.nodes.redis("n1", db=db, client_name="@all")

    def pages(self, db, ask):
        """Each from the next node."""
        cursor = 0
        for node in itertools.islice(itertools.cycle(self.nodes.ids), 500):
            cursor, page = ask(self.nodes.redis(node, db=db), cursor)
            self.assertLess(cursor, 2**53)
            yield list(page)
            if cursor == 0:
                return
        self.fail("the scan does not end")

    def keys(self, db, count):
        return self.pages(db, lambda client, cursor: client.scan(cursor, "a:*", count))

    def test_nodes_take_turns_while_the_last_key_of_each_page_is_deleted(self):
        for kind, db in DATABASES.items():
            with self.subTest(kind):
                seen = []
                for page in filter(None, self.keys(db, 7)):
                    seen += page
                    self.writer(db).delete(page[-1])
                self.assertEqual(sorted(set(seen)), KEYS)
                # A cursor is shared in the background, so a page may rarely overtake it.
                self.assertLess(len(seen), 2 * len(KEYS))

    def test_the_same_for_elements(self):
        writer = self.writer(0)
        writer.sadd("set", *MEMBERS)
        writer.hset("hash", mapping=dict.fromkeys(MEMBERS, 1))
        writer.zadd("sorted", dict.fromkeys(MEMBERS, 1))
        for key, scan, remove in ("set", "sscan", writer.srem), ("hash", "hscan", writer.hdel), ("sorted", "zscan", writer.zrem):
            with self.subTest(key):
                seen = []
                for page in self.pages(0, lambda client, cursor, scan=scan, key=key: getattr(client, scan)(key, cursor)):
                    seen += dict(page) if key == "sorted" else page
                    remove(key, seen[-1])
                self.assertEqual(seen, MEMBERS)

    def test_cursors_outlast_a_restart_of_all_nodes(self):
        scans = []
        for kind, db in DATABASES.items():
            kept, orphaned = self.keys(db, 25), self.keys(db, 5)
            scans.append((kind, kept, next(kept), orphaned, next(orphaned)))
            self.writer(db).delete(scans[-1][-1][-1])
        self.nodes.kill(*self.nodes.ids)
        self.nodes.start(*self.nodes.ids)
        for kind, kept, first_of_kept, orphaned, first_of_orphaned in scans:
            with self.subTest(kind):
                self.assertEqual(sorted(sum(kept, first_of_kept)), KEYS)
                self.assertEqual(sorted(set(sum(orphaned, first_of_orphaned))), KEYS)


class InScripts(unittest.TestCase):
    def filled(self, memory):
        if b"san_init" in program("kvnode").read_bytes():
            self.skipTest("with a sanitizer it exceeds the CPU time of a script")
        client = self.enterContext(Nodes(1, f'partitions = 1\n[limits]\nmemory_bytes = "{memory}"')).redis("n1")
        for first in range(0, 110_000, 1000):
            client.mset({f"wp:posts:{number}": "text" for number in range(first, first + 1000)})
        client.set("other", 1)
        return client

    def test_a_flush_of_110000_keys(self):
        client = self.filled("2GiB")
        self.assertEqual(client.eval(FLUSH, 0), 110_000)
        self.assertEqual(client.keys(), ["other"])

    def test_a_small_node_stops_it_and_keeps_its_deletes(self):
        client = self.filled("256MiB")
        self.assertRaisesRegex(redis.ResponseError, "not enough memory for more writes", client.eval, FLUSH, 0)
        self.assertIn(110_000 - client.dbsize(), range(10_000, 30_000))


if __name__ == "__main__":
    unittest.main()
