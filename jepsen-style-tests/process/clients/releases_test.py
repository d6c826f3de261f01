"""The packages of a release with this tree's nodes, and this tree's packages with that release's nodes. See README.md."""

import os
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from clients.drivers import INSTALLERS, LANGUAGES, SOURCE, Driver, run
from clients.network import streamed_operations
from harness.nodes import Nodes, eventually

RELEASE = os.environ.get("KV_RELEASE", "3ebd383")
PACKAGES = [language for language in LANGUAGES if language != "cpp"]  # releases/versions_test.cc covers C++


class ReleasedNodes(Nodes):
    """Starts with the release's programs. A node that is started again runs this tree's."""

    def __enter__(self) -> "ReleasedNodes":
        with mock.patch.dict(os.environ, KV_BIN_DIR=run(SOURCE / "scripts/released", "--find", RELEASE).strip()):
            super().__enter__()
        return self

    # A release votes on an older format, and 71b360c reports neither of these.
    def has_voted(self, node: str) -> bool:
        return True

    def are_bootstrapped(self) -> bool:
        return True


class Releases(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, language: str, tree: Path, nodes: Nodes) -> Driver:
        client = Driver(language, INSTALLERS[language](self.folder / language, tree))
        self.addCleanup(client.kill)
        client.connect(endpoints=[nodes.address("n1")])
        return client

    def use_each_kind_of_call(self, client: Driver) -> None:
        key = client.name
        for policy in ("counter", "set", "strict"):
            client.create_bucket(bucket=policy, policy=policy)
        client.watch(id="w", key=key)
        for value in ("v" * 100_000, "small"):
            client.put(key=key, value=value)
            self.assertEqual(client.get(key=key)["values"], [value])
        eventually(lambda: {"key": key, "values": ["small"]} in client.watch_poll(id="w")["events"], "the event")
        client.watch_close(id="w")
        client.rejects("ALREADY_EXISTS", "put", key=key, value="no", condition="if_absent")
        self.assertEqual([entry["key"] for entry in client.scan(prefix=key)["entries"]], [key])
        client.delete(key=key)
        self.assertEqual(client.get(key=key)["values"], [])
        for bucket in ("counter", "strict"):
            for request_id in ("first", "second", "first"):
                client.add(bucket=bucket, key=key, amount="1", request_id=request_id)
            self.assertEqual(client.counter(bucket=bucket, key=key)["value"], "2")
        client.set_add(bucket="set", key=key, element="e")
        self.assertEqual(client.set_members(bucket="set", key=key)["members"], ["e"])
        client.lock(id="l", bucket="strict", key="lock", ttl_ms=600_000)
        client.unlock(id="l")

    def use_what_the_release_lacks(self, client: Driver) -> None:
        key = f"newer:{client.name}"
        client.put(key=key, value="kept")
        client.create_bucket(bucket="map", policy="map")
        for element in "ab":
            client.set_add(bucket="set", key=key, element=element)
            client.map_put(bucket="map", key=key, path=[element, "inner"], value="v")
        for code, op, fields in (
            ("INVALID_ARGUMENT", "touch", {"ttl_ms": 1}),
            ("INVALID_ARGUMENT", "delete_if_exists", {}),
            ("INVALID_ARGUMENT", "add", {"bucket": "counter", "amount": "1", "ttl_ms": 1}),
            ("INVALID_ARGUMENT", "create_bucket", {"bucket": "never", "policy": "counter", "ttl_ms": 1}),
            ("FAILED_PRECONDITION", "create_bucket", {"bucket": "never", "policy": "lww", "separator": "/"}),
            ("FAILED_PRECONDITION", "scan", {"reverse": True}),
            ("FAILED_PRECONDITION", "set_has", {"bucket": "set", "element": "a"}),
            ("FAILED_PRECONDITION", "set_has", {"element": "a"}),
            ("UNIMPLEMENTED", "set_size", {"bucket": "set"}),
            ("UNIMPLEMENTED", "set_bucket_ttl", {"bucket": "set", "ttl_ms": 1}),
            ("UNIMPLEMENTED", "delete_bucket", {"bucket": "set"}),
        ):
            self.assertIn("upgrade all nodes", client.rejects(code, op, key=key, **fields)["message"])
        self.assertEqual(client.get(key=key)["values"], ["kept"])
        client.rejects("NOT_FOUND", "get", bucket="never", key=key)
        # The packages remove the leaves themselves.
        client.set_delete(bucket="set", key=key)
        self.assertEqual(client.set_members(bucket="set", key=key)["members"], [])
        client.map_remove(bucket="map", key=key, path=["a"])
        self.assertEqual([leaf["path"] for leaf in client.leaves(bucket="map", key=key)["leaves"]], [["b", "inner"]])

    def test_released_packages_work_with_new_nodes(self) -> None:
        tree = self.folder / "release"
        paths = ("client/node", "client/python", "jepsen-style-tests/process/clients")
        run("git", "archive", "--prefix=release/", "--output", self.folder / "release.tar", RELEASE, *paths, cwd=SOURCE)
        run("tar", "-xf", "release.tar", cwd=self.folder)
        with Nodes(3, "partitions = 8") as nodes:
            for language in sorted(set(PACKAGES) - {"asyncio"}):
                self.use_each_kind_of_call(self.start(language, tree, nodes))

    def test_new_packages_work_with_released_nodes_and_use_the_stream_after_an_upgrade(self) -> None:
        with ReleasedNodes(3, "partitions = 8") as nodes:
            clients = [self.start(language, SOURCE, nodes) for language in PACKAGES]

            def write_and_read(client: Driver, value: str) -> None:
                keys = [f"many:{client.name}:{number}" for number in range(100)]
                client.put_many(entries=[[key, value] for key in keys[:50]])
                client.all_succeed("put", [{"key": key, "value": value} for key in keys[50:]])
                self.assertEqual(client.get_many(keys=keys)["values"], [[value]] * len(keys))

            def uses_stream(client: Driver) -> bool:
                before = streamed_operations(nodes, "n1")
                write_and_read(client, "new")
                return streamed_operations(nodes, "n1") > before

            for client in clients:
                self.use_each_kind_of_call(client)
                self.use_what_the_release_lacks(client)
                write_and_read(client, "old")
            nodes.stop("n1")
            nodes.start("n1")
            for client in clients:
                eventually(lambda: uses_stream(client), f"{client.name} to use the stream")


if __name__ == "__main__":
    unittest.main(verbosity=2)
