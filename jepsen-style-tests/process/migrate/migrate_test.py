#!/usr/bin/python3
"""Tests kv migrate and kv import with real servers: Debian's Redis 7, and Redis 8 and Valkey 9 from conda-forge.

KV_BIN_DIR names the directory of kv and kvnode. Exit code 4: a server is left out, because micromamba is missing.
"""

import argparse
import gzip
import itertools
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
import traceback

from data import Writer, expect_equal, fill, library
from redis_cluster import RedisCluster, TaggedWriter
from servers import PACKAGES, PORTS, Cluster, Lab, Source, install, until
from slow_link import SlowLink

SWITCH = "clients can switch"
IN_SYNC = "in sync."
ONCE = ("--until-idle", "100ms")
FEW = 300
TESTS = {}


def test(*kinds):
    return lambda function: TESTS.setdefault(function.__name__, (function, kinds or list(PACKAGES)))


def caught_up(source, cluster):
    mark = str(time.time_ns()).encode()
    source("SET mark", mark)
    until(lambda: cluster.answers("GET mark") and cluster("GET mark") == mark, "the latest write", cluster.lab.patience)


@test()
def all_types(lab, kind):
    """Keys of all types, under writes, the tool killed once, and no difference afterwards."""
    source, cluster = Source(lab, kind), Cluster(lab, options.nodes)
    fill(source, options.keys)
    with Writer(source, options.keys, options.rate) as writer:
        began = time.monotonic()
        tool = cluster.kv("migrate", source.url).says("the snapshot is stored")
        stored = time.monotonic() - began
        tool.says(IN_SYNC)
        in_sync = time.monotonic() - began
        writer.write_more(1000)
        caught_up(source, cluster)
        tool.kill()
        writer.write_more(200)
        tool = cluster.kv("migrate", source.url).says("resuming").says(IN_SYNC)
        writer.write_more(1000)
    tool.signal().ends(0, SWITCH)
    assert source.number("sync_full") == 1
    keys = expect_equal(source, cluster)
    print(f"  {keys} keys equal after {writer.sent} commands; snapshot stored after {stored:.0f} s, in sync after {in_sync:.0f} s")


@test()
def snapshot_file(lab, kind):
    source, cluster = Source(lab, kind, "--maxmemory-policy", "allkeys-lfu" if kind == "redis8" else "allkeys-lru"), Cluster(lab)
    fill(source, FEW)
    with Writer(source, FEW, 10000) as writer:
        writer.write_more()
    source("SAVE")
    whole = source.file.read_bytes()
    for bad, why in (whole[:-20], "breaks off"), (whole.replace(b"empty name", b"other name"), "checksum"), (whole + b"*1\r\n", "append-only"):
        (lab.folder / "bad").write_bytes(bad)
        cluster.kv("import", "bad").ends(2, "nothing is imported", why)
    assert cluster("DBSIZE") == 0
    cluster.kv("import", source.file).ends(0)
    expect_equal(source, cluster)
    cluster("FLUSHALL")
    (lab.folder / "packed").write_bytes(gzip.compress(whole))
    with (lab.folder / "packed").open() as packed:
        cluster.kv("import", "-", stdin=packed).ends(0)
    for key in source("KEYS *", db=1):
        cluster("RESTORE", key, max(source("PEXPIRETIME", key, db=1), 0), source("DUMP", key, db=1), "REPLACE", "ABSTTL", db=1)
        if kind != "valkey9" or source("TYPE", key, db=1) != b"hash":
            source("RESTORE back 0", cluster("DUMP", key, db=1), "REPLACE")
    source("DEL back")
    expect_equal(source, cluster)


@test()
def libraries(lab, kind):
    source, cluster = Source(lab, kind), Cluster(lab)
    cluster("FUNCTION LOAD", library("own", 0))
    for name in "kept", "changed", "deleted":
        source("FUNCTION LOAD", library(name, 1))
    source("SAVE")
    tool = cluster.kv("migrate", source.url).says(IN_SYNC)
    assert cluster("FCALL deleted 0") == 1
    source("FUNCTION LOAD REPLACE", library("changed", 2))
    source("FUNCTION DELETE deleted")
    tool.signal().ends(0)
    assert [cluster("FCALL", name, 0) for name in ("own", "kept", "changed")] == [0, 1, 2]
    assert not cluster.answers("FCALL deleted 0")
    cluster.kv("import", source.file).ends(0)
    cluster.kv("migrate", source.url, "--compare").ends(8, "differs: function library changed")


@test("redis8", "valkey9")
def late_renewals(lab, kind):
    """Each TTL has ended in Dunlin when the writes after it arrive."""
    source, cluster = Source(lab, kind), Cluster(lab)
    source.transaction("MSET a 5 b 5; RPUSH from x y; RPUSH to z; HSET h f 5 g 5; HSET i f 5 g 5; HSET j f 5 g 5")
    tool = cluster.kv("migrate", source.url).says(IN_SYNC).signal(signal.SIGSTOP)
    source.transaction(
        """PEXPIRE a 500; INCR a; EXPIRE a 9000; PEXPIRE b 500; PERSIST b; PEXPIRE from 500; LMOVE from to LEFT LEFT
        ; HPEXPIRE h 500 FIELDS 1 f; HINCRBY h f 1; HEXPIRE h 9000 FIELDS 1 f; HPEXPIRE i 500 FIELDS 1 f; HPERSIST i FIELDS 1 f
        ; HPEXPIRE j 500 FIELDS 1 f; HSETEX j FXX FIELDS 2 f 6 g 6"""
    )
    until(lambda: not source("EXISTS from"), "the TTLs")
    tool.signal(signal.SIGCONT).signal().ends(0)
    expect_equal(source, cluster)


@test("redis7")
def rounded_scores(lab, kind):
    source, cluster = Source(lab, kind), Cluster(lab)
    source("ZADD z 0 first")
    tool = cluster.kv("migrate", source.url).says(IN_SYNC)
    for i in range(20):
        source.transaction(f"ZADD z {i / 7} incr {i / 7} a{i} {i / 7} b{i}" + f"; ZINCRBY z 3 a{i}; ZADD z XX INCR 3 b{i}" * 5)
    tool.signal().ends(0)
    expect_equal(source, cluster)


@test("redis7")
def breaks(lab, kind):
    """The tool dies during the snapshot, the source drops it, and a node dies. One database is sharded."""
    source, cluster = Source(lab, kind, "--repl-diskless-sync", "no"), Cluster(lab, 3)
    cluster.kv("bucket", "create", "redis2", "--policy", "redis", "--sharded").ends(0)
    fill(source, 2 * FEW)
    tool = cluster.kv("migrate", source.url).says("copying a snapshot")
    until(lambda: cluster.answers("DBSIZE") and cluster("DBSIZE"), "the first keys")
    tool.kill()
    source("DEL", *cluster("KEYS *")[:20])
    with Writer(source, FEW, options.rate) as writer:
        tool = cluster.kv("migrate", source.url).says(IN_SYNC)
        cluster.kv("migrate", source.url, "--retry-for", "100ms").ends(3, "another kv-migrate")
        source("CLIENT KILL TYPE replica")
        tool.says(IN_SYNC, 2)
        source("FLUSHDB", db=15)
        for i in range(6):
            source("INCR", "{tag}" + str(i % 2), db=2)
            writer.write_more(50)
        cluster.nodes.kill("n1")
        writer.write_more()
        caught_up(source, cluster)
    tool.signal().ends(0, SWITCH)
    expect_equal(source, cluster)


@test("redis7")
def guards(lab, kind):
    source, cluster = Source(lab, kind, "--repl-backlog-size", "16kb"), Cluster(lab)
    for url, code, why in (
        ("127.0.0.1", 2, "write redis://"),
        (source.url + "/3", 2, "all databases"),
        (source.url.replace("//", "//:secret@"), 2, "--source-password-file"),
        (f"redis://127.0.0.1:{next(PORTS)}", 3, "cannot reach the source"),
        (f"redis://127.0.0.1:{cluster.port}", 2, "is a node of Dunlin"),
    ):
        assert "secret" not in cluster.kv("migrate", url).ends(code, why).text()
    source("SET theirs 1")
    cluster.kv("migrate", source.url, "--replace", "--to", f"127.0.0.1:{source.port}").ends(2, "not a node of Dunlin")
    for db in 0, 5:
        cluster("SET ours 1", db=db)
    cluster.kv("migrate", source.url).ends(8, "database 0 of Dunlin is not empty")
    assert cluster("KEYS *") == [b"ours"]
    tool = cluster.kv("migrate", source.url, "--replace").says(IN_SYNC)
    assert cluster("KEYS *") == [b"theirs"]
    source("FLUSHALL")
    tool.signal()
    until(lambda: source("INCR busy") and tool.process.poll() is not None, "the end")
    assert SWITCH not in tool.ends(-signal.SIGINT, "do not switch").text()
    assert cluster("KEYS *") == [b"busy"] and cluster("DEL ours", db=5) == 1
    cluster("SET switched 1")
    for _ in range(100):
        source("SET filler", "x" * 10000)
    cluster.kv("migrate", source.url).ends(8, "repl-backlog-size", "--replace")
    assert cluster("EXISTS switched")
    tool = cluster.kv("migrate", source.url, "--replace").says(IN_SYNC)
    expect_equal(source, cluster)
    source("SWAPDB 0 1")
    tool.ends(8, "SWAPDB")


@test("redis8")
def rejected_keys(lab, kind):
    source, cluster = Source(lab, kind, "--databases", "20"), Cluster(lab)
    source.transaction("VADD vectors VALUES 2 1 2 e; ARSET array 0 a 12 1.5 a-much-longer-text; SETRANGE huge 5000000 x; MSET fine 1 grows 1")
    source("SET", "k" * 5000, 1)
    source("SET far 1", db=17)
    names = 'db 0 "vectors": Dunlin does not store values of the module type vectorset', '"array"', '"huge"', '"kkkk', 'db 17 "far"'
    source("SAVE")
    cluster.kv("import", source.file).ends(5, "imported 2 keys; 5 not stored", *names)
    cluster.kv("migrate", source.url, "--scan", "--replace").ends(5, *names)
    tool = cluster.kv("migrate", source.url, "--replace").says(IN_SYNC)
    source.transaction("SETRANGE grows 5000000 x; INCR fine; ARSET later 0 a")
    assert SWITCH not in tool.signal().ends(5, '"grows"', '"later"', *names).text()
    assert cluster("KEYS *") == [b"fine"]
    cluster.kv("migrate", source.url, "--resume", *ONCE).ends(5, "resuming", *names)
    source("DEL vectors array grows later", "k" * 5000)
    source("SET huge small")
    source("MOVE far 3", db=17)
    cluster.kv("migrate", source.url, "--resume", *ONCE).ends(0, SWITCH)
    expect_equal(source, cluster)


@test("redis8")
def large_keys(lab, kind):
    """Each is stored in pieces."""
    source, cluster = Source(lab, kind), Cluster(lab)
    for i in range(1, 46):
        for command in "RPUSH l", "SADD s", f"HSET h f{i}", f"ZADD z {i / 7}", f"XADD x {i}-1 f":
            source(command, f"{i:05}" * 20000)
    source.transaction(
        "EXPIRE l 9000; HEXPIRE h 9000 FIELDS 1 f7; XGROUP CREATE x g 0; XREADGROUP GROUP g c COUNT 5 STREAMS x >; XDEL x 3-1; XTRIM x MINID 2"
    )
    cluster.kv("migrate", source.url, *ONCE).ends(0)
    for read in "LRANGE l 0 -1; PEXPIRETIME l; ZRANGE z 0 -1; XRANGE x - +; XPENDING x g; HPEXPIRETIME h FIELDS 2 f7 f8".split(";"):
        assert source(read) == cluster(read), read
    for read in "SMEMBERS s", "HGETALL h":
        assert sorted(source(read)) == sorted(cluster(read)), read
    cluster.kv("migrate", source.url, "--compare").ends(0)


@test("valkey9")
def scan_and_compare(lab, kind):
    source, cluster = Source(lab, kind, "--rename-command", "PSYNC", ""), Cluster(lab)
    fill(source, FEW)
    source.transaction("MSET value 1 ttl 1 type 1 lost 1; ZADD score 1 m; HSET field f 1; XADD group 1 a b; PFADD count a")
    with Writer(source, FEW, options.rate):
        tool = cluster.kv("migrate", source.url, "--until-idle", "2s").says("scanning instead").says("pass 2")
    tool.ends(0, SWITCH)
    expect_equal(source, cluster)
    cluster.kv("migrate", source.url, "--compare").ends(0, "no difference")
    cluster.transaction(
        """INCR value; EXPIRE ttl 9000; DEL type lost; SADD type 1; SET extra 1; ZADD score 2 m; HEXPIRE field 9000 FIELDS 1 f
        ; XGROUP CREATE group g 0; PFADD count b"""
    )
    names = [f'differs: db 0 "{key}"' for key in "value ttl type lost extra score field group count".split()]
    cluster.kv("migrate", source.url).ends(8, "--replace")
    cluster.kv("migrate", source.url, "--compare").ends(8, ": 9 different", *names)


@test("redis7")
def tls_and_passwords(lab, kind):
    def openssl(name, *more):
        usual = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /OU={name}/CN=node -keyout {name}.key -out {name}.crt"
        subprocess.run([*usual.split(), *more], cwd=lab.folder, check=True, capture_output=True)

    openssl("ca")
    openssl("n1", *"-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:false -addext subjectAltName=IP:127.0.0.1".split())
    port = next(PORTS)
    source = Source(lab, kind, *f"--tls-port {port} --tls-cert-file n1.crt --tls-key-file n1.key --tls-ca-cert-file ca.crt".split())
    fill(source, FEW)
    source("ACL SETUSER mover on >theirs ~* +@read +@connection +@transaction +info +psync +replconf +function|list")
    (lab.folder / "theirs").write_text("theirs\n")
    (lab.folder / "ours").write_text("a password of ours\n")
    settings = f"""
        [server]
        redis_password_file = "{lab.folder}/ours"
        [tls]
        certificate = "{lab.folder}/n1.crt"
        key = "{lab.folder}/n1.key"
        authority = "{lab.folder}/ca.crt"
        required = "nodes"
    """
    cluster = Cluster(lab, settings=settings)
    cluster.login = {"password": "a password of ours"}

    def migrate(flags, host="127.0.0.1"):
        usual = "--tls-ca ca.crt --source-tls-certificate n1.crt --source-tls-key n1.key --source-password-file "
        return cluster.kv("migrate", f"rediss://mover@{host}:{port}", *(usual + flags).split())

    migrate("theirs").ends(3, "not trusted")
    migrate("theirs --source-tls-ca ca.crt", "localhost").ends(3, "hostname mismatch")
    migrate("ours --source-tls-ca ca.crt").ends(4, "WRONGPASS")
    migrate("theirs --source-tls-ca ca.crt").ends(4, "NOAUTH")
    with Writer(source, FEW, options.rate) as writer:
        tool = migrate("theirs --source-tls-ca ca.crt --to-password-file ours").says(IN_SYNC)
        writer.write_more()
    tool.signal().ends(0)
    expect_equal(source, cluster)
    cluster.kv(*"--tls-ca ca.crt user add ada --write default --read redis0 --new-password-file ours".split()).ends(0)
    migrate("theirs --source-tls-ca ca.crt --user ada --password-file ours --replace").ends(4, "NOPERM")
    assert cluster("DBSIZE") == source("DBSIZE")


@test("redis7")
def finished(lab, kind):
    source, cluster = Source(lab, kind), Cluster(lab)
    source("MSET a 1 b 1")
    cluster.kv("migrate", source.url, *ONCE).ends(0)
    source("DEL a")
    cluster.kv("migrate", source.url, *ONCE).ends(8, "has finished")
    assert cluster("EXISTS a")
    cluster.kv("migrate", source.url, "--resume", "--replace").ends(2, "leave out")
    cluster.kv("migrate", source.url, "--resume", *ONCE).ends(0, "resuming")
    expect_equal(source, cluster)


@test("redis7")
def interrupted_scan(lab, kind):
    source, cluster = Source(lab, kind), Cluster(lab)
    source("SET a 1")
    cluster.kv("migrate", source.url, "--scan", "--until-idle", "1h").says("pass 2").signal().ends(-signal.SIGINT)
    cluster("SET live 1")
    cluster.kv("migrate", source.url, "--scan").ends(8, "--replace")
    source("MOVE a 1")
    cluster.kv("migrate", source.url, "--replace", *ONCE).ends(0, "database 0 is now empty")
    assert cluster("EXISTS live")


@test("redis7")
def overtaken_run(lab, kind):
    source, cluster = Source(lab, kind), Cluster(lab)
    source("SET n 0")
    first = cluster.kv("migrate", source.url).says(IN_SYNC).signal(signal.SIGSTOP)
    cluster.nodes.kill("n1")
    cluster.nodes.start("n1")
    until(lambda: cluster.answers("GET n"), "the node")
    second = cluster.kv("migrate", source.url).says(IN_SYNC)
    source("INCR n")
    second.signal().ends(0)
    cluster("INCR n")
    first.signal(signal.SIGCONT).ends(8, "taken over")
    assert cluster("GET n") == b"2"


@test("redis7")
def restart_during_scan(lab, kind):
    source, cluster = Source(lab, kind), Cluster(lab)
    source("SET a 1")
    tool = cluster.kv("migrate", source.url, "--scan", "--until-idle", "1h").says("pass 1")
    lab.programs[0].kill()
    lab.start("source", lab.programs[0].process.args, executable=install(kind))
    tool.ends(8, "has restarted")
    cluster.kv("migrate", source.url, "--scan").ends(8, "has restarted")
    assert cluster("EXISTS a")


@test("redis7")
def cut_off_replica(lab, kind):
    primary, cluster = Source(lab, kind), Cluster(lab)
    primary("SET a 1")
    source = Source(lab, kind, "--replicaof", "127.0.0.1", primary.port)
    until(lambda: b"master_link_status:up" in source("INFO"), "the replica")
    tool = cluster.kv("migrate", source.url).says(IN_SYNC)
    lab.programs[0].kill()
    tool.signal().ends(3, "lost its primary")
    cluster.kv("migrate", source.url, "--scan", "--replace").ends(3, "lost its primary")


@test("redis7")
def source_memory(lab, kind):
    source, cluster = Source(lab, kind), Cluster(lab)
    for i in range(40):
        source("SET", i, os.urandom(500000))
    before = source.number("used_memory_peak")
    cluster.kv("migrate", source.url, "--compare").ends(8, "40 different")
    assert source.number("used_memory_peak") - before < 5 << 20


@test("redis7")
def full_source(lab, kind):
    source, cluster = Source(lab, kind), Cluster(lab)
    tool = cluster.kv("migrate", source.url).says(IN_SYNC)
    source.transaction("HSET h f 1; HSET i f 1; CONFIG SET maxmemory 1")
    tool.signal().ends(0)
    assert cluster("HGET h f") == cluster("HGET i f") == b"1"


@test("redis7")
def no_acknowledgement(lab, kind):
    source, cluster = Source(lab, kind), Cluster(lab)
    cluster.kv("migrate", source.url).says(IN_SYNC)
    caught_up(source, cluster)
    assert source("WAIT 1 1000") == 0


@test("redis7")
def own_library(lab, kind):
    source, cluster = Source(lab, kind), Cluster(lab)
    cluster("FUNCTION LOAD", library("both", 0))
    tool = cluster.kv("migrate", source.url).says(IN_SYNC)
    source("FUNCTION LOAD", library("both", 1))
    tool.signal().ends(8, "its own function library both")
    cluster.kv("migrate", source.url, *ONCE).ends(8, "its own function library both")
    assert cluster("FCALL both 0") == 0
    cluster.kv("migrate", source.url, "--replace", *ONCE).ends(0)
    assert cluster("FCALL both 0") == 1


@test("redis7")
def deletes_are_writes(lab, kind):
    source, cluster = Source(lab, kind, "--databases", "20"), Cluster(lab)
    source("HSET h", *range(10000), db=17)
    fields = iter(range(0, 10000, 2))
    for write in lambda: source("FLUSHDB"), lambda: source("FUNCTION FLUSH"), lambda: source("HDEL h", next(fields), db=17):
        tool = cluster.kv("migrate", source.url).says(IN_SYNC).signal()
        until(lambda write=write, tool=tool: write() and tool.process.poll() is not None, "the end")
        tool.ends(-signal.SIGINT, "do not switch")


@test("redis7")
def failed_replacement(lab, kind):
    source, cluster = Source(lab, kind), Cluster(lab)
    source("RPUSH list a", "x" * 5000000)
    source("XADD stream 1 a", "x" * 2500000, "b", "x" * 2500000)
    source("SAVE")
    cluster("MSET list ours stream ours")
    cluster.kv("import", source.file).ends(5, "2 not stored")
    assert cluster("MGET list stream") == [b"ours"] * 2


@test("redis7")
def many_rejected_keys(lab, kind):
    source, cluster = Source(lab, kind, "--databases", "20"), Cluster(lab)
    source("MSET", *range(820), db=17)
    source("SET a 1")
    cluster.kv("migrate", source.url, *ONCE).ends(5, "10 more keys", "start over with --replace")
    source("FLUSHDB", db=17)
    cluster.kv("migrate", source.url, "--replace", *ONCE).ends(0)


@test("redis7")
def size_limits(lab: Lab, kind: str) -> None:
    """Each way of copying stops at a limit that the source's data fits in, and the size that it names is enough."""
    source, cluster = Source(lab, kind), Cluster(lab)
    source("RPUSH app:production:timeline", *range(5000))
    source("MSET", *range(1000))
    for policy, flags in ("allkeys-lru", ONCE), ("noeviction", ONCE), ("allkeys-lru", ("--scan",)):
        cluster("FLUSHDB")
        cluster("CONFIG SET maxmemory 100kb maxmemory-policy", policy)
        said = cluster.kv("migrate", source.url, "--replace", *flags).ends(5, "redis0", "100").text()
        assert SWITCH not in said and IN_SYNC not in said
        cluster.kv("migrate", source.url, *ONCE).ends(5)
        cluster("CONFIG SET maxmemory", re.findall(r"--max-size (\w+)", said)[0])
        cluster.kv("migrate", source.url, "--replace", *flags).ends(0, SWITCH)
        expect_equal(source, cluster)


@test("redis7")
def eviction_while_following(lab: Lab, kind: str) -> None:
    source, cluster = Source(lab, kind), Cluster(lab)
    cluster("CONFIG SET maxmemory 100kb maxmemory-policy allkeys-lru")
    tool = cluster.kv("migrate", source.url).says(IN_SYNC)
    for i in range(200):
        source("SET", i, "x" * 1000)
    assert SWITCH not in tool.signal().ends(5, "--max-size").text()
    cluster("CONFIG SET maxmemory 1mb")
    cluster.kv("migrate", source.url, *ONCE).ends(8, "--replace")
    cluster.kv("migrate", source.url, "--replace").says(IN_SYNC).kill()
    cluster("CONFIG SET maxmemory 100kb")
    until(lambda: cluster("DBSIZE") < 200, "evictions between two runs")
    cluster("CONFIG SET maxmemory 1mb")
    cluster.kv("migrate", source.url, *ONCE).ends(5)


@test("redis8")
def missing_commands(lab: Lab, kind: str) -> None:
    source, cluster = Source(lab, kind), Cluster(lab)
    cluster("SET ours 1", db=5)
    source.transaction("FLUSHALL; MSET a 3 b 1 lock me; MEMORY STATS; LASTSAVE; OBJECT ENCODING a")
    tool = cluster.kv("migrate", source.url).says("uses LASTSAVE, which Dunlin lacks (1 call)").says(IN_SYNC)
    source.transaction("INCREX hits; BITOP DIFF c a b; BITOP AND d a b; DELEX lock IFEQ me")
    tool.signal().ends(0, "fail in Dunlin: BITOP DIFF, INCREX, LASTSAVE, MEMORY STATS\n")
    assert cluster("DEL ours", db=5) == 1
    expect_equal(source, cluster)


@test("redis8")
def distant_source(lab: Lab, kind: str) -> None:
    """At 40 ms for each round trip, 6,000 new keys a second allow one round trip for 240 keys."""
    source, cluster, keys = Source(lab, kind), Cluster(lab), 8000
    link = lab.enter_context(SlowLink(source.port, 0.04))
    tool = cluster.kv("migrate", f"redis://127.0.0.1:{link.port}").says(IN_SYNC)
    source.transaction(";".join(f"HINCRBY new:h{i} f 1; INCR new:c{i}; EXPIRE new:c{i} 9000" for i in range(keys // 2)))
    tool.signal().ends(0)
    assert 0 < link.round_trips(b"new:") <= keys / 240, link.round_trips(b"new:")
    expect_equal(source, cluster)


@test("redis8", "valkey9")
def short_lived_fields(lab: Lab, kind: str) -> None:
    """Counters come and go in a hash, with and without TTLs, and the hash is never copied."""
    source, cluster = Source(lab, kind), Cluster(lab)
    source("HSET h late 5 gone 5", *range(2000))
    tool = cluster.kv("migrate", source.url).says(IN_SYNC)
    for i in range(20):
        source.transaction(f"HINCRBY h a{i} 1; HDEL h a{i}; HINCRBY h b{i % 7} 1; HEXPIRE h 9000 FIELDS 1 b{i % 7}; HINCRBY h c{i} 1")
        caught_up(source, cluster)
    tool.signal(signal.SIGSTOP)
    source.transaction("HPEXPIRE h 500 FIELDS 2 late gone; HINCRBY h late 1; HINCRBY h gone 1; HEXPIRE h 9000 FIELDS 1 late")
    source.transaction(";".join(["SET filler " + "x" * 100000, "HINCRBY h late 1"] * 20))  # the repair must wait for its place
    until(lambda: not source("HEXISTS h gone"), "the TTLs")
    tool.signal(signal.SIGCONT).signal().ends(0)
    assert b"cmdstat_dump" not in source("INFO commandstats")
    expect_equal(source, cluster)


@test()
def output_buffer(lab: Lab, kind: str) -> None:
    source, cluster = Source(lab, kind, "--repl-backlog-size", "16kb"), Cluster(lab)
    source("CONFIG SET client-output-buffer-limit", "replica 1mb 0 0")
    source("SET a 1")
    tool = cluster.kv("migrate", source.url).says(IN_SYNC)
    if kind != "redis7":  # which does not count overflows
        source("CLIENT KILL TYPE replica")
        assert "client-output-buffer-limit" not in tool.says(IN_SYNC, 2).text()
    tool.signal(signal.SIGSTOP)
    for _ in range(10):
        source("SET filler", "x" * 2000000)
    tool.signal(signal.SIGCONT).ends(8, "client-output-buffer-limit")


@test("redis7")
def chosen_databases(lab: Lab, kind: str) -> None:
    source, cluster = Source(lab, kind, "--databases", "20"), Cluster(lab)
    for db in 0, 1, 2, 3, 17:
        source("SET origin", db, db=db)
    cluster("SET ours 1")
    for choice, why in ("17", "0 to 15"), ("1:2,2", "overwrite"), ("x", "0,3:1"):
        cluster.kv("migrate", source.url, "--databases", choice).ends(2, why)
    migrate = "migrate", source.url, "--databases", "1:2,2:1,17:4"
    tool = cluster.kv(*migrate).says("left out by --databases: database 3").says(IN_SYNC)
    source.transaction("MSET moved 1 stays 1; MOVE moved 1; FLUSHDB; SWAPDB 0 3")
    source("INCR origin", db=17)
    source("FLUSHDB", db=2)
    tool.signal()
    until(lambda: source("INCR busy") and tool.process.poll() is not None, "the end, despite writes to another database")
    tool.ends(0, SWITCH)
    expected = [{b"ours": b"1"}, {}, {b"origin": b"1", b"moved": b"1"}, {}, {b"origin": b"18"}]
    for flags in ["--compare"], ["--scan", "--replace"]:
        cluster.kv(*migrate, *flags).ends(0)
        assert [{key: cluster("GET", key, db=db) for key in cluster("KEYS *", db=db)} for db in range(5)] == expected
    cluster.kv("migrate", source.url, "--databases", "1:0", "--resume").ends(8, "database 0 of Dunlin is not empty")


def sharded_cluster(lab: Lab, layout: str, mode: str) -> Cluster:
    cluster = Cluster(lab, 3, f'[server]\nredis_mode = "{mode}"')
    cluster.kv("bucket", "create", "redis0", "--policy", "redis", layout).ends(0)
    for db in range(16):
        cluster.clients[db] = cluster.whole_database(db)
    return cluster


@test("redis7")
def sharded_targets(lab: Lab, kind: str) -> None:
    for layout, mode in itertools.product(("--slots", "--sharded"), ("standalone", "replicated", "cluster")):
        with tempfile.TemporaryDirectory() as folder, Lab(folder, lab.patience) as own:
            source, cluster = Source(own, kind), sharded_cluster(own, layout, mode)
            fill(source, FEW)
            cluster("MSET", *range(200))
            with Writer(source, FEW, options.rate) as writer:
                tool = cluster.kv("migrate", source.url, "--replace").says(IN_SYNC)
                writer.write_more(1000)
            tool.signal().ends(0, SWITCH)
            expect_equal(source, cluster, one_by_one=True)
            cluster("FLUSHDB")
            source("SAVE")
            cluster.kv("import", source.file).ends(0)
            cluster.kv("migrate", source.url, "--compare").ends(0)


@test()
def cluster_source(lab: Lab, kind: str) -> None:
    """Three shards under writes. The tool is killed, one shard drops it, and another is flushed."""
    source, cluster = RedisCluster(lab, kind), sharded_cluster(lab, "--slots", "cluster")
    source.masters[1]("FUNCTION LOAD", library("one", 1))
    with TaggedWriter(source, options.rate) as writer:
        writer.write_more(1000)
        tool = cluster.kv("migrate", source.url).says("3 shards").says(IN_SYNC)
        writer.write_more()
        tool.kill()
        writer.write_more(200)
        tool = cluster.kv("migrate", source.url).says("resuming", 3).says(IN_SYNC)
        source.masters[2]("CLIENT KILL TYPE replica")
        tool.says(IN_SYNC, 2)
        source.masters[1]("FLUSHALL")
        writer.write_more()
    tool.signal().ends(0, SWITCH)
    assert [master.number("sync_full") for master in source.masters] == [1, 1, 1]
    expect_equal(source, cluster, one_by_one=True)
    assert cluster("FCALL one 0") == 1
    cluster("MSET", *range(20))
    cluster.kv("migrate", source.url, "--compare").ends(8, ": 10 different")
    cluster.kv("migrate", source.url, "--scan", "--replace").ends(0)
    expect_equal(source, cluster, one_by_one=True)


@test("redis7")
def cluster_failover(lab: Lab, kind: str) -> None:
    """The first shard fails over while the last one delays its snapshot. Only the first is copied again."""
    source, cluster = RedisCluster(lab, kind), Cluster(lab)
    replica = source.add_replica(source.masters[0])
    for i in range(100):
        source.master_of(str(i))("SET", i, i)
    source.masters[2]("CONFIG SET repl-diskless-sync-delay 9000")
    tool = cluster.kv("migrate", replica.url).says("the snapshot is stored", 2)
    replica("CLUSTER FAILOVER")
    until(lambda: source.masters[0]("ROLE")[0] == b"slave", "the failover")
    source.masters[0] = replica
    replica("DEL", replica("RANDOMKEY"))
    source.masters[2]("CONFIG SET repl-diskless-sync-delay 0")
    tool.says(IN_SYNC).signal().ends(0)
    assert source.masters[1].number("sync_full") == 1
    expect_equal(source, cluster, one_by_one=True)


@test("redis7")
def cluster_changes(lab: Lab, kind: str) -> None:
    source, cluster = RedisCluster(lab, kind), Cluster(lab)
    first, last = source.master_of("b"), source.master_of("a")
    first("SET b 1")
    tool = cluster.kv("migrate", source.url).says(IN_SYNC).signal()
    until(lambda: last("INCR a") and tool.process.poll() is not None, "the end")
    tool.ends(-signal.SIGINT, "do not switch")
    tool = cluster.kv("migrate", source.url).says(IN_SYNC)
    slot = first("CLUSTER KEYSLOT b")
    last("CLUSTER SETSLOT", slot, "IMPORTING", first("CLUSTER MYID"))
    first("CLUSTER SETSLOT", slot, "MIGRATING", last("CLUSTER MYID"))
    first("MIGRATE 127.0.0.1", last.port, "b", 0, 60000)
    tool.ends(8, "slots of the source")
    cluster.kv("migrate", source.url, "--replace").ends(8, "slots of the source")
    for master in reversed(source.masters):
        master("CLUSTER SETSLOT", slot, "NODE", last("CLUSTER MYID"))
    cluster.kv("migrate", source.url).ends(8, "have moved since", "--replace")
    cluster.kv("migrate", source.url, "--replace", *ONCE).ends(0)
    assert cluster("MGET a b") == [last("GET a"), b"1"]
    first("FUNCTION LOAD", library("both", 0))
    last("FUNCTION LOAD", library("both", 1))
    cluster.kv("migrate", source.url, "--resume", *ONCE).ends(5, "differs between the shards")


def main():
    # A background job starts with SIGINT ignored. kv would inherit that, and could not end by the signal.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    available = [kind for kind in options.source or PACKAGES if install(kind)]
    failed = False
    for name in options.test or TESTS:
        function, kinds = TESTS[name]
        for kind in (each for each in kinds if each in available):
            began = time.monotonic()
            try:
                with tempfile.TemporaryDirectory() as folder, Lab(folder, 180 + options.keys / 200) as lab:
                    function(lab, kind)
                print(f"passed: {name}, {kind} ({time.monotonic() - began:.0f} s)", flush=True)
            except Exception:
                failed = True
                print(f"{traceback.format_exc()}FAILED: {name}, {kind}", flush=True)
    sys.exit(1 if failed else 4 if len(available) < len(options.source or PACKAGES) else 0)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--test", action="append", choices=TESTS, help="only these tests")
    parser.add_argument("--source", action="append", choices=PACKAGES, help="only these servers")
    parser.add_argument("--keys", type=int, default=20000, help="in all_types, at least 100 (%(default)s)")
    parser.add_argument("--nodes", type=int, default=3, help="in all_types (%(default)s)")
    parser.add_argument("--rate", type=int, default=500, help="commands per second at the source (%(default)s)")
    options = parser.parse_args()
    main()
