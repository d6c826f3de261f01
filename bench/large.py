"""The part `large` of scripts/bench: a large list, hash and sorted set on one server, beside Kvrocks.

Arguments: the number of elements in each, a folder, a free port, and "true" to include Kvrocks. KV_BIN_DIR names the programs.
Prints its results as Markdown. Exits 1 if an answer is wrong.
"""

import os
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "jepsen-style-tests/process"))
from harness.nodes import Failure, eventually, make_config, program
from redis_api.large_collections_test import SETTINGS, commands, fill, peak_bytes

LATER_ROUNDS = 20


def dunlin(folder: Path, port: int) -> list[str]:
    config = folder / "config.toml"
    config.write_text(make_config(1, "replicas = 1\n" + SETTINGS, ports=iter(range(port, port + 3)), kinds=("redis", "client", "peer")))
    return [str(program("kvnode")), "--config", str(config), "--node", "n1", "--data-dir", str(folder / "data")]


def kvrocks(folder: Path, port: int) -> list[str]:
    config = folder / "kvrocks.conf"
    settings = ["bind 127.0.0.1", f"port {port}", f"dir {folder}", "log-dir stdout", f"workers {os.cpu_count()}"]
    settings += ["rocksdb.block_cache_size 64", "rocksdb.write_buffer_size 8", "rocksdb.max_write_buffer_number 2"]
    config.write_text("\n".join(settings) + "\n")
    return ["kvrocks", "-c", str(config)]


def cpu_seconds(pid: int) -> float:
    return sum(map(int, Path(f"/proc/{pid}/stat").read_text().split()[13:15])) / os.sysconf("SC_CLK_TCK")


def await_rest(pid: int) -> None:
    def is_idle() -> bool:
        before = cpu_seconds(pid)
        time.sleep(0.5)
        return cpu_seconds(pid) - before < 0.05

    eventually(is_idle, "compactions to end", seconds=600)


@contextmanager
def server(command: list[str], folder: Path, port: int) -> Iterator[tuple[redis.Redis, int]]:
    """Runs the server, and yields a client and its process id once it is idle."""
    client = redis.Redis("127.0.0.1", port, decode_responses=True)

    def takes_writes() -> bool:
        try:
            return bool(client.set("small", 1))
        except redis.RedisError:
            return False

    with open(folder / "log", "a") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            eventually(takes_writes, f"{command[0]} to start")
            await_rest(process.pid)
            yield client, process.pid
        finally:
            process.terminate()


def measure(command: list[str], folder: Path, port: int, size: int) -> dict[str, str]:
    results = {}
    with server(command, folder, port) as (client, pid):
        for name in ("RPUSH", "HSET", "ZADD"):
            before = cpu_seconds(pid)
            fill(client, name, size)
            await_rest(pid)
            results[f"`{name}`, CPU time per element"] = f"{(cpu_seconds(pid) - before) / size * 1e6:.1f} us"
        results["peak memory while loading"] = f"{peak_bytes(pid) >> 20} MiB"
    with server(command, folder, port) as (client, pid):
        times: dict[str, list[float]] = {}
        for popped in range(1 + LATER_ROUNDS):
            for line, answer in commands(size, popped):
                began = time.perf_counter()
                if client.execute_command(*line.split()) != answer:
                    raise Failure(f"{command[0]} did not answer {line} with {answer}")
                times.setdefault(line.split()[0], []).append((time.perf_counter() - began) * 1000)
        for name, (first, *later) in times.items():
            results[f"`{name}`, first after a restart"] = f"{first:,.1f} ms"
            results[f"`{name}`, median of the next {LATER_ROUNDS}"] = f"{statistics.median(later):,.2f} ms"
        results["peak memory after the restart"] = f"{peak_bytes(pid) >> 20} MiB"
    return results


def main() -> None:
    size, root, port, has_kvrocks = int(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3]), sys.argv[4] == "true"
    columns = {}
    for name, configure in [("Dunlin", dunlin), ("Kvrocks", kvrocks)][: 2 if has_kvrocks else 1]:
        folder = root / f"large-{name}"
        folder.mkdir()
        columns[name] = measure(configure(folder, port), folder, port, size)
    print(f"| {size:,} elements in each key | {' | '.join(columns)} |")
    print("|---" * (1 + len(columns)) + "|")
    for row in columns["Dunlin"]:
        print(f"| {row} | {' | '.join(results[row] for results in columns.values())} |")
    if has_kvrocks:
        print(f"\nThe run used Kvrocks {subprocess.check_output(['kvrocks', '--version'], text=True).split()[2]}.")


if __name__ == "__main__":
    main()
