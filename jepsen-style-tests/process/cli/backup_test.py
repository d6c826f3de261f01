#!/usr/bin/python3
"""kv backup and kv restore. Usage: KV_BIN_DIR=build/bin backup_test.py"""

import base64
import fcntl
import glob
import gzip
import hashlib
import itertools
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PATIENCE, Nodes, eventually, program

SMALL = "partitions = 4\n[tls]\nplain_passwords = true"
LIBRARY = "#!lua name=shop\nredis.register_function('f', function() return 7 end)"


def fill(nodes, count, bucket="default", value=lambda: random.randbytes(200).hex()):
    nodes.kv("--bucket", bucket, "import", "-", text="".join(f"k{number:05}\t{value()}\n" for number in range(count)))


def contents(nodes, *login):
    return sorted(line for line in nodes.kv("export", "--all", *login).stdout.splitlines() if "fence_floor" not in line)


def last_backup(nodes, node="n1"):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://127.0.0.1:{nodes.ports[node]['metrics']}/metrics") as page:
        return float(re.search(rb"^dunlin_last_backup_timestamp_seconds (.*)", page.read(), re.M)[1])


class Case(unittest.TestCase):
    COUNT = 1

    def setUp(self):
        self.nodes = self.enterContext(Nodes(self.COUNT, SMALL))
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.dir = self.scratch / "backups"

    def backup(self, *arguments):
        return Path(self.nodes.kv("backup", self.dir, *arguments).stdout.strip())

    def files(self):
        return sorted(self.dir.iterdir())

    def run_kv(self, *arguments, under=(), nodes=None):
        endpoint = f"127.0.0.1:{(nodes or self.nodes).ports['n1']['client']}"
        command = [*under, program("kv"), "--endpoints", endpoint, "--timeout", f"{PATIENCE}s", *arguments]
        return subprocess.run(list(map(str, command)), capture_output=True, text=True)

    def ends(self, code, why, *arguments, **how):
        done = self.run_kv(*arguments, **how)
        self.assertEqual(done.returncode, code, done)
        self.assertRegex(done.stderr, why)
        return done

    def fault(self, call, what, *more):
        return ["strace", "-o", self.scratch / "trace", *more, "-e", f"trace={call}", "-e", f"inject={call}:{what}"]

    def add_user(self, name, *rights):
        password = self.scratch / "password"
        password.write_text("a password for tests")
        self.nodes.kv("user", "add", name, *rights, "--new-password-file", password)
        return "--user", name, "--password-file", password


class Files(Case):
    def test_a_backup_is_private_and_standard_tools_read_it(self):
        fill(self.nodes, 1000)
        self.addCleanup(os.umask, os.umask(0))
        file = self.backup()
        self.assertEqual([path.stat().st_mode & 0o777 for path in (self.dir, file)], [0o700, 0o600])
        data = file.read_bytes()
        self.assertEqual(subprocess.check_output(["zcat", file], text=True), self.nodes.kv("export", "--all").stdout)
        self.assertEqual(hashlib.sha256(data[:-75]).hexdigest().encode(), data[-75:-11])
        self.assertIn("imported 1,000 records", self.nodes.kv("import", file).stderr)
        self.nodes.kill("n1")
        listed = json.loads(self.ends(0, "^$", "backup", "ls", self.dir, "-o", "json").stdout)
        self.assertEqual([listed[name] for name in ("file", "cluster", "records", "bytes")], [str(file), "test", 1000, len(data)])

    def test_every_flipped_bit_and_every_truncation_is_found(self):
        self.nodes.kv("put", "key", "value")
        file = self.backup()
        data = file.read_bytes()
        bad = [(int.from_bytes(data) ^ 1 << bit).to_bytes(len(data)) for bit in range(8 * len(data))]
        bad += [data[:size] for size in range(len(data))] + [data + b"\0", data + data]
        for number, each in enumerate(bad, 2):
            (self.dir / f"dunlin-{number:06}-20270101T000000Z.jsonl.gz").write_bytes(each)
        done = self.ends(2, "checksum", "backup", "verify", self.dir)
        self.assertEqual((done.stdout, len(done.stderr.splitlines())), (f"{file}: ok\n", len(bad)))

    def test_killed_at_each_call_that_changes_the_directory(self):
        fill(self.nodes, 1500)
        whole = gzip.decompress(self.backup().read_bytes())
        had_leftovers = False
        for call in "flock", "write", "fsync", "/^rename", "/^unlink":
            for nth in itertools.count(1):
                done = self.run_kv("backup", self.dir, "--keep", 1, under=self.fault(call, f"signal=KILL:when={nth}"))
                visible = [file for file in self.files() if not file.name.startswith(".")]
                self.assertEqual({gzip.decompress(file.read_bytes()) == whole for file in visible}, {True}, (call, nth))
                self.ends(0, "^$", "backup", "verify", self.dir)
                had_leftovers |= visible != self.files()
                if done.returncode != -signal.SIGKILL:
                    break
                self.backup("--keep", 1)
            self.assertEqual((done.returncode, nth > 1, len(self.files())), (0, True, 1), done)
        self.assertTrue(had_leftovers)

    def test_the_new_backup_is_synced_before_an_old_one_is_removed(self):
        self.backup()
        done = self.run_kv("backup", self.dir, "--keep", 1, under=["strace", "-e", "trace=/^(fsync|rename|unlink)"])
        self.assertEqual(re.findall("^(fsync|rename|unlink)", done.stderr, re.M), ["fsync", "rename", "fsync", "unlink"])

    def test_a_failed_backup_changes_nothing(self):
        fill(self.nodes, 1500)
        before = [self.backup()]
        recorded = eventually(lambda: last_backup(self.nodes), "the metric")
        for code, why, under in [
            (2, "File too large", ["sh", "-c", 'trap "" XFSZ; ulimit -f 64; exec "$@"', "sh"]),
            (2, "No space left", self.fault("fsync", "error=ENOSPC")),
            (2, "cannot rename", self.fault("/^rename", "error=EIO")),
            (-signal.SIGINT, "interrupted", ["env", "--default-signal", *self.fault("fstatfs", "signal=TERM:when=1")]),
        ]:
            self.ends(code, why, "backup", self.dir, "--keep", 1, under=under)
            self.assertEqual(self.files(), before)
        self.nodes.kill("n1")
        self.ends(3, "the backup failed", "backup", self.dir, "--keep", 1)
        self.assertEqual(self.files(), before)
        self.nodes.start("n1")
        self.assertEqual(eventually(lambda: last_backup(self.nodes), "the metric"), recorded)

    def test_a_backup_does_not_fill_the_disk(self):
        self.dir.mkdir()
        small = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs -o size=256k none "$0" && { "$@"; ls -A "$0"; }', self.dir]
        if subprocess.run([*small, "true"], capture_output=True).returncode != 0:
            self.skipTest("mounting needs root")
        fill(self.nodes, 1500)
        self.assertEqual(self.ends(0, "failed: it would leave less than", "backup", self.dir, under=small).stdout, "")

    def test_a_second_backup_leaves_a_running_one_alone(self):
        self.dir.mkdir()
        running = self.dir / ".dunlin-partial-abcdef"
        running.touch()
        lock = os.open(self.dir, os.O_RDONLY)
        fcntl.flock(lock, fcntl.LOCK_SH)
        self.ends(8, "another kv backup", "backup", self.dir)
        self.assertEqual(self.files(), [running])
        os.close(lock)
        self.assertEqual([self.backup()], self.files())

    def test_retention_removes_only_backups_of_this_cluster(self):
        first, cut, other = self.backup(), self.backup(), self.backup()
        copies = [Path(shutil.copy(first, self.dir / name)) for name in (first.name + ".keep", "dunlin-000001-mine.jsonl.gz", ".x")]
        cut.write_bytes(cut.read_bytes()[:-1])
        other.write_bytes(other.read_bytes().replace(b'"cluster":"test"', b'"cluster":"lost"'))
        made = [self.backup("--keep", 2) for _ in range(3)]
        self.assertEqual(self.files(), sorted([*copies, cut, other, *made[1:]]))
        self.ends(2, "several clusters", "restore", self.dir)

    def test_backups_of_an_emptied_cluster_replace_no_good_ones(self):
        fill(self.nodes, 10)
        good = [self.backup("--keep", 2) for _ in range(2)]
        self.nodes.kv("del", "--prefix", "k", "--yes")
        empty = [Path(self.ends(0, "keeping", "backup", self.dir, "--keep", 2).stdout.strip()) for _ in range(4)]
        self.assertEqual(self.files(), good + empty[2:])
        self.ends(2, "less than half", "restore", self.dir)
        self.nodes.kv("restore", good[1])
        self.assertEqual([empty[3], self.backup("--keep", 2)], self.files())

    def test_a_wrong_clock_affects_neither_retention_nor_the_metric(self):
        def backup_at(offset):
            library = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0]
            clock = ["env", f"LD_PRELOAD={library}", f"FAKETIME={offset}", "DONT_FAKE_MONOTONIC=1", "ASAN_OPTIONS=verify_asan_link_order=0"]
            return Path(self.ends(0, "saved", "backup", self.dir, "--keep", 2, under=clock).stdout.strip())

        future = backup_at("+5y")
        self.assertLessEqual(eventually(lambda: last_backup(self.nodes), "the metric"), time.time())
        present, past = self.backup("--keep", 2), backup_at("-5y")
        self.assertTrue(past.name[14:18] < present.name[14:18] < future.name[14:18])
        self.assertEqual(self.files(), [present, past])

    def test_bad_arguments(self):
        for arguments in ["ls"], [""], ["-"], ["list", self.dir], [self.dir, "--keep", 0], [self.dir / "below"], ["ls", self.dir]:
            self.ends(2, "^kv: ", "backup", *arguments)
        self.assertFalse(self.dir.exists())
        self.ends(1, "no backup", "backup", "verify", self.scratch)

    def test_only_a_reader_of_every_bucket_makes_and_records_backups(self):
        reader, shop = self.add_user("reader", "--read", "*"), self.add_user("shop", "--write", "default")
        self.nodes.kv("bucket", "create", "secret", "--policy", "lww")
        self.ends(4, "may not", "backup", self.dir, *shop)
        self.assertEqual(self.files(), [])
        with grpc.insecure_channel(f"127.0.0.1:{self.nodes.ports['n1']['client']}", [("grpc.enable_http_proxy", 0)]) as channel:
            login = b"Basic " + base64.b64encode(b"shop:" + shop[-1].read_bytes())
            with self.assertRaisesRegex(grpc.RpcError, "PERMISSION_DENIED"):
                channel.unary_unary("/kv.v1.Backups/RecordBackup")(b"", metadata=[("authorization", login)])
        self.ends(0, "lacks the users", "backup", self.dir, *reader)
        eventually(lambda: last_backup(self.nodes), "the metric")


class Restores(Case):
    def test_a_rejected_restore_changes_nothing(self):
        self.nodes.kv("bucket", "create", "carts", "--policy", "lww")
        fill(self.nodes, 1500, "carts")
        self.add_user("root", "--admin")
        file = self.backup()
        data = bytearray(file.read_bytes())
        data[-1000] ^= 1
        (self.scratch / "flipped").write_bytes(data)
        (self.scratch / "export").write_text(self.nodes.kv("export", "--all").stdout)
        target = self.enterContext(Nodes(1, SMALL))
        before = contents(target)
        for why, *arguments in [
            ("checksum does not match", self.scratch / "flipped"),
            ("use kv import", self.scratch / "export"),
            ("it has carts, default", file, "--only", "cart"),
            ("has no keys", file, "--only", "carts", "--prefix", "x"),
            ("need --only", file, "--prefix", "k"),
            ("name of a bucket", file, "--only", ""),
            ("do not apply", file, "--bucket", "carts"),
            ("Redis databases", file, "--only", "carts", "--into", "redis3"),
            ("needs the file", self.dir, "--skip", 5),
        ]:
            self.ends(2, why, "restore", *arguments, nodes=target)
        target.kv("put", "live", "1")
        self.ends(8, 'keys in bucket "default"', "restore", file, nodes=target)
        target.kv("del", "live")
        self.assertEqual(contents(target), before)

    def test_a_bucket_or_prefix_beside_live_data(self):
        live = self.nodes.redis("n1")
        live.hset("user:1", "name", "Ada")
        live.expire("user:1", 10000)
        live.sadd("user:2", *range(3000))
        live.incr("user:3")
        live.set("other", "old")
        self.nodes.kv("put", "user:9", "old")
        live.config_set("maxmemory", "50mb")
        self.add_user("gone", "--admin")
        self.backup()
        self.nodes.kv("user", "rm", "gone")
        live.set("other", "new")
        self.nodes.kv("put", "user:9", "new")
        users = "restore", self.dir, "--only", "redis0", "--prefix", "user:"
        self.ends(8, "size limit", *users)
        live.config_set("maxmemory", 0)
        before = contents(self.nodes)
        self.ends(8, "that begin with", *users)
        live.delete("user:1", "user:2", "user:3")
        self.nodes.kv(*users)
        self.assertEqual(contents(self.nodes), before)

        self.nodes.kv(*users, "--into", "redis9")
        beside = self.nodes.redis("n1", db=9)
        self.assertEqual(sorted(beside.keys()), ["user:1", "user:2", "user:3"])
        beside.flushdb()
        self.nodes.kv("restore", self.dir, "--only", "redis0", "--into", "redis9")
        self.assertEqual((beside.get("other"), live.get("other")), ("old", "new"))
        self.nodes.kv("restore", self.dir, "--only", "default", "--into", "old")
        self.assertEqual([self.nodes.kv("--bucket", name, "get", "user:9").stdout for name in ("old", "default")], ["old", "new"])

    def test_each_cluster_keeps_its_desired_size(self):
        target = self.enterContext(Nodes(1, SMALL))
        for nodes, group in (self.nodes, "old"), (target, "new"):
            nodes.kv("bucket", "create", "cluster-scale", "--policy", "strict")
            nodes.kv("--bucket", "cluster-scale", "put", group, 1)
        target.kv("restore", self.backup())
        self.assertEqual(target.kv("--bucket", "cluster-scale", "scan", "--keys").stdout, "new\n")

    def test_an_interrupted_restore_continues_and_counts_once(self):
        self.nodes.kv("bucket", "create", "views", "--policy", "counter")
        fill(self.nodes, 5000, "views", lambda: random.randrange(1, 10**15))
        self.nodes.redis("n1").config_set("maxmemory", "50mb")
        self.add_user("root", "--admin")
        file = self.backup()
        with Nodes(1, SMALL) as target:
            trace = self.run_kv("restore", file, nodes=target, under=["strace", "-P", file, "-e", "trace=read"]).stderr
        near_end = self.fault("read", f"signal=TERM:when={trace.count('read(') - 3}", "-P", file)
        with Nodes(1, SMALL) as target:
            skip = re.search(r"--skip (\d+)", self.run_kv("restore", file, nodes=target, under=near_end).stderr)[1]
            self.assertIn(int(skip), range(10, 5000))
            self.ends(8, "has keys", "restore", file, nodes=target)
            target.kv("restore", file, "--skip", skip)
            self.assertEqual(contents(target), contents(self.nodes))


class AfterAFlush(Case):
    def setUp(self) -> None:
        super().setUp()
        self.live = self.nodes.redis("n1")

    def add_keys(self, count: int, database: int = 0) -> None:
        self.nodes.redis("n1", db=database).mset({f"k{number}": "v" for number in range(count)})

    def fill_to_the_limit(self) -> Path:
        """Returns a backup of a database that its last write has taken over its limit."""
        self.live.config_set("maxmemory", 20000)
        self.live.rpush("jobs", *range(2000))
        self.assertRaisesRegex(redis.ResponseError, "maxmemory", self.live.set, "more", 1)
        return self.backup()

    def test_backup_and_restore_work_at_once_and_libraries_stay(self) -> None:
        self.live.set("kept", 1)
        self.live.function_load(LIBRARY)
        self.live.function_load(LIBRARY.replace("shop", "gone").replace("'f'", "'g'"))
        good = self.backup()
        self.live.function_load(LIBRARY.replace("7", "8"), replace=True)
        self.live.function_delete("gone")
        self.add_keys(20000)
        self.live.flushall()
        self.assertEqual(json.loads(self.nodes.kv("backup", self.dir, "-o", "json").stdout)["buckets"], {"redis-functions": 1})
        self.live.set("k9999", "new")
        self.ends(8, "has keys", "restore", good)
        self.live.delete("k9999")
        self.ends(0, "current code: shop\n", "restore", good)
        self.assertEqual([self.live.keys(), self.live.fcall("f", 0), self.live.fcall("g", 0)], [["kept"], 8, 7])

    def test_a_flushed_database_keeps_its_last_backup(self) -> None:
        self.add_keys(10)
        self.add_keys(30, database=1)
        good = [self.backup("--keep", 2) for _ in range(2)][-1]
        self.live.flushdb()
        later = [self.backup("--keep", 2) for _ in range(3)]
        self.assertEqual(self.files(), [good, *later[1:]])
        self.ends(2, f"10 records in {good}, but 0", "restore", self.dir, "--only", "redis0")
        self.ends(0, "imported 0", "restore", later[-1], "--only", "redis0")
        self.live.flushall()
        self.ends(0, "imported 30", "restore", self.dir, "--only", "redis1")
        self.live.flushall()
        self.ends(0, 'warning: bucket "redis0"', "restore", self.dir)
        self.ends(0, "imported 10", "restore", good, "--only", "redis0")
        self.assertEqual([self.backup("--keep", 1)], self.files())

    def test_a_second_loss_does_not_hide_the_first(self) -> None:
        self.add_keys(100, database=1)
        made = []
        for count in 40, 9, 3, 1:
            self.live.flushdb()
            self.add_keys(count)
            made.append(self.backup("--keep", 1))
        self.assertEqual(self.files(), [made[0], made[2], made[3]])

    def test_a_backup_without_counts_is_spared_for_a_dropped_bucket(self) -> None:
        self.add_keys(10)
        self.add_keys(30, database=1)
        good = self.backup()
        old, changes = re.subn(rb'\{"redis0":10,"redis1":30\}|"counts_bytes":\d+,', b"", good.read_bytes())
        self.assertEqual(changes, 2)
        good.write_bytes(old[:-75] + hashlib.sha256(old[:-75]).hexdigest().encode() + old[-11:])
        self.nodes.kv("bucket", "drop", "redis0", "--yes")
        self.ends(0, '10 records of bucket "redis0"', "backup", self.dir, "--keep", 1)
        self.ends(2, good.name, "restore", self.dir, "--only", "redis0")
        self.ends(0, "imported 10", "restore", good, "--only", "redis0")

    def test_a_full_database_is_restored_in_place(self) -> None:
        file = self.fill_to_the_limit()
        for limit, arguments in (20000, []), (21000, ["--only", "redis0"]):
            self.live.config_set("maxmemory", limit)
            before = contents(self.nodes)
            self.live.flushall()
            self.nodes.kv("restore", file, *arguments)
            self.assertEqual(contents(self.nodes), before)

    def test_an_interrupted_restore_puts_the_limit_back(self) -> None:
        file = self.fill_to_the_limit()
        self.live.flushall()
        trace = self.run_kv("restore", file, under=["strace", "-e", "trace=write"]).stderr
        writes = trace[: trace.index("lifting")].count("write(")
        self.live.flushall()
        self.ends(-signal.SIGINT, "lifting.*\n.*interrupted", "restore", file, under=self.fault("write", f"signal=TERM:when={writes}"))
        self.assertEqual(self.live.config_get("maxmemory"), {"maxmemory": "20000"})

    def test_a_limit_is_not_divided_among_more_partitions(self) -> None:
        self.nodes.kv("bucket", "create", "redis0", "--policy", "redis", "--sharded")
        self.live.config_set("maxmemory", 200_000, "maxmemory-policy", "allkeys-lru")
        self.live.rpush("list", *range(500))
        file = self.backup()
        for partitions, limit in (4, "200000"), (64, "0"):
            with Nodes(1, f"partitions = {partitions}") as target:
                self.assertEqual("is not restored" in target.kv("restore", file).stderr, limit == "0")
                client = target.redis("n1")
                self.assertEqual([client.config_get("maxmemory"), client.llen("list")], [{"maxmemory": limit}, 500])

    def test_a_restore_that_evicts_is_no_success(self) -> None:
        self.add_keys(2000)
        self.live.config_set("maxmemory", "1mb", "maxmemory-policy", "allkeys-lru")
        file = self.backup()
        self.live.flushall()
        self.live.config_set("maxmemory", 10000)
        done = self.run_kv("restore", file)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("limit", done.stderr)


class ThreeNodes(Case):
    COUNT = 3

    def test_every_node_learns_the_time(self):
        self.assertEqual(last_backup(self.nodes), 0)
        self.nodes.kill("n3")
        self.backup()
        self.nodes.start("n3")
        eventually(lambda: all(last_backup(self.nodes, node) for node in self.nodes.ids), "the first time")
        began = time.time()
        self.nodes.kv("backup", self.dir, at="n2")
        eventually(lambda: all(began <= last_backup(self.nodes, node) for node in self.nodes.ids), "the second time")

    def test_a_restore_converts_a_database_to_slots_and_a_backup_keeps_them(self) -> None:
        def records() -> list[str]:
            return sorted(self.nodes.kv("--bucket", "redis0", "export").stdout.splitlines())

        client = self.nodes.redis("n1")
        client.mset({"": "empty", "{tag}a": 1, "{tag}b": 2} | {f"k{number}": number for number in range(400)})
        client.rpush("list", *range(1000))  # This exceeds one partition's share of the limit.
        client.expire("list", 10000)
        client.xadd("stream", {"f": "v"})
        client.config_set("maxmemory", 100_000, "maxmemory-policy", "allkeys-lru")
        before, file = records(), self.backup()
        client.flushdb()
        self.nodes.kv("bucket", "drop", "redis0", "--yes")
        self.nodes.kv("bucket", "create", "redis0", "--policy", "redis", "--slots")
        self.ends(0, "limit of redis0 is not restored", "restore", file, "--only", "redis0")
        self.assertEqual(records(), before)
        with Nodes(1, SMALL) as target:
            target.kv("restore", self.backup())
            self.assertEqual(contents(target), contents(self.nodes))
            for nodes in self.nodes, target:
                client = nodes.redis("n1")
                self.assertEqual(client.execute_command("CLIENT LAYOUT"), "slots")
                self.assertEqual([client.dbsize(), client.get(""), client.llen("list")], [405, "empty", 1000])

    def test_all_kinds_of_data_come_back(self):
        kv, client = self.nodes.kv, self.nodes.redis("n1", client_name="@all", decode_responses=False)
        for policy in "lww", "fww", "siblings", "counter", "max", "min", "set", "strict":
            kv("bucket", "create", policy, "--policy", policy)
            fill(self.nodes, 3, policy, lambda: 5)
        kv("--bucket", "siblings", "put", "k00000", "second")
        kv("bucket", "create", "map", "--policy", "map")
        kv("--bucket", "map", "import", "-", text='{"key":"ada","path":["a","b"],"policy":"counter","value":"3"}')
        client.mset({b"\xff\0\n": bytes(range(256)), "": "", "large": "é\"\\" * 100_000})
        client.sadd("set", "", "m" * 5000)
        writes = """SET text v EX 10000; INCR number; HSET hash a 1 b 2; HEXPIRE hash 10000 FIELDS 1 a; RPUSH list c a b a; ZADD zset 1.5 a -inf b;
            PFADD hll a b; SETBIT bits 99999 1; GEOADD geo 13 52 berlin; XADD stream 1-1 f v; XGROUP CREATE stream g 0;
            XREADGROUP GROUP g me STREAMS stream >; CONFIG SET maxmemory 50mb"""
        reads = """DBSIZE; GET text; GET large; PEXPIRETIME text; GET number; HGETALL hash; HPEXPIRETIME hash FIELDS 2 a b; LRANGE list 0 -1;
            SMEMBERS set; ZRANGE zset 0 -1 WITHSCORES; PFCOUNT hll; BITPOS bits 1; GEOPOS geo berlin; XRANGE stream - +; XPENDING stream g;
            CONFIG GET maxmemory; FCALL f 0"""

        def answers(client, commands):
            return [client.execute_command(*command.split()) for command in commands.split(";")]

        answers(client, writes)
        client.function_load(LIBRARY)
        expected = answers(client, reads)
        floor = int((time.time() + 86400) * 1000) << 16
        kv("import", "-", text=json.dumps({"bucket": "strict", "fence_floor": str(floor)}))
        root = self.add_user("root", "--admin")
        self.add_user("shop", "--write", "lww")
        kv("login", "required", *root)
        kv("backup", "verify", self.backup(*root))
        with Nodes(1, SMALL) as target:
            self.ends(4, "kv login required", "restore", self.dir, nodes=target)
            self.assertEqual(answers(target.redis("n1", decode_responses=False), reads), expected)
            target.kv("login", "required", *root)
            self.assertEqual(contents(target, *root), contents(self.nodes, *root))
            self.assertGreater(int(target.kv("--bucket", "strict", *root, "lock", "job", "--", "printenv", "KV_FENCE").stdout), floor)
        with self.subTest("the users first"), Nodes(1, SMALL) as target:
            self.ends(4, "kv login required", "user", "restore", *self.files(), nodes=target)
            target.kv("login", "required", *root)
            target.kv("restore", self.dir, *root)
            self.assertEqual(contents(target, *root), contents(self.nodes, *root))


class TwoRestores(Case):
    def test_only_one_adds_the_counters(self):
        self.nodes.kv("bucket", "create", "visits", "--policy", "counter")
        fill(self.nodes, 100, "visits", lambda: 7)
        backup = self.backup()
        with Nodes(1, SMALL) as target, ThreadPoolExecutor(4) as threads:
            codes = threads.map(lambda _: self.run_kv("restore", backup, nodes=target).returncode, range(4))
            self.assertEqual(sorted(codes), [0, 8, 8, 8])
            self.assertEqual(contents(target), contents(self.nodes))

    def test_the_lock_does_not_take_the_name_of_a_saved_bucket(self):
        self.nodes.kv("bucket", "create", "cluster-scale", "--policy", "counter")
        fill(self.nodes, 1, "cluster-scale", lambda: 7)
        with Nodes(1, SMALL) as target:
            target.kv("restore", self.backup())
            self.assertEqual(contents(target), contents(self.nodes))


if __name__ == "__main__":
    unittest.main()
