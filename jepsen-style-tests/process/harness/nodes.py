"""Real nodes on loopback, for the tests that use Redis clients in Python. KV_BIN_DIR names the programs."""

import json
import os
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import redis
from manuals.pages_test import free_ports

PATIENCE = 60  # seconds for what must happen
PORTS = free_ports()


def program(name):
    return Path(os.environ["KV_BIN_DIR"]).resolve() / name


def eventually(condition, what):
    end = time.monotonic() + PATIENCE
    while not (found := condition()):
        assert time.monotonic() < end, f"waited in vain for: {what}"
        time.sleep(0.05)
    return found


class Nodes:
    """A context manager that runs n1, n2 and so on. `settings` is TOML. `regions` has an entry for each node."""

    def __init__(self, count=3, settings="", regions=()):
        self.ids = [f"n{number + 1}" for number in range(len(regions) or count)]
        self.ports = {node: {kind: int(next(PORTS)) for kind in ("client", "peer", "redis", "metrics")} for node in self.ids}
        self.temporary = tempfile.TemporaryDirectory()
        self.folder = Path(self.temporary.name)
        self.processes = {}
        self.flags = {node: [] for node in self.ids}  # further arguments of kvnode
        lines = ['cluster = "test"', settings]
        for number, node in enumerate(self.ids):
            lines += ["[[node]]", f'id = "{node}"', *(f'{kind} = "127.0.0.1:{port}"' for kind, port in self.ports[node].items())]
            lines += [f'region = "{regions[number]}"'] if regions else []
        (self.folder / "config.toml").write_text("\n".join(lines))

    def __enter__(self):
        try:
            self.start(*self.ids)
            eventually(lambda: all(map(self.has_voted, self.ids)), "the vote on the disk format")
            eventually(self.are_bootstrapped, "the nodes to bootstrap")  # with regions there is no vote that waits for it
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for process in self.processes.values():
            process.kill()
        codes = {node: process.wait() for node, process in self.processes.items()}
        crashes = [f"{node} ended with {code}:\n{self.log(node)[-8000:]}" for node, code in codes.items() if code != -signal.SIGKILL]
        self.temporary.cleanup()
        assert not crashes, "\n".join(crashes)

    def start(self, *nodes):
        for node in nodes:
            command = [program("kvnode"), "--config", self.folder / "config.toml", "--node", node, "--data-dir", self.folder / node]
            with open(self.folder / f"{node}.log", "a") as log:
                self.processes[node] = subprocess.Popen(command + self.flags[node], stdout=log, stderr=log)
        self.await_views()

    def kill(self, *nodes):
        for node in nodes:
            process = self.processes.pop(node)
            process.kill()
            process.wait()
        self.await_views()

    def has_voted(self, node):
        return json.loads(self.kv("cluster", "status", "-o", "json", at=node).stdout)["voted_format"] > 1

    def are_bootstrapped(self):
        nodes = json.loads(self.kv("status", "-o", "json").stdout)["nodes"]
        return all(node.get(count) == 0 for node in nodes for count in ("replicas_filling", "strict_waiting", "membership_waiting"))

    def views(self):
        """How many peers each node that answers takes for alive."""
        status = json.loads(self.kv("status", "-o", "json", check=False).stdout or "{}")
        return [sum(peer["alive"] for peer in node["peers"]) for node in status.get("nodes", []) if "peers" in node]

    def await_views(self):
        """Until each running node sees the other running ones, and no more."""

        def are_right():
            assert all(process.poll() is None for process in self.processes.values()), "a node has ended"
            return self.views() == [len(self.processes) - 1] * len(self.processes)

        if self.processes:
            eventually(are_right, "the nodes to see each other")

    def kv(self, *arguments, at=None, check=True, text=""):
        endpoints = ",".join(f"127.0.0.1:{self.ports[node]['client']}" for node in ([at] if at else self.processes))
        environment = os.environ | {"KV_ENDPOINTS": endpoints} | ({"KV_TIMEOUT": f"{PATIENCE}s"} if check else {})
        done = subprocess.run([program("kv"), *map(str, arguments)], input=text, capture_output=True, text=True, env=environment)
        assert not check or done.returncode == 0, done
        return done

    def redis(self, node, **options):
        return redis.Redis("127.0.0.1", self.ports[node]["redis"], **{"socket_timeout": PATIENCE, "decode_responses": True} | options)

    def log(self, node):
        return (self.folder / f"{node}.log").read_text(errors="replace")
