"""The cluster, clients and faults of bench/failover. Arguments: a directory, the first port, and the number of rounds."""

import sys
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import count
from pathlib import Path
from threading import Event

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "jepsen-style-tests/process"))
from harness.nodes import ScriptNodes, eventually, make_config

DIRECTORY, PORT, ROUNDS = Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])
# How the primary goes, for how many seconds, and how it returns.
CASES = {"killed": ("kill", 1, "start"), "stopped": ("stop", 1, "start"), "frozen": ("pause", 5, "resume")}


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


def one_round(nodes: ScriptNodes, leave: str, seconds: int, come_back: str) -> tuple[float, float, int]:
    """The longest wait of a write and of a read, and how many connections ended."""
    nodes.redis("n1").incr("n")
    port = int(nodes.redis("n1").execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any")[1])
    primary = next(node for node in nodes.ids if nodes.ports[node]["redis"] == port)
    others = [node for node in nodes.ids if node != primary]
    is_over = Event()
    with ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(repeat, nodes.redis(node, client_name="failover@quorum"), "INCR", is_over) for node in others]
        readers = [pool.submit(repeat, nodes.redis(node, client_name="failover@one"), "GET", is_over) for node in others]
        try:
            time.sleep(0.5)
            nodes.script(leave, primary)
            time.sleep(seconds)
            nodes.script(come_back, primary)
            time.sleep(2)
        finally:
            is_over.set()
    writes, reads = [each.result() for each in writers], [each.result() for each in readers]
    numbers = [number for _, _, answers in writes for number in answers]
    if len(numbers) != len(set(numbers)) or any(answers != sorted(answers) for _, _, answers in reads):
        sys.exit("a number was given twice, or a read went back")
    return max(each[0] for each in writes), max(each[0] for each in reads), sum(each[1] for each in writes + reads)


with ScriptNodes(DIRECTORY, make_config(3, "", ports=count(PORT), kinds=("client", "peer", "redis"))) as cluster:
    eventually(lambda: all(map(cluster.has_voted, cluster.ids)), "the vote on the disk format")
    print("| the primary is | longest wait of `INCR` | longest wait of `GET` | connections closed |\n|---|---|---|---|")
    for name, case in CASES.items():
        write, read, closed = zip(*(one_round(cluster, *case) for _ in range(ROUNDS)))
        print(f"| {name} | {max(write) * 1000:,.0f} ms | {max(read) * 1000:,.0f} ms | {sum(closed)} of {4 * ROUNDS} |", flush=True)
