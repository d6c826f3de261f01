#!/usr/bin/python3
"""CLIENT TRACKING on real nodes. Usage: KV_BIN_DIR=build/bin redis_tracking_test.py"""

import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import Nodes, eventually
from harness.wire import Error, Push, Wire, encoded


class Case(unittest.TestCase):
    def wire(self, node):
        return self.enterContext(Wire(self.nodes, node))

    def tracker(self, node, options="", database=0):
        wire = self.wire(node)
        wire("HELLO 3"), wire("SELECT", database)
        self.assertEqual(wire("CLIENT TRACKING ON " + options), "OK")
        return wire

    def check_caches_follow(self, database):
        """A client at each node reads only after an invalidation. It would wait for ever with a stale value."""
        caches = [self.tracker(node, database=database) for node in self.nodes.ids]
        writers = [self.wire(node) for node in self.nodes.ids]
        for number in range(12):
            writer, key = writers[number % len(writers)], f"raced:{number}"
            writer("SELECT", database)
            for cache in caches:
                cache("GET", key)
            writer.socket.sendall(encoded("INCR", key) * 2 + encoded("PING") + encoded("INCR", key))
            for cache in caches:
                value = None
                while value != "3":
                    while cache.read()[1] not in (None, [key]):
                        pass
                    value = cache("GET", key)
            self.assertEqual([writer.read() for _ in range(4)], [1, 2, "PONG", 3])

    def check_flush_invalidates_all(self):
        client = self.nodes.redis("n1")
        client.mset({number: 1 for number in range(300)})  # fewer are deleted one by one
        caches = [self.tracker(node) for node in self.nodes.ids]
        client.flushdb()
        for cache in caches:
            self.assertEqual(cache.push(), ["invalidate", None])


class OneRegion(Case):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(Nodes(settings="partitions = 4\n[server]\nredis_databases = [0, 1]\nstrict_databases = [2]"))

    def invalidated(self, cache, *written, reads_last=True):
        """The keys that it hears of when these are written."""
        last = f"last:{self.id()}:{cache('CLIENT ID')}"
        if reads_last:
            cache("CLIENT CACHING YES"), cache("GET", last)
        for key in (*written, last):
            self.nodes.redis("n3", client_name="@all").set(key, 1)
        return [keys[0] for keys in iter(lambda: cache.push()[1], [last])]

    def test_a_key_is_invalidated_once_at_every_node(self):
        for node in self.nodes.ids:
            cache = self.tracker(node)
            cache("MGET", f"a{node}", f"b{node}")
            self.nodes.redis("n1", db=1).set(f"b{node}", 1)
            self.assertEqual(self.invalidated(cache, f"a{node}", "unread", f"a{node}"), [f"a{node}"])

    def test_scripts_other_protocols_and_expiry_invalidate(self):
        cache, client = self.tracker("n2"), self.nodes.redis("n1")
        cache("HGETALL hash"), cache("GET grpc")
        client.eval("redis.call('hset', 'hash', 'f', 1)", 0)
        self.assertEqual(cache.push()[1], ["hash"])
        self.nodes.kv("--bucket", "redis0", "put", "grpc", 1)
        self.assertEqual(cache.push()[1], ["grpc"])
        client.set("short", 1, px=500)
        while cache("GET short"):
            self.assertEqual(cache.read()[1], ["short"])

    def test_an_own_write_is_told_before_its_reply_and_never_before_an_earlier_read(self):
        cache = self.tracker("n2")
        cache("GET own"), cache("SET own 1")
        self.assertEqual(cache.pushes, [["invalidate", ["own"]]])
        cache.socket.sendall(encoded("GET", "piped") + encoded("SET", "piped", 1))
        self.assertEqual([cache.read() for _ in range(3)], [None, "OK", Push(["invalidate", ["piped"]])])

    def test_opting_covers_one_command_or_transaction(self):
        cache = self.tracker("n1", "OPTIN")
        for command in ("GET i1", "CLIENT CACHING YES", "MULTI", "PTTL i2", "GET i2", "EXEC", "GET i3"):
            cache(command)
        self.assertEqual(self.invalidated(cache, "i1", "i2", "i3"), ["i2"])
        cache = self.tracker("n1", "OPTOUT")
        cache("CLIENT CACHING NO"), cache("GET j1"), cache("GET j2")
        self.assertEqual(self.invalidated(cache, "j1", "j2"), ["j2"])

    def test_opting_out_ends_with_its_transaction_or_a_rejected_command(self):
        cache = self.tracker("n1", "OPTOUT")
        for command in ("MULTI", "CLIENT CACHING NO", "EXEC", "GET k1", "CLIENT CACHING NO", "UNKNOWN", "GET k2"):
            cache(command)
        self.assertEqual(self.invalidated(cache, "k1", "k2"), ["k1", "k2"])

    def test_it_does_not_begin_inside_a_transaction(self):
        cache = self.wire("n1")
        cache("MULTI"), cache("CLIENT TRACKING ON"), cache("GET k")
        self.assertIsInstance(cache("EXEC")[0], Error)

    def test_the_write_of_an_own_script_is_told_before_its_reply(self):
        cache = self.tracker("n2")
        cache("GET scripted"), cache("EVAL", "redis.call('set',KEYS[1],1)", 1, "scripted")
        self.assertIn(["invalidate", ["scripted"]], cache.pushes)

    def test_broadcasts_go_by_prefix(self):
        cache = self.tracker("n2", "BCAST PREFIX cart: PREFIX last:" + self.id())
        self.assertEqual(self.invalidated(cache, "cart:1", "car", "cars", "cart:2", reads_last=False), ["cart:1", "cart:2"])

    def test_resp2_gets_them_on_another_connection(self):
        cache, listener = self.wire("n1"), self.wire("n1")
        target = listener("CLIENT ID")
        listener("SUBSCRIBE __redis__:invalidate")
        self.assertIn("this node", self.wire("n2")("CLIENT TRACKING ON REDIRECT", target))
        cache("CLIENT TRACKING ON REDIRECT", target), cache("GET redirected")
        self.assertEqual(cache("CLIENT GETREDIR"), target)
        self.nodes.redis("n2").set("redirected", 1)
        self.assertEqual(listener.read(), ["message", "__redis__:invalidate", ["redirected"]])

    def test_wrong_options_change_nothing_and_an_end_frees_the_keys(self):
        cache = self.wire("n3")
        for options in ("MAYBE", "ON PREFIX a", "ON BCAST OPTIN", "ON OPTIN OPTOUT", "ON BCAST PREFIX a PREFIX ab", "ON REDIRECT x"):
            self.assertIsInstance(cache("CLIENT TRACKING " + options), Error)
        self.assertEqual(cache("CLIENT TRACKINGINFO")[1], ["off"])
        for end in ("CLIENT TRACKING OFF", "RESET", "QUIT"):
            cache("CLIENT TRACKING ON"), cache("GET freed")
            self.assertNotIn("tracking_total_keys:0", cache("INFO stats"))
            cache(end)
            eventually(lambda: self.nodes.redis("n3").info("stats")["tracking_total_keys"] == 0, "an empty table")

    def test_a_strict_key_is_never_cached(self):
        cache = self.tracker("n1", database=2)
        cache("GET lock")
        self.assertEqual(cache.read()[1], ["lock"])

    def test_caches_follow_racing_writes(self):
        self.check_caches_follow(0)


class OtherLayouts(Case):
    def test_nodes_without_a_replica(self):
        self.nodes = self.enterContext(Nodes(settings="replicas = 1\npartitions = 4"))
        self.nodes.kv("bucket", "create", "redis1", "--policy", "redis", "--sharded")
        self.check_caches_follow(0)
        self.check_caches_follow(1)
        self.check_flush_invalidates_all()

    def test_a_lost_node_invalidates_all(self):
        self.nodes = self.enterContext(Nodes(settings="partitions = 4"))
        cache = self.tracker("n1")
        self.nodes.kill("n2")
        self.assertEqual(cache.push(), ["invalidate", None])

    def test_regions(self):
        self.nodes = self.enterContext(Nodes(settings="replicas = 4\npartitions = 4", regions=["eu", "eu", "us", "us"]))
        self.check_caches_follow(0)
        self.check_flush_invalidates_all()

    def test_a_full_table_invalidates_to_make_room(self):
        self.nodes = self.enterContext(Nodes(1, f"partitions = 4\n[limits]\nmemory_bytes = {192 << 20}"))
        cache, client = self.tracker("n1"), self.nodes.redis("n1")
        groups = client.info("memory")["max_client_memory"] // 8 // 400_000 + 1
        for group in range(groups):
            cache("EXISTS", *(f"{group}:{number}".ljust(4000) for number in range(100)))
        cache("PING")
        self.assertTrue(cache.pushes)
        self.assertEqual(client.info("stats")["tracking_total_keys"] + len(cache.pushes), 100 * groups)


class Subscriptions(Case):
    def test_a_transaction_may_subscribe_to_events_and_unsubscribe(self):
        """The first listener's SUBSCRIBE is answered later, and its reply then starts the next command."""
        self.nodes = self.enterContext(Nodes(1, "replicas = 1"))
        wire, channel = self.wire("n1"), "__keyevent@0__:set"
        wire("MULTI"), wire("SUBSCRIBE", channel), wire("UNSUBSCRIBE")
        self.assertEqual(wire("EXEC"), [["subscribe", channel, 1], ["unsubscribe", channel, 0]])
        self.assertEqual(wire("PING"), "PONG")


if __name__ == "__main__":
    unittest.main()
