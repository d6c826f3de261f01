"""The part `catch-up` of scripts/bench: what the clients of a region notice while it fetches and installs the writes that it missed.

Arguments: the number of missed writes. KV_BIN_DIR names the programs. Prints its results as Markdown.
Exits 1 if a command fails, a write is missing afterwards, or a node exceeds its memory budget.
"""

import itertools
import re
import signal
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "jepsen-style-tests/process"))
from clients.network import Relay
from harness.nodes import Failure, Nodes, eventually
from regions import MEMORY_BYTES, MIB, ms_of, p99, require_keys, set_keys

LINK_BYTES_PER_SECOND = 40 * 125_000
VALUE_BYTES = 100
LEVELS = ("one", "local")
WRITER = "n1"  # the only node of eu


class NarrowRelay(Relay):
    """All of these share the bandwidth of one link."""

    link = threading.Lock()

    def forwards(self, connection, data, is_answer):
        with self.link:
            time.sleep(len(data) / LINK_BYTES_PER_SECOND)
        return True


class LinkedRegions(Nodes):
    """One node in eu and `replicas` nodes in us. The regions reach each other through relays, so no root is needed."""

    def __init__(self, replicas: int) -> None:
        settings = f"replicas = {1 + replicas}\n[server]\nredis_databases = [0]\n[limits]\nmemory_bytes = {MEMORY_BYTES}"
        super().__init__(settings=settings, regions=["eu"] + ["us"] * replicas)
        self.us = self.ids[1:]
        self.relays = {node: NarrowRelay(self.ports[node]["peer"]) for node in self.ids}
        for node in self.ids:
            far = self.us if node == WRITER else [WRITER]
            self.flags[node] += [f"--peer-address={peer}={self.relays[peer].address}" for peer in far]

    def __exit__(self, *failure: object) -> None:
        for relay in self.relays.values():
            relay.close()
        super().__exit__(*failure)

    def set_link(self, is_up: bool) -> None:
        for relay in self.relays.values():
            relay.admit_only(lambda _: is_up)

    def peak_bytes(self) -> int:
        statuses = (Path(f"/proc/{process.pid}/status").read_text() for process in self.processes.values())
        return max(1024 * int(re.search(r"VmHWM:\s*(\d+)", status)[1]) for status in statuses)


def limit_rate(client: redis.Redis, is_over: threading.Event) -> list[float]:
    """Counts requests in keys that expire after a second, and returns how many ms each took."""
    times = []
    while not is_over.wait(0.005):
        key = f"limit:{len(times) % 1000}"
        times.append(ms_of(client.pipeline().incr(key).pexpire(key, 1000, nx=True).execute))
    return times


def times_during(cluster: LinkedRegions, action: Callable[[], object]) -> dict[str, list[float]]:
    """Runs a rate limiter for each level at each node of us until `action` returns. Returns the times of their requests by level."""
    is_over = threading.Event()
    with ThreadPoolExecutor(len(LEVELS) * len(cluster.us)) as pool:
        limiters = {
            level: [pool.submit(limit_rate, cluster.redis(node, client_name=f"limiter@{level}"), is_over) for node in cluster.us]
            for level in LEVELS
        }
        try:
            action()
        finally:
            is_over.set()
    return {level: [ms for limiter in limiters[level] for ms in limiter.result()] for level in LEVELS}


def catch_up(cluster: LinkedRegions) -> None:
    """Restores the link, and waits until every replica has confirmed a later write. None may do so before it has the earlier ones."""
    cluster.set_link(is_up=True)
    writer = cluster.redis(WRITER)
    writer.set("last", 1)
    eventually(lambda: writer.wait(len(cluster.us), 500) == len(cluster.us), "us to catch up", 600)


def measure(replicas: int, writes: int) -> dict[str, str]:
    with LinkedRegions(replicas) as cluster:
        cluster.redis(WRITER).set("first", 1)
        cluster.settle()
        cluster.set_link(is_up=False)
        times_during(cluster, lambda: set_keys(cluster.redis(WRITER), "missed", range(writes), VALUE_BYTES))
        before = times_during(cluster, lambda: time.sleep(3))
        began = time.monotonic()
        during = times_during(cluster, lambda: catch_up(cluster))
        seconds = time.monotonic() - began
        for node in cluster.us:
            reader = cluster.redis(node)
            reader.execute_command("READONLY")
            require_keys(reader, "missed", writes)
        cluster.settle()
        peak = cluster.peak_bytes()
    if peak > MEMORY_BYTES:
        raise Failure(f"with {replicas} replicas a node took {peak // MIB} MiB, which is above its budget of {MEMORY_BYTES // MIB} MiB")
    return {
        "until all replicas have them": f"{seconds:.1f} s",
        "longest request before": f"{max(itertools.chain(*before.values())):,.0f} ms",
        "p99 of the requests meanwhile": f"{p99([*itertools.chain(*during.values())]):,.0f} ms",
        **{f"longest request at {level.upper()}": f"{max(during[level]):,.0f} ms" for level in LEVELS},
        f"peak memory of a node, of {MEMORY_BYTES // MIB} MiB": f"{peak // MIB} MiB",
    }


def main() -> None:
    writes = int(sys.argv[1])
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("catch-up: terminated"))
    try:
        columns = [measure(replicas, writes) for replicas in (1, 2, 3)]
    except (Failure, redis.RedisError) as error:
        sys.exit(f"catch-up: {error}")
    print(f"| {writes:,} missed writes | one replica in us | two replicas | three replicas |\n|---|---|---|---|")
    for row in columns[0]:
        print("| " + " | ".join([row, *(column[row] for column in columns)]) + " |")


if __name__ == "__main__":
    main()
