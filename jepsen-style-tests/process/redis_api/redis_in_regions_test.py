#!/usr/bin/python3
"""What Redis clients and operators of one region see of another. Usage: KV_BIN_DIR=build/bin redis_in_regions_test.py"""

import sys
import unittest
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PATIENCE, Nodes, eventually

EU, US = ["n1", "n2", "n3"], ["n4", "n5", "n6"]


def two_regions(declared):
    settings = f'replicas = 6\npartitions = 4\ndefault_level = "local"\n[server]\nredis_databases = {declared}'
    return Nodes(settings=settings, regions=["eu"] * 3 + ["us"] * 3)


def primary_named_by(nodes, node):
    _, port = nodes.redis(node).execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
    return next(each for each in nodes.ids if nodes.ports[each]["redis"] == int(port))


class Connected(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(two_regions([0]))

    def block(self, node, *command):
        connection = self.nodes.redis(node).connection_pool.get_connection("")
        self.addCleanup(connection.disconnect)
        connection.send_command(*command)
        eventually(lambda: self.nodes.redis(node).info("clients")["blocked_clients"], "the client to block")
        return connection

    def subscribe(self, node, channel):
        subscriber = self.enterContext(self.nodes.redis(node).pubsub())
        subscriber.subscribe(channel)
        self.assertEqual(subscriber.get_message(timeout=PATIENCE)["type"], "subscribe")
        return subscriber

    def test_a_far_write_wakes_blocked_clients(self):
        eu = self.nodes.redis("n1")
        for node in US:
            waiting = self.block(node, "BLPOP", f"list:{node}", 0)
            eu.rpush(f"list:{node}", "job")
            self.assertEqual(waiting.read_response(), [f"list:{node}", "job"])
            waiting = self.block(node, "XREAD", "BLOCK", 0, "STREAMS", f"stream:{node}", 0)
            entry = eu.xadd(f"stream:{node}", {"item": "tea"})
            self.assertEqual(waiting.read_response(), [[f"stream:{node}", [[entry, ["item", "tea"]]]]])

    def test_messages_arrive_once_and_in_order(self):
        subscribers = [self.subscribe(node, "news") for node in EU + US]
        eu = self.nodes.redis("n1")
        for number in range(50):
            eu.publish("news", number)
        for subscriber in subscribers:
            self.assertEqual([int(subscriber.get_message(timeout=PATIENCE)["data"]) for _ in range(50)], list(range(50)))

    def test_keyspace_events_arrive_once_and_in_order(self):
        eu, subscriber = self.nodes.redis("n1"), self.subscribe("n5", "__keyevent@0__:set")
        eventually(lambda: eu.set("probe", 1) and subscriber.get_message(timeout=0.1), "eu to learn of the subscriber")
        keys = [f"key:{number}" for number in range(50)]
        for key in keys:
            eu.set(key, 1)
        heard = []
        while keys[-1] not in heard:
            heard.append(subscriber.get_message(timeout=PATIENCE)["data"])
        self.assertEqual([key for key in heard if key != "probe"], keys)

    def test_sentinel_names_the_near_primary_or_the_pinned_one(self):
        def names_one_of(asked, region):
            named = {primary_named_by(self.nodes, node) for node in asked}
            return len(named) == 1 and named < set(region)

        self.nodes.redis("n1").incr("used")
        eventually(lambda: names_one_of(EU, EU) and names_one_of(US, US), "a primary in each region")
        self.nodes.kv("cluster", "pin", "redis0", "eu")
        eventually(lambda: names_one_of(EU + US, EU), "the pinned primary")
        self.nodes.kv("cluster", "unpin", "redis0")
        eventually(lambda: names_one_of(US, US), "the primary of us")

    def test_the_status_warns_of_a_layout_without_a_third_region(self):
        said = self.nodes.kv("cluster", "status")
        self.assertIn("QUORUM", said.stdout + said.stderr)


class Degraded(unittest.TestCase):
    def test_a_region_that_is_alone_lists_counts_and_flushes(self):
        nodes = self.enterContext(two_regions([1]))
        nodes.kv("bucket", "create", "carts", "--policy", "set")
        nodes.kv("converged", "--wait")
        nodes.kill(*US)
        eu = nodes.redis("n1", db=1)
        eu.set("key", 1)
        with self.subTest("INFO"):
            self.assertEqual(eu.info("keyspace").keys(), {"db1"})
        with self.subTest("FLUSHALL"):
            eu.flushall()
            self.assertEqual(eu.dbsize(), 0)
        with self.subTest("Sentinel, though database 0 cannot be created"):
            self.assertRaises(redis.ResponseError, nodes.redis("n1").set, "key", 1)
            self.assertIn(primary_named_by(nodes, "n1"), EU)
        with self.subTest("kv"):
            self.assertEqual(nodes.kv("--bucket", "carts", "count", check=False).stdout, "0\n")
            self.assertIn("carts", nodes.kv("bucket", "ls", check=False).stdout)

    def test_a_second_node_of_a_region_is_not_safe_to_stop(self):
        nodes = self.enterContext(two_regions([0]))
        nodes.kv("cluster", "safe-to-stop", "n1")
        nodes.kill("n1")
        nodes.kv("cluster", "safe-to-stop", "n4")
        nodes.kv("cluster", "safe-to-stop", "n2", "--level", "quorum")
        self.assertEqual(nodes.kv("cluster", "safe-to-stop", "n2", "--timeout", "4s", check=False).returncode, 9)
        nodes.kv("cluster", "pin", "redis0", "eu", at="n2")
        self.assertEqual(nodes.kv("cluster", "safe-to-stop", "n2", "--level", "quorum", "--timeout", "4s", check=False).returncode, 9)


if __name__ == "__main__":
    unittest.main()
