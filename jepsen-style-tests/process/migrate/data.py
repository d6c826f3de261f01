"""Fills a source, writes to it, and compares both sides by ordinary reads: without DUMP, and without kv."""

import os
import random
import threading
import time
from collections.abc import Iterator
from typing import Any

from servers import Source, until

DATABASES = (0, 1, 15)
KINDS = "string counter hash list set zset stream bits hll geo".split()

# Key number i is KIND:i. One in 499 is too large for the compact encodings.
FILL = """
local call, field_ttls = redis.call, ARGV[3] == '1'
for i = tonumber(ARGV[1]), ARGV[2] - 1 do
  local kind = ARGV[4 + i % 10]
  local key, size, pad = kind .. ':' .. i, 1 + i % 3, ''
  if i % 499 == 0 or i < 10 then size, pad = 140, string.rep('x', 70) end
  for j = 1, size do
    local item = i % 7 < 3 and j * i .. pad or 'm' .. j .. pad
    if kind == 'string' then call('APPEND', key, item .. '\\0\\255\\r\\n')
    elseif kind == 'counter' then call('INCRBY', key, i * j - 500)
    elseif kind == 'hash' then call('HSET', key, 'f' .. j, j, 'text', item)
    elseif kind == 'list' then call('RPUSH', key, item)
    elseif kind == 'set' then call('SADD', key, item)
    elseif kind == 'zset' then call('ZADD', key, j == 3 and '-inf' or i / 7 + j, item)
    elseif kind == 'stream' then call('XADD', key, j .. '-' .. i, 'f', item)
    elseif kind == 'bits' then call('SETBIT', key, j * j * 3, 1)
    elseif kind == 'hll' then call('PFADD', key, item)
    else call('GEOADD', key, i % 170, j / 2, item) end
  end
  if kind == 'stream' and i % 4 == 2 then
    call('XGROUP', 'CREATE', key, 'g', 0)
    call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 2, 'STREAMS', key, '>')
    call('XDEL', key, '1-' .. i)
  end
  if kind == 'hash' and field_ttls and i % 4 == 2 then call('HPEXPIRE', key, 90000000 + i, 'FIELDS', 1, 'f1') end
  if i % 11 < 3 then call('PEXPIRE', key, 86400000 + i) end
end
"""

# For each key, all that a client can see of it.
DESCRIBE = """
local call, all = redis.call, {}
for n, key in ipairs(KEYS) do
  local kind, value = call('TYPE', key).ok, {}
  if kind == 'string' then
    value = call('GET', key)
    if value:sub(1, 4) == 'HYLL' then value = call('PFCOUNT', key) end
  elseif kind == 'list' then value = call('LRANGE', key, 0, -1)
  elseif kind == 'set' then
    value = call('SMEMBERS', key)
    table.sort(value)
  elseif kind == 'zset' then
    value = call('ZRANGE', key, 0, -1, 'WITHSCORES')
    for i = 2, #value, 2 do value[i] = string.format('%.17g', tonumber(value[i])) end
  elseif kind == 'hash' then
    local names = call('HKEYS', key)
    table.sort(names)
    value = {names, call('HMGET', key, unpack(names)), ARGV[1] == '1' and call('HPEXPIRETIME', key, 'FIELDS', #names, unpack(names))}
  elseif kind == 'stream' then
    local info = call('XINFO', 'STREAM', key)
    value = {call('XRANGE', key, '-', '+'), info[8], info[10], info[12]}
    for _, group in ipairs(call('XINFO', 'GROUPS', key)) do
      local pending = call('XPENDING', key, group[2], '-', '+', 1000000)
      for _, entry in ipairs(pending) do entry[3] = 0 end
      value[#value + 1] = {group[2], group[8], pending}
    end
  end
  all[n] = cjson.encode({kind, call('PEXPIRETIME', key), value})
end
return table.concat(all, '\\n')
"""

WRITES = """SET {string} v{n}; SET {string} v{n} EX 90000; SET {string} w XX KEEPTTL; SETNX new:{n} x; APPEND {string} +{n}; GETDEL {string}
SETRANGE {string} {few} abc; MSET {string} a new:{n} b; GETEX {string} PERSIST; INCR {counter}; INCRBY {counter} {n}; DECR {counter}
INCRBYFLOAT float:{few} 0.1; HSET {hash} f{few} {n}; HINCRBY {hash} f1 3; HINCRBYFLOAT {hash} x 0.25; HDEL {hash} f{few}
RPUSH {list} a{n} b c; LPUSH {list} {n}; LPOP {list}; LTRIM {list} 0 50; LREM {list} 1 b; LINSERT {list} BEFORE c {n}
LMOVE {list} list:3 LEFT RIGHT; RPOPLPUSH list:3 {list}; LMPOP 1 {list} RIGHT COUNT 2; SORT {list} ALPHA LIMIT 0 5 STORE new:{n}
SADD {set} m{few} {n}; SPOP {set}; SMOVE {set} set:14 m1; SINTERSTORE new:{n} {set} set:14; ZADD {zset} {n}.1 m{few}
ZINCRBY {zset} 0.1 m1; ZINCRBY {zset} 3 m1; ZPOPMIN {zset}; ZREMRANGEBYSCORE {zset} 0 {few}; ZRANGESTORE new:{n} {zset} 0 2
XADD {stream} * n {n}; XADD {stream} MAXLEN ~ 20 * a b; XTRIM {stream} MAXLEN 9; XGROUP CREATE {stream} g 0
XREADGROUP GROUP g c{few} COUNT 2 STREAMS {stream} >; XAUTOCLAIM {stream} g other 0 0 COUNT 1; XACK stream:6 g {few}-6
SETBIT {bits} {n} 1; BITFIELD {bits} INCRBY u8 8 1; BITOP NOT new:{n} {bits}; PFADD {hll} {n}; PFMERGE {hll} hll:18; PFCOUNT {hll}
GEOADD {geo} 13.{n} 52.5 m{few}; EXPIRE {any} 99999; PERSIST {any}; UNLINK new:{n} {any}; RENAME {any} new:{n}; MOVE {any} 1
COPY {any} new:{n} DB 15 REPLACE; SET short:{few} 1 PX 50; INCR short:{few}; PEXPIRE short:{few} 200; PERSIST short:{few}; PUBLISH news {n}
EVAL redis.call('INCR',KEYS[1])redis.call('RPUSH',KEYS[2],'s') 2 {counter} {list}"""
NEWER = """; HEXPIRE {hash} 90000 FIELDS 1 f{few}; HPEXPIRE {hash} 100 FIELDS 1 f1; HPERSIST {hash} FIELDS 1 f1; HGETDEL {hash} FIELDS 1 f2
HSETEX {hash} EX 90000 FIELDS 1 f{few} {n}; HGETEX {hash} EX 90000 FIELDS 1 f1; MSETEX 1 {string} a EX 90000; SET {string} b IFEQ a"""
OWN = {
    "redis7": "",
    "valkey9": NEWER + "; DELIFEQ {string} a",
    "redis8": NEWER + """; DELEX {string} IFEQ a; INCREX {counter}; BITOP DIFF new:{n} {bits} bits:17; XADD {stream} IDMP p {n} * a b
XTRIM {stream} MAXLEN 5 DELREF; XACKDEL stream:6 g IDS 1 {few}-6; XNACK stream:6 g FAIL IDS 1 {few}-6""",
}


def shares(keys):
    return dict(zip(DATABASES, (keys - keys // 10 * 2, keys // 10, keys // 10)))


def library(name, result):
    return f"#!lua name={name}\nredis.register_function('{name}', function() return {result} end)"


def fill(source, keys):
    for db, count in shares(keys).items():
        for first in range(0, count, 10000):
            source("EVAL", FILL, 0, first, min(first + 10000, count), int(source.has_field_ttls), *KINDS, db=db)
    source("MSET", b"odd \r\n\0\xff name", "", "", "the empty name")


class Writer(threading.Thread):
    """Writes within a `with`. The keys once:* show any write that is lost or applied twice."""

    def __init__(self, source, keys, rate):
        super().__init__(daemon=True)
        self.source, self.shares, self.pause, self.sent, self.stop = source, shares(keys), 50 / rate, 0, threading.Event()

    def run(self):
        draw = random.Random(1)
        commands = (WRITES + OWN[self.source.kind]).replace("\n", ";").split(";")
        while not self.stop.wait(self.pause):
            db = draw.choice((0, 0, *DATABASES))
            pipeline = self.source.client(db).pipeline(transaction=draw.random() < 0.3)
            for command in draw.choices(commands, k=48):
                base = 10 * draw.randrange(draw.choice((3, self.shares[db] // 10)))
                names = {kind: f"{kind}:{base + i}" for i, kind in enumerate(KINDS)}
                text = command.format(n=draw.randrange(1000), few=draw.randrange(1, 5), any=names[draw.choice(KINDS)], **names)
                pipeline.execute_command(*text.split())
            pipeline.incr("once:counter").append("once:log", f"{self.sent} ").execute(raise_on_error=False)
            self.sent += 50

    def write_more(self, count=500):
        goal = self.sent + count
        until(lambda: self.sent >= goal, "the writer")

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        assert self.is_alive(), "the writer has failed"
        self.stop.set()
        self.join()
        time.sleep(0.3)  # the short TTLs end


def key_pages(source: Any, db: int, one_by_one: bool) -> Iterator[tuple[Source, list[bytes]]]:
    """Yields all keys of a database in small lists, each with the server that has them."""
    for holder in source.holders(db):
        cursor = None
        while cursor != b"0":
            cursor, keys = holder("SCAN", cursor or 0, "COUNT", 50, db=db)
            for page in [[key] for key in keys] if one_by_one else [keys]:
                yield holder, page


def expect_equal(source, cluster, one_by_one=False):
    """Returns the number of keys. If a side is sharded, they must be read `one_by_one`."""
    total, differences = 0, []
    for db in range(16):
        seen = set()
        for holder, keys in key_pages(source, db, one_by_one):
            pages = [side("EVAL", DESCRIBE, len(keys), *keys, int(holder.has_field_ttls), db=db) for side in (holder, cluster) if keys]
            for key, theirs, ours in zip(keys, *(page.split(b"\n") for page in pages)):
                seen.add(key)
                if theirs != ours:
                    at = max(len(os.path.commonprefix([theirs, ours])) - 100, 0)
                    differences.append(f"db {db} {key}\n  source {theirs[at:][:200]}\n  Dunlin {ours[at:][:200]}")
        if (count := cluster("DBSIZE", db=db)) != len(seen):
            differences.append(f"db {db}: {count} keys instead of {len(seen)}")
        total += len(seen)
    assert not differences, f"{len(differences)} differences:\n" + "\n".join(differences[:8])
    return total
