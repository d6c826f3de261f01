#!/usr/bin/python3
"""Databases with hash slots, and cluster mode, on real nodes. Usage: KV_BIN_DIR=build/bin redis_slots_test.py

Slots are computed by redis-py, so the tests compare the nodes with what a cluster client expects.
"""

import itertools
import json
import subprocess
import sys
import unittest
from collections import Counter
from pathlib import Path

from redis.crc import key_slot

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PORT_KINDS, PORTS, Nodes, eventually, program
from harness.wire import Wire

CLUSTER_MODE = 'partitions = 16\n[server]\nredis_mode = "cluster"\nslot_databases = [0]\nredis_level = "quorum"'
CROSSSLOT = "CROSSSLOT Keys in request don't hash to the same slot"
KEYS = sorted(["", "\0", "a\0{b\0}", "{\1}a", "{}a", "{a}{b}", "}{", *(f"key:{number}" for number in range(100))])


def slot_of(key: str) -> int:
    return key_slot(key.encode())


def scan(wire: Wire, cursor: str = "0") -> list[str]:
    found = []
    while True:
        cursor, keys = wire("SCAN", cursor, "COUNT", 3)
        found += keys
        if cursor == "0":
            return sorted(found)


class Case(unittest.TestCase):
    nodes: Nodes

    def wire(self, node: str, *first: str) -> Wire:
        wire = self.enterContext(Wire(self.nodes, node))
        for command in first:
            self.assertEqual(wire(command), "OK")
        return wire

    def fill(self, wire: Wire) -> None:
        self.assertEqual(wire("FLUSHDB"), "OK")
        self.assertEqual(wire("MSET", *(word for key in KEYS for word in (key, key))), "OK")

    def owners_at(self, node: str) -> list[str]:
        """Returns the owner of each slot, as the node names it."""
        by_port = {ports["redis"]: name for name, ports in self.nodes.ports.items()}
        with Wire(self.nodes, node) as wire:
            return [by_port[master[1]] for first, last, master in wire("CLUSTER SLOTS") for _ in range(first, last + 1)]

    def agreed_owners(self, *nodes: str) -> list[str]:
        """Waits until these nodes have divided all slots among themselves."""

        def agreed() -> list[str] | None:
            first, *others = map(self.owners_at, nodes)
            return first if set(first) == set(nodes) and all(other == first for other in others) else None

        owners = eventually(agreed, f"one slot map at {nodes}")
        self.assertEqual(len(owners), 16384)
        return owners

    def await_redirection(self, wire: Wire, owners: list[str], owner: str) -> tuple[str, str]:
        """Returns a key of `owner`, and the error that redirects to it."""
        key = next(key for key in map(str, itertools.count()) if owners[slot_of(key)] == owner)
        moved = f"MOVED {slot_of(key)} {self.nodes.address(owner, 'redis')}"
        eventually(lambda: wire("EXISTS", key) == moved, moved)
        return key, moved


class Standalone(Case):
    @classmethod
    def setUpClass(cls) -> None:
        cls.nodes = cls.enterClassContext(Nodes(settings="partitions = 8\nreplicas = 2"))
        cls.nodes.kv("bucket", "create", "redis0", "--policy", "redis", "--slots")

    def test_every_node_serves_the_whole_database(self) -> None:
        self.fill(self.wire("n1"))
        for wire in map(self.wire, self.nodes.ids):
            self.assertEqual([wire("GET", key) for key in KEYS], KEYS)
            self.assertEqual((wire("DBSIZE"), scan(wire), sorted(wire("KEYS *"))), (len(KEYS), KEYS, KEYS))
        self.assertEqual((wire("DEL", *KEYS[:7]), wire("DBSIZE")), (7, len(KEYS) - 7))

    def test_keys_must_share_a_slot_even_within_one_partition(self) -> None:
        wire = self.wire("n1", "FLUSHDB", "SET a 1")
        near = next(key for key in KEYS[7:] if slot_of(key) != slot_of("a") and slot_of(key) // 2048 == slot_of("a") // 2048)
        for command in ("RENAME a %", "MSETNX a 1 % 2", "SUNION a %", "BLPOP a % 0", "EVAL return 2 a %", "WATCH a %", "SORT a STORE %"):
            self.assertEqual(wire(command.replace("%", near)), CROSSSLOT, command)
        self.assertEqual([wire(line) for line in ("MULTI", "INCR a", f"INCR {near}", "EXEC")][-1], CROSSSLOT)
        self.assertEqual([wire(line) for line in (f"WATCH {near}", "MULTI", "INCR a", "EXEC")][-1], CROSSSLOT)
        self.assertEqual([wire(line) for line in ("MULTI", f"DEL a {near}", "EXEC")][1], CROSSSLOT)
        self.assertEqual(wire("MGET a", near), ["1", None])
        self.assertEqual([wire(line) for line in ("MULTI", "RENAME a {a}b", "INCR {a}b", "EXEC")][-1], ["OK", 2])

    def test_a_backup_keeps_the_layout_or_converts_to_that_of_a_new_database(self) -> None:
        wire, kv = self.wire("n1", "SELECT 1", "CLIENT LEVEL ALL"), self.nodes.kv
        kv("bucket", "create", "redis1", "--policy", "redis")
        keys = [key for key in KEYS if not key.startswith("{\1}")]  # A sharded database rejects those.
        self.assertEqual(wire("MSET", *(word for key in keys for word in (key, key))), "OK")
        for number, (flag, layout) in enumerate([("--slots", "slots"), (None, "slots"), ("--sharded", "sharded")]):
            folder = self.nodes.folder / f"backup{number}"
            kv("backup", folder)
            kv("bucket", "drop", "redis1", "--yes")
            if flag:
                kv("bucket", "create", "redis1", "--policy", "redis", flag)
            kv("restore", folder, "--only", "redis1")
            self.assertEqual((wire("CLIENT LAYOUT"), wire("DBSIZE"), scan(wire), wire("MGET", *keys)), (layout, len(keys), keys, keys))

    def test_a_layout_never_changes(self) -> None:
        create = ("bucket", "create", "redis0", "--policy", "redis")
        self.assertTrue(json.loads(self.nodes.kv(*create, "-o", "json").stdout)["slots"])
        self.assertIn("with hash slots", self.nodes.kv(*create, "--sharded", check=False).stderr)


class ClusterMode(Case):
    @classmethod
    def setUpClass(cls) -> None:
        cls.nodes = cls.enterClassContext(Nodes(4, CLUSTER_MODE))

    def setUp(self) -> None:
        self.owners = self.agreed_owners(*self.nodes.ids)
        self.whole = self.wire("n1", "CLIENT MODE STANDALONE")
        self.fill(self.whole)

    def keys_of(self, node: str) -> list[str]:
        return [key for key in KEYS if self.owners[slot_of(key)] == node]

    def test_every_node_is_a_master_of_its_share(self) -> None:
        self.assertEqual(set(Counter(self.owners).values()), {4096})
        for node in self.nodes.ids:
            wire = self.wire(node)
            ranges = [(first, last) for first, last, master in wire("CLUSTER SLOTS") if master[2] == wire("CLUSTER MYID")]
            (line,) = [line.split() for line in wire("CLUSTER NODES").splitlines() if "myself,master" in line]
            self.assertEqual(line[8:], [f"{first}-{last}" for first, last in ranges])
            self.assertIn(list(itertools.chain(*ranges)), [shard[1] for shard in wire("CLUSTER SHARDS")])
            self.assertEqual(wire("ROLE")[0], "master")
            self.assertIn("cluster_size:4", wire("CLUSTER INFO"))
        self.assertIn("kv cluster plan", wire("CLUSTER SETSLOT 1 STABLE"))

    def test_a_redirected_command_changes_nothing(self) -> None:
        wire = self.wire("n1")
        key, moved = self.await_redirection(wire, self.owners, "n2")
        for command in ("SET % 1", "MSET % 1 {%}b 2", "BLPOP % 0", "EVAL return 1 %", "WATCH %", "XGROUP CREATE % g $ MKSTREAM"):
            self.assertEqual(wire(command.replace("%", key)), moved, command)
        for each in (wire, self.wire("n1")):
            self.assertIn(moved, [each(line) for line in ("MULTI", f"INCR {key}", "EXEC")])
        self.assertEqual(self.wire("n2")("INCR", key), 1)
        self.assertEqual(wire("MGET", *KEYS), KEYS)
        self.assertEqual([self.whole(line) for line in (f"GET {key}", "RESET", f"GET {key}")], ["1", "RESET", moved])
        self.assertEqual(self.wire("n1", "SELECT 1")("GET", key), None)

    def test_a_watching_client_is_not_redirected(self) -> None:
        key, _ = self.await_redirection(self.wire("n1"), self.owners, "n2")
        wire = self.wire("n1", "CLIENT MODE STANDALONE", f"WATCH {key}", "CLIENT MODE DEFAULT")
        self.whole("INCR", key)
        self.assertEqual([wire(line) for line in (f"GET {key}", "MULTI", f"INCR {key}", "EXEC")], ["1", "OK", "QUEUED", None])

    def test_commands_on_all_keys_cover_the_nodes_own_slots(self) -> None:
        left = len(KEYS)
        for node in self.nodes.ids:
            wire, own = self.wire(node), self.keys_of(node)
            self.assertEqual((wire("DBSIZE"), scan(wire), sorted(wire("KEYS *"))), (len(own), own, own))
            self.assertIn(f"db0:keys={len(own)},", wire("INFO keyspace"))
            self.assertIn(wire("RANDOMKEY"), own)
            left -= len(own)
            self.assertEqual((wire("FLUSHALL" if node == "n1" else "FLUSHDB"), self.whole("DBSIZE")), ("OK", left))

    def test_the_owner_lists_the_keys_of_a_slot(self) -> None:
        self.whole("MSET {t}1 1 {t}2 1 {t}3 1")
        for node in self.nodes.ids:
            wire = self.wire(node)
            found = wire("CLUSTER COUNTKEYSINSLOT", slot_of("t")), wire("CLUSTER GETKEYSINSLOT", slot_of("t"), 2)
            self.assertEqual(found, (3, ["{t}1", "{t}2"]) if node == self.owners[slot_of("t")] else (0, []))
        self.assertEqual(wire("CLUSTER COUNTKEYSINSLOT 16384"), "ERR Invalid slot")

    def test_subscribers_at_all_masters_hear_each_event_once(self) -> None:
        listeners = {node: self.wire(node, "CONFIG SET notify-keyspace-events EA") for node in self.nodes.ids}
        for listener in listeners.values():
            listener("SUBSCRIBE __keyevent@0__:del")
        self.assertEqual(self.wire("n1")("PUBSUB NUMSUB __keyevent@0__:del")[1], 1)
        self.whole("DEL", *KEYS)
        for node, listener in listeners.items():
            self.assertEqual(sorted(listener.read()[2] for _ in self.keys_of(node)), self.keys_of(node))

    def test_every_master_accepts_the_same_change_of_functions(self) -> None:
        wires = list(map(self.wire, self.nodes.ids))
        source = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"
        for wire in wires:
            wire.send("FUNCTION LOAD", source)
        self.assertEqual([wire.read() for wire in wires], ["lib"] * 4)
        self.assertIn("already exists", wires[0]("FUNCTION LOAD", source + " "))
        self.assertIn("already exists", self.whole("FUNCTION LOAD", source))
        self.assertEqual([wire("FUNCTION DELETE lib") for wire in wires], ["OK"] * 4)
        self.assertEqual(wires[0]("FUNCTION LIST"), [])


class ChangingOwners(Case):
    def change_members(self, *change: str) -> None:
        plan = json.loads(self.nodes.kv("cluster", "plan", *change, "-o", "json", at="n1").stdout)
        self.nodes.kv("cluster", "commit", "--version", plan["version"], at="n1")

    def test_a_scan_finds_the_keys_that_its_node_takes_over(self) -> None:
        self.nodes = self.enterContext(Nodes(3, CLUSTER_MODE))
        before = self.agreed_owners("n1", "n2", "n3")
        self.fill(self.wire("n1", "CLIENT MODE STANDALONE"))
        wires, cursors, found = [self.wire("n1"), self.wire("n2")], [], set()
        for wire in wires:
            cursor, keys = wire("SCAN 0 COUNT", wire("DBSIZE") - 2)
            cursors.append(cursor)
            found.update(keys)
        self.assertNotIn("0", cursors)
        epoch = int(wires[0]("CLUSTER NODES").split()[6])
        self.nodes.kill("n3")
        self.agreed_owners("n1", "n2")
        self.assertGreater(int(wires[0]("CLUSTER NODES").split()[6]), epoch)
        self.assertEqual(sorted(found.union(*map(scan, wires, cursors))), KEYS)
        self.nodes.start("n3")
        self.assertEqual(self.agreed_owners("n1", "n2", "n3"), before)

    def test_clients_are_sent_to_a_node_that_joins_and_away_from_one_that_leaves(self) -> None:
        nodes = self.nodes = self.enterContext(Nodes(3, CLUSTER_MODE))
        self.fill(self.wire("n1", "CLIENT MODE STANDALONE"))
        # No configuration names both the new node and an old one.
        nodes.ports["n4"] = {kind: int(next(PORTS)) for kind in PORT_KINDS}
        config = nodes.folder / "n4.toml"
        addresses = (f'{kind} = "{nodes.address("n4", kind)}"' for kind in PORT_KINDS)
        config.write_text("\n".join([CLUSTER_MODE, "[[node]]", 'id = "n4"', *addresses]))
        command = [program("kvnode"), "--config", config, "--node", "n4", "--data-dir", nodes.folder / "n4"]
        with open(nodes.folder / "n4.log", "w") as log:
            nodes.processes["n4"] = subprocess.Popen([*command, "--join", nodes.address("n1", "peer")], stdout=log, stderr=log)
        eventually(lambda: nodes.kv("cluster", "status", at="n4", check=False).returncode == 0, "n4 to listen")
        self.change_members("--add", f"n4={nodes.address('n4')}", "--remove", "n3")
        # The removed node cannot forward, so it must redirect from its first moment outside the cluster.
        removed = self.wire("n3")
        eventually(lambda: removed("PING").startswith("LOADING"), "n3 to be removed")
        self.assertEqual({removed("GET", key).partition(" ")[0] for key in KEYS}, {"MOVED"})

        owners = self.agreed_owners("n1", "n2", "n4")
        for asked, owner in [("n1", "n4"), ("n4", "n1"), ("n3", "n4")]:
            self.await_redirection(self.wire(asked), owners, owner)
        wires = {node: self.wire(node) for node in set(owners)}
        self.assertEqual([wires[owners[slot_of(key)]]("GET", key) for key in KEYS], KEYS)

    def test_clients_stay_in_their_region(self) -> None:
        self.nodes = self.enterContext(Nodes(settings="replicas = 4\n" + CLUSTER_MODE, regions=["eu", "eu", "us", "us"]))
        for number, region in enumerate([("n1", "n2"), ("n3", "n4")], 1):
            owners = self.agreed_owners(*region)
            self.assertEqual(Counter(owners), dict.fromkeys(region, 8192))
            self.await_redirection(self.wire(region[0]), owners, region[1])
            self.assertEqual(self.wire(owners[slot_of("visits")])("INCR visits"), number)


if __name__ == "__main__":
    unittest.main()
