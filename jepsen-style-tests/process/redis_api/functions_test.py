#!/usr/bin/python3
"""Function libraries in a cluster; scripts/redis_tests has their syntax. Usage: KV_BIN_DIR=build/bin functions_test.py"""

import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import Nodes, eventually

SMALL = "partitions = 4"


def library(name, flags="", **bodies):
    lines = [
        f"redis.register_function{{function_name='{function}', flags={{{flags}}}, callback=function(keys, args) {body} end}}"
        for function, body in bodies.items()
    ]
    return "\n".join([f"#!lua name={name}", *lines])


def names(client):
    return [each[1] for each in client.function_list()]


class OneRegion(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(Nodes(4, SMALL))  # one is no replica
        cls.clients = [cls.nodes.redis(node) for node in cls.nodes.ids]
        cls.client = cls.clients[0]

    def setUp(self):
        self.client.function_flush()
        self.client.flushall()

    def rejects(self, why):
        return self.assertRaisesRegex(redis.ResponseError, why)

    def test_every_node_sees_a_change_at_once(self):
        for version, loader in enumerate(self.clients * 3):
            loader.function_load(library("shop", version=f"return {version}"), replace=True)
            self.assertEqual([client.fcall("VERSION", 0) for client in self.clients], [version] * 4)
        self.client.function_delete("shop")
        for client in self.clients:
            with self.rejects("Function not found"):
                client.fcall("version", 0)

    def test_one_of_concurrent_loads_gets_a_function_name(self):
        def load(number):
            try:
                return self.clients[number % 4].function_load(library(f"l{number}", **{f"f{number // 4}": "return 1"}))
            except redis.ResponseError as error:
                self.assertIn("already exists", str(error))

        with ThreadPoolExecutor(12) as pool:
            loaded = sorted(filter(None, pool.map(load, range(24))))
        self.assertEqual(len(loaded), 6)
        self.assertEqual(names(self.client), loaded)

    def test_calls_and_transactions_in_each_kind_of_database(self):
        self.nodes.kv("bucket", "create", "redis1", "--policy", "redis", "--sharded")
        self.nodes.kv("bucket", "create", "redis2", "--policy", "strict")  # it rejects what is not isolated
        for db in range(3):
            self.client.function_load(library("shop", add=f"return redis.call('INCRBY', keys[1], {db + 1})"), replace=True)
            other = self.nodes.redis("n2", db=db)
            self.assertEqual(other.pipeline().set("n", 10).fcall("add", 1, "n").get("n").execute(), [True, 11 + db, str(11 + db)])
            self.assertEqual(other.fcall("add", 1, "n"), 12 + 2 * db)

    def test_a_transaction_calls_what_it_has_loaded(self):
        self.client.function_load(library("shop", f="return 1"))
        both = self.client.pipeline().fcall("f", 0).function_load(library("shop", f="return 2"), replace=True).fcall("f", 0)
        self.assertEqual(both.execute(), [1, "shop", 2])

    def test_a_full_database_goes_by_the_flags(self):
        full = self.nodes.redis("n1", db=3)
        full.function_load(library("plain", plain="return 1"))
        full.function_load(library("reads", "'no-writes'", reads="return redis.call('GET', 'k')"))
        full.function_load(library("forces", "'allow-oom'", forces="return redis.call('SET', 'k', 2)"))
        full.set("k", 1)
        full.config_set("maxmemory", 1)
        eventually(lambda: "OOM" in str(full.pipeline(False).fcall("plain", 0).execute(raise_on_error=False)), "the limit")
        self.assertEqual([full.fcall("forces", 0), full.fcall_ro("reads", 0)], ["OK", "2"])

    def test_the_libraries_are_bounded(self):
        self.client.function_load(library("first", f="return 1") + " " * 2_200_000)
        with self.rejects("4 MiB"):
            self.client.function_load(library("second", g="return 1") + " " * 2_200_000)
        self.assertEqual(names(self.client), ["first"])

    def test_dumps_go_to_redis_and_back(self):
        path = self.nodes.folder / "redis.socket"
        command = ["redis-server", "--port", "0", "--unixsocket", path, "--dir", self.nodes.folder]
        server = self.enterContext(subprocess.Popen(command, executable="redis-check-rdb", stdout=subprocess.DEVNULL))
        self.addCleanup(server.kill)
        eventually(lambda: subprocess.run(["redis-cli", "-s", path, "PING"], capture_output=True).returncode == 0, "Redis")
        real = redis.Redis(unix_socket_path=str(path), decode_responses=True)
        self.client.function_load(library("shop", "'allow-stale', 'no-writes'", f="return 7" + " " * 500))
        real.function_restore(self.client.function_dump())
        self.client.function_flush()
        self.client.function_restore(real.function_dump())
        self.assertEqual(self.client.function_list(withcode=True), real.function_list(withcode=True))
        self.assertEqual(self.client.fcall_ro("f", 0), 7)


class OwnClusters(unittest.TestCase):
    def test_libraries_outlast_crashes_and_come_back_from_a_backup(self):
        with Nodes(3, SMALL) as nodes:
            client = nodes.redis("n1", client_name="@all")
            client.function_load(library("shop", f="return 7"))
            client.flushall()
            nodes.kill(*nodes.ids)
            nodes.start("n2", "n3")
            self.assertEqual(nodes.redis("n2").fcall("f", 0), 7)
            backup = nodes.kv("export", "--all").stdout
        with Nodes(1, SMALL) as nodes:
            client = nodes.redis("n1")
            self.assertEqual(names(client), [])
            nodes.kv("import", "-", text=backup)
            self.assertEqual(client.fcall("f", 0), 7)
            with self.subTest("a library that does not compile harms no other"):
                nodes.kv("import", "-", text=backup.replace("shop", "bad").replace("return 7", "("))
                self.assertEqual((names(client), client.fcall("f", 0)), (["bad", "shop"], 7))
                client.function_delete("bad")

    def test_regions_merge_their_changes(self):
        nodes = self.enterContext(Nodes(settings=f"{SMALL}\nreplicas = 2\n[server]\nredis_databases = [0]", regions=["eu", "us"]))
        eu, us = nodes.redis("n1"), nodes.redis("n2")
        for name in "both", "deleted", "replaced":
            eu.function_load(library(name, **{name: "return 'old'"}))
        nodes.kv("converged", "--wait")
        nodes.kill("n2")
        eu.function_load(library("both", both="return 'eu'", lost="return 1"), replace=True)
        eu.function_load(library("replaced", replaced="return 'eu'"), replace=True)
        eu.function_load(library("eu", clash="return 'eu'"))
        eu.function_delete("deleted")
        nodes.kill("n1")
        nodes.start("n2")
        self.assertEqual(us.fcall("both", 0), "old")
        us.function_load(library("both", both="return 'us'"), replace=True)
        us.function_load(library("us", clash="return 'us'"))
        us.function_delete("replaced")
        nodes.start("n1")
        nodes.kv("converged", "--wait")
        for client in eu, us:
            self.assertEqual(names(client), ["both", "eu", "replaced", "us"])
            self.assertEqual([client.fcall(name, 0) for name in ("both", "replaced", "clash")], ["us", "eu", "eu"])
            self.assertRaisesRegex(redis.ResponseError, "not found", client.fcall, "lost", 0)
        us.function_load(library("more", more="return 1"))
        us.function_delete("eu")
        eventually(lambda: eu.fcall("clash", 0) == "us", "the other library")

    def test_a_function_has_the_permissions_of_its_caller(self):
        nodes = self.enterContext(Nodes(1, SMALL))
        nodes.redis("n1").function_load(library("shop", put="return redis.call('SET', args[1], 1)"))
        (nodes.folder / "password").write_text("a long password of ada")
        nodes.kv("user", "add", "ada", "--write", "redis0/ada:", "--new-password-file", nodes.folder / "password")
        ada = nodes.redis("n1", username="ada", password="a long password of ada")
        self.assertEqual(ada.fcall("put", 0, "ada:1"), "OK")
        self.assertRaises(redis.exceptions.NoPermissionError, ada.fcall, "put", 0, "bo:1")
        self.assertRaises(redis.exceptions.NoPermissionError, ada.function_load, library("own", f="return 1"))


if __name__ == "__main__":
    unittest.main()
