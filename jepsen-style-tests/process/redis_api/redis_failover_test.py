#!/usr/bin/python3
"""How Redis clients find the primary. Usage: KV_BIN_DIR=build/bin redis_failover_test.py"""

import sys
import unittest
from pathlib import Path

from redis.crc import key_slot

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import Nodes
from harness.wire import Wire, agreed_primary


def with_server(settings):
    return Nodes(settings=f"partitions = 4\n[server]\nredis_databases = [0]\n{settings}")


class Failover(unittest.TestCase):
    def test_sentinels_list_their_names_and_announce_the_next_primary(self):
        nodes = self.enterContext(with_server('redis_master_name = "shop"'))
        old = agreed_primary(nodes, nodes.ids)
        rest = [node for node in nodes.ids if node != old]
        port = {node: nodes.ports[node]["redis"] for node in nodes.ids}
        client, listener = nodes.redis(rest[0]), self.enterContext(Wire(nodes, rest[0]))
        self.assertEqual({name: each["port"] for name, each in client.sentinel_masters().items()}, {"mymaster": port[old], "shop": port[old]})
        self.assertEqual({each["port"] for each in client.sentinel_sentinels("shop")}, {port[old], port[rest[1]]})
        self.assertEqual((client.role()[0], client.info()["role"]), ("master", "master"))
        self.assertEqual(listener("CLUSTER SLOTS"), "ERR This instance has cluster support disabled")
        listener("SENTINEL GET-MASTER-ADDR-BY-NAME unlisted")
        listener("SUBSCRIBE +switch-master")
        self.assertEqual(client.publish("+switch-master", "from a client"), 0)
        nodes.kill(old)
        heard = [listener.read()[2].split() for _ in range(3)]  # though nobody sends a command
        self.assertEqual([words[:3] for words in heard], [[name, "127.0.0.1", str(port[old])] for name in ("mymaster", "shop", "unlisted")])
        new = agreed_primary(nodes, rest)
        while heard[-1][4] != str(port[new]):
            heard.append(listener.read()[2].split())
        self.assertEqual([each["port"] for each in client.sentinel_sentinels("shop") if each["is_sdown"]], [port[old]])

    def test_a_region_that_is_alone_names_one_primary_of_its_own(self):
        nodes = self.enterContext(Nodes(settings="replicas = 4\npartitions = 4", regions=["eu", "eu", "us", "us"]))
        agreed_primary(nodes, ["n3", "n4"])
        self.assertEqual([each["port"] for each in nodes.redis("n1").sentinel_sentinels("any")], [nodes.ports["n2"]["redis"]])
        nodes.kill("n3", "n4")
        agreed_primary(nodes, ["n1", "n2"])
        self.assertIn("run_id", nodes.redis("n1").info())

    def test_replicated_mode_has_one_master_and_all_take_writes(self):
        nodes = self.enterContext(with_server('redis_mode = "replicated"'))
        for _ in range(2):
            primary = agreed_primary(nodes, list(nodes.processes))
            for node in nodes.processes:
                client, role = nodes.redis(node, db=0), "master" if node == primary else "slave"
                self.assertEqual((client.info("replication")["role"], client.role()[0]), (role, role))
                self.assertTrue(client.set("key", 1))
            nodes.kill(primary)

    def test_cluster_mode_shows_one_shard(self):
        nodes = self.enterContext(with_server('redis_mode = "cluster"'))
        for _ in range(2):
            primary = agreed_primary(nodes, list(nodes.processes))
            port = nodes.ports[primary]["redis"]
            for node in nodes.processes:
                wire = self.enterContext(Wire(nodes, node))
                self.assertEqual(wire("HELLO 3")["mode"], "cluster")
                [[first, last, master, *replicas]] = wire("CLUSTER SLOTS")
                self.assertEqual((first, last, master[1], len(replicas)), (0, 16383, port, len(nodes.processes) - 1))
                [shard] = wire("CLUSTER SHARDS")
                self.assertEqual([each["port"] for each in shard["nodes"] if each["role"] == "master"], [port])
                self.assertRegex(wire("CLUSTER NODES"), wire("CLUSTER MYID") + r" \S+ myself,")
                self.assertIn("cluster_state:ok", wire("CLUSTER INFO"))
                self.assertEqual(wire("MSET a 1 b 2"), "OK")
            for key in ("", "key", "{user}:1", "a{}b", "a{b", "}{a}{b}", "ä"):
                self.assertEqual(wire("CLUSTER KEYSLOT", key), key_slot(key.encode()))
            nodes.kill(primary)


if __name__ == "__main__":
    unittest.main()
