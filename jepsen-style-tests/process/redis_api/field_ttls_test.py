#!/usr/bin/python3
"""TTLs of hash fields at real nodes. Usage: KV_BIN_DIR=build/bin field_ttls_test.py"""

import json
import random
import subprocess
import sys
import unittest
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PATIENCE, Nodes, eventually
from migrate.servers import install

LATER = 4_000_000_000  # in the year 2096


def reply(client, line):
    try:
        return client.execute_command(*line.split())
    except redis.ResponseError as error:
        return str(error)


def random_line(rng):
    """Its reply does not depend on the clock: every time is long past, or absolute and far ahead."""
    key = rng.choice("hhhhhhhis")
    names = rng.choices("abc", k=rng.randint(1, 3))
    fields = f"FIELDS {len(names)} {' '.join(names)}"
    pairs = f"fields {len(names)} " + " ".join(f"{name} {rng.randint(10, 99)}" for name in names)
    s, ms = LATER + rng.randrange(3), 1000 * LATER + 400 * rng.randrange(6)
    condition = rng.choice(["", "", "NX", "xx", "GT", "LT"])
    time = rng.choice(["", "EX 0", "PXAT 1", f"EXAT {s}", f"pxat {ms}", f"PXAT {ms}", "KEEPTTL", "PERSIST"])
    if rng.random() < 0.2:
        others = ["HSET h a 1 b 2", "HSETNX h c 1", "HINCRBY h a 1", "HINCRBYFLOAT h b 0.5", "HDEL h a c", "HLEN h"]
        return rng.choice([*others, "RENAME i h", "COPY h i REPLACE", f"EXPIREAT h {LATER}", "EXPIRETIME h"])
    words = rng.choice(
        [
            f"HEXPIREAT {key} {s} {condition} {fields}",
            f"HPEXPIREAT {key} {ms} {fields} {condition}",
            f"{rng.choice(['HEXPIRE', 'HPEXPIRE'])} {key} {rng.choice([0, -1, 2**46])} {condition} {fields}",
            f"{rng.choice(['HEXPIRETIME', 'HPERSIST', 'HGETDEL'])} {key} {fields}",
            f"{rng.choice(['HTTL', 'HPTTL'])} {key} FIELDS 1 absent",
            f"HGETEX {key} {time} {fields}",
            f"HSETEX {key} {time} {pairs}",
            f"HSETEX {key} {rng.choice(['FNX', 'FXX'])} {pairs} {time}",
        ]
    ).split()
    if rng.random() < 0.25:
        at = rng.randint(2, len(words))
        words[at : at + rng.randrange(2)] = rng.choice([[], ["FIELDS"], ["NX"], ["FXX"], ["0"], ["x"]])
    return " ".join(words)


class FieldTtls(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(Nodes(settings="partitions = 4"))
        for node in cls.nodes.ids:
            eventually(lambda at=node: json.loads(cls.nodes.kv("cluster", "status", "-o", "json", at=at).stdout)["voted_format"] >= 3, "the vote")

    def database(self, number):
        return self.nodes.redis("n2", db=number, client_name="test@all")

    def test_replies_equal_those_of_redis_8(self):
        server = install("redis8") or self.skipTest("installing Redis 8 needs micromamba")
        socket = self.nodes.folder / "redis.sock"
        command = [server, "--port", "0", "--unixsocket", socket, "--save", ""]
        self.addCleanup(self.enterContext(subprocess.Popen(command, cwd=self.nodes.folder, stdout=subprocess.DEVNULL)).kill)
        eventually(socket.exists, "Redis to listen")
        ours, theirs = self.nodes.redis("n1"), redis.Redis(unix_socket_path=str(socket), decode_responses=True)
        rng = random.Random(1)
        for line in ["SET s text", *(random_line(rng) for _ in range(1500))]:
            for each in (line, "HPEXPIRETIME h FIELDS 3 a b c"):
                self.assertEqual(reply(ours, each), reply(theirs, each), line)

    def test_ttls_survive_moves_and_a_backup(self):
        self.nodes.kv("bucket", "create", "redis2", "--policy", "redis", "--spread")
        first, second, long_name = self.database(1), self.database(2), "n" * 2000
        for line in (
            f"HSETEX a EXAT {LATER} FIELDS 2 set 1 {long_name} 2",
            "HSET a plain 3",
            f"EXPIREAT a {LATER + 2}",
            "MOVE a 2",
        ):
            self.assertEqual(reply(first, line), 1, line)
        second.restore("restored", 1000 * (LATER + 2), second.dump("a"), absttl=True)
        for line in ("COPY restored b", "RENAME b c", "HINCRBY c sum 1", f"HEXPIREAT c {LATER + 1} FIELDS 1 sum"):
            second.execute_command(*line.split())
        backup = self.nodes.kv("--bucket", "redis2", "export").stdout
        self.assertIn(f'"path":["h","set","{LATER}000"]', backup)
        self.nodes.kv("bucket", "create", "redis3", "--policy", "redis")
        self.nodes.kv("--bucket", "redis3", "import", "-", text=backup + '{"key":"c","path":["h","plain","5"],"value":"expired"}\n')
        for client in (second, self.database(3)):
            self.assertEqual(client.hgetall("c"), {"set": "1", long_name: "2", "plain": "3", "sum": "1"})
            self.assertEqual(reply(client, f"HEXPIRETIME c FIELDS 4 set {long_name} plain sum"), [LATER, LATER, -1, LATER + 1])
            self.assertEqual(reply(client, "EXPIRETIME c"), LATER + 2)

    def test_an_expired_field_is_announced_and_leaves_every_replica(self):
        def stored_subkeys():
            """Returns the count of each node, which includes expired fields."""
            nodes.settle()
            return [node["keys"] for node in json.loads(nodes.kv("status", "-o", "json").stdout)["nodes"]]

        nodes = self.enterContext(Nodes(settings="partitions = 4"))  # the keys of other tests would change the counts
        client = nodes.redis("n2", db=4, client_name="test@all")
        events = self.enterContext(client.pubsub(ignore_subscribe_messages=True))
        events.subscribe("__keyspace@4__:k")
        eventually(lambda: client.hset("k", "stays", 1) >= 0 and events.get_message(timeout=1), "the first event")
        before = stored_subkeys()
        self.assertEqual(reply(client, "HSETEX k PX 50 FIELDS 1 goes 2"), 1)
        while events.get_message(timeout=PATIENCE)["data"] != "hexpire":
            pass
        self.assertEqual(events.get_message(timeout=PATIENCE)["data"], "hexpired")
        self.assertEqual(client.hkeys("k"), ["stays"])
        eventually(lambda: stored_subkeys() == before, "the delete")

    def test_a_strict_database_says_why_it_has_none(self):
        self.nodes.kv("bucket", "create", "redis5", "--policy", "strict")
        self.assertIn("holds only strings", reply(self.database(5), "HSETEX k EX 100 FIELDS 1 f v"))


if __name__ == "__main__":
    unittest.main()
