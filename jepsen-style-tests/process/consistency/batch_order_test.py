#!/usr/bin/python3
"""The operations of a batch on one key take effect in order, in every policy, at every level and at every node.

Usage: KV_BIN_DIR=build/bin batch_order_test.py
"""

import itertools
import sys
import unittest
from pathlib import Path

import grpc

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PATIENCE, SOURCE, Nodes

sys.path.insert(0, str(SOURCE / "client/python/src"))
from dunlin import _wire

LEVELS = ("LEVEL_ONE", "LEVEL_QUORUM", "LEVEL_ALL")
KEYS = 10  # in one batch
# For each policy, the steps on one key. A list is a get with the values that it must return.
OVERWRITES = ["put 1", ["1"], "put 2", "put 3", "put 4", ["4"], "delete", [], "put 5", "delete", "put 6", ["6"]]
STEPS = {
    "lww": OVERWRITES,
    "register": OVERWRITES,
    "redis": OVERWRITES,
    "strict": [[], *OVERWRITES, "add 1", "add 2", ["9"]],
    "siblings": ["put 1", ["1"], "put 2", "put 3", ["1", "2", "3"], "delete", "put 4", ["4"]],
    "fww": ["put 1", ["1"], "delete", [], "put 2", "delete", "put 3", ["3"]],
    "max": ["put 2", "put 1", ["2"], "delete", "put 1", ["1"]],
    "flag": ["put true", ["true"], "put false", [], "put false", "put true", ["true"]],
    "counter": ["add 1", "add 2", ["3"], "delete", "add 4", ["4"]],
}


def operation(step, write_level, read_level, **place):
    if isinstance(step, list):
        return {"get": _wire.GetRequest(level=read_level, **place)}
    kind, _, argument = step.partition(" ")
    if kind == "put":
        return {"put": _wire.PutRequest(value=argument.encode(), level=write_level, **place)}
    if kind == "add":
        return {"update": _wire.UpdateRequest(add=int(argument), level=write_level, **place)}
    return {"delete": _wire.DeleteRequest(level=write_level, **place)}


class BatchOrder(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        # With four nodes, each has some keys for which it must forward.
        cls.nodes = cls.enterClassContext(Nodes(4, "partitions = 8"))
        for policy in STEPS:
            cls.nodes.kv("bucket", "create", "redis0" if policy == "redis" else policy, "--policy", policy, "--level", "all")

    def send(self, node, operations):
        with grpc.insecure_channel(self.nodes.address(node), [("grpc.enable_http_proxy", 0)]) as channel:
            call = channel.unary_unary("/kv.v1.KeyValue/Batch", _wire.BatchRequest.SerializeToString, _wire.BatchResponse.FromString)
            results = call(_wire.BatchRequest(operations=operations), timeout=PATIENCE - 1).results
        self.assertEqual([result.failure.message for result in results if result.HasField("failure")], [])
        return results

    def test_each_get_sees_the_writes_before_it_and_none_after_it(self):
        for policy, steps in STEPS.items():
            bucket = "redis0" if policy == "redis" else policy
            for node, *levels in itertools.product(self.nodes.ids, LEVELS, LEVELS[:2]):
                with self.subTest(policy=policy, node=node, levels=levels):
                    keys = [f"{node} {levels} {number}".encode() for number in range(KEYS)]
                    planned = list(itertools.product(keys, steps))
                    results = self.send(node, [operation(step, *levels, bucket=bucket, key=key) for key, step in planned])
                    found = [sorted(map(bytes.decode, result.get.values)) for result in results if result.HasField("get")]
                    self.assertEqual(found, [step for _, step in planned if isinstance(step, list)])
                    self.assertFalse(any(result.get.session or result.write.session for result in results))

    def test_a_client_that_sends_a_session_gets_one_back(self):
        place = {"bucket": "lww", "key": b"session", "session": b""}
        put, get = self.send("n1", [operation(step, "LEVEL_ONE", "LEVEL_ONE", **place) for step in ("put 1", [])])
        self.assertEqual(get.get.values, [b"1"])
        self.assertTrue(put.write.session and get.get.session)


if __name__ == "__main__":
    unittest.main()
