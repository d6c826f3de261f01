#!/usr/bin/python3
"""Key groups, reverse scans, TTLs and sets through kv. Usage: KV_BIN_DIR=build/bin native_api_test.py"""

import re
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from cli.bucket_case import HOUR_MS, BucketCase
from clients.network import Relay
from harness.nodes import Nodes, eventually
from manuals.pages_test import SOURCE


class Commands(BucketCase):
    def keys(self, flags: str) -> list[str]:
        return self.kv(f"scan --keys {flags}").split()

    def test_a_key_group_is_in_one_partition(self) -> None:
        self.create("lww --separator ::")
        self.load((f"{user}::{number}", "v") for user in ("ada", "adam", "bo") for number in range(10))
        self.assertEqual(len({self.json(f"explain ada::{number}")["partition"] for number in range(6)}), 1)
        self.kv("del ada::8")
        self.assertEqual(self.keys("--prefix ada:: --reverse --limit 3"), ["ada::9", "ada::7", "ada::6"])
        self.assertEqual(len(self.keys("--prefix ada")), 19)
        self.assertEqual(self.json(f"bucket show {self.bucket}")["separator"], "::")
        self.assertIn(f"{self.bucket}\tlww\t-\tseparator=::\n", self.kv("bucket ls"))
        self.assertRegex(self.kv("bucket ls -o table"), rf"(?s)SEPARATOR\n.*{self.bucket} +lww +- +::\n")
        self.kv(f"bucket create {self.bucket} --policy lww --separator /", 8)

    def test_only_the_scan_of_a_group_takes_a_session(self) -> None:
        self.create("lww --separator /")
        writer, reader = self.nodes.folder / "writer", self.nodes.folder / "reader"
        self.kv(f"put ada/1 v --level one --session {writer}", at="n1")
        self.assertEqual(self.kv(f"scan --prefix ada/ --level one --session {writer}", at="n2"), "ada/1\tv\n")
        self.kv(f"scan --session {reader}")
        self.assertFalse(reader.exists())
        self.kv(f"scan --prefix ada/ --session {reader}")
        self.assertTrue(reader.exists())

    def test_a_reverse_scan_in_every_policy(self) -> None:
        writes = {policy: "put K 1" for policy in ("lww", "siblings", "fww", "register", "max", "min", "strict")}
        writes |= {"counter": "incr K", "flag": "put K true", "set": "set add K x y", "map": "map put K f v"}
        writes[f"custom --merge {SOURCE}/client/examples/cart.lua"] = "put K {}"
        for policy, write in writes.items():
            with self.subTest(policy):
                self.create(f"{policy} --separator /")
                self.kv("shell", text="".join(write.replace("K", key) + "\n" for key in ("a/1", "a/2", "a/3", "b/1", "c")))
                self.assertEqual(self.keys("--reverse --start a/2 --end c"), ["b/1", "a/3", "a/2"])
                self.assertEqual(self.keys("--reverse --prefix a/ --limit 2"), ["a/3", "a/2"])
                self.assertEqual(self.kv("scan --reverse").splitlines(), self.kv("scan").splitlines()[::-1])

    def test_a_reverse_scan_continues_after_a_broken_connection(self) -> None:
        self.create("lww")
        keys = [f"{number:03}" for number in range(100)]
        self.load((key, "v" * 50_000) for key in keys)
        relay = Relay(self.nodes.ports["n1"]["client"])
        self.addCleanup(relay.close)
        relay.answer_limit = 2_500_000
        self.assertEqual(self.keys(f"--reverse --limit 90 --endpoints {relay.address},{self.nodes.address('n2')}"), keys[::-1][:90])
        self.assertGreater(max(relay.answered.values()), relay.answer_limit)

    def test_touch_renews_only_a_value(self) -> None:
        for policy, code_of_old_token in ("lww", 0), ("strict", 8):
            with self.subTest(policy):
                self.create(f"{policy} --ttl 2h")
                token = self.json("put k Ada --ttl 1h")["token"]
                self.kv("touch k")
                self.assertEqual(self.hours_left("k"), 2)
                self.assertEqual(len({self.json("touch k --ttl 5h --request-id r", at=node)["dot"] for node in ("n1", "n2")}), 1)
                self.assertEqual((self.kv("get k"), self.hours_left("k")), ("Ada", 5))
                self.kv(f"put k Bo --if-current --token={token}", code_of_old_token)
                self.kv("del k")
                self.assertEqual(self.json("touch k", 1), {"key": "k", "absent": True})
                self.kv("get k", 1)

    def test_del_if_exists(self) -> None:
        for policy, write in {"lww": "put k v", "siblings": "put k v", "counter": "incr k", "set": "set add k a", "map": "map put k f v"}.items():
            with self.subTest(policy):
                self.create(policy)
                self.kv(write)
                self.assertIn("dot", self.json("del k --if-exists"))
                self.assertEqual(self.json("del k --if-exists", 8), {"key": "k", "absent": True})

    def test_one_of_several_strict_deletes_succeeds(self) -> None:
        self.create("strict")
        self.kv("put k v")
        with ThreadPoolExecutor() as pool:
            codes = pool.map(lambda node: self.attempt(f"del k --if-exists --request-id {node} --first-attempt", at=node).returncode, self.nodes.ids)
        self.assertEqual(sorted(codes), [0, 8, 8])

    def test_the_first_write_of_a_number_begins_its_window(self) -> None:
        for policy, write, of_both in ("counter", "incr", "8"), ("max", "put", "5"), ("min", "put", "3"):
            with self.subTest(policy):
                self.create(f"{policy} --ttl 1h")
                self.kv(f"{write} k 3 --ttl 2h", at="n1")
                end = self.json("ttl k")["expires_ms"]
                self.kv(f"{write} k 5 --ttl 9h", at="n2")
                self.assertEqual((self.kv("get k"), self.hours_left("k"), self.json("ttl k")["expires_ms"]), (of_both, 2, end))
                self.kv(f"{write} brief 7 --ttl 50ms")
                eventually(lambda: self.keys("") == ["k"], "the end of the window")
                self.kv(f"{write} brief 1")
                self.assertEqual((self.kv("get brief"), self.hours_left("brief")), ("1", 1))
                self.kv(f"bucket set {self.bucket} --ttl none", 2, "TTL")

    def test_each_increment_in_a_window_gets_its_own_count(self) -> None:
        self.create("counter --ttl 1h")
        self.assertEqual(self.kv("incr k --request-id first", at="n2"), "1\n")
        with ThreadPoolExecutor(20) as pool:
            counts = pool.map(lambda _: int(self.kv("incr k", at="n1")), range(20))
        self.assertEqual(sorted(counts), list(range(2, 22)))
        self.assertEqual(self.kv("incr k --request-id first", at="n3"), "21\n")

    def test_a_set_of_several_pages(self) -> None:
        self.create("set")
        self.load([("other", "e1"), *(("k", f"e{number}") for number in range(1200))])
        self.assertEqual(self.json("set size k"), {"key": "k", "size": 1200})
        self.assertEqual(self.kv("set has k e1"), "true\n")
        self.assertEqual(self.json("set has k e", 1), {"key": "k", "element": "e", "present": False})
        self.kv(f"del k --request-id r --session {self.nodes.folder / 'remover'}")
        self.assertEqual((self.kv("set size k"), self.kv("set has k e1", 1), self.kv("set size other")), ("0\n", "false\n", "1\n"))

    def test_a_new_ttl_applies_to_later_writes(self) -> None:
        self.create("lww")
        self.kv("put before v")
        self.assertEqual(self.json(f"bucket set {self.bucket} --ttl 2h")["ttl_ms"], 2 * HOUR_MS)
        self.kv("put during v")
        self.kv(f"bucket set {self.bucket} --ttl none")
        self.kv("put after v")
        self.assertEqual([self.hours_left(key) for key in ("before", "during", "after")], [None, 2, None])

    def test_bad_input_changes_nothing(self) -> None:
        self.create("counter")
        self.kv("incr k")
        before = self.kv("bucket ls"), self.kv("export --format json")
        for line, reason in {
            "incr k --ttl 1h": "kv bucket set",
            "touch k --ttl 1h": "lww and strict",
            "touch k --ttl 0s": "more than 0",
            "del k j --if-exists": "one KEY",
            "del --prefix k --if-exists": "one KEY",
            "del k --if-exists --if-current": "without --token",
            "set has k": "one ELEM",
            "set has k e": self.bucket,
            "set size k": self.bucket,
            "set size k e": "no ELEM",
            f"bucket set {self.bucket}": "needs --ttl",
            f"bucket set {self.bucket} --ttl 1h --separator /": "create only",
            "bucket set missing --ttl 1h": "missing",
            "bucket create new --policy lww --separator 123456789": "separator",
            "bucket create redis5 --policy redis --separator /": "separator",
        }.items():
            with self.subTest(line):
                self.kv(line, 2, reason)
        self.assertEqual((self.kv("bucket ls"), self.kv("export --format json")), before)

    def test_permissions(self) -> None:
        password = self.nodes.folder / "password"
        password.write_text("a password for tests")
        for policy, write, reads, changes in (
            ("lww", "put K v", ["scan --prefix K --reverse"], ["touch K --ttl 1h", "del K --if-exists"]),
            ("set", "set add K e", ["set has K e", "set size K"], ["del K"]),
        ):
            self.create(f"{policy} --separator :")
            self.kv(f"user add {policy} --write {self.bucket}/own: --read {self.bucket}/read: --new-password-file {password} --level all")
            login = f"--user {policy} --password-file {password}"
            for key, allowed in ("own:1", reads + changes), ("read:1", reads), ("other:1", []):
                self.kv(write.replace("K", key))
                for line in reads + changes:
                    self.kv(f"{line.replace('K', key)} {login}", 0 if line in allowed else 4)
            self.kv(f"bucket set {self.bucket} --ttl 1h {login}", 4)
            self.kv(f"bucket drop {self.bucket} {login}", 4)
            self.assertEqual(self.keys(""), ["other:1", "read:1"])

    def test_each_action_of_bucket_has_its_help(self) -> None:
        flags = set()
        for action in "create", "ls", "show", "drop", "set", "limit":
            text = self.kv(f"bucket {action} --help")
            self.assertRegex(text, rf"^.*\nUsage: kv bucket {action} .*\n\nExamples?\n  kv bucket {action}")
            self.assertEqual(self.kv(f"help bucket {action}"), text)
            flags |= set(re.findall(r"^  (--\S+)", text, re.M))
        self.assertEqual(flags, set(re.findall(r"^  (--\S+)", self.kv("bucket --help"), re.M)))

    def test_the_benchmark_of_groups(self) -> None:
        self.bucket = "kv_bench_groups"
        run = "bench group --records 200 --callers 1 --warmup 0 --seconds 0.2"
        eventually(lambda: self.json(f"{run} --keep")["by_operation"]["scan"]["operations"], "a measured scan")
        self.assertEqual(len(self.keys("--prefix user000000001/")), 100)
        self.kv(run)
        self.assertEqual(self.keys(""), [])


class Backups(BucketCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.nodes = cls.enterClassContext(Nodes(1, "partitions = 4"))

    def back_up(self) -> str:
        return self.nodes.kv("backup", self.nodes.folder / self.bucket).stdout.strip()

    def test_separators_and_expiries_are_restored(self) -> None:
        writes = {policy: "put K 1" for policy in ("lww", "strict", "max", "min")} | {"counter": "incr K", "set": "set add K e", "map": "map put K f v"}
        for policy, write in writes.items():
            self.create(f"{policy} --separator /")
            self.kv(write.replace("K", "a/lasting"))
            self.kv(f"bucket set {self.bucket} --ttl 2h")
            self.kv(write.replace("K", "a/expiring"))
            self.kv(f"bucket set {self.bucket} --ttl 5h")
            self.assertRegex(self.kv("export --format json"), r'^.*a/expiring.*"expires_ms".*\n.*a/lasting.*"lasting":true}\n$')
        for flags, ttl in ("", "1h"), ("--ttl 1h --lasting-counters", "none"), ("--ttl 1h", "none"):
            self.create(f"map {flags}")
            self.attempt("map put k before 1 --type counter")
            self.kv(f"bucket set {self.bucket} --ttl {ttl}")
            self.attempt("map put k after 1 --type counter")

        def content(nodes: Nodes) -> list[str]:
            return [line for line in nodes.kv("export", "--all").stdout.splitlines() if "fence_floor" not in line]

        with Nodes(1, "partitions = 8") as target:
            target.kv("restore", self.back_up())
            self.assertEqual(content(target), content(self.nodes))
            self.assertIn(f"\tcounter\t{5 * HOUR_MS}ms\tseparator=/", target.kv("bucket", "ls").stdout)
            # A program that still names the original TTL can start.
            target.kv("bucket", "create", self.bucket, "--policy", "map", "--ttl", "1h")

    def test_a_backup_from_before_a_change_of_the_ttl(self) -> None:
        self.create("lww")
        self.kv("put k v")
        backup = self.back_up()
        self.kv(f"bucket set {self.bucket} --ttl 1h")
        self.kv("del k")
        self.kv(f"restore {backup} --only {self.bucket}")
        self.assertIsNone(self.hours_left("k"))
        self.assertEqual(self.json(f"bucket show {self.bucket}")["ttl_ms"], HOUR_MS)

    def test_an_import_gives_the_ttl_to_all_but_lasting_values(self) -> None:
        self.create("lww --ttl 1h")
        self.kv("import -", text='{"key":"a","value":"v","lasting":true}\n{"key":"b","value":"v"}\n')
        self.assertEqual([self.hours_left(key) for key in "ab"], [None, 1])


if __name__ == "__main__":
    unittest.main()
