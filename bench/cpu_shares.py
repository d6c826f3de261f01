"""The parts `nodes` and `threads` of scripts/bench: who spends the CPU time of Redis commands and puts. Prints Markdown.

Arguments: the part, a directory, the first port, the seconds of each measurement, and the rounds of `threads`.
KV_BUILD_DIR names the build.
"""

import json
import os
import random
import re
import selectors
import socket
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from itertools import count
from pathlib import Path
from statistics import median

from redis.crc import key_slot

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "jepsen-style-tests/process"))
from harness.nodes import LATEST_FORMAT, ScriptNodes, eventually, make_config

PART, DIRECTORY = sys.argv[1], Path(sys.argv[2])
PORT, SECONDS, ROUNDS = map(int, sys.argv[3:])
CALLERS = 32
KEYS = 10_000
VALUE = os.urandom(50).hex()
# For each command, the prefix of its keys and its further arguments.
COMMANDS = {"SET": ("string", VALUE), "GET": ("string", ""), "INCR": ("counter", ""), "HSET": ("hash", f"field {VALUE}")}
# The kinds of threads, each with the pattern of its names.
THREADS = {"clients": r"redis-\d+|grpc", "receiving from peers": r"peer-in.*", "shards": r"shard-\d+", "RocksDB": r"rocksdb.*"}

Request = tuple[int, bytes]  # The port of the key's node, and the command.
ThreadTimes = Counter[tuple[str, str]]  # Nanoseconds of CPU time, by a thread's name and id.


def requests_for(nodes: ScriptNodes, command: str) -> list[Request]:
    """Returns the command for each key, addressed as a cluster client would."""
    ranges = nodes.redis("n1").execute_command("CLUSTER", "SLOTS")
    ports = {slot: master[1] for first, last, master, *_ in ranges for slot in range(first, last + 1)}
    prefix, arguments = COMMANDS[command]
    keys = [f"{prefix}:{number}" for number in range(KEYS)]
    return [(ports[key_slot(key.encode())], f"{command} {key} {arguments}\r\n".encode()) for key in keys]


def send(nodes: ScriptNodes, requests: Iterator[Request]) -> int:
    """Sends the requests, one at a time from each caller, and returns their number. An error ends the program."""
    with ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        ports = [each["redis"] for each in nodes.ports.values()]
        idle = [{port: stack.enter_context(socket.create_connection(("127.0.0.1", port))) for port in ports} for _ in range(CALLERS)]
        for caller in idle:
            for connection in caller.values():
                selector.register(connection, selectors.EVENT_READ, (caller, stack.enter_context(connection.makefile("rb"))))

        def receive() -> None:
            for ready, _ in selector.select():
                caller, replies = ready.data
                line = replies.readline()
                if line == b"$%d\r\n" % len(VALUE):
                    replies.readline()
                elif not line.startswith((b"+", b":")):
                    sys.exit(f"a node answered {line!r}")
                idle.append(caller)

        sent = 0
        for port, command in requests:
            while not idle:
                receive()
            idle.pop()[port].sendall(command)
            sent += 1
        while len(idle) < CALLERS:
            receive()
        return sent


def at_random(requests: list[Request]) -> Iterator[Request]:
    end = time.monotonic() + SECONDS
    while time.monotonic() < end:
        yield random.choice(requests)


def thread_times(process: Path) -> ThreadTimes:
    times: ThreadTimes = Counter()
    for task in (process / "task").iterdir():
        try:
            times[(task / "comm").read_text().strip(), task.name] = int((task / "schedstat").read_text().split()[0])
        except OSError:
            if task.exists():  # Otherwise the thread has just ended.
                raise
    return times


def measure(nodes: ScriptNodes, command: str) -> tuple[int, list[ThreadTimes]]:
    """Returns the number of commands, and what each node has spent on them and on their replication."""
    requests = requests_for(nodes, command)
    before = {node: thread_times(nodes.proc(node)) for node in nodes.ids}
    sent = send(nodes, at_random(requests))
    nodes.kv("converged", "--wait")
    return sent, [thread_times(nodes.proc(node)) - before[node] for node in nodes.ids]


def measure_puts(nodes: ScriptNodes) -> tuple[int, list[ThreadTimes]]:
    """Like measure(), for puts over gRPC."""
    options = ["--level", "one", "--records", str(KEYS), "--callers", str(CALLERS), "--warmup", "0", "--keep", "-o", "json"]
    nodes.kv("bench", "put", "--seconds", "100ms", *options)  # Stores the records.
    before = {node: thread_times(nodes.proc(node)) for node in nodes.ids}
    sent = json.loads(nodes.kv("bench", "put", "--seconds", str(SECONDS), *options).stdout)["operations"]
    nodes.kv("converged", "--wait")
    return sent, [thread_times(nodes.proc(node)) - before[node] for node in nodes.ids]


@contextmanager
def cluster(size: int, shards: int, has_slots: bool) -> Iterator[ScriptNodes]:
    """Runs nodes whose database 0 holds the keys of SET and GET."""
    settings = f'[server]\nredis_mode = "cluster"\nshards = {shards}'
    ports = count(PORT + 20 * (shards - 1))  # Clusters with different numbers of shards run at the same time.
    folder = DIRECTORY / f"shards-{shards}"
    folder.mkdir(exist_ok=True)
    with ScriptNodes(folder, make_config(size, settings, ports=ports, kinds=("client", "peer", "redis"))) as nodes:

        def of_each(field: str) -> set[int]:
            return {node.get(field) for node in json.loads(nodes.kv("status", "-o", "json").stdout)["nodes"]}

        eventually(lambda: of_each("disk_format") == {LATEST_FORMAT} and of_each("replicas_filling") == {0}, "the cluster to form")
        nodes.kv("bucket", "create", "redis0", "--policy", "redis", *(["--slots"] if has_slots else []))
        nodes.kv("converged", "--wait")
        send(nodes, iter(requests_for(nodes, "SET")))
        eventually(lambda: max(of_each("redis_homes")) - min(of_each("redis_homes")) <= 1, "evenly spread primaries")
        nodes.kv("converged", "--wait")
        yield nodes


def row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def header(*cells: str) -> None:
    row(*cells)
    print("|---" * len(cells) + "|")


def shares(parts: list[int], whole: int) -> str:
    """Returns the percentages in descending order, without those that round to 0."""
    rounded = [round(100 * part / whole) for part in sorted(parts, reverse=True)]
    return (", ".join(str(each) for each in rounded if each > 0) or "0") + " %"


def by_node() -> None:
    header("database", "nodes", "command", "per second", "CPU time each", "each node's share")
    for size, has_slots in (3, False), (3, True), (6, True):
        with cluster(size, 1, has_slots) as nodes:
            for command in COMMANDS:
                sent, times = measure(nodes, command)
                used = [each.total() for each in times]
                cost = f"{sum(used) / sent / 1000:.0f} us"
                row("slots" if has_slots else "unsharded", size, command, f"{sent // SECONDS:,}", cost, shares(used, sum(used)))


def thread_row(load: str, shards: int, cost_us: float, threads: ThreadTimes) -> None:
    kinds = [[used for (name, _), used in threads.items() if re.fullmatch(pattern, name)] for pattern in THREADS.values()]
    kinds.append([threads.total() - sum(map(sum, kinds))])
    row(load, shards, f"{cost_us:.0f} us", *(shares(kind, threads.total()) for kind in kinds))


def cost_of(sent: int, times: list[ThreadTimes]) -> float:
    """Returns the microseconds of CPU time that all nodes have spent on each operation."""
    return sum(each.total() for each in times) / sent / 1000


def compare_shards(load: str, has_slots: bool, run: Callable[[ScriptNodes], tuple[int, list[ThreadTimes]]]) -> str:
    """Measures one shard and four in turn, and prints a row for the median round of each. Returns the median ratio as text."""
    with cluster(3, 1, has_slots) as one, cluster(3, 4, has_slots) as four:
        rounds = [{1: run(one), 4: run(four)} for _ in range(ROUNDS)]
    for shards in 1, 4:
        sent, times = sorted((each[shards] for each in rounds), key=lambda result: cost_of(*result))[ROUNDS // 2]
        thread_row(load, shards, cost_of(sent, times), max(times, key=Counter.total))
    return f"{median(cost_of(*each[4]) / cost_of(*each[1]) for each in rounds):.2f} ({load})"


def by_thread() -> None:
    header("load", "shards", "CPU time each", *(f"threads for {kind}" for kind in THREADS), "all others")
    ratios = [
        compare_shards("`SET`, unsharded", False, lambda nodes: measure(nodes, "SET")),
        compare_shards("`SET`, slots", True, lambda nodes: measure(nodes, "SET")),
        compare_shards("gRPC put", False, measure_puts),
    ]
    print(f"\nThe CPU time with four shards, divided by that with one in the same round, has these medians: {', '.join(ratios)}.")


{"nodes": by_node, "threads": by_thread}[PART]()
print(f"\n{CALLERS} callers sent one request at a time each, at level ONE, to random keys out of {KEYS:,}. Values had {len(VALUE)} bytes.")
