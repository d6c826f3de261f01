#!/usr/bin/python3
"""Compares the commands that docs/redis/commands.md lists, as present and as missing, with those of a node and of Redis 7.0.
Each data command of the node must also be in the workload that is judged against one server.

Usage: KV_BIN_DIR=build/bin redis_commands_test.py
"""

import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from pages_test import SOURCE, free_ports

# Redis lists these, but they are no commands for clients.
INTERNAL = {"HOST:", "POST", "PFDEBUG", "PFSELFTEST", "PSYNC", "REPLCONF", "RESTORE-ASKING", "SYNC"}

WORKLOAD = "jepsen-style-tests/workloads/commands.cc"
# Data commands that the workload leaves out, and why.
NOT_JUDGED = {
    "DBSIZE KEYS RANDOMKEY SCAN": "they read the keys of all clients page by page, at no single moment",
    "MOVE": "it copies and then deletes, at no single moment",
    "WATCH UNWATCH": "it misses a change that is undone before EXEC, which one server would notice",
    "FLUSHALL": "it is FLUSHDB of each database",
    "EVALSHA EVALSHA_RO FCALL FCALL_RO FUNCTION SCRIPT": "they find a script, which then runs as with EVAL",
    "HEXPIRE HEXPIREAT HEXPIRETIME HGETDEL HGETEX HPERSIST HPEXPIRE HPEXPIREAT HPEXPIRETIME HPTTL HSETEX HTTL": (
        "the model of one server follows Redis 7.0; the merge table judges field TTLs"
    ),
    "DELEX DELIFEQ DIGEST": "the model of one server follows Redis 7.0, which lacks them",
    "FENCE": "Redis lacks it, and it needs a strict database",
    "DISCARD": "it reaches no key",
    "MEMORY OBJECT": "they answer with estimates",
}


def commands_of(port, arguments, program=None):
    """Of a server that runs for this one question."""
    with subprocess.Popen(arguments, executable=program, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as server:
        try:
            for _ in range(600):
                listed = subprocess.run(["redis-cli", "-e", "-p", port, "COMMAND", "LIST"], capture_output=True, text=True)
                if listed.returncode == 0:
                    return {name.upper() for name in listed.stdout.split() if "|" not in name}
                if server.poll() is not None:
                    break
                time.sleep(0.1)
            sys.exit(f"{arguments[0]} does not answer: {listed.stderr}")
        finally:
            server.kill()


def named_in(text):
    """Without the subcommands in parentheses."""
    return set(re.findall(r"`([A-Z_-]+)[^`]*`", re.sub(r"\([^)]*\)", "", text)))


def gaps_of_workload(data_commands):
    sent = set(re.findall(r'"([A-Z_]+)[ :"]', (SOURCE / WORKLOAD).read_text()))
    excepted = set(" ".join(NOT_JUDGED).split())
    return {
        f"{WORKLOAD} and NOT_JUDGED both lack": data_commands - sent - excepted,
        "NOT_JUDGED names commands that are in the workload, or are no data commands": excepted - (data_commands - sent),
    }


def main():
    free = free_ports()
    client, peer, port, real_port = (next(free) for _ in range(4))
    with tempfile.TemporaryDirectory() as folder:
        config = Path(folder, "node.toml")
        config.write_text(
            f'cluster = "c"\n[[node]]\nid = "n1"\nclient = "127.0.0.1:{client}"\npeer = "127.0.0.1:{peer}"\nredis = "127.0.0.1:{port}"\n'
        )
        ours = commands_of(port, [Path(os.environ["KV_BIN_DIR"], "kvnode"), "--config", config, "--data-dir", Path(folder, "data")])
        # redis-tools has the server under the name of the program that checks databases.
        redis = commands_of(real_port, ["redis-server", "--bind", "127.0.0.1", "--port", real_port, "--dir", folder], "redis-check-rdb")

    section = re.search(r"^## Commands\n(.*?)^## ", (SOURCE / "docs/redis/commands.md").read_text(), re.M | re.S)[1]
    present = named_in("\n".join(re.findall(r"^\|.*", section, re.M)))
    # A missing subcommand, such as `CLIENT UNBLOCK`, says nothing about its command.
    missing = named_in(re.sub(r"`[A-Z]+ [A-Z-]+`", "", re.search(r"^Missing.*?\n\n", section, re.M | re.S)[0]))
    problems = {
        "the table of commands lacks": ours - present,
        "the table names commands that a node lacks": present - ours,
        "the paragraph that begins with 'Missing' lacks": redis - ours - INTERNAL - missing,
        "the paragraph that begins with 'Missing' names commands that a node has": missing & ours,
    }
    problems = {f"docs/redis/commands.md: {what}": names for what, names in problems.items()}
    without_data = named_in("\n".join(re.findall(r"^\| (?:pub/sub|connection|server|discovery) \|.*", section, re.M)))
    problems |= gaps_of_workload(ours - without_data)
    lines = [f"{what}: " + " ".join(f"`{name}`" for name in sorted(names)) for what, names in problems.items() if names]
    sys.exit("\n".join(lines) or None)


if __name__ == "__main__":
    main()
