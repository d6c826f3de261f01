#!/usr/bin/python3
"""Tests kv import and kv export with the files of real servers. Usage: KV_BIN_DIR=build/bin files_test.py [CLASS[.TEST]...]

The class NewerServers needs Redis 8 and Valkey 9 from conda-forge. Without micromamba it is left out, and the exit code is 4.
"""

import os
import re
import struct
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

from data import DATABASES, Writer, expect_equal, fill, library
from servers import Cluster, Lab, Source, install, program, until

KEYS = 300
TIMELINES = "for i = 1, 200 do for j = 1, 100 do redis.call('RPUSH', 'app:production:timeline:' .. i, j) end end"


def text(data: bytes) -> bytes:
    """Encodes a string of less than 16 KiB as an RDB file does."""
    return struct.pack(">H", 0x4000 | len(data)) + data


class FileTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.lab = self.enterContext(Lab(self.folder, 180))

    def kv(self, cluster: Cluster, words: str, code: int = 0, says: str = "", stdin: bytes = b"", stdout: str = os.devnull) -> str:
        """Runs kv in the test's folder, checks its exit code, and returns its messages."""
        command = [program("kv"), "--endpoints", cluster.nodes.address("n1"), "--timeout", "30s", *words.split()]
        with (self.folder / stdout).open("wb") as out:
            done = subprocess.run(command, cwd=self.folder, input=stdin, stdout=out, stderr=subprocess.PIPE, timeout=600)
        messages = done.stderr.decode(errors="replace")
        self.assertEqual(done.returncode, code, messages)
        self.assertIn(says, messages)
        return messages

    def move_in(self, source: Source, cluster: Cluster, flags: str = "") -> None:
        source("SAVE")
        self.kv(cluster, f"import {source.file} {flags}")

    def load(self, kind: str, file: str) -> Source:
        return Source(self.lab, kind, "--dbfilename", file, "--sanitize-dump-payload", "yes")

    def move_out(self, cluster: Cluster, kind: str = "redis7", flags: str = "") -> Source:
        """Returns a new server that has loaded an export."""
        cluster.nodes.settle()
        self.kv(cluster, f"export --format rdb {flags}", stdout="export.rdb")
        return self.load(kind, "export.rdb")

    def filled_source(self, kind: str) -> Source:
        source = Source(self.lab, kind)
        fill(source, KEYS)
        with Writer(source, KEYS, 10000) as writer:
            writer.write_more()
        names = [b"", b"\0\xff", b"n" * 3000 + b"1", b"n" * 3000 + b"2"]
        for name, score in zip(names, ("inf", "-1e-300", "0.1", "1e300")):
            source("HSET odd:hash", name, name)
            source("SADD odd:set", name)
            source("ZADD odd:zset", score, name)
            source("RPUSH odd:list", name)
        source("SET odd:string", os.urandom(300_000))
        source("XGROUP CREATE odd:stream group $ MKSTREAM")
        source("XGROUP CREATECONSUMER odd:stream group idle")
        source("FUNCTION LOAD", library("answer", 42))
        return source

    def expect_same(self, source: Source, back: Source) -> None:
        self.assertGreater(expect_equal(source, back), KEYS // 2)
        self.assertEqual(back("FCALL answer 0"), 42)


class RoundTrip(FileTest):
    def test_all_types(self) -> None:
        source, cluster = self.filled_source("redis7"), Cluster(self.lab)
        self.move_in(source, cluster)
        # Dunlin stores increments and deletes apart from the values that they change.
        for side in source, cluster:
            side.transaction("SET n 5; HSET h a 1 b 2; ZADD z 0.5 a; RPUSH l a c; SADD gone a; SET brief 1 PX 1")
            side.transaction("INCR n; INCRBYFLOAT n 0.25; HINCRBY h a 2; HDEL h b; ZINCRBY z 2 a; LINSERT l AFTER a b; LPUSH l z")
            side.transaction("DEL gone; RPUSH gone again; INCR fresh; APPEND odd:string end")
            side("FLUSHDB", db=15)
        back = self.move_out(cluster)
        self.expect_same(source, back)
        for key in source("KEYS *stream*"):
            groups = [side("XINFO STREAM", key, "FULL", "COUNT", 0)[-1] for side in (source, back)]
            self.assertEqual(groups[0], groups[1], key)
        self.kv(cluster, "export --format rdb", 2, "could not be written", stdout="/dev/full")

    def test_databases_are_chosen_and_renumbered(self) -> None:
        source, cluster = Source(self.lab, "redis7", "--databases", "20"), Cluster(self.lab)
        for db in 0, 1, 17:
            source("MSET from", db, "other", 1, db=db)
        source("XADD from:stream 1 a b", db=17)
        self.move_in(source, cluster, "--databases 1,17:2")
        self.assertEqual([cluster("GET from", db=db) for db in range(3)], [None, b"1", b"17"])
        self.kv(cluster, f"import {source.file} --databases 9", 2, "database 17 with 3 keys")
        self.kv(cluster, "import - --databases 9", 2, "no database that has keys", stdin=source.file.read_bytes())
        self.kv(cluster, "import - --databases 1", 2, "for snapshots", stdin=b"a\tb\n")
        self.kv(cluster, "bucket create redis5 --policy strict")
        cluster("SET from strict EX 9000", db=5)
        back = self.move_out(cluster, flags="--databases 2:0,5 --prefix from")
        self.assertEqual([sorted(back("KEYS *", db=db)) for db in range(3)], [[b"from", b"from:stream"], [], []])
        self.assertEqual([back("GET from"), back("GET from", db=5)], [b"17", b"strict"])
        self.assertGreater(back("TTL from", db=5), 0)
        self.kv(cluster, "export --format rdb --databases 9", 2, "no Redis database 9")

    def test_field_ttls_need_a_choice(self) -> None:
        cluster = Cluster(self.lab)
        cluster.transaction("HSET h a 1 b 2; HEXPIRE h 9000 FIELDS 1 a")
        self.kv(cluster, "export --format rdb", 2, "--field-ttls valkey9", stdout="failed.rdb")
        self.assertNotEqual(subprocess.run(["redis-check-rdb", self.folder / "failed.rdb"], capture_output=True).returncode, 0)
        self.assertEqual(self.move_out(cluster, flags="--field-ttls drop")("HMGET h a b"), [b"1", b"2"])

    def test_an_append_only_directory_is_imported_whole_or_not_at_all(self) -> None:
        source, cluster = Source(self.lab, "redis7", "--appendonly", "yes", "--appendfsync", "always"), Cluster(self.lab)

        def rewrite() -> None:
            source("BGREWRITEAOF")
            until(lambda: not source.number("aof_rewrite_in_progress"), "the rewrite")

        source("SET key early")
        rewrite()
        source("SET key late")
        base, log, manifest = (self.folder / f"appendonlydir/appendonly.aof.{end}" for end in ("2.base.rdb", "2.incr.aof", "manifest"))
        for path in base.parent, base, log, manifest:
            self.kv(cluster, f"import {path}", 2, f"{log.name} has")
        (self.folder / "copy.rdb").write_bytes(base.read_bytes())
        self.kv(cluster, "import copy.rdb", 2, "only the base file")
        self.kv(cluster, "import -", 2, "only the base file", stdin=base.read_bytes())
        self.kv(cluster, "import -", 2, "append-only file", stdin=log.read_bytes())
        self.assertEqual(cluster("DBSIZE"), 0)
        self.kv(cluster, "import appendonlydir --base-only")
        self.assertEqual(cluster("GET key"), b"early")
        rewrite()
        self.kv(cluster, "import appendonlydir")
        self.assertEqual(cluster("GET key"), b"late")
        (base.parent / "appendonly.aof.3.incr.aof").unlink()
        self.kv(cluster, "import appendonlydir", 2, "cannot be read")


class SizeLimits(FileTest):
    def check_limit(self, eviction: str, words: str, says: str, layout: str = "", nodes: int = 1) -> None:
        """The import fails under a limit that suffices in Redis, and succeeds under the one that it names."""
        source, cluster = Source(self.lab, "redis7"), Cluster(self.lab, nodes)
        source("EVAL", TIMELINES, 0)
        source("SAVE")
        data = source.file.read_bytes()
        if "records" in words:
            self.move_in(source, cluster, "--databases 0:1")
            self.kv(cluster, "--bucket redis1 export", stdout="records")
            cluster("FLUSHDB", db=1)
        (self.folder / "dump.rdb").write_bytes(data)
        self.kv(cluster, f"bucket create redis0 --policy redis {layout}")
        cluster("CONFIG SET maxmemory 256kb maxmemory-policy", eviction)
        messages = self.kv(cluster, words, 5, says, stdin=data)
        self.assertIn("redis0 has a size limit (maxmemory) of 256", messages)
        if "nothing is imported" in messages:
            self.assertEqual(cluster("DBSIZE"), 0)
        self.kv(cluster, re.findall("`kv (bucket limit .*?)`", messages)[0])
        self.kv(cluster, words, stdin=data)
        expect_equal(source, self.move_out(cluster))

    def test_a_file_is_measured_first(self) -> None:
        self.check_limit("allkeys-lru", "import dump.rdb", "nothing is imported")

    def test_evictions_from_a_pipe(self) -> None:
        self.check_limit("allkeys-lru", "import -", "has evicted")

    def test_rejections_from_a_pipe(self) -> None:
        self.check_limit("noeviction", "import -", "has rejected")

    def test_evictions_in_the_partitions_of_three_nodes(self) -> None:
        self.check_limit("allkeys-lru", "import -", "partitions, and has evicted", "--slots", 3)

    def test_evictions_of_records(self) -> None:
        self.check_limit("allkeys-lru", "--bucket redis0 import records", "has evicted")

    def test_rejections_of_records(self) -> None:
        self.check_limit("noeviction", "--bucket redis0 import records --retry-for 1s", "has rejected")

    def test_the_limit_of_a_backup_is_not_set_where_it_could_evict(self) -> None:
        saved, cluster = Cluster(self.lab), Cluster(self.lab)
        for db, limit in enumerate(("1mb", "1mb", "1gb", "1mb")):
            saved("CONFIG SET maxmemory-policy allkeys-lru maxmemory", limit, db=db)
            saved("RPUSH list", *["x" * 1000] * 50, db=db)
        self.kv(saved, "export --all", stdout="records")
        for db in 1, 2:
            self.kv(cluster, f"bucket create redis{db} --policy redis --slots")
        cluster("SET other", "x" * 1_020_000, db=3)
        messages = self.kv(cluster, "import records")
        self.assertEqual(re.findall("limit of (.*) is not restored", messages), ["redis1", "redis3"])
        self.assertEqual([int(cluster("CONFIG GET maxmemory", db=db)[1]) for db in range(4)], [1 << 20, 0, 1 << 30, 0])
        self.assertEqual([cluster("LLEN list", db=db) for db in range(4)], [50] * 4)


class LargeData(FileTest):
    def test_keys_larger_than_the_buffers(self) -> None:
        source, cluster = Source(self.lab, "redis7"), Cluster(self.lab)
        for i in range(1, 2501):
            value = os.urandom(1000).hex()
            source.transaction(f"XADD stream {i} f {value}; HSET hash {i} {value}; RPUSH list {value}")
        source.transaction("XGROUP CREATE stream g 0; XREADGROUP GROUP g a COUNT 1500 STREAMS stream >; XDEL stream 7; EXPIRE stream 9000")
        source.transaction("XCLAIM stream g b 0 9; XGROUP CREATE stream late $")
        self.move_in(source, cluster)
        back = self.move_out(cluster)
        self.assertEqual(expect_equal(source, back), 3)
        self.assertEqual(source("XINFO GROUPS stream"), back("XINFO GROUPS stream"))

    def test_memory_does_not_grow_with_a_key(self) -> None:
        cluster, value, count = Cluster(self.lab), os.urandom(128 << 10), 1024
        for _ in range(count):
            cluster("RPUSH list", value)
            cluster("XADD stream * f", value)
        command = [program("kv"), "--endpoints", cluster.nodes.address("n1"), "--timeout", "30s", "export", "--format", "rdb"]
        with (self.folder / "export.rdb").open("wb") as out, subprocess.Popen(command, stdout=out) as process:
            _, status, usage = os.wait4(process.pid, 0)
        self.assertEqual(status, 0)
        self.assertLess(usage.ru_maxrss << 10, count * len(value))
        back = self.load("redis7", "export.rdb")
        self.assertEqual([back("LLEN list"), back("XLEN stream"), back("LINDEX list -1")], [count, count, value])

    def test_every_layout_in_every_mode(self) -> None:
        source = self.filled_source("redis7")
        for mode in "standalone", "replicated", "cluster":
            with self.subTest(mode), Lab(self.folder, 180) as lab:
                cluster = Cluster(lab, 3, f'[server]\nredis_mode = "{mode}"')
                for db, layout in zip(DATABASES, ("--slots", "--sharded", "")):
                    self.kv(cluster, f"bucket create redis{db} --policy redis {layout}")
                self.move_in(source, cluster)
                self.expect_same(source, self.move_out(cluster))
                self.kv(cluster, "export --all", stdout="records")
                cluster.whole_database(0).execute_command("FLUSHALL")
                self.assertEqual(self.move_out(cluster)("DBSIZE"), 0)
                self.kv(cluster, "import records")
                self.expect_same(source, self.move_out(cluster))


class NewerServers(FileTest):
    def setUp(self) -> None:
        if not (install("redis8") and install("valkey9")):
            self.skipTest("needs micromamba")
        super().setUp()

    def check_round_trips(self, kind: str, flags: dict[str, str]) -> None:
        source, cluster = self.filled_source(kind), Cluster(self.lab)
        self.move_in(source, cluster)
        for target, flag in flags.items():
            with self.subTest(target):
                self.expect_same(source, self.move_out(cluster, target, flag))

    def test_from_redis7(self) -> None:
        self.check_round_trips("redis7", {"redis8": "", "valkey9": ""})

    def test_from_redis8(self) -> None:
        self.check_round_trips("redis8", {"redis8": "--field-ttls redis7.4", "valkey9": "--field-ttls valkey9"})

    def test_from_valkey9(self) -> None:
        self.check_round_trips("valkey9", {"redis8": "--field-ttls redis7.4", "valkey9": "--field-ttls valkey9"})

    def test_old_types_are_read_as_redis_reads_them(self) -> None:
        """No current server writes the types 9, 22 and 23, so the file is assembled here."""
        ms = int(time.time() + 9000) * 1000
        zipmap = b"\2" + b"\1a\1\0021xx" + b"\1b\xfe" + struct.pack("<I", 300) + b"\0" + b"v" * 300 + b"\xff"
        table = b"\2" + b"\x81" + struct.pack(">Q", ms) + text(b"a") + text(b"1") + b"\0" + text(b"b") + text(b"2")
        items = b"\x81a\2\x81x\2\xf4" + struct.pack("<Q", ms) + b"\x09" + b"\x81b\2\x81y\2\0\1"
        listpack = struct.pack("<IH", len(items) + 7, 6) + items + b"\xff"
        values = {9: text(zipmap), 22: table, 23: text(listpack)}
        keys = b"".join(bytes([code]) + text(b"type%d" % code) + value for code, value in values.items())
        (self.folder / "old.rdb").write_bytes(b"REDIS0012" + keys + b"\xff" + bytes(8))
        cluster = Cluster(self.lab)
        self.kv(cluster, "import old.rdb")
        self.assertEqual(expect_equal(self.load("redis8", "old.rdb"), cluster), 3)
        self.assertEqual(cluster("HPEXPIRETIME type22 FIELDS 2 a b"), [ms, -1])
        for code, release in (6, "Redis 4.0"), (246, "Redis 7.0"):
            self.kv(cluster, "import -", 2, f"release candidates of {release}", stdin=b"REDIS0010" + bytes([code]) + text(b"name") + bytes(20))


if __name__ == "__main__":
    result = unittest.main(exit=False).result
    sys.exit(1 if not result.wasSuccessful() else 4 if result.skipped else 0)
