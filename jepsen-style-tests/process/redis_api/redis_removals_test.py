#!/usr/bin/python3
"""Removing Redis data with past times, and while space is short. Usage: KV_BIN_DIR=build/bin redis_removals_test.py"""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import Nodes, eventually
from harness.wire import Error, Wire, agreed_primary

SETTINGS = "partitions = 4\n[server]\nredis_databases = [0, 2]"
SHARDED, CACHE, UNUSED = 1, 2, 5
PRIVATE_MOUNTS = "KV_TEST_HAS_PRIVATE_MOUNTS"


def transaction(wire, *commands):
    wire("MULTI")
    for command in commands:
        wire(*command) if isinstance(command, tuple) else wire(command)
    return wire("EXEC")


class OneNode(unittest.TestCase):
    def setUp(self):
        self.nodes = self.enterContext(Nodes(1, "replicas = 1\n" + SETTINGS))
        self.wire = self.enterContext(Wire(self.nodes, "n1"))

    def test_a_key_with_a_past_time_stays_gone(self):
        commands = ["GETEX {} EXAT 5", "GETEX {} PXAT 5", "SET {} 1 EXAT 5", "SET {} 1 XX GET PXAT 5", "EXPIREAT {} 5", "PEXPIRE {} -9000"]
        for i, create in enumerate(["SET {} 1", "SET {} 1 EX 900", "INCR {}", "SETBIT {} 800007 1"]):
            for j, command in enumerate(commands):
                for line in (create, command):
                    self.assertNotIsInstance(self.wire(line.format(f"{i}:{j}")), Error)
        self.assertEqual(self.wire("KEYS *"), [])
        # Garbage collection goes by time, so it has passed those keys when it has deleted a later one.
        client = self.nodes.redis("n1")
        for _ in range(2):
            before = client.info()["expired_keys"]
            self.wire("SET later 1 PX 1")
            eventually(lambda before=before: client.info()["expired_keys"] > before, "garbage collection")
        self.assertEqual(self.wire("KEYS *"), [])

    def test_a_transaction_with_a_removal_may_create_a_database(self):
        self.assertEqual(transaction(self.wire, "DEL moved", f"SELECT {UNUSED}", "SET moved 1", "GET moved"), [0, "OK", "OK", "1"])

    def test_a_size_limit_rejects_a_transaction_across_databases_as_a_whole(self):
        self.wire("SET moved 1"), self.wire("SELECT", CACHE), self.wire("SET large", "x" * 900_000), self.wire("COPY large again")
        self.assertEqual(self.wire("CONFIG SET maxmemory 1mb"), "OK")
        eventually(lambda: self.wire("SET probe 1").startswith("OOM"), "the limit")
        self.wire("SELECT 0")
        self.assertRegex(str(transaction(self.wire, "DEL moved", f"SELECT {CACHE}", "SET moved 1")), "^EXECABORT .* OOM ")
        self.assertEqual(transaction(self.wire, "DEL moved", f"SELECT {CACHE}", "EXPIRE large 900"), [1, "OK", 1])


# For each kind of key: how it is created, and how its size is read.
STRING = ["SET {} abc"], "STRLEN {}"
LIST = ["RPUSH {} a b c"], "LLEN {}"
HASH = ["HSET {} a 1 b 2 c 3"], "HLEN {}"
SET = ["SADD {} a b c"], "SCARD {}"
SORTED = ["ZADD {} 1 a 2 b 3 c"], "ZCARD {}"
STREAM = [f"XADD {{}} {id} f v" for id in (1, 2, 3)], "XLEN {}"
GROUP = [*STREAM[0], "XGROUP CREATE {} g 0", "XREADGROUP GROUP g c STREAMS {} >"], "XPENDING {} g - + 9"
# A kind of key, a command, and the size that it leaves.
REMOVALS = [
    *((STRING, command, 0) for command in ("GETDEL {}", "EXPIRE {} 0", "PEXPIRE {} -1 NX", "EXPIREAT {} 0")),
    (LIST, "EXPIRE {} -1", 0),
    *((HASH, command, 2) for command in ("HEXPIRE {} 0 FIELDS 1 a", "HGETEX {} EX 0 FIELDS 1 a")),
    *((LIST, command, 2) for command in ("LPOP {}", "RPOP {}", "LTRIM {} 0 1", "LREM {} 0 b", "BLPOP {} 0", "LMPOP 1 {} LEFT")),
    *((HASH, command, 2) for command in ("HDEL {} a", "HGETDEL {} FIELDS 1 a")),
    *((SET, command, 2) for command in ("SREM {} a", "SPOP {}")),
    *((SORTED, command, 2) for command in ("ZREM {} a", "ZPOPMIN {}", "BZPOPMAX {} 0", "ZREMRANGEBYSCORE {} 0 1")),
    *((STREAM, command, 2) for command in ("XTRIM {} MAXLEN 2", "XDEL {} 2")),
    *((GROUP, command, []) for command in ("XACK {} g 1 2 3", "XGROUP DELCONSUMER {} g c")),
]


@unittest.skipUnless(PRIVATE_MOUNTS in os.environ, "mounting needs root")
class FullDisks(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        disk = cls.enterClassContext(tempfile.TemporaryDirectory())
        # On so small a disk the nodes allocate no space ahead, which they could give back later.
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=80m", "tmpfs", disk], check=True)
        cls.addClassCleanup(subprocess.run, ["umount", disk], check=True)
        with mock.patch.object(tempfile, "tempdir", disk):
            cls.nodes = cls.enterClassContext(Nodes(settings=SETTINGS))
        cls.nodes.kv("bucket", "create", f"redis{SHARDED}", "--policy", "redis", "--sharded")
        lines = [line.format(f"key{number}") for number, (kind, _, _) in enumerate(REMOVALS) for line in kind[0]]
        lines += ["HSET cart tea 1", "RPUSH jobs a b c", "SET lock me", "SET moved 1"]
        lines += [f"SELECT {SHARDED}", "HSET cart tea 1", f"SELECT {CACHE}"]
        lines += [f"SET page{number} {'x' * 50_000}" for number in range(26)]
        with Wire(cls.nodes, "n1") as wire:
            for line in lines:
                assert not isinstance(reply := wire(line), Error), reply
        cls.nodes.kv("converged", "--wait")
        with open(f"{disk}/ballast", "wb") as ballast:  # leaves less than the reserve of 64 MiB
            os.posix_fallocate(ballast.fileno(), 0, 28 << 20)
        for node in cls.nodes.ids:
            eventually(lambda node=node: cls.is_full(node), f"{node} to notice")
        agreed_primary(cls.nodes, cls.nodes.ids)

    @classmethod
    def is_full(cls, node):
        """Asks each partition with a write that stores nothing, so that the replicas stay equal."""
        with Wire(cls.nodes, node) as wire:
            wire("SELECT", SHARDED)
            return all(str(wire("PERSIST", key)).startswith("MISCONF") for key in range(30))

    def setUp(self):
        self.wire = self.enterContext(Wire(self.nodes, "n2"))
        self.wire("CLIENT LEVEL ALL")

    def test_removals_reach_all_replicas(self):
        for number, ((_, size), command, left) in enumerate(REMOVALS):
            with self.subTest(command):
                self.assertNotIsInstance(self.wire(command.format(f"key{number}")), Error)
                self.assertEqual(self.wire(size.format(f"key{number}")), left)

    def test_a_transaction_is_rejected_as_a_whole(self):
        script = ("EVAL", "return redis.call('HSET', KEYS[1], 'tea', 2)", 1, "cart")
        for database in (0, SHARDED):
            self.wire("SELECT", database)
            for rest in (["HSET cart tea 2"], [script], [f"SET {key} 1" for key in range(9)], ["FLUSHDB", "HSET cart tea 2"]):
                self.assertRegex(str(transaction(self.wire, "DEL cart", *rest)), "^EXECABORT .* MISCONF .*disk full")
                self.assertEqual(self.wire("HGET cart tea"), "1")

    def test_a_transaction_that_would_create_a_database_is_rejected_as_a_whole(self):
        self.assertRegex(str(transaction(self.wire, "DEL moved", f"SELECT {UNUSED}", "SET moved 1")), "^EXECABORT .* MISCONF .*disk full")
        self.assertEqual(self.wire("GET moved"), "1")

    def test_a_future_expiry_needs_space(self):
        for command in ("EXPIRE cart 900", "HEXPIRE cart 900 FIELDS 1 tea", "HGETEX cart EX 900 FIELDS 1 tea"):
            self.assertRegex(str(self.wire(command)), "^MISCONF .*disk full")

    def test_a_script_is_rejected_as_a_whole(self):
        for source in (
            "redis.call('DEL', 'cart') return redis.call('HSET', 'cart', 'tea', 2)",
            "redis.call('FLUSHDB') redis.pcall('HSET', 'cart', 'tea', 2)",
            "redis.pcall('SET', 'order', 1) redis.call('DEL', 'cart')",
            "redis.call('HDEL', 'cart', 'tea') if redis.call('EXISTS', 'cart') == 0 then redis.call('SET', 'order', 1) end",
        ):
            self.assertRegex(str(self.wire("EVAL", source, 0)), "^MISCONF .*disk full")
            self.assertEqual(self.wire("HGET cart tea"), "1")

    def test_scripts_and_transactions_may_read_and_remove(self):
        unlock = "if redis.call('GET', 'lock') == ARGV[1] then return redis.call('DEL', 'lock') end return 0"
        self.assertEqual([self.wire("EVAL", unlock, 0, owner) for owner in ("you", "me", "me")], [0, 1, 0])
        drain = "local count = 0 while redis.call('LPOP', 'jobs') do count = count + 1 end return count"
        self.assertEqual(transaction(self.wire, "LPOP jobs", ("EVAL", drain, 0), "LLEN jobs"), ["a", 2, 0])

    def test_keys_are_evicted(self):
        self.wire("SELECT", CACHE)
        self.assertEqual(self.wire("CONFIG SET maxmemory-policy allkeys-lru maxmemory 1mb"), "OK")
        eventually(lambda: self.wire("DBSIZE") in range(1, 21), "eviction")


if __name__ == "__main__":
    # A mount namespace takes the tmpfs along, however the test ends.
    if PRIVATE_MOUNTS not in os.environ and subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode == 0:
        os.execvpe("unshare", ["unshare", "--mount", sys.executable, *sys.argv], os.environ | {PRIVATE_MOUNTS: "1"})
    unittest.main()
