#!/usr/bin/python3
"""Each partition of a sharded database, or of one with slots, behaves like one Redis server.

Usage: KV_BIN_DIR=build/bin sharded_test.py
"""

import sys
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import Nodes
from harness.wire import Wire

SHARDED, SLOTS = 1, 2
TAGS = [f"{{tag{number}}}" for number in range(8)]


def transaction(wire: Wire, *commands: str) -> Any:
    wire("MULTI")
    for command in commands:
        wire(command)
    return wire("EXEC")


class Partitions(unittest.TestCase):
    nodes: Nodes

    @classmethod
    def setUpClass(cls) -> None:
        cls.nodes = cls.enterClassContext(Nodes(4, "partitions = 8"))
        cls.nodes.kv("bucket", "create", f"redis{SHARDED}", "--policy", "redis", "--sharded")
        cls.nodes.kv("bucket", "create", f"redis{SLOTS}", "--policy", "redis", "--slots")

    def connect(self, database: int) -> list[Wire]:
        """Empties the database, and returns a connection to it at each node."""
        wires = [self.enterContext(Wire(self.nodes, node)) for node in self.nodes.ids]
        for wire in wires:
            wire("SELECT", database)
        self.assertEqual(wires[0]("FLUSHDB"), "OK")
        return wires

    def at_all_nodes(self, database: int, work: Callable[[Wire], int]) -> tuple[Wire, int]:
        """Runs `work` concurrently at all nodes. Returns a connection, and the sum of the results."""
        wires = self.connect(database)
        with ThreadPoolExecutor(len(wires)) as pool:
            return wires[0], sum(pool.map(work, wires))

    def test_every_node_sees_the_last_write(self) -> None:
        for database in (SHARDED, SLOTS):
            wires = self.connect(database)
            for key in range(100):
                first, second, third = (wires[(key + i) % len(wires)] for i in range(3))
                self.assertEqual([first("SET", key, 1), second("DEL", key), third("GET", key)], ["OK", 1, None])

    def test_watch_loses_no_increment(self) -> None:
        def increment(wire: Wire) -> int:
            done = 0
            for _ in range(50):
                wire("WATCH {n}a")
                value = int(wire("GET {n}a") or 0) + 1
                done += isinstance(transaction(wire, f"MSET {{n}}a {value} {{n}}b {value}"), list)
            return done

        for database in (SHARDED, SLOTS):
            wire, total = self.at_all_nodes(database, increment)
            self.assertEqual(wire("MGET {n}a {n}b"), [str(total)] * 2)

    def test_rename_loses_no_push(self) -> None:
        def push_and_take(wire: Wire) -> int:
            own, taken = f"{{q}}{id(wire)}", 0
            for _ in range(50):
                wire("RPUSH {q} job")
                if wire("RENAME {q}", own) == "OK":
                    taken += wire("LLEN", own)
            return taken

        for database in (SHARDED, SLOTS):
            self.assertEqual(self.at_all_nodes(database, push_and_take)[1], 200)

    def test_a_command_finds_keys_that_are_not_its_first_argument(self) -> None:
        for database in (SHARDED, SLOTS):
            wire = self.connect(database)[0]
            for tag in TAGS:
                wire(f"ZADD {tag}z 1 a")
                wire(f"XADD {tag}s 1 f v")
                wire(f"RPUSH {tag}l a b")
                wire(f"MSET {tag}wa 2 {tag}wb 1")
                self.assertEqual(wire(f"ZUNION 2 {tag}z {tag}y"), ["a"])
                self.assertEqual(wire(f"BITOP NOT {tag}b {tag}wa"), 1)
                self.assertEqual(wire(f"XGROUP CREATE {tag}s streams 0"), "OK")
                self.assertIn("1-0", str(wire(f"XREADGROUP GROUP streams c STREAMS {tag}s >")))
                self.assertEqual(wire(f"SORT {tag}l BY {tag}w*"), ["b", "a"])
                self.assertEqual(wire(f"BLMPOP 1 2 {tag}none {tag}l LEFT"), [f"{tag}l", ["a"]])
                replies = transaction(wire, "EVAL return(7) 0", f"ZINTERCARD 1 {tag}z", f"OBJECT REFCOUNT {tag}z")
                self.assertEqual(replies, [7, 1, 1])

    def test_a_sharded_database_executes_commands_across_partitions(self) -> None:
        wire = self.connect(SHARDED)[0]
        self.assertEqual(transaction(wire, *(f"SADD {tag} {i}" for i, tag in enumerate(TAGS)), "DBSIZE"), [1] * 8 + [8])
        self.assertEqual(wire("SUNIONSTORE all", *TAGS), 8)
        self.assertEqual(wire("MSET", *(word for i in range(24) for word in (f"w{i % 8}", i))), "OK")
        self.assertEqual(wire("SORT all GET w*"), [str(i) for i in range(16, 24)])

    def test_slots_reject_what_would_not_be_isolated(self) -> None:
        wire = self.connect(SLOTS)[0]
        for rest in (["DBSIZE"], ["SORT l{k} BY w*"], ["MOVE k 0"], ["SELECT 0", "SET k 1"]):
            self.assertRegex(str(transaction(wire, "SET k 1", *rest)), "^CROSSSLOT")
        self.assertRegex(str(wire("SORT l BY w*")), "^CROSSSLOT")
        self.assertEqual(wire("DBSIZE"), 0)


if __name__ == "__main__":
    unittest.main()
