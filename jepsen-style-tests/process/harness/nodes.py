"""Clusters of real nodes on this machine, for the tests and benchmarks in Python.

The programs are those in KV_BIN_DIR, or else those of the build KV_BUILD_DIR, which is build/ by default.
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
import time
import tomllib
from pathlib import Path

import redis
from manuals.pages_test import SOURCE, free_ports

PATIENCE = 60  # seconds for what must happen
LATEST_FORMAT = 4  # of data directories; a new cluster votes on it by itself
PORTS = free_ports()
PORT_KINDS = ("client", "peer", "redis", "metrics")


class Failure(AssertionError):
    """A program has failed, or something has not happened in time."""


def program(name):
    build = Path(os.environ.get("KV_BUILD_DIR") or SOURCE / "build")
    return Path(os.environ.get("KV_BIN_DIR") or build / "bin").resolve() / name


def eventually(condition, what, seconds=PATIENCE, pause=0.05):
    end = time.monotonic() + seconds
    while not (found := condition()):
        if time.monotonic() > end:
            raise Failure(f"waited {seconds:.0f} s in vain for: {what}")
        time.sleep(pause)
    return found


def make_config(count, settings, regions=(), ports=PORTS, kinds=PORT_KINDS):
    """Returns the configuration of n1, n2 and so on. Each node takes one of `ports` for each of `kinds`."""
    lines = ['cluster = "test"', settings]
    for number in range(len(regions) or count):
        lines += ["[[node]]", f'id = "n{number + 1}"', *(f'{kind} = "127.0.0.1:{next(ports)}"' for kind in kinds)]
        lines += [f'region = "{regions[number]}"'] if regions else []
    return "\n".join(lines)


class ConfiguredNodes:
    """Writes the configuration `config` into `folder`, and makes clients of its nodes. Subclasses run the nodes."""

    def __init__(self, folder, config):
        self.folder, self.config = folder, folder / "config.toml"
        self.config.write_text(config)
        self.ports = {
            node["id"]: {kind: int(node[kind].rpartition(":")[2]) for kind in PORT_KINDS if kind in node}
            for node in tomllib.loads(config)["node"]
        }
        self.ids = list(self.ports)

    def running(self):
        """Returns the ids of the nodes that should be running."""
        raise NotImplementedError

    def address(self, node, kind="client"):
        return f"127.0.0.1:{self.ports[node][kind]}"

    def kv(self, *arguments, at=None, check=True, text=""):
        """Runs kv with `text` as its input. `at` is a node or a list of nodes; by default, all that are running."""
        endpoints = ",".join(map(self.address, [at] if isinstance(at, str) else at or self.running()))
        environment = os.environ | {"KV_ENDPOINTS": endpoints} | ({"KV_TIMEOUT": f"{PATIENCE}s"} if check else {})
        done = subprocess.run([program("kv"), *map(str, arguments)], input=text, capture_output=True, text=True, env=environment)
        if check and done.returncode != 0:
            raise Failure(done)
        return done

    def has_voted(self, node):
        return json.loads(self.kv("cluster", "status", "-o", "json", at=node).stdout)["voted_format"] == LATEST_FORMAT

    def redis(self, node, **options):
        return redis.Redis("127.0.0.1", self.ports[node]["redis"], **{"socket_timeout": PATIENCE, "decode_responses": True} | options)


class Nodes(ConfiguredNodes):
    """A context manager that runs n1, n2 and so on as child processes. `settings` is TOML. `regions` has an entry for each node."""

    def __init__(self, count=3, settings="", regions=()):
        self.temporary = tempfile.TemporaryDirectory()
        super().__init__(Path(self.temporary.name).resolve(), make_config(count, settings, regions))
        self.processes = {}
        self.flags = {node: [] for node in self.ids}  # further arguments of kvnode
        self.launchers = {node: [] for node in self.ids}  # a command that executes kvnode, such as env

    def __enter__(self):
        try:
            self.start(*self.ids)
            eventually(lambda: all(map(self.has_voted, self.ids)), "the vote on the disk format")
            eventually(self.are_bootstrapped, "the nodes to bootstrap")
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, failure=None, *_):
        for process in self.processes.values():
            process.kill()
        codes = {node: process.wait() for node, process in self.processes.items()}
        crashes = [f"{node} ended with {code}:\n{self.log(node)[-8000:]}" for node, code in codes.items() if code != -signal.SIGKILL]
        for log in sorted(self.folder.glob("*.log")) if failure else []:
            print(f"---- {log.name}", *self.log(log.stem).splitlines()[-12:], sep="\n", file=sys.stderr)
        self.temporary.cleanup()
        assert not crashes, "\n".join(crashes)

    def running(self):
        return list(self.processes)

    def start(self, *nodes):
        for node in nodes:
            command = [program("kvnode"), "--config", self.config, "--node", node, "--data-dir", self.folder / node]
            with open(self.folder / f"{node}.log", "a") as log:
                self.processes[node] = subprocess.Popen(self.launchers[node] + command + self.flags[node], stdout=log, stderr=log)
        self.await_views()

    def kill(self, *nodes, by=signal.SIGKILL):
        for node in nodes:
            process = self.processes.pop(node)
            process.send_signal(by)
            process.wait()
        self.await_views()

    def stop(self, *nodes):
        self.kill(*nodes, by=signal.SIGTERM)

    def pause(self, node):
        self.processes[node].send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.processes[node].pid, os.WSTOPPED)  # until then, other threads still answer

    def resume(self, node):
        self.processes[node].send_signal(signal.SIGCONT)

    def settle(self):
        """Waits until the nodes see each other and their replicas are equal."""
        self.await_views()
        self.kv("converged", "--wait")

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

    def log(self, node):
        return (self.folder / f"{node}.log").read_text(errors="replace")


class ScriptNodes(ConfiguredNodes):
    """A context manager that runs new nodes by scripts/cluster, which can cut and slow their links. `options` go to its command `up`.

    Each node's data and log stay in a folder of its name under `directory`. The script takes its programs from KV_BUILD_DIR.
    """

    def __init__(self, folder, config, *options):
        super().__init__(folder, config)
        self.directory, self.options, self.killed = folder / "cluster", options, set()

    def __enter__(self):
        try:
            self.up("--fresh")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        if (self.directory / "nodes.tsv").exists():
            self.script("down")

    def script(self, *arguments):
        """Runs a command of scripts/cluster, and returns its messages."""
        done = subprocess.run([SOURCE / "scripts/cluster", *arguments, "--dir", self.directory], capture_output=True, text=True)
        if done.returncode != 0:
            raise Failure(f"scripts/cluster {arguments[0]} failed:\n{done.stderr}")
        return done.stderr

    def up(self, *options):
        self.killed.clear()
        return self.script("up", "--config", self.config, *self.options, *options)

    def running(self):
        return [node for node in self.ids if node not in self.killed]

    def start(self, node):
        self.script("start", node)
        self.killed.discard(node)

    def kill(self, node):
        self.script("kill", node)
        self.killed.add(node)

    def proc(self, name):
        """Returns the folder in /proc of a node, or of another process of the script."""
        return Path("/proc") / (self.directory / name / "pid").read_text().strip()

    def log(self, node):
        return (self.directory / node / "log").read_text(errors="replace")
