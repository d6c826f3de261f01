"""The Python package: types, the ways to install it, its pages and examples, and what the shared scenarios cannot reach."""

import os
import re
import shutil
import tempfile
import textwrap
import unittest
from pathlib import Path

from clients.drivers import HERE, LEFTOVERS, SOURCE, base_python, pip_install, run
from clients.network import Cluster, Relay, background, free_port, secure_cluster
from harness.nodes import eventually

PACKAGE = SOURCE / "client/python"
EXAMPLES = SOURCE / "client/examples/python"
EXAMPLE_OUTPUT = """user:1 is Ada on 2 replicas
user:1 exists already
user:1 has changed
merged 2 values into 1 - buy milk, call Bo
visits: 1
"""
PRELUDE = """
import asyncio, os, pickle, shutil, sys, threading, time, unittest
import dunlin
raises = unittest.TestCase().assertRaisesRegex
client = dunlin.Client(sys.argv[1:], timeout=60)
keys = client.bucket()
async_client = dunlin.AsyncClient(sys.argv[1:], timeout=60)
"""


class Package(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        copy = shutil.copytree(PACKAGE, cls.folder / "repository/client/python", ignore=LEFTOVERS)
        for command in ("init", "add .", "-c user.name=Test -c user.email=test@localhost commit --no-gpg-sign -m Package"):
            run("git", *command.split(), cwd=cls.folder / "repository")
        run(base_python(), "-m", "build", "--no-isolation", "--outdir", cls.folder / "dist", copy, cwd=cls.folder)
        cls.python = pip_install(*cls.folder.glob("dist/*.whl"), cls.folder / "wheel")
        plugin = f"--plugin=protoc-gen-grpc={shutil.which('grpc_python_plugin')}"
        protos = [f"kv/v1/{name}.proto" for name in ("kv", "admin", "status")]
        cls.examples = shutil.copytree(EXAMPLES, cls.folder / "examples", ignore=shutil.ignore_patterns("dunlin.py", "kv"))
        cls.old = shutil.copytree(HERE / "store_programs", cls.folder / "old")
        run("protoc", f"--python_out={cls.old}", f"--grpc_out={cls.old}", plugin, *protos, cwd=SOURCE / "proto")
        cls.cluster = cls.enterClassContext(secure_cluster(cls.folder))
        cls.address = cls.cluster.address("n1")

    def program(self, text, *endpoints, python=None, cwd=None):
        return run(python or self.python, "-c", PRELUDE + textwrap.dedent(text), *endpoints or [self.address], cwd=cwd or self.folder)

    def mypy(self, *arguments, cwd):
        run(base_python(), "-m", "mypy", "--strict", "--cache-dir", self.folder / "mypy", *arguments, cwd=cwd)

    def test_the_source_is_typed_and_current(self):
        self.mypy("src/dunlin", "test", "generate.py", cwd=PACKAGE)
        run(PACKAGE / "generate.py", "--check")
        version = re.search(r"project\(dunlin VERSION (\S+)", (SOURCE / "CMakeLists.txt").read_text())[1]
        self.assertTrue((self.folder / f"dist/dunlin-{version}.tar.gz").exists(), "pyproject.toml has another version")

    def test_a_generated_client_with_keepalive_stays_connected(self):
        self.program("""
            import grpc
            options = {"grpc.keepalive_time_ms": 1000, "grpc.keepalive_permit_without_calls": 1, "grpc.http2.max_pings_without_data": 0}
            with grpc.insecure_channel(sys.argv[1], list(options.items())) as channel:
                grpc.channel_ready_future(channel).result(60)
                lost = threading.Event()
                channel.subscribe(lambda state: state == grpc.ChannelConnectivity.READY or lost.set())
                assert not lost.wait(6), "the node has closed the connection"
            """)

    def test_against_fake_nodes(self):
        run(self.python, "-B", "-m", "unittest", "discover", "--pattern", "*_test.py", cwd=PACKAGE / "test")

    def test_it_installs_from_an_sdist_and_a_git_url(self):
        url = f"git+file://{self.folder}/repository#subdirectory=client/python"
        for name, what in {"sdist": next(self.folder.glob("dist/*.tar.gz")), "git": url}.items():
            python = pip_install(what, self.folder / name)
            self.assertIn(f"{self.folder}/{name}/", self.program("keys.put('from', dunlin.__file__); print(keys.get('from').value)", python=python))

    def test_the_readme_runs_and_users_get_types(self):
        code = "".join(re.findall(r"```python\n(.*?)```", (PACKAGE / "README.md").read_text(), re.S))
        (self.folder / "readme.py").write_text(re.sub(r"127\.0\.0\.1:710.", self.address, code))
        # mypy rejects an "ignore" that is not needed.
        wrong = ["Client('').bucket(level='two')", "connect('', level='two')"]
        (self.folder / "wrong.py").write_text("import dunlin\n" + "".join(f"dunlin.{call}  # type: ignore[arg-type]\n" for call in wrong))
        self.mypy("--python-executable", self.python, "readme.py", "wrong.py", self.examples, cwd=self.folder)
        self.assertRegex(run(self.python, self.folder / "readme.py"), r"b'order:1' b'paid'\n\d+ True .*b'worker-1'")

    def run_examples(self, folder):
        with Cluster() as cluster:
            cluster.settle()
            endpoints = [cluster.address(node) for node in cluster.ids]
            output = run(self.python, folder / "example.py", f"127.0.0.1:{free_port()}", *endpoints)
            self.assertEqual(output.replace("3 replicas", "2 replicas"), EXAMPLE_OUTPUT)
            self.assertEqual(run(self.python, folder / "shop.py", *endpoints[:2]), "Cy has paid for 3 apples\n")
        self.cluster.kv("bucket", "create", "carts", "--policy", "lww")
        (self.folder / "password").write_text("open sesame\n")
        self.cluster.kv("user", "add", folder.name, "--write", "carts", "--new-password-file", self.folder / "password")
        login = {"KV_TLS_AUTHORITY": "ca.crt", "KV_USER": folder.name, "KV_PASSWORD_FILE": "password"}
        output = run(self.python, folder / "secure.py", self.address, cwd=self.folder, env=os.environ | login)
        self.assertEqual(output, f"{folder.name} has put pears; hello: PERMISSION_DENIED\n")

    def test_the_examples(self):
        self.run_examples(self.examples)

    def test_the_examples_of_a_session_a_feed_and_a_rate_limiter(self) -> None:
        outputs = {
            "session.py": "logged in: Ada\nlogged out: True\nlogged in: None\n",
            "feed.py": "delivered, shipped, paid\n",
            "rate_limiter.py": "ada is allowed\n" * 3 + "ada must wait\nbo is allowed\n",
        }
        self.assertEqual({name: run(self.python, self.examples / name, self.address) for name in outputs}, outputs)

    def test_programs_for_the_copied_file(self):
        self.run_examples(self.old)

    def test_a_program_imports_it_from_the_examples_without_installing(self):
        program = """
            import sys
            from dunlin import Code, OPTIONS, OutcomeUnknown, Refused, Store
            from kv.v1.kv_pb2 import PutRequest
            for scheme in ("", "dns:///", "ipv4:"):
                Store([scheme + sys.argv[1]]).call("Put", PutRequest(key=b"in place"), patience=60)
        """
        run(base_python(), "-Bc", textwrap.dedent(program), self.address, cwd=self.old, env=os.environ | {"PYTHONPATH": str(EXAMPLES)})

    def test_a_forked_process_inherits_no_connection(self):
        self.program("""
            import signal
            keys.put("forked", "parent")
            if not (child := os.fork()):
                signal.alarm(60)
                assert not client._inner._nodes._open  # sharing one fails only with some versions of gRPC
                keys.put("forked", "child")
                os._exit(0)
            assert os.waitpid(child, 0)[1] == 0 and keys.get("forked").value == b"child"
        """)

    def test_both_processes_open_a_new_stream_after_a_fork(self) -> None:
        self.program("""
            import signal
            from concurrent.futures import ThreadPoolExecutor
            sums = client.create_bucket("sums", "counter")
            def streams():
                return sum(thread.name == "dunlin-stream" for thread in threading.enumerate())
            async def add_in_tasks():
                await asyncio.gather(*(async_client.bucket("sums").add("forks") for _ in range(100)))
                cancelled = asyncio.create_task(async_client.bucket().get("k"))
                await asyncio.sleep(0)
                cancelled.cancel()
                return cancelled  # its exception must not keep the connection open
            def add():
                with ThreadPoolExecutor(32) as threads:
                    list(threads.map(sums.add, ["forks"] * 200))
                task = asyncio.run(add_in_tasks())
                assert streams()
                return task
            kept = add()
            child = os.fork()
            signal.alarm(120)
            add()
            if not child:
                os._exit(0)
            assert os.waitpid(child, 0)[1] == 0 and sums.counter("forks") == 900
        """)

    def test_watches_go_on_in_both_processes_after_a_fork(self):
        self.program("""
            import signal
            for cluster in (True, False):
                key = f"forked:{cluster}"
                idle, closed, busy = (keys.watch(key, cluster=cluster) for _ in range(3))
                closed.close()
                seen = []
                reader = threading.Thread(target=lambda: seen.append(next(busy).value), daemon=True)
                reader.start()
                if not (child := os.fork()):
                    signal.alarm(60)
                    assert not client._inner._nodes._open
                    for _ in range(100):  # while the parent waits for events too
                        keys.get(key)
                    keys.put(key, "child")
                    assert next(idle).value == b"child"
                    client.close()
                    os._exit(0)
                assert os.waitpid(child, 0)[1] == 0
                reader.join()
                assert seen == [next(idle).value] == [b"child"]
        """)

    def test_a_child_that_is_forked_during_a_call_gets_errors(self):
        self.program("""
            import signal
            from kv.v1.kv_pb2 import WatchRequest
            watch, running = keys.watch("during"), dunlin.Store(sys.argv[1:]).watch(WatchRequest(key=b"during"))
            next(running)
            if not (child := os.fork()):
                signal.alarm(60)
                for call in (client.buckets, dunlin.Client(sys.argv[1]).buckets, watch.poll, lambda: next(running)):
                    raises(dunlin.NotApplied, "was forked while", call)
                watch.close(), client.close()
                os._exit(0)
            assert os.waitpid(child, 0)[1] == 0
            keys.put("during", "parent")
            assert next(watch).value == b"parent"
        """, cwd=self.old)

    def test_only_grpc_proxy_counts_and_never_for_loopback(self):
        self.program("""
            import select, socket
            from kv.v1.kv_pb2 import GetRequest
            proxy = socket.create_server(("127.0.0.1", 0))
            # The node's address, in a form that the package does not know as loopback.
            remote = sys.argv[1].replace("127.0.0.1", "127.1")
            os.environ.update(no_proxy="", no_grpc_proxy="", GRPC_DNS_RESOLVER="native")
            for name in ("http_proxy", "https_proxy", "grpc_proxy"):
                os.environ[name] = f"http://127.0.0.1:{proxy.getsockname()[1]}"
                dunlin.Client(sys.argv[1], timeout=30).buckets()
                dunlin.Store([f"dns:///{sys.argv[1]}"]).call("Get", GetRequest(key=b"k"), patience=30)
                if name != "grpc_proxy":
                    dunlin.Client(remote, timeout=30).buckets()
            assert not select.select([proxy], [], [], 0)[0]
            while not select.select([proxy], [], [], 0)[0]:
                raises(dunlin.NotApplied, "UNAVAILABLE", dunlin.Client(remote, timeout=0.5).buckets)
        """, cwd=self.old)

    def test_modify_starts_again_if_the_key_expires_meanwhile(self):
        self.program("""
            def outlast(values):
                while keys.get("brief").values:
                    time.sleep(0.05)
                return f"after {len(values)}"
            keys.put("brief", "v", ttl=0.5)
            keys.modify("brief", outlast)
            assert keys.get("brief").value == b"after 0"
        """)

    def test_a_delete_that_fails_midway_is_unknown_and_can_be_repeated(self):
        relay = self.relay()
        relay.lose_answer_to("element")  # only a request with a cursor names one
        self.program("""
            direct = dunlin.Client(sys.argv[2]).create_bucket("sets", "set")
            for number in range(300):
                direct.set_add("s", f"element {number}")
            with raises(dunlin.OutcomeUnknown, "a part may have been removed") as caught:
                dunlin.Client(sys.argv[1]).bucket("sets", session=dunlin.Session(), timeout=4).delete("s")
            direct.set_add("s", "another")
            assert direct.delete("s", request_id=caught.exception.request_id).acks == 1
            assert not direct.set_members("s") and direct.delete("s").acks == 0
        """, relay.address, self.address)

    def relay(self):
        relay = Relay(self.cluster.ports["n1"]["client"])
        self.addCleanup(relay.close)
        return relay

    def test_a_write_of_unknown_outcome_can_be_repeated(self):
        relay = self.relay()
        relay.lose_answer_to("once")
        program = """
            from kv.v1.kv_pb2 import GetRequest, UpdateRequest
            direct = dunlin.Client(sys.argv[2]).create_bucket("sums", "counter")
            lossy = dunlin.Client(sys.argv[1]).bucket("sums")
            lossy.get("connect")
            with raises(dunlin.OutcomeUnknown, "may have been stored") as caught:
                lossy.using(timeout=1).add("once")
            error = pickle.loads(pickle.dumps(caught.exception))
            assert not isinstance(error, dunlin.NotApplied)
            direct.add("once", request_id=error.request_id)

            store, request = dunlin.Store(sys.argv[1:2]), UpdateRequest(bucket="sums", key=b"once", add=10)
            store.call("Get", GetRequest(key=b"connect"))
            with raises(dunlin.Refused, "^DEADLINE_EXCEEDED") as caught:
                store.call("Update", request, patience=1)
            assert isinstance(caught.exception, dunlin.OutcomeUnknown) and not request.first_attempt
            dunlin.Store(sys.argv[2:]).call("Update", request)
            print(direct.counter("once"))
        """
        self.assertEqual(self.program(program, relay.address, self.address, cwd=self.old), "11\n")

    def test_bad_arguments_change_nothing(self):
        self.program("""
            for endpoints in ("", [], "localhost", "http://localhost:1", "localhost:70000"):
                raises(ValueError, "host:port", dunlin.Client, endpoints)
            for why, options in {
                "timeout": dict(timeout=0),
                "one, local": dict(level="two"),
                "both user": dict(user="ada"),
                "needs TLS": dict(certificate_file="root.crt", key_file="root.key"),
                "not a CA": dict(authority_file="root.key"),
                "its unencrypted key": dict(authority_file="ca.crt", certificate_file="root.crt", key_file="n1.key"),
            }.items():
                raises(ValueError, why, dunlin.Client, sys.argv[1], **options)
            # A name that the package does not know as loopback.
            unknown = sys.argv[1].replace("127.0.0.1", "127.1")
            raises(ValueError, "unencrypted", dunlin.Client, unknown, user="ada", password="x")
            dunlin.Client(unknown, user="ada", password="x", plain_password=True)
            raises(TypeError, "bytes or str", keys.put, "bad", 5)
            raises(ValueError, "positive", keys.put, "bad", "v", ttl=0)
            raises(ValueError, "if_absent", keys.put, "bad", "v", condition="absent")
            raises(ValueError, "1 s to 24 h", keys.lock, "bad", 0.5)
            raises(dunlin.NotApplied, "INVALID_ARGUMENT", keys.watch, token=b"nonsense")
            raises(dunlin.NotApplied, "4 MiB", keys.put, "bad", bytes(20 << 20))
            assert keys.get("bad").value is None
        """)

    def test_every_duration_may_be_a_timedelta(self) -> None:
        self.program("""
            from datetime import timedelta
            minute = timedelta(minutes=1)
            timed = dunlin.connect(sys.argv[1:], timeout=minute).bucket(timeout=minute)
            with timed.watch("timed", patience=minute) as watch:
                timed.put("timed", "v", ttl=60 * minute)
                assert watch.poll(minute).expires_at[0]
            with client.create_bucket("timed", "strict").lock("l", minute, wait=minute, min_hold=minute) as lock:
                assert lock.is_held()
        """)

    def test_a_fork_after_connect_and_a_large_put(self) -> None:
        self.program("""
            import signal
            from kv.v1.kv_pb2 import PutRequest
            keys = dunlin.connect(sys.argv[1:], timeout=60).bucket()
            keys.put("large", bytes(1 << 20))
            raises(dunlin.NotApplied, "INVALID_ARGUMENT", keys.put, "", bytes(3 << 20))
            dunlin.Store(sys.argv[1:]).call("Put", PutRequest(key=b"large", value=bytes(1 << 20)), patience=60)
            if not (child := os.fork()):
                signal.alarm(60)
                keys.delete("large")
                os._exit(0)
            assert os.waitpid(child, 0)[1] == 0 and keys.get("large").value is None
        """, self.address, f"127.0.0.1:{free_port()}", cwd=self.old)

    def test_results(self):
        self.program(r"""
            both = client.create_bucket("both", "siblings").using(durability="disk")
            both.put(b"\xff\0", b"\x80", ttl=3600), both.put(b"\xff\0", "b", ttl=3600)
            [entry] = both.scan()
            assert sorted(entry.values) == [b"b", b"\x80"] and min(entry.expires_at) > time.time()
            raises(dunlin.Siblings, "2 values", lambda: entry.value)
            for _ in range(2):
                both.modify(b"\xff\0", lambda values: None)
            assert not list(both.scan()) and not list(keys.scan(limit=0))
            both.modify(b"\xff\0", lambda values: "again")

            large = [letter * 4096 for letter in (b"a", b"b", b"c", b"d", b"e")]
            for key in large:
                both.put(key, bytes(3 << 20))
            assert [entry.key for entry in both.scan(end="z")] == large

            maps = client.create_bucket("maps", "map", ttl=3600, lasting_counters=True)
            maps.set_add("m", "red", path="tags"), maps.set_add("m", "deep", path=["tags", "more"])
            maps.map_flag("m", "new", True), maps.map_add("m", "visits")
            assert maps.set_members("m", path="tags") == {b"red"}
            assert list(maps.leaves("m", path="new")) == [dunlin.Leaf((b"new",), "flag", b"", b"true")]
            assert client.create_bucket("ids", "strict").add("next", 7).sum == 7
        """)

    def test_a_lock_as_a_context(self):
        self.program("""
            locks = client.create_bucket("locks", "strict")
            holders = locks.watch_lock("job")
            assert next(holders) is None
            with locks.lock("job", 600, holder="me", value="a") as lock:
                assert next(holders).name.startswith("me #")
                raises(dunlin.LockHeld, "held by me", locks.lock, "job", 600, wait=0.3, fair=True)
                lock.publish("b")
                assert next(holders).value == b"b"
            lock.release()
            raises(dunlin.LockLost, "released", lock.publish, "c")
            assert next(holders) is None and not list(locks.scan(prefix="job"))
            with raises(dunlin.LockLost, "deleted"), locks.lock("job", 600):
                locks.delete("job")
            with raises(KeyError, "mine"), locks.lock("job", 600):
                locks.delete("job")
                raise KeyError("mine")
        """)

    def test_a_task_that_is_cancelled_at_any_request_leaves_no_lock(self) -> None:
        self.program("""
            import itertools
            from dunlin._connection import Connection
            stored, locks = client.create_bucket("locks", "strict"), async_client.bucket("locks")
            send = Connection.call
            async def cancel_from(first, options):
                numbers = itertools.count()
                async def cancelling(*args, **kwargs):
                    if next(numbers) >= first:
                        asyncio.get_running_loop().call_soon(task.cancel)
                    return await send(*args, **kwargs)
                async def work():
                    async with locks.lock("cancelled", 600, **options) as lock:
                        await lock.publish("working")
                Connection.call = cancelling
                task = asyncio.create_task(work())
                await asyncio.wait([task])
                Connection.call = send
                return task.cancelled() or task.result()
            for options in ({}, {"fair": True, "wait": 60}):
                for first in itertools.count():
                    if options:
                        stored.put("cancelled", "a rival", ttl=0.1)
                    was_cancelled = asyncio.run(cancel_from(first, options))
                    assert stored.get("cancelled").value in (None, b"a rival") and not list(stored.scan(prefix="cancelled#")), first
                    if not was_cancelled:
                        break
                assert first >= 5

            async def hold(held):
                async with locks.lock("cancelled", 600):
                    held.set()
                    await asyncio.Future()
            async def end_while_it_is_held():
                task = asyncio.create_task(hold(held := asyncio.Event()))
                await held.wait()
                return task
            assert asyncio.run(end_while_it_is_held()).cancelled() and not stored.lock_holder("cancelled")

            async def close_while_it_is_held(cancels_first):
                global locks
                async with dunlin.AsyncClient(sys.argv[1], timeout=60) as closing:
                    locks = closing.bucket("locks")
                    task = await end_while_it_is_held()
                    if cancels_first:
                        task.cancel()
                assert cancels_first or stored.lock_holder("cancelled")  # the task is still inside its block
                return task
            for cancels_first in (True, False):
                assert asyncio.run(close_while_it_is_held(cancels_first)).cancelled() and not stored.lock_holder("cancelled")
        """)

    def test_a_cancelled_task_removes_a_claim_whose_answer_was_lost(self) -> None:
        relay = self.relay()
        relay.lose_answer_to("the claimant")
        self.program("""
            direct = dunlin.Client(sys.argv[2], timeout=60).create_bucket("locks", "strict")
            async def work():
                async with async_client.bucket("locks").lock("claimed", 600, holder="the claimant"):
                    await asyncio.Future()
            async def main():
                task = asyncio.create_task(work())
                while not direct.lock_holder("claimed"):
                    await asyncio.sleep(0.01)
                task.cancel()
                await asyncio.wait([task])
                assert task.cancelled() and not direct.get("claimed").values
            asyncio.run(main())
        """, relay.address, self.address)

    def test_a_burst_of_tasks_cancelled_iterators_and_coroutine_callbacks(self) -> None:
        self.program("""
            async def cancel_next(iterator):
                task = asyncio.ensure_future(anext(iterator))
                await asyncio.sleep(0)
                task.cancel()
                await asyncio.wait([task])
                return [] if task.cancelled() else [task.result()]
            async def main():
                bucket, names = async_client.bucket(), [b"burst:%04d" % number for number in range(5000)]
                await asyncio.gather(*(bucket.put(name, "v") for name in names))
                for size in range(65_420, 65_540, 3):  # around the stream's limit for a request and an answer
                    await bucket.put("edge", bytes(size))
                    assert (await bucket.get("edge")).value == bytes(size)
                scan = bucket.scan(prefix="burst:")
                assert [entry.key for entry in await cancel_next(scan) + [entry async for entry in scan]] == names
                async with bucket.watch("after the burst") as watch:
                    await cancel_next(watch)
                    await bucket.modify("after the burst", lambda values: asyncio.sleep(0, "awaited"))
                    assert (await anext(watch)).value == b"awaited"
                locks, losses = await async_client.create_bucket("locks", "strict"), asyncio.Queue()
                with raises(dunlin.LockLost, "deleted"):
                    async with locks.lock("lost", 600, on_lost=losses.put) as lock:
                        await locks.delete("lost")
                        await lock.publish("v")
                assert losses.qsize() == 1
            asyncio.run(main())
        """)

    def test_many_keys(self) -> None:
        self.program("""
            many = client.create_bucket("many", "siblings")
            entries = {f"k{number}": b"%d" % number for number in range(1100)} | {f"large{size}": bytes(size << 20) for size in (2, 3, 4)}
            assert len(many.put_many(entries, ttl=3600)) == len(entries)
            reads = many.get_many([*entries, "missing", "k1"])
            assert [read.value for read in reads] == [*entries.values(), None, b"1"] and reads[0].expires_at[0]
            assert many.get_many([]) == many.put_many({}) == []

            with raises(dunlin.PartlyApplied, "2 of 4 keys") as caught:
                many.put_many([("a", "1"), ("", "2"), ("huge", bytes(5 << 20)), ("b", "3")])
            error = pickle.loads(pickle.dumps(caught.exception))
            assert [isinstance(result, dunlin.Written) for result in error.results] == [True, False, False, True]
            many.delete("a")
            many.put_many({"a": "1", "b": "3", "huge": "4"}, request_id=error.request_id)
            assert [read.values for read in many.get_many(["a", "b", "huge"])] == [[], [b"3"], [b"4"]]

            raises(ValueError, "given twice", many.put_many, {"twice": "1", b"twice": "2"})
            raises(TypeError, "list of keys", many.get_many, "twice")
            raises(dunlin.NotApplied, "INVALID_ARGUMENT", many.get_many, ["a", ""])
            raises(dunlin.NotApplied, "NOT_FOUND", client.bucket("missing").put_many, {"a": "1", "b": "2"})
            many.using(session=(session := dunlin.Session())).put_many({"c": "1", "d": "2"})
            assert session.to_bytes() and not many.get("twice").values
        """)

    def test_threads_share_a_client_through_broken_connections_and_leak_none(self):
        relay = self.relay()
        relay.answer_limit = 1500
        self.program("""
            sums = client.create_bucket("sums", "counter")
            files = len(os.listdir("/proc/self/fd"))
            threads = [threading.Thread(target=lambda: [sums.add("shared") for _ in range(100)]) for _ in range(4)]
            [thread.start() for thread in threads], [thread.join() for thread in threads]
            assert sums.counter("shared") == 400
            assert len(os.listdir("/proc/self/fd")) < files + 10
        """, relay.address)

    def test_closing_ends_watches_and_threads(self):
        self.program("""
            closed, failed = keys.watch("quiet"), keys.watch("quiet")
            keys.watch("abandoned")
            assert closed.poll(0.1) is None
            threading.Timer(0.1, closed.close).start()
            assert list(closed) == []
            while sum(thread.name == "dunlin-watch" for thread in threading.enumerate()) > 1:
                time.sleep(0.01)
            threading.Timer(0.1, client.close).start()
            raises(dunlin.NotApplied, "CANCELLED", next, failed)
            raises(dunlin.NotApplied, "closed", keys.put, "k", "v")
            # These must not keep the program from ending.
            other = dunlin.Client(sys.argv[1]).create_bucket("locks", "strict")
            left = other.watch(), other.lock("left", 600)
        """)

    def test_a_program_ends_while_a_stopped_thread_holds_the_mutex_of_a_watch(self) -> None:
        self.program("""
            import signal
            signal.alarm(60)
            watch = keys.watch("quiet")
            holder = threading.Thread(target=watch._inner._stream._call()._state.condition.acquire)
            holder.start(), holder.join()
        """)

    def test_a_watch_gives_up_after_its_patience(self):
        relay = self.relay()
        ended = background(self.program, """
            watch = keys.watch("quiet", patience=0.5)
            open("watching", "w").close()
            raises(dunlin.NotApplied, "UNAVAILABLE", next, watch)
        """, relay.address)
        eventually(lambda: ended.done() or (self.folder / "watching").exists(), "the watch")
        relay.close()
        ended.result()

    def test_a_token_that_the_cluster_cannot_serve_is_too_old(self):
        with Cluster(1) as other:
            self.program("""
                here, there = (dunlin.Client(endpoint).bucket() for endpoint in sys.argv[1:])
                there.put("elsewhere", "v")
                with raises(dunlin.TokenTooOld, "OUT_OF_RANGE"):
                    here.watch(token=there.watch().token).poll(60)
            """, self.address, other.address("n1"))

    def test_new_connections_read_the_tls_files_again(self):
        self.program("""
            shutil.copy("root.crt", "rotated.crt")
            rotated = dunlin.Client(sys.argv[1], authority_file="rotated.crt").bucket()
            raises(dunlin.NotApplied, "UNAVAILABLE", rotated.using(timeout=0.5).get, "k")
            shutil.copy("ca.crt", "rotated.crt")
            rotated.get("k")
            half_written = dunlin.Client(sys.argv[1], authority_file="rotated.crt").bucket()
            open("rotated.crt", "w").close()
            half_written.get("k")
        """)


if __name__ == "__main__":
    base_python()
    unittest.main(verbosity=2)
