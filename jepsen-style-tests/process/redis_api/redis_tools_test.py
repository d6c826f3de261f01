#!/usr/bin/python3
"""What tools for Redis see of three nodes, and shard channels. Usage: KV_BIN_DIR=build/bin redis_tools_test.py"""

import http.client
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import Nodes, eventually
from harness.wire import Error, Wire, encoded


class Tools(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(Nodes(settings="partitions = 4\n[server]\nredis_databases = [0, 1]"))

    def wire(self, node="n1"):
        return self.enterContext(Wire(self.nodes, node))

    def metrics(self):
        page = http.client.HTTPConnection("127.0.0.1", self.nodes.ports["n1"]["metrics"])
        self.addCleanup(page.close)
        page.request("GET", "/metrics")
        return dict(line.rsplit(" ", 1) for line in page.getresponse().read().decode().splitlines())

    def test_metrics_count_by_command_and_outlast_a_reset(self):
        wire = self.wire()
        for command in ("SET text a", "SADD set a", "sadd set b", "SADD text a", "CONFIG RESETSTAT"):
            wire(command)
        expected = {
            'dunlin_redis_commands_total{command="sadd"}': "3",
            'dunlin_redis_command_errors_total{command="sadd"}': "1",
            'dunlin_redis_command_duration_seconds_bucket{command="sadd",le="+Inf"}': "3",
            'dunlin_redis_errors_total{code="WRONGTYPE"}': "1",
            'dunlin_redis_errors_total{code="MISCONF"}': "0",
        }
        page = self.metrics()
        self.assertEqual({name: page.get(name) for name in expected}, expected)
        self.assertNotIn("sadd", wire("INFO commandstats latencystats"))

    def test_info_counts_keys_ttls_and_hits(self):
        client = self.nodes.redis("n2", db=1)
        client.mset({number: 1 for number in range(1100)})  # more than one page
        client.expire(0, 10_000)
        client.expire(999, 30_000)
        for node in self.nodes.ids:
            counted = self.nodes.redis(node).info("keyspace")["db1"]
            self.assertEqual((counted["keys"], counted["expires"], round(counted["avg_ttl"] / 1e6)), (1100, 2, 20))
        client.persist(0)
        eventually(lambda: client.info().get("db1", {}).get("expires") == 1, "the keys in a plain INFO")
        client.config_resetstat()
        client.get(1), client.get("none"), client.mget(1, 2, "none"), client.hgetall("none"), client.exists("none"), client.set(1, 1)
        stats = client.info("stats")
        self.assertEqual((stats["keyspace_hits"], stats["keyspace_misses"]), (3, 4))
        self.assertEqual(len({self.nodes.redis(node).info("server")["run_id"] for node in self.nodes.ids}), 3)

    def test_expired_keys_are_counted(self):
        for number in range(20):
            self.nodes.redis("n1").set(f"short:{number}", 1, px=1)
        eventually(lambda: sum(self.nodes.redis(node).info("stats")["expired_keys"] for node in self.nodes.ids) >= 20, "20 expired keys")

    def test_an_error_inside_a_transaction_is_counted(self):
        wire = self.wire("n2")
        for command in ("CONFIG RESETSTAT", "MULTI", "SET word a", "LPUSH word a", "EXEC"):
            wire(command)
        info = self.nodes.redis("n2").info("all")
        self.assertEqual(info["cmdstat_exec"]["failed_calls"], 1)
        self.assertIn("errorstat_WRONGTYPE:count=1", wire("INFO errorstats").split())

    def test_cluster_clients_learn_where_to_publish(self):
        publish, spublish = self.wire()("COMMAND INFO PUBLISH SPUBLISH")
        self.assertIn("pubsub", publish[2])
        self.assertEqual(spublish[3:6], [1, 1, 1])

    def test_many_lists_of_clients_at_once_are_all_answered(self):
        wires = [self.wire() for _ in range(20)]
        for wire in wires:
            wire.send("CLIENT LIST")
        for wire in wires:
            self.assertIn("node=n1", wire.read())

    def test_clients_of_all_nodes_are_listed_and_one_is_killed_by_its_id(self):
        workers = {node: self.wire(node) for node in self.nodes.ids}
        for worker in workers.values():
            worker("CLIENT SETNAME worker")
        ids = {node: str(worker("CLIENT ID")) for node, worker in workers.items()}
        client = self.nodes.redis("n1")
        self.assertGreater(client.client_info()["tot-mem"], 0)
        eventually(lambda: {each["node"]: each["id"] for each in client.client_list() if each["name"] == "worker"} == ids, "all workers")
        workers["n2"].send("BLPOP nothing 0")
        eventually(lambda: [each["flags"] for each in client.client_list(client_id=[ids["n2"]])] == ["b"], "the blocked one")
        client.client_kill_filter(_id=ids["n3"])
        self.assertRaises(EOFError, workers["n3"].read)
        self.assertEqual(workers["n1"]("PING"), "PONG")

    def test_the_slow_log_shows_commands_as_they_were_sent(self):
        wire = self.wire("n3")
        wire("CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 6")
        wire("CLIENT SETNAME slow")
        pipeline = [b"\r\nECHO inline\r\n", encoded("SET", "large", "x" * 200_000), b"\r\n" + encoded("get", "none"), encoded("AUTH", "secret")]
        wire.socket.sendall(b"".join(pipeline) + encoded("DEL", *range(40)))
        for _ in range(5):
            wire.read()
        entries = wire("SLOWLOG GET -1")[::-1]
        self.assertEqual([entry[3] for entry in entries], [
            ["CLIENT", "SETNAME", "slow"],
            ["ECHO", "inline"],
            ["SET", "large", "x" * 128 + "... (199872 more bytes)"],
            ["get", "none"],
            ["AUTH", "(redacted)"],
            ["DEL", *map(str, range(30)), "... (10 more arguments)"],
        ])
        self.assertEqual(entries[0][4:], ["%s:%d" % wire.socket.getsockname(), "slow"])
        self.assertIsInstance(wire("CONFIG SET slowlog-log-slower-than 5 slowlog-max-len 1025"), Error)
        self.assertEqual(wire("CONFIG GET slowlog-log-slower-than")[1], "0")
        for threshold in (-1, 10**9):
            wire("CONFIG SET slowlog-log-slower-than", threshold)
            self.assertEqual((wire("SLOWLOG RESET"), wire("SLOWLOG LEN")), ("OK", 0))

    def test_latency_notes_a_slow_command(self):
        wire = self.wire("n2")
        wire("HELLO 3")
        self.assertEqual(wire("LATENCY LATEST"), [])
        wire("CONFIG SET latency-monitor-threshold 1")
        wire("EVAL", "for i = 1, 2e6 do end", 0)
        wire("CONFIG SET latency-monitor-threshold 0")
        [[event, at, last, _]] = wire("LATENCY LATEST")
        self.assertEqual(wire("LATENCY HISTORY", event)[-1], [at, last])
        self.assertEqual(list(wire("LATENCY HISTOGRAM eval")["eval"]["histogram_usec"].values()), [1])
        self.assertEqual((wire("LATENCY RESET other"), wire("LATENCY RESET"), wire("LATENCY LATEST")), (0, 1, []))

    def test_monitor_shows_commands_without_passwords_until_reset(self):
        for protocol in (2, 3):
            monitor, wire = self.wire(), self.wire()
            monitor("HELLO", protocol)
            self.assertEqual(monitor("MONITOR"), "OK")
            wire("set shown", 'a"\r\n\x01'), wire("HELLO 2 AUTH default secret")
            self.assertEqual(monitor.read().split(" ", 1)[1], r'[0 %s:%d] "set" "shown" "a\"\r\n\x01"' % wire.socket.getsockname())
            self.assertNotIn("secret", monitor.read())
            self.assertEqual((monitor("RESET"), wire("PING"), monitor("PING")), ("RESET", "PONG", "PONG"))

    def test_shard_channels_reach_all_nodes_and_are_not_the_plain_ones(self):
        sharded, plain, publisher = self.wire("n2"), self.wire("n2"), self.wire()
        sharded("SUBSCRIBE other")
        self.assertEqual(sharded("SSUBSCRIBE", "a room"), ["ssubscribe", "a room", 1])
        plain("PSUBSCRIBE *")
        eventually(lambda: publisher("PUBSUB SHARDNUMSUB", "a room") == ["a room", 1], "the count of n2")
        self.assertEqual(self.wire("n2")("PUBSUB SHARDCHANNELS"), ["a room"])
        publisher("SPUBLISH", "a room", "first one"), publisher("PUBLISH", "a room", "plain")
        self.assertEqual((sharded.read(), plain.read()[3]), (["smessage", "a room", "first one"], "plain"))
        publisher("EVAL", "redis.call('spublish', 'a room', '')", 0)
        self.assertEqual(sharded.read(), ["smessage", "a room", ""])
        self.assertEqual(sharded("SUNSUBSCRIBE"), ["sunsubscribe", "a room", 0])

    def test_what_is_left_out_says_what_to_use(self):
        wire = self.wire()
        for name in """BGREWRITEAOF BGSAVE DEBUG FAILOVER LASTSAVE LOLWUT MIGRATE PFDEBUG PFSELFTEST PSYNC REPLCONF REPLICAOF RESTORE-ASKING
                       save SHUTDOWN SLAVEOF SWAPDB SYNC JSON.GET ft.search""".split():
            self.assertRegex(wire(name), f"^ERR unknown command '{name}': .*\\. Use ")
        self.assertEqual(wire("MODULE LIST"), [])


if __name__ == "__main__":
    unittest.main()
