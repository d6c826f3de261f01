"""The clients and faults of bench/failover. Arguments: the cluster's directory, the Redis port before that of n1, rounds."""

import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event

import redis

DIRECTORY, PORT, ROUNDS = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
# How the primary goes, for how many seconds, and how it returns.
CASES = {"killed": ("kill", 1, "start"), "stopped": ("stop", 1, "start"), "frozen": ("pause", 5, "resume")}


def cluster(command: str, node: int) -> None:
    script = Path(__file__).parent.parent / "scripts/cluster"
    subprocess.run([script, command, f"n{node}", "--dir", DIRECTORY], check=True, capture_output=True)


def connect(node: int, level: str = "one") -> redis.Redis:
    return redis.Redis("127.0.0.1", PORT + node, client_name=f"failover@{level}")


def repeat(client: redis.Redis, command: str, is_over: Event) -> tuple[float, int, list[int]]:
    """The longest time between two answers, how many connections ended, and the answers."""
    longest, ended, answers, last = 0.0, 0, [], time.monotonic()
    while not is_over.is_set():
        try:
            answers.append(int(client.execute_command(command, "n")))
        except redis.ConnectionError:
            ended += 1
            continue
        now = time.monotonic()
        longest, last = max(longest, now - last), now
        time.sleep(0.001)
    return longest, ended, answers


def one_round(leave: str, seconds: int, come_back: str) -> tuple[float, float, int]:
    """The longest wait of a write and of a read, and how many connections ended."""
    connect(1).incr("n")
    primary = int(connect(1).execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any")[1]) - PORT
    others = [node for node in (1, 2, 3) if node != primary]
    is_over = Event()
    with ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(repeat, connect(node, "quorum"), "INCR", is_over) for node in others]
        readers = [pool.submit(repeat, connect(node), "GET", is_over) for node in others]
        try:
            time.sleep(0.5)
            cluster(leave, primary)
            time.sleep(seconds)
            cluster(come_back, primary)
            time.sleep(2)
        finally:
            is_over.set()
    writes, reads = [each.result() for each in writers], [each.result() for each in readers]
    numbers = [number for _, _, answers in writes for number in answers]
    if len(numbers) != len(set(numbers)) or any(answers != sorted(answers) for _, _, answers in reads):
        sys.exit("a number was given twice, or a read went back")
    return max(each[0] for each in writes), max(each[0] for each in reads), sum(each[1] for each in writes + reads)


print("| the primary is | longest wait of `INCR` | longest wait of `GET` | connections closed |\n|---|---|---|---|")
for name, case in CASES.items():
    write, read, closed = zip(*(one_round(*case) for _ in range(ROUNDS)))
    print(f"| {name} | {max(write) * 1000:,.0f} ms | {max(read) * 1000:,.0f} ms | {sum(closed)} of {4 * ROUNDS} |", flush=True)
