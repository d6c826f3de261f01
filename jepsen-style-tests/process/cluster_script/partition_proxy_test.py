#!/usr/bin/env python3
"""Partitions by the proxy of scripts/cluster, which serves where there are no network namespaces. KV_BIN_DIR names the programs."""

import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from manuals.pages_test import SOURCE, free_ports

sys.path.append(str(SOURCE / "scripts"))
from cluster_proxy import PeerProxy

BIN = Path(os.environ["KV_BIN_DIR"]).resolve()
PORTS = free_ports()
PATIENCE = 60


def eventually(condition):
    end = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < end, "the condition did not come true"
        time.sleep(0.1)


class OneConnection(unittest.TestCase):
    """This process plays node a, which calls node b, and node b too."""

    def setUp(self):
        self.cuts, self.pids = set(), {"a": os.getpid()}
        address, target = [("127.0.0.1", int(next(PORTS))) for _ in range(2)]
        self.proxy = PeerProxy("b", address, target, lambda: self.cuts, lambda: self.pids)
        self.addCleanup(self.proxy.close)
        with socket.create_server(target) as listener:
            self.a = socket.create_connection(address)
            self.b = listener.accept()[0]
        self.addCleanup(self.a.close)
        self.addCleanup(self.b.close)

    def receive(self, end, seconds=PATIENCE):
        end.settimeout(seconds)
        return end.recv(1)

    def test_a_cut_holds_one_direction_until_it_heals(self):
        self.cuts = {("a", "b")}
        self.a.send(b"?")
        self.b.send(b"!")
        self.assertEqual(self.receive(self.a), b"!")
        self.assertRaises(socket.timeout, self.receive, self.b, 0.3)
        self.cuts = set()
        self.assertEqual(self.receive(self.b), b"?")

    def test_an_unknown_process_is_held_during_any_cut(self):
        self.cuts, self.pids = {("c", "d")}, {}
        self.a.send(b"?")
        self.assertRaises(socket.timeout, self.receive, self.b, 0.3)
        self.pids = {"a": os.getpid()}
        self.assertEqual(self.receive(self.b), b"?")

    def test_a_connection_that_is_closed_during_a_cut_is_released(self):
        self.cuts = {("a", "b")}
        self.a.send(b"?")
        self.a.close()
        eventually(lambda: not self.proxy.connections)
        self.assertEqual(self.receive(self.b), b"")


class RealNodes(unittest.TestCase):
    def up(self, count, network="proxy"):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.folder = Path(temporary.name)
        self.environment = os.environ | {"KV_BUILD_DIR": str(BIN.parent), "KV_CLUSTER_NETWORK": network, "KV_TIMEOUT": f"{PATIENCE}s"}
        self.clients, self.peers = [{f"n{i + 1}": f"127.0.0.1:{next(PORTS)}" for i in range(count)} for _ in range(2)]
        nodes = [f'[[node]]\nid = "{node}"\nclient = "{self.clients[node]}"\npeer = "{self.peers[node]}"\n' for node in self.clients]
        (self.folder / "config.toml").write_text('cluster = "test"\npartitions = 4\n' + "".join(nodes))
        self.addCleanup(self.cluster, "down")
        self.cluster("up", "--config", self.folder / "config.toml")
        eventually(self.is_settled)

    def execute(self, command, code):
        done = subprocess.run(command, env=self.environment, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        self.assertIn(code, (None, done.returncode), done)
        return done

    def cluster(self, *arguments, code=0):
        return self.execute([SOURCE / "scripts/cluster", *arguments, "--dir", self.folder / "cluster"], code).stderr

    def kv(self, node, line, code=0):
        return self.execute([BIN / "kv", "--endpoints", self.clients[node], *line.split()], code).stdout.strip()

    def reports(self):
        return json.loads(self.kv("n1", "status -o json", code=None))["nodes"]

    def is_settled(self):
        return all(json.loads(self.kv(node, "cluster status -o json"))["voted_format"] > 2 for node in self.clients) and all(
            node.get(count) == 0 for node in self.reports() for count in ("replicas_filling", "membership_waiting")
        )

    def await_groups(self, *groups):
        """Waits until each node sees the others of its group, and no more."""
        wanted = {(a, b) for group in groups for a in group.split() for b in group.split() if a != b}
        eventually(lambda: wanted == {(node["id"], peer["id"]) for node in self.reports() for peer in node.get("peers", []) if peer["alive"]})

    def change_members(self, change):
        version = json.loads(self.kv("n1", f"cluster plan {change} -o json"))["version"]
        self.kv("n1", f"cluster commit --version {version}")
        eventually(lambda: json.loads(self.kv("n1", "cluster status -o json"))["plan"]["state"] == "done")

    def test_a_cut_outlasts_restarts_of_the_nodes_and_of_the_proxy(self):
        self.up(3)
        self.cluster("isolate", "n3")
        self.kv("n1", "put key majority --level one")
        self.await_groups("n1 n2", "n3")
        os.kill(int((self.folder / "cluster/.proxy/pid").read_text()), signal.SIGKILL)
        eventually(lambda: "proxy between the nodes has ended" in self.cluster("status"))
        for command in ("stop", "start"):
            for node in self.clients:
                self.cluster(command, node)
        self.await_groups("n1 n2", "n3")
        self.kv("n3", "put key rejected --level quorum", code=5)
        self.kv("n3", "get key --level one", code=1)
        self.cluster("heal")
        self.kv("n1", "converged --wait")
        self.assertEqual(self.kv("n3", "get key --level one"), "majority")
        self.cluster("down")
        eventually(lambda: not self.execute(["ss", "-ltnH", "src", self.peers["n1"]], 0).stdout)

    def test_a_node_that_was_removed_and_added_again_is_cut_off(self):
        self.up(4)
        self.change_members("--remove n4")
        self.change_members(f"--add n4={self.clients['n4']}")
        self.await_groups("n1 n2 n3 n4")
        self.cluster("partition", "n1,n2/n3,n4")
        self.await_groups("n1 n2", "n3 n4")
        # Nodes try each address that they know of a member in turn, so a way around the proxy would show only after some attempts.
        time.sleep(3)
        self.await_groups("n1 n2", "n3 n4")

    def test_a_cut_is_rejected_if_a_member_was_started_by_hand(self):
        self.up(3)
        self.clients["n4"] = f"127.0.0.1:{next(PORTS)}"
        flags = f"--node n4 --join {self.peers['n1']} --client-address {self.clients['n4']} --peer-address n4=127.0.0.1:{next(PORTS)}"
        node = subprocess.Popen([BIN / "kvnode", *flags.split(), "--data-dir", self.folder / "n4"], stderr=subprocess.DEVNULL)
        self.addCleanup(node.wait)
        self.addCleanup(node.kill)
        eventually(lambda: self.kv("n4", "cluster status", code=None))
        self.change_members(f"--add n4={self.clients['n4']}")
        self.assertIn("did not start n4", self.cluster("isolate", "n3", code=1))
        self.await_groups("n1 n2 n3 n4")

    def test_a_plain_network_says_why_it_cannot_be_cut(self):
        self.up(3, "plain")
        self.assertIn("KV_CLUSTER_NETWORK=plain", self.cluster("isolate", "n3", code=4))


if __name__ == "__main__":
    unittest.main()
