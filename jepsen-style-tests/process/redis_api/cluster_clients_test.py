#!/usr/bin/python3
"""Cluster clients of Node.js write to a slot database while a node is killed, and while the cluster grows and shrinks.

No write that was acknowledged at QUORUM may be missing. Usage: KV_BIN_DIR=build/bin cluster_clients_test.py
"""

import itertools
import json
import os
import select
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from redis.crc import key_slot

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PORTS, Nodes, eventually, program

PACKAGES = "ioredis@6 redis@6 @valkey/valkey-glide@2 bullmq@6"
LIBRARIES = ("ioredis", "node-redis", "glide")
PARTITIONS = 16
SERVER = '[server]\nredis_mode = "cluster"\nredis_level = "quorum"\nslot_databases = [0]\n'
PATIENCE = 240  # seconds; it only ends a test that hangs


def tag_in(partition: int) -> str:
    return next(f"t{i}" for i in itertools.count() if key_slot(f"t{i}".encode()) * PARTITIONS // 16384 == partition)


TAGS = [tag_in(partition) for partition in range(PARTITIONS)]


@unittest.skipIf("KV_NO_NODEJS" in os.environ, "needs Node.js")
class ClusterClients(unittest.TestCase):
    folder: Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        shutil.copy(Path(__file__).with_name("redis_libraries") / "cluster_writer.js", cls.folder)
        (cls.folder / "package.json").write_text('{"private": true}')
        subprocess.run(["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", *PACKAGES.split()], cwd=cls.folder, check=True)

    def start_nodes(self, *regions: str) -> None:
        self.nodes = self.enterContext(Nodes(3, f"partitions = {PARTITIONS}\nreplicas = {len(regions) or 3}\n{SERVER}", regions))
        self.writers: dict[str, subprocess.Popen[bytes]] = {}

    def start_writers(self, group: str, seeds: list[str], *libraries: str) -> set[str]:
        """Returns their names."""
        self.await_masters(seeds)
        ports = [str(self.nodes.ports[node]["redis"]) for node in seeds]
        for library in libraries:
            command = ["node", "cluster_writer.js", library, f"{group}-{library}", ",".join(TAGS), *ports]
            process = self.enterContext(subprocess.Popen(command, cwd=self.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            self.addCleanup(process.kill)
            self.writers[f"{group}-{library}"] = process
        return {f"{group}-{library}" for library in libraries}

    def await_masters(self, nodes: list[str]) -> None:
        """Waits until each of the nodes shows exactly these as the owners of the slots."""

        def masters(node: str) -> set[int]:
            return {slots[2][1] for slots in self.nodes.redis(node).execute_command("CLUSTER", "SLOTS")}

        wanted = {self.nodes.ports[node]["redis"] for node in nodes}
        eventually(lambda: all(masters(node) == wanted for node in nodes), f"the masters {nodes}", PATIENCE)

    def writers_at(self, node: str) -> set[str]:
        """Returns the writers whose last command on a connection to the node was a write."""
        # CLIENT LIST includes the clients of the other nodes.
        clients = [client for client in self.nodes.redis(node).client_list() if client["laddr"] == self.nodes.address(node, "redis")]
        return {client["name"] for client in clients if client["cmd"] in ("rpush", "evalsha")} & set(self.writers)

    def stored(self, writer: str, node: str) -> set[str]:
        with self.nodes.redis(node, single_connection_client=True) as client:
            client.execute_command("CLIENT", "MODE", "STANDALONE")
            return {each for tag in TAGS for each in client.lrange(f"{{{tag}}}:{writer}", 0, -1)}

    def check_writes(self, when: str, nodes: list[str]) -> None:
        """Every writer must reach every partition again, and the nodes must show all writes that were acknowledged so far."""
        for name, process in self.writers.items():
            assert process.stdin and process.stdout
            process.stdin.write(f"{when}\n".encode())
            process.stdin.flush()
            self.assertTrue(select.select([process.stdout], [], [], PATIENCE)[0], f"{name} cannot write: {when}")
            answer = json.loads(process.stdout.readline())
            acknowledged = set(answer["acknowledged"])
            if name.endswith("bullmq"):
                eventually(lambda: acknowledged <= self.stored(name, nodes[0]), f"the jobs: {when}", PATIENCE, 0.5)
            for node in nodes:
                self.assertEqual(acknowledged - self.stored(name, node), set(), f"writes of {name} are missing at {node}: {when}")
            print(f"{when}: {name} has {len(acknowledged)} acknowledged writes; the slowest took {answer['slowestMs']} ms", flush=True)

    def start_new_node(self, node: str, region: str) -> None:
        nodes = self.nodes
        nodes.ports[node] = {kind: int(next(PORTS)) for kind in ("client", "peer", "redis")}
        section = {"id": node} | {kind: nodes.address(node, kind) for kind in nodes.ports[node]} | ({"region": region} if region else {})
        config = nodes.folder / f"{node}.toml"
        config.write_text(SERVER + "[[node]]\n" + "".join(f'{name} = "{value}"\n' for name, value in section.items()))
        command = [program("kvnode"), "--config", config, "--node", node, "--data-dir", nodes.folder / node, "--join", nodes.address("n1", "peer")]
        with (nodes.folder / f"{node}.log").open("w") as log:
            nodes.processes[node] = subprocess.Popen(command, stdout=log, stderr=log)

    def change_members(self, *flags: str) -> None:
        def plan() -> str:
            done = self.nodes.kv("cluster", "plan", *flags, "-o", "json", at="n1", check=False)
            return done.stdout if done.returncode == 0 else ""

        def is_done() -> bool:
            return bool(json.loads(self.nodes.kv("cluster", "status", "-o", "json", at="n1").stdout)["plan"]["state"] == "done")

        version = json.loads(eventually(plan, "the new nodes to answer", pause=0.5))["version"]
        self.nodes.kv("cluster", "commit", "--version", version, at="n1")
        eventually(is_done, "the change of members", PATIENCE, 0.5)

    def kill_grow_and_shrink(self, region: str, remote: list[str]) -> None:
        """The region begins with n1, n2 and n3. `remote` are the nodes of another region."""
        old, new = ["n1", "n2", "n3"], ["new1", "new2"]
        local_writers = self.start_writers("local", old, *LIBRARIES, "bullmq")
        self.check_writes("at the start", ["n1"])

        self.nodes.kill("n2")
        self.check_writes("without n2", ["n1", "n3"])
        self.nodes.start("n2")
        self.await_masters(old)
        self.check_writes("with n2 again", ["n2"])

        for node in new:
            self.start_new_node(node, region)
        self.change_members(*(f"--add={node}={self.nodes.address(node)}" for node in new))
        self.await_masters(old + new)
        for node in old + new:
            eventually(lambda: self.writers_at(node) == local_writers, f"all local writers, and no others, to use {node}", PATIENCE)
        for node in remote:
            self.assertEqual(self.writers_at(node) & local_writers, set())
        self.check_writes("on five nodes", new)

        self.change_members("--remove=n3", "--remove=new1")
        self.await_masters(["n1", "n2", "new2"])
        self.nodes.stop("n3", "new1")
        self.check_writes("stop", ["n1", "n2", "new2", *remote])

    def test_one_region(self) -> None:
        self.start_nodes()
        self.kill_grow_and_shrink("", [])

    def test_two_regions(self) -> None:
        self.start_nodes("eu", "eu", "eu", "us", "us")
        self.start_writers("remote", ["n4", "n5"], *LIBRARIES)
        self.kill_grow_and_shrink("eu", ["n4", "n5"])


if __name__ == "__main__":
    unittest.main()
