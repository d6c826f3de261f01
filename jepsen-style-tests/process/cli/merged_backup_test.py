#!/usr/bin/python3
"""What exceeds a limit only by merging comes back from a backup. Usage: KV_BIN_DIR=build/bin merged_backup_test.py"""

import json
import re
import sys
import tempfile
import unittest
import urllib.request
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import SOURCE, Nodes, eventually

SMALL = "partitions = 4\n[tls]\nplain_passwords = true"
MIB = 1 << 20


def contents(nodes):
    """Leaves out the summary of a stream, which a restore computes again."""
    return sorted(line for line in nodes.kv("export", "--all", "--level", "all").stdout.splitlines() if '["x","#"]' not in line)


def full_keys(nodes, node):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://{nodes.address(node, 'metrics')}/metrics") as page:
        return sorted(re.findall(r"^dunlin_full_key_siblings(.*)", page.read().decode(), re.M))


def put(nodes, bucket, key, value, *more, **how):
    return nodes.kv("--bucket", bucket, "--level", "one", "put", key, "-", *more, text=value, **how)


def backup_of_siblings(values):
    lines = [{"backup": "begin", "version": 1}, {"name": "carts", "policy": "siblings", "ttl_ms": 0}]
    lines += [{"bucket": "carts", "key": "ada", "value": value} for value in values]
    return "".join(json.dumps(line) + "\n" for line in [*lines, {"backup": "end", "records": len(values)}])


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def expect_same(self, found, expected):
        """Unlike assertEqual, this makes no diff of megabytes."""
        self.assertTrue(found == expected, [line[:100] for line in set(found) ^ set(expected)][:5])


class AfterAPartition(Case):
    def setUp(self):
        super().setUp()
        self.nodes = self.enterContext(Nodes(2, "replicas = 2\n" + SMALL))

    def create(self, bucket, policy, *more):
        self.nodes.kv("bucket", "create", bucket, "--policy", policy, "--level", "all", *more)

    def on_each_side(self, write):
        """Calls `write` with the id of each node while that one runs alone, and then lets them merge."""
        self.nodes.settle()
        self.nodes.stop(*self.nodes.ids)
        for node in self.nodes.ids:
            self.nodes.start(node)
            write(node)
            self.nodes.stop(node)
        self.nodes.start(*self.nodes.ids)
        self.nodes.settle()

    def restored(self, *flags):
        """Returns a cluster in which the backup was restored. Some of its writes are forwarded."""
        target = self.enterContext(Nodes(3, "replicas = 2\n" + SMALL))
        self.file = self.nodes.kv("backup", self.folder).stdout.strip()
        target.kv("restore", self.file, *flags)
        self.expect_same(contents(target), contents(self.nodes))
        return target

    def test_siblings_beyond_both_limits(self):
        self.create("carts", "siblings")

        def write(node):
            for number in range(51):
                put(self.nodes, "carts", 'ma"ny', f"{node}-{number}")
            put(self.nodes, "carts", "large", node[1] * 3 * MIB)

        self.on_each_side(write)
        target = self.restored()
        for node in self.nodes.ids:
            self.assertEqual(full_keys(self.nodes, node), ['{bucket="carts",key="large"} 2', r'{bucket="carts",key="ma\\\"ny"} 102'])
            self.assertRegex(self.nodes.log(node), r'key "(large|ma\\"ny)" in bucket "carts" has reached the limit of siblings')
        for key in 'ma"ny', "large":
            for nodes in self.nodes, target:
                self.assertIn("the limits are 100 and 4194304 bytes", put(nodes, "carts", key, "more", check=False).stderr)
            token = self.nodes.kv("--bucket", "carts", "get", key, "--token-only").stdout.strip()
            put(self.nodes, "carts", key, "merged", "--token", token)
        eventually(lambda: not any(full_keys(self.nodes, node) for node in self.nodes.ids), "the metric to go")

    def test_values_that_the_merge_function_cannot_merge(self):
        self.create("carts", "custom", "--merge", SOURCE / "client/examples/cart.lua")
        lifetimes = {"n1": (), "n2": ("--ttl", "1h")}

        def write(node):
            for key in "ada", "bo", "cy":  # Their values do not fit into one batch.
                put(self.nodes, "carts", key, json.dumps({node * 100_000: 1}), *lifetimes[node])

        self.on_each_side(write)
        self.assertEqual(sum('"key":"ada"' in line for line in contents(self.nodes)), 2)
        self.restored("--in-flight", 1)
        with Nodes(1, SMALL) as target:
            target.kv("import", self.file)
            self.expect_same(contents(target), contents(self.nodes))

    def test_a_user_whose_merged_permissions_are_too_many(self):
        self.nodes.kv("user", "add", "ada", "--no-password", "--level", "all")
        rights = {"n1": [f"--read=*/{number}:" for number in range(17)], "n2": [f"--read=bucket{number}" for number in range(17)]}
        self.on_each_side(lambda node: self.nodes.kv("user", "set", "ada", *rights[node], "--level", "one"))
        (ada,) = [json.loads(line) for line in contents(self.nodes) if line.startswith('{"user"')]
        self.assertEqual(len(ada["rights"]), 17 * 17)
        too_many = [f"--read=bucket{number}" for number in range(257)]
        self.assertIn("the limit is 256", self.restored().kv("user", "set", "ada", *too_many, check=False).stderr)

    def test_numbers_and_redis_keys_at_their_limits(self):
        self.create("counter", "counter")
        self.create("map", "map")
        self.nodes.redis("n1").mset({"text": "a" * MIB, "sum": 0})
        self.nodes.redis("n1").xgroup_create("stream", "group", mkstream=True)

        def write(node):
            kv = lambda *words: self.nodes.kv("--level", "one", *words)
            kv("--bucket", "counter", "incr", "up", 2**63 - 1)
            kv("--bucket", "counter", "incr", "down", "--", -(2**63) + 1)
            kv("--bucket", "map", "map", "put", "ada", "visits", 2**63 - 1, "--type", "counter")
            client = self.nodes.redis(node, client_name="@one")
            eventually(lambda: self.is_served(client), "a primary")
            client.append("text", node[1] * 3 * MIB)
            client.incrby("sum", 2**63 - 1)
            client.hincrby("hash", "sum", 2**63 - 1)
            client.incrbyfloat("fraction", "9" * 29 + ".5")
            client.zincrby("scores", "+inf" if node == "n1" else "-inf", "infinite")
            client.zincrby("scores", 1.7e308, "huge")
            client.xadd("stream", {"from": node}, id="1-1")
            client.xreadgroup("group", node, {"stream": ">"})
            client.rpush("list", node)
            client.set("type", 1) if node == "n1" else client.sadd("type", 1)

        self.on_each_side(write)
        streams = []
        for nodes in self.restored(), self.nodes:
            client = nodes.redis("n1", client_name="@all")
            streams.append([client.xrange("stream"), client.xlen("stream"), client.xpending("stream", "group")])
        self.assertEqual(*streams)

    @staticmethod
    def is_served(client):
        try:
            return client.set("probe", 1)
        except redis.ResponseError:
            return False


class OneCluster(Case):
    def test_the_largest_key_that_nine_replicas_can_make_is_replicated_and_saved_again(self):
        values = [str(number) * 4 * MIB for number in range(9)]
        with Nodes(2, "replicas = 2\n" + SMALL) as nodes:
            nodes.kv("import", "-", text=backup_of_siblings(values))
            lines = nodes.kv("export", "--bucket", "carts", "--level", "all").stdout.splitlines()
            self.expect_same(sorted(json.loads(line)["value"] for line in lines), values)

    def test_the_longest_line(self):
        with Nodes(1, SMALL) as nodes, Nodes(1, SMALL) as target:
            nodes.redis("n1").hset("hash", "\1" * 4 * MIB, "\2" * 4 * MIB)
            target.kv("restore", nodes.kv("backup", self.folder).stdout.strip())
            self.assertTrue(target.redis("n1").hgetall("hash") == nodes.redis("n1").hgetall("hash"))

    def test_only_an_admin_with_a_backup_exceeds_the_limits_and_not_without_bound(self):
        with Nodes(1, SMALL) as nodes:
            password = self.folder / "password"
            password.write_text("a password for tests")
            nodes.kv("bucket", "create", "carts", "--policy", "siblings")
            nodes.kv("user", "add", "shop", "--write", "carts", "--new-password-file", password)
            shop = "--user", "shop", "--password-file", password

            def imported(text, *more):
                return re.search(r"imported ([\d,]+) records", nodes.kv("import", "-", *more, text=text, check=False).stderr)[1]

            self.assertEqual(imported("".join(f"bo\t{number}\n" for number in range(101)), "--bucket", "carts"), "100")
            self.assertEqual(imported(backup_of_siblings(["a"] * 101), *shop), "100")
            self.assertEqual(imported(backup_of_siblings(["b"] * 1901)), "1,900")

            self.assertEqual(len(full_keys(nodes, "n1")), 2)
            nodes.kv("user", "add", "root", "--admin", "--new-password-file", password)
            nodes.kv("login", "required", "--user", "root", "--password-file", password)
            eventually(lambda: full_keys(nodes, "n1") == ['{bucket="carts",key=""} 2000'], "the metric to hide the keys")


if __name__ == "__main__":
    unittest.main()
