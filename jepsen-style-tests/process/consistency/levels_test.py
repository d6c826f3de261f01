#!/usr/bin/python3
"""Pins what consistency level and durability mean for each protocol and kind of bucket, at each kind of node.

Usage: KV_BIN_DIR=build/bin levels_test.py

Four nodes have one partition. They are its primary, its second and third replica, and an outsider that must forward.
In each of the PHASES, each request of the TABLE goes to the primary, the second replica and the outsider, with each level and durability.

    the phase leaves the request        the request must
    enough replicas that can confirm    succeed; `acks` is at least what it needs, and at most those that can confirm
    too few, but enough are connected   not succeed
    too few that are connected          be rejected

Afterwards the primary must have each write that succeeded, and none that was answered "not applied". A request that must succeed has a
minute, so a slow machine does not fail the test.
"""

import asyncio
import importlib
import itertools
import struct
import subprocess
import sys
import tempfile
import time
from collections import namedtuple
from pathlib import Path

import grpc

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import SOURCE, Nodes, program

# Replicas: how many of three the request needs at each level. "default" names no level and, over gRPC, no durability.
#   "-": the bucket does not take the request.
# Confirms from: where those replicas must have a write, for each durability.
# Coordinator: who a gRPC answer names. "replica" is the node that was asked, or any replica if that is the outsider.
# "create" is a put with IF_ABSENT, and "clear" a delete of a key that has no value.
TABLE = """
                                    replicas                  confirms from
protocol  bucket          request   default ONE QUORUM ALL    os      disk    coordinator

gRPC      lww             put       2       1   2      3      memory  disk    replica
gRPC      lww             delete    2       1   2      3      memory  disk    replica
gRPC      lww             create    2       1   2      3      memory  disk    primary
gRPC      lww             clear     2       1   2      3      memory  disk    replica
gRPC      lww             batch     2       1   2      3      memory  disk    replica
gRPC      lww             get       2       1   2      3      -       -       -
gRPC      lww             scan      2       1   2      3      -       -       -
gRPC      siblings        put       2       1   2      3      memory  disk    replica
gRPC      siblings        get       2       1   2      3      -       -       -
gRPC      counter         add       2       1   2      3      memory  disk    replica
gRPC      counter         get       2       1   2      3      -       -       -
gRPC      set             insert    2       1   2      3      memory  disk    replica
gRPC      set             leaves    2       1   2      3      -       -       -
gRPC      map             assign    2       1   2      3      memory  disk    replica
gRPC      map             leaves    2       1   2      3      -       -       -
gRPC      custom          put       2       1   2      3      memory  disk    replica
gRPC      custom          get       2       1   2      3      -       -       -
gRPC      strict          put       2       2   2      2      disk    disk    primary
gRPC      strict          delete    2       2   2      2      disk    disk    primary
gRPC      strict          add       2       2   2      2      disk    disk    primary
gRPC      strict          get       2       1   2      2      -       -       -
gRPC      strict          scan      2       1   2      3      -       -       -
gRPC      redis-single    put       2       1   2      3      memory  disk    primary
gRPC      redis-single    delete    2       1   2      3      memory  disk    primary
gRPC      redis-single    clear     2       1   2      3      memory  disk    primary
gRPC      redis-single    get       2       1   2      3      -       -       -
gRPC      redis-single    scan      2       1   2      3      -       -       -
gRPC      redis-sharded   put       2       1   2      3      memory  disk    primary
gRPC      redis-sharded   create    2       1   2      3      memory  disk    primary
gRPC      redis-sharded   get       2       1   2      3      -       -       -
gRPC      redis-strict    put       2       2   2      2      disk    disk    primary
gRPC      redis-strict    get       2       1   2      2      -       -       -

Redis     redis-single    SET       1       1   2      3      memory  disk    -
Redis     redis-single    MSET      1       1   2      3      memory  disk    -
Redis     redis-single    EVAL      1       1   2      3      memory  disk    -
Redis     redis-single    EXEC      1       1   2      3      memory  disk    -
Redis     redis-single    GET       1       1   2      3      -       -       -
Redis     redis-single    MGET      1       1   2      3      -       -       -
Redis     redis-single    KEYS      1       1   2      3      -       -       -
Redis     redis-single    SCAN      1       1   2      3      -       -       -
Redis     redis-single    DBSIZE    1       1   2      3      -       -       -
Redis     redis-single    RANDOMKEY 1       1   2      3      -       -       -
Redis     redis-sharded   SET       1       1   2      3      memory  disk    -
Redis     redis-sharded   INCR      1       1   2      3      memory  disk    -
Redis     redis-sharded   MSET      1       1   2      3      memory  disk    -
Redis     redis-sharded   GET       1       1   2      3      -       -       -
Redis     redis-sharded   MGET      1       1   2      3      -       -       -
Redis     redis-sharded   KEYS      1       1   2      3      -       -       -
Redis     redis-strict    SET       2       2   2      2      disk    disk    -
Redis     redis-strict    GET       2       2   2      2      -       -       -
Redis     redis-strict    KEYS      2       2   2      2      -       -       -
Redis     lww             SET       -       -   -      -      memory  disk    -
Redis     siblings        SET       -       -   -      -      memory  disk    -
Redis     counter         SET       -       -   -      -      memory  disk    -
Redis     set             SET       -       -   -      -      memory  disk    -
Redis     map             SET       -       -   -      -      memory  disk    -
Redis     custom          SET       -       -   -      -      memory  disk    -
Redis     lww             GET       -       -   -      -      -       -       -
"""

# "held": its fsync does not return. "paused": connected, but silent. "down": killed, and the others have noticed.
PHASES = [
    # primary, second, third
    ("up", "up", "up"),
    ("held", "up", "up"),
    ("up", "up", "held"),
    ("up", "held", "held"),
    ("held", "held", "held"),
    ("up", "up", "paused"),
    ("up", "up", "down"),
    ("up", "paused", "down"),
    ("up", "down", "down"),
]

# Durability of Redis clients is a setting of the node that they ask, so the phases run twice. The primary's setting differs from the
# others', and a gRPC request asks for the opposite of its node's: neither may take a setting that is not its own.
REDIS_DURABILITIES = [
    {"primary": "os", "second": "disk", "third": "disk", "outsider": "disk"},
    {"primary": "disk", "second": "os", "third": "os", "outsider": "os"},
]

KINDS = {
    **{policy: {"policy": policy} for policy in ("lww", "siblings", "counter", "set", "map")},
    "custom": {"policy": "custom", "merge": "function merge(a, b) if a > b then return a end return b end"},
    "redis-single": {"policy": "redis"},
    "redis-sharded": {"policy": "redis", "spread": True},
    "redis-strict": {"policy": "strict"},
}
# A Redis client can select only a bucket of such a name.
BUCKETS = {kind: {"name": f"redis{number}", **fields} for number, (kind, fields) in enumerate(KINDS.items())}
BUCKETS["strict"] = {"name": "strict", "policy": "strict"}

LEVELS = ["default", "ONE", "QUORUM", "ALL"]
REPLICAS = ["primary", "second", "third"]
# The replicas in the order in which the ring prefers them, then the outsider.
NAMES = ["n1", "n4", "n2", "n3"]
VALUE = b"1"
PATIENCE_S = 60
# How long a request that must not succeed gets the chance to. If that is too short, the test misses a fault, but does not fail.
CHANCE_S = 0.7

# The verdicts that meet each demand. "rejected" is "not applied" for lack of replicas: UNAVAILABLE or NOREPLICAS. Requests that must not
# succeed come last, so that nothing else uses up their time.
VERDICTS = {
    "succeed": ["succeeded"],
    "be an error": ["error"],
    "be rejected": ["rejected"],
    "not succeed": ["unknown", "not applied", "rejected"],
}

Answer = namedtuple("Answer", "verdict text values acks coordinator", defaults=["", None, None, None])


class Cell(namedtuple("Cell", "protocol bucket request level durability asked needs confirms_from coordinator")):
    @property
    def is_write(self):
        return self.confirms_from != "-"

    def key(self, phase):
        """A write has a key of its own."""
        return ":".join([*self[:6], *phase]).encode() if self.is_write else b"known"

    def can_confirm(self, phase):
        return phase.count("up") + (0 if self.confirms_from == "disk" else phase.count("held"))

    def must(self, phase):
        if self.needs is None:
            return "be an error"
        if len(phase) - phase.count("down") < self.needs:
            return "be rejected"
        return "succeed" if self.can_confirm(phase) >= self.needs else "not succeed"


def cells_of(redis_durability):
    for row in filter(None, TABLE.splitlines()[3:]):
        protocol, bucket, request, *needs, at_os, at_disk, coordinator = row.split()
        for (level, count), asked in itertools.product(zip(LEVELS, needs, strict=True), ["primary", "second", "outsider"]):
            is_disk = (redis_durability[asked] == "disk") == (protocol == "Redis")
            durability, confirms_from = ("disk", at_disk) if is_disk else ("os", at_os)
            if protocol == "gRPC" and level == "default":
                durability, confirms_from = "default", at_os
            replicas = None if count == "-" else int(count)
            yield Cell(protocol, bucket, request, level, durability, asked, replicas, confirms_from, coordinator)


# ---- The cluster ----


class Node:
    """One node of `cluster`, with a gRPC channel to it and a disk whose syncs can be held. Make it before the cluster starts."""

    def __init__(self, cluster, name, redis_durability):
        self.cluster, self.name, self.redis = cluster, name, cluster.ports[name]["redis"]
        self.disk_control = cluster.folder / f"disk-of-{name}"
        self.disk_control.write_bytes(bytes(64))
        cluster.launchers[name] = [
            *"setpriv --pdeathsig KILL env".split(),
            f"LD_PRELOAD={program('libbad_disk.so')}",
            f"BAD_DISK_CONTROL={self.disk_control}",
            f"BAD_DISK_FOLDER={cluster.folder / name}",
            f"DUNLIN_SERVER_REDIS_DURABILITY={redis_durability}",
        ]
        self.channel = grpc.aio.insecure_channel(cluster.address(name), [("grpc.enable_http_proxy", 0)])

    def become(self, state):
        """A paused node can only go down."""
        with open(self.disk_control, "r+b") as control:
            control.write(struct.pack("5I", 0, 0, 0, 0, state == "held"))  # bad_disk::Control, up to `syncs_held`
        if state == "paused":
            self.cluster.pause(self.name)
        elif state == "down" and self.name in self.cluster.running():
            self.cluster.kill(self.name)

    def call(self, method, request, response, timeout=PATIENCE_S, kind="unary_unary"):
        stub = getattr(self.channel, kind)(f"/kv.v1.{method}", type(request).SerializeToString, response.FromString)
        return stub(request, timeout=timeout, wait_for_ready=True)

    async def status(self):
        return await self.call("Admin/Status", admin.StatusRequest(), admin.StatusResponse)


async def eventually(what, condition):
    end = time.monotonic() + PATIENCE_S
    while not await condition():
        assert time.monotonic() < end, f"timed out waiting until {what}"
        await asyncio.sleep(0.05)


async def await_peers(nodes, count):
    async def have_noticed():
        statuses = [await node.status() for node in nodes]
        return all(sum(peer.alive for peer in status.peers) == count and not status.strict_waiting for status in statuses)

    await eventually(f"each node has {count} peers", have_noticed)


async def create_buckets(roles):
    nodes = list(roles.values())
    placed = await nodes[0].call("Admin/Explain", admin.ExplainRequest(key=b"any"), admin.ExplainResponse)
    assert placed.replicas == [roles[role].name for role in REPLICAS], f"the ring has changed: reorder NAMES to {placed.replicas}"
    for bucket in BUCKETS.values():
        await nodes[0].call("Admin/CreateBucket", admin.Bucket(**bucket), admin.Bucket)
    # Without a majority, a node serves only the buckets that it knows.
    for node in nodes:
        await node.call("Admin/ListBuckets", admin.ListBucketsRequest(level=kv.LEVEL_ALL), admin.ListBucketsResponse)


# ---- The clients ----


def write_of(request, **fields):
    """The field of a batch's operation, and the message."""
    if request in ("put", "batch"):
        return "put", kv.PutRequest(value=VALUE, **fields)
    if request == "create":
        return "put", kv.PutRequest(value=VALUE, condition=kv.IF_ABSENT, **fields)
    if request in ("delete", "clear"):
        return "delete", kv.DeleteRequest(**fields)
    change = {
        "add": {"add": int(VALUE)},
        "insert": {"present": True, "leaf": {"element": VALUE}},
        "assign": {"put": VALUE, "leaf": {"path": [b"field"], "policy": "register"}},
    }
    return "update", kv.UpdateRequest(**change[request], **fields)


def answer_to(failure):
    text = f"code {failure.code}: {failure.message}"
    if failure.outcome != kv.Failure.NOT_APPLIED:
        return Answer("unknown", text)
    return Answer("rejected" if failure.code == grpc.StatusCode.UNAVAILABLE.value[0] else "not applied", text)


async def read_by_grpc(node, request, key, timeout=PATIENCE_S, **fields):
    if request == "get":
        return list((await node.call("KeyValue/Get", kv.GetRequest(key=key, **fields), kv.GetResponse, timeout)).values)
    if request == "leaves":
        page = await node.call("KeyValue/Leaves", kv.LeavesRequest(key=key, **fields), kv.LeavesResponse, timeout)
        return [entry.value or entry.leaf.element for entry in page.entries]
    pages = node.call("KeyValue/Scan", kv.ScanRequest(prefix=key, **fields), kv.ScanResponse, timeout, "unary_stream")
    return [value async for page in pages for entry in page.entries for value in entry.values]


async def ask_by_grpc(node, cell, key, timeout):
    fields = {"bucket": BUCKETS[cell.bucket]["name"]}
    if cell.level != "default":
        fields["level"] = f"LEVEL_{cell.level}"
    if cell.is_write and cell.durability != "default":
        fields["durability"] = f"DURABILITY_{cell.durability.upper()}"
    try:
        if not cell.is_write:
            return Answer("succeeded", values=await read_by_grpc(node, cell.request, key, timeout, **fields))
        kind, message = write_of(cell.request, key=key, **fields)
        if cell.request == "batch":
            batch = kv.BatchRequest(operations=[{kind: message}])
            [result] = (await node.call("KeyValue/Batch", batch, kv.BatchResponse, timeout)).results
            if result.HasField("failure"):
                return answer_to(result.failure)
            written = result.write
        else:
            written = await node.call(f"KeyValue/{kind.title()}", message, kv.WriteResponse, timeout)
        return Answer("succeeded", acks=written.acks, coordinator=written.coordinator)
    except grpc.aio.AioRpcError as error:
        details = dict(tuple(error.trailing_metadata())).get("grpc-status-details-bin")
        if details is None:
            return Answer("unknown", error.details())
        return answer_to(kv.Failure.FromString(rpc.RpcStatus.FromString(details).details[0].value))


async def redis_reply(reader):
    """Flattened. An error is a str, all else is bytes."""
    line = (await reader.readuntil(b"\r\n"))[:-2]
    kind, rest = line[:1], line[1:]
    if kind == b"*":
        return [part for _ in range(int(rest)) for part in await redis_reply(reader)]
    if kind == b"$":
        return [] if rest == b"-1" else [(await reader.readexactly(int(rest) + 2))[:-2]]
    return [rest.decode() if kind == b"-" else rest]


async def ask_by_redis(node, cell, key, timeout):
    key, value = key.decode(), VALUE.decode()
    commands = {
        "GET": [f"GET {key}"],
        "MGET": [f"MGET {key} none"],
        "KEYS": [f"KEYS {key}"],
        "SCAN": [f"SCAN 0 MATCH {key} COUNT 10000"],
        "DBSIZE": ["DBSIZE"],
        "RANDOMKEY": ["RANDOMKEY"],
        "SET": [f"SET {key} {value}"],
        "INCR": [f"INCR {key}"],
        "MSET": [f"MSET {key} {value} {key}:too {value}"],
        "EVAL": [f"EVAL \"return redis.call('SET', KEYS[1], ARGV[1])\" 1 {key} {value}"],
        "EXEC": ["MULTI", f"SET {key} {value}", "EXEC"],
    }[cell.request]
    select = "SELECT " + BUCKETS[cell.bucket]["name"].removeprefix("redis")
    lines = [select, *([] if cell.level == "default" else [f"CLIENT LEVEL {cell.level}"]), *commands]
    reader, writer = await asyncio.open_connection("127.0.0.1", node.redis)
    try:
        writer.write("".join(line + "\r\n" for line in lines).encode())
        async with asyncio.timeout(timeout):
            replies = [await redis_reply(reader) for _ in lines]
    except (TimeoutError, asyncio.IncompleteReadError, ConnectionError) as error:
        return Answer("unknown", f"no reply: {type(error).__name__}")
    finally:
        writer.close()
    for error in (part for reply in replies for part in reply if isinstance(part, str)):
        verdicts = {"NOREPLICAS": "rejected", "TRYAGAIN": "not applied", "TIMEOUT": "unknown"}
        return Answer(verdicts.get(error.split()[0], "error"), error)
    return Answer("succeeded", values=replies[-1])


async def ask(node, cell, phase):
    must = cell.must(phase)
    timeout = CHANCE_S if must == "not succeed" else PATIENCE_S
    send = ask_by_grpc if cell.protocol == "gRPC" else ask_by_redis
    end = time.monotonic() + PATIENCE_S
    while True:
        began = time.monotonic()
        answer = await send(node, cell, cell.key(phase), timeout)
        # A slow failure may be the machine's: strict databases give a command 2 s, and a node that stalled rejects requests.
        may_repeat = must == "succeed" and began + 1 < time.monotonic() < end
        if answer.verdict == "succeeded" or not may_repeat:
            return answer


# ---- The judgement ----


async def await_primary(roles):
    """A node passes over the primary until it has heard that this replica, which began empty, has caught up."""
    numbers = itertools.count()

    async def is_known():
        for node, bucket in itertools.product(roles.values(), ["lww", "strict", "redis-single"]):
            cell = Cell("gRPC", bucket, "create", "ALL", "os", "any", 3, "memory", "primary")
            if (await ask_by_grpc(node, cell, b"probe:%d" % next(numbers), PATIENCE_S)).coordinator != roles["primary"].name:
                return False
        return True

    await eventually("all nodes forward to the primary", is_known)


async def prepare(primary, cells):
    """Writes what the cells read and delete."""
    first = {"counter": "add", "set": "insert", "map": "assign"}
    keys = {(cell.bucket, cell.key(phase)) for cell in cells for phase in PHASES if cell.request == "delete" or not cell.is_write}
    writes = [write_of(first.get(bucket, "put"), bucket=BUCKETS[bucket]["name"], key=key, level=kv.LEVEL_ALL) for bucket, key in keys]
    batch = kv.BatchRequest(operations=[dict([write]) for write in writes])
    for result in (await primary.call("KeyValue/Batch", batch, kv.BatchResponse)).results:
        assert result.HasField("write"), result


async def stored_keys(node):
    """The keys that have a value in this node's replica, each with its bucket."""
    keys = set()
    for kind, bucket in BUCKETS.items():
        request = kv.ScanRequest(bucket=bucket["name"], level=kv.LEVEL_ONE)
        async for page in node.call("KeyValue/Scan", request, kv.ScanResponse, kind="unary_stream"):
            keys.update((kind, entry.key) for entry in page.entries)
    return keys


def is_right_read(request, values):
    if request in ("DBSIZE", "RANDOMKEY"):  # other cells write meanwhile, so only an empty database is wrong
        return values not in ([], [b"0"])
    return values == {"KEYS": [b"known"], "SCAN": [b"0", b"known"]}.get(request, [VALUE])


def fault_in(answer, cell, phase, roles):
    must = cell.must(phase)
    if answer.verdict not in VERDICTS[must]:
        return f"must {must}, but: {answer.verdict} {answer.text}"
    if answer.verdict != "succeeded":
        return None
    if not cell.is_write and not is_right_read(cell.request, answer.values):
        return f"has read {answer.values}"
    if answer.acks is not None and not cell.needs <= answer.acks <= cell.can_confirm(phase):
        return f"reports {answer.acks} acks; it needs {cell.needs}, and {cell.can_confirm(phase)} replicas can confirm"
    if answer.coordinator is not None:
        expected = ["primary"] if cell.coordinator == "primary" else REPLICAS if cell.asked == "outsider" else [cell.asked]
        if answer.coordinator not in [roles[role].name for role in expected]:
            return f"names {answer.coordinator} as its coordinator, which is not the {' or '.join(expected)}"
    return None


async def run_phase(roles, phase, cells, report):
    states = dict(zip(REPLICAS, phase), outsider="up")
    for role in REPLICAS:
        roles[role].become(states[role])
    running = [role for role, state in states.items() if state in ("up", "held")]
    await await_peers([roles[role] for role in running], 3 - phase.count("down"))

    answers = {}
    for must in VERDICTS:
        group = [cell for cell in cells if cell.asked in running and cell.must(phase) == must]
        answers.update(zip(group, await asyncio.gather(*(ask(roles[cell.asked], cell, phase) for cell in group))))
    for cell, answer in answers.items():
        if fault := fault_in(answer, cell, phase, roles):
            report(phase, cell, fault)

    async def applied():
        stored = await stored_keys(roles["primary"])
        return {cell for cell in writes if ((cell.bucket, cell.key(phase)) in stored) != (cell.request == "delete")}

    async def has_all():
        return {cell for cell in writes if answers[cell].verdict == "succeeded"} <= await applied()

    writes = [cell for cell in answers if cell.is_write and cell.request != "clear"]
    await eventually(f"the primary has every write that succeeded in phase {phase}", has_all)
    for cell in await applied():
        if answers[cell].verdict not in ("succeeded", "unknown"):
            report(phase, cell, f"was applied, but answered: {answers[cell].text}")
    return len(answers)


async def run(redis_durability, report):
    cells = list(cells_of(redis_durability))
    # No timeout ends a connection: a paused node stays connected.
    cluster = Nodes(len(NAMES), "partitions = 1\n[replication]\nfailure_timeout_ms = 600000")
    roles = {role: Node(cluster, name, redis_durability[role]) for role, name in zip([*REPLICAS, "outsider"], NAMES)}
    try:
        with cluster:
            await create_buckets(roles)
            await prepare(roles["primary"], cells)
            await await_primary(roles)
            return sum([await run_phase(roles, phase, cells, report) for phase in PHASES])
    finally:
        for node in roles.values():
            await node.channel.close()


async def main(folder):
    global admin, kv, rpc
    protos = [f"kv/v1/{name}.proto" for name in ("admin", "kv", "status")]
    subprocess.run(["protoc", "-I", SOURCE / "proto", f"--python_out={folder}", *protos], check=True)
    sys.path.insert(0, str(folder))
    admin, kv, rpc = (importlib.import_module(f"kv.v1.{name}_pb2") for name in ("admin", "kv", "status"))

    faults = []

    def report(phase, cell, fault):
        faults.append(fault)
        options = f"level {cell.level}, durability {cell.durability}, at the {cell.asked}"
        print(f"replicas {'/'.join(phase)}: {' '.join(cell[:3])}, {options}: {fault}", flush=True)

    requests = 0
    for redis_durability in REDIS_DURABILITIES:
        requests += await run(redis_durability, report)
    print(f"{requests} requests, {len(faults)} faults")
    return 1 if faults else 0


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        sys.exit(asyncio.run(main(Path(temporary).resolve())))
