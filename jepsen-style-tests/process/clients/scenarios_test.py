"""What every client must do. Each fault is injected once, and all languages meet it at the same time. See README.md."""

import json
import re
import signal
import tempfile
import time
import unittest
from pathlib import Path

from clients.drivers import INSTALLERS, LANGUAGES, SOURCE, Driver, Failed, base_python, run
from clients.network import Cluster, GrpcRelay, background, free_port, secure_cluster, streamed_operations
from harness.nodes import eventually

COMMANDS = {}
HOUR = 3_600_000  # milliseconds
CONCURRENT = 32  # calls of one client
SHORT = {"timeout_ms": 2000}  # for calls that cannot succeed; the packages retry for that long
# The blocking Python client sends a lone call as a unary one.
STREAMS_LONE_CALLS = ("cpp", "asyncio", "node")


def setUpModule():
    folder = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    installing = {language: background(INSTALLERS[language], folder / language) for language in LANGUAGES}
    COMMANDS.update({language: command.result() for language, command in installing.items()})


class Scenario(unittest.TestCase):
    NODES = 3

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(cls.NODES))
        for policy in ("counter", "siblings", "set", "map", "strict"):
            cls.cluster.kv("bucket", "create", policy, "--policy", policy)
        cls.cluster.settle()

    def setUp(self):
        self.clients = [self.start(language) for language in LANGUAGES]

    def start(self, language):
        client = Driver(language, COMMANDS[language])
        self.addCleanup(client.kill)
        self.connect(client, *self.cluster.ids)
        return client

    def connect(self, client, *nodes, **options):
        client.connect(endpoints=[node.address if isinstance(node, GrpcRelay) else self.cluster.address(node) for node in nodes], **options)
        if "user" not in options:  # they would count towards the user's limits
            for _ in range(4):  # a client's first calls are unary, and open its shared stream
                client.error_of("get", key="warm-up", level="one")

    def await_stream(self, client: Driver, relay: GrpcRelay) -> None:
        """Reads until the relay has seen the client use a shared stream."""
        relay.streamed.clear()
        eventually(lambda: client.errors_of("get", [{"key": "warm-up"}] * 16) and b"warm-up" in relay.streamed, "a shared stream")

    def relay(self, node):
        relay = GrpcRelay(self.cluster.ports[node]["client"])
        self.addCleanup(relay.close)
        return relay

    def each(self, step):
        """Runs the step in all languages at once. Returns the results by client."""
        running = {client: background(step, client) for client in self.clients}
        for client, error in [(client, future.exception()) for client, future in running.items()]:
            if error:
                error.add_note(f"in {client.name}")
                raise error
        return {client: future.result() for client, future in running.items()}

    def next_to(self, client):
        return self.clients[self.clients.index(client) - 1]

    def stored(self, bucket, key):
        """As `kv` reads it."""
        done = eventually(lambda: (got := self.cluster.kv("--bucket", bucket, "get", key, check=False)).returncode in (0, 1) and got, key)
        return done.stdout


def in_each_language(test):
    return lambda self: self.each(lambda client: test(self, client)) and None


def carts(client, **where):
    return [json.loads(value) for value in client.get(**where)["values"]]


def own_keys(name: str, client: Driver, count: int = CONCURRENT) -> list[dict[str, str]]:
    """The fields of concurrent calls, each with its own key."""
    return [{"key": f"{name}:{client.name}:{number:04}"} for number in range(count)]


class Data(Scenario):
    @in_each_language
    def test_keys_and_conditions(self, client):
        key = f"größe:{client.name}"
        self.assertEqual(client.get(key=key)["values"], [])
        first = client.put(key=key, value="", condition="if_absent")["token"]
        self.assertEqual(client.get(key=key)["values"], [""])
        client.rejects("ALREADY_EXISTS", "put", key=key, value="no", condition="if_absent")
        client.put(key=key, value="groß", token=first, condition="if_current")
        client.rejects("ABORTED", "put", key=key, value="no", token=first, condition="if_current")
        client.rejects("ABORTED", "delete", key=key, token=first, condition="if_current")
        self.assertEqual(self.stored("default", key), "groß")
        client.delete(key=key)
        self.assertEqual(client.get(key=key)["values"], [])
        client.put(key=key, value="brief", ttl_ms=300)
        eventually(lambda: not client.get(key=key)["values"], "expiry")

    @in_each_language
    def test_limits(self, client):
        key, value = f"large:{client.name}", "v" * (4 << 20)
        client.put(key=key, value=value)
        client.rejects("INVALID_ARGUMENT", "put", key=key, value=value + "v")
        self.assertTrue(client.get(key=key)["values"] == [value])
        client.rejects("INVALID_ARGUMENT", "put", key="", value="v")

    @in_each_language
    def test_buckets(self, client):
        client.rejects("NOT_FOUND", "put", bucket=client.name, key="k", value="v")
        for _ in range(2):
            client.create_bucket(bucket=client.name, policy="siblings", ttl_ms=60_000)
        client.rejects("ALREADY_EXISTS", "create_bucket", bucket=client.name, policy="siblings")
        self.assertIn({"name": client.name, "policy": "siblings"}, client.buckets()["buckets"])
        client.drop_bucket(bucket=client.name)
        self.assertNotIn(client.name, [bucket["name"] for bucket in client.buckets()["buckets"]])

    @in_each_language
    def test_counters_sets_and_maps(self, client):
        at = {"bucket": "counter", "key": client.name}
        self.assertEqual(client.counter(**at)["value"], "0")
        for amount in (2**60 + 3, -2):
            client.add(**at, amount=str(amount))
        self.assertEqual(client.counter(**at)["value"], str(2**60 + 1))

        at |= {"bucket": "set", "level": "all"}
        for element in "abca":
            client.set_add(**at, element=element)
        client.set_remove(**at, element="b")
        self.assertCountEqual(client.set_members(**at)["members"], "ac")

        at |= {"bucket": "map"}
        for path in (["name"], ["home", "city"], ["home", "street"]):
            client.map_put(**at, path=path, value="Oslo")
            client.map_add(**at, path=["home", "visits"], amount="2")
        client.map_remove(**at, path=["home", "street"], policy="register")
        leaves = [(*leaf["path"], leaf["policy"], leaf["value"]) for leaf in client.leaves(**at, path=["home"])["leaves"]]
        self.assertCountEqual(leaves, [("home", "city", "register", "Oslo"), ("home", "visits", "counter", "6")])

    @in_each_language
    def test_fields_of_any_type_and_whole_maps_are_removed(self, client):
        at = {"bucket": "map", "key": f"cart:{client.name}"}

        def left():
            return [(*leaf["path"], leaf["policy"]) for leaf in client.leaves(**at)["leaves"]]

        for field in ("apples", "apples2"):
            client.map_add(**at, path=[field], amount="2")
            client.map_flag(**at, path=[field], on=True)
        client.set_add(**at, path=["apples"], element="red")
        client.map_put(**at, path=["apples", "note"], value="ripe")
        client.map_remove(**at, path=["apples2"], policy="flag")
        for _ in range(2):
            client.map_remove(**at, path=["apples"])
        client.rejects("INVALID_ARGUMENT", "map_delete", **at, condition="if_absent")
        if client.name != "cpp":  # there an empty path is how a map is deleted
            client.rejects("INVALID_ARGUMENT", "map_remove", **at, path=[])
        self.assertEqual(left(), [("apples2", "counter")])
        for _ in range(2):
            client.map_delete(**at)
            self.assertEqual(left(), [])

    @in_each_language
    def test_a_set_of_several_pages_and_batches_is_deleted(self, client):
        at = {"bucket": "set", "key": f"many:{client.name}"}
        self.cluster.kv("--bucket", "set", "set", "add", at["key"], *range(1100))
        client.set_delete(**at)
        self.assertEqual(client.set_members(**at)["members"], [])

    def test_modify_keeps_the_expiry_or_renews_the_default(self):
        self.clients[0].create_bucket(bucket="daily", policy="lww", ttl_ms=24 * HOUR)

        @self.each
        def _(client):
            for bucket in ("default", "siblings", "strict", "daily"):
                at = {"bucket": bucket, "key": f"login:{client.name}"}

                def modified(**options):
                    client.modify(**at, item="visits", count=1, **options)
                    [expiry] = client.get(**at)["expires_ms"]
                    return expiry

                for hours in (1, 2):
                    client.put(**at, value="{}", ttl_ms=hours * HOUR, level="all")
                before = max(client.get(**at)["expires_ms"])
                if bucket == "daily":
                    self.assertGreater(modified(), before + HOUR)
                else:
                    self.assertEqual(modified(), before, bucket)
                self.assertGreater(modified(ttl_ms=48 * HOUR), before + 24 * HOUR)

    def test_concurrent_read_merge_write_loses_nothing(self):
        at = {"bucket": "strict", "key": "shared"}
        self.clients += map(self.start, LANGUAGES)
        self.each(lambda client: [client.modify(**at, item="apples", count=1) for _ in range(5)])
        self.assertEqual(json.loads(self.stored(**at)), {"apples": 5 * len(self.clients)})

    def test_scans_continue_at_another_node(self):
        keys = [f"scan:{number:04}" for number in range(2500)]
        self.cluster.kv("import", "-", text="".join(json.dumps({"key": key, "value": key * 150}) + "\n" for key in keys))
        elements = [key * 60 for key in keys[:2100]]
        for first in range(0, len(elements), 700):
            self.cluster.kv("--bucket", "set", "set", "add", "wide", *elements[first : first + 700])

        @self.each
        def _(client):
            def scanned(field="key", **options):
                return [entry[field] for entry in client.scan(**options)["entries"]]

            relay = self.relay("n1")
            relay.answer_limit = 3 << 19  # in the second page
            self.connect(client, relay, "n2")
            self.assertTrue(scanned("values", prefix="scan:") == [[key * 150] for key in keys])
            self.assertEqual(scanned(start=keys[7], end=keys[10]), keys[7:10])
            self.assertTrue(scanned(prefix="scan:", limit=2001) == keys[:2001])
            self.assertTrue(scanned("element", bucket="set", prefix="wide") == elements)
            self.assertTrue(sorted(client.set_members(bucket="set", key="wide")["members"]) == elements)
            if client.name != "cpp":  # its driver has no reverse scans
                self.connect(client, relay, "n2")
                self.assertTrue(scanned(prefix="scan:", reverse=True) == keys[::-1])
                self.assertEqual(scanned(start=keys[7], end=keys[10], reverse=True), keys[9:6:-1])
                self.assertTrue(scanned(prefix="scan:", limit=2001, reverse=True) == keys[::-1][:2001])
                self.assertTrue(scanned(prefix="scan:", end=keys[2000], reverse=True) == keys[1999::-1])
                self.assertTrue(scanned("element", bucket="set", prefix="wide", reverse=True) == elements[::-1])


class Packages(Scenario):
    """What the drivers of the Python and Node.js packages offer, and that of C++ does not."""

    def setUp(self) -> None:
        self.clients = [self.start(language) for language in LANGUAGES if language != "cpp"]

    def test_connect_finds_other_nodes_through_one(self) -> None:
        self.each(lambda client: self.connect(client, "n1", spread=True))
        with self.cluster.killed("n1"):
            self.each(lambda client: client.put(key=f"discovered:{client.name}", value="v"))

    def test_redis_databases_of_each_layout(self) -> None:
        names = (f"redis{number}" for number in range(1, 16))
        for client in self.clients:
            for layout, name in zip(("slots", "sharded"), names):
                client.create_bucket(bucket=name, policy="redis", **{layout: True})
                self.assertIn({"name": name, "policy": "redis"}, client.buckets()["buckets"])
                self.cluster.kv("bucket", "create", name, "--policy", "redis", f"--{layout}")  # fails if the layout differs
            client.rejects("INVALID_ARGUMENT", "create_bucket", bucket="redis15", policy="redis", slots=True, sharded=True)
            client.rejects("INVALID_ARGUMENT", "create_bucket", bucket="plain", policy="lww", slots=True)

    @in_each_language
    def test_touch_and_delete_if_exists(self, client: Driver) -> None:
        for bucket in ("default", "strict"):
            at = {"bucket": bucket, "key": f"touched:{client.name}"}
            client.put(**at, value="v", ttl_ms=HOUR)
            [before] = client.get(**at)["expires_ms"]
            client.rejects("INVALID_ARGUMENT", "touch", **at)  # the bucket has no TTL
            self.assertTrue(client.touch(**at, ttl_ms=3 * HOUR, session="")["existed"])
            read = client.get(**at)
            self.assertEqual(read["values"], ["v"])
            self.assertGreater(read["expires_ms"][0], before + HOUR)
            self.assertEqual([client.delete_if_exists(**at, request_id=name)["existed"] for name in "aab"], [True, True, False])
            self.assertFalse(client.touch(**at, ttl_ms=HOUR)["existed"])
            self.assertEqual(client.get(**at)["values"], [])
        self.assertNotIn("upgrade", client.rejects("INVALID_ARGUMENT", "touch", bucket="siblings", key="k", ttl_ms=HOUR)["message"])

    @in_each_language
    def test_membership_and_size_of_sets(self, client: Driver) -> None:
        for bucket, path in (("set", []), ("map", ["roles"])):
            at = {"bucket": bucket, "key": client.name, "path": path}
            for element in "aba":
                client.set_add(**at, element=element)
            self.assertEqual([client.set_has(**at, element=element)["has"] for element in "abc"], [True, True, False])
            self.assertEqual(client.set_size(**at)["size"], 2)
            self.assertEqual([client.delete_if_exists(bucket=bucket, key=client.name)["existed"] for _ in range(2)], [True, False])
            self.assertEqual(client.set_size(**at)["size"], 0)
        self.assertNotIn("upgrade", client.rejects("INVALID_ARGUMENT", "set_has", key="k", element="a")["message"])

    @in_each_language
    def test_a_counter_expires_at_the_end_of_its_first_window(self, client: Driver) -> None:
        at = {"bucket": f"hits-{client.name}", "key": "k"}
        client.create_bucket(bucket=at["bucket"], policy="counter", ttl_ms=HOUR)
        client.add(**at, amount="1")
        window = client.get(**at)["expires_ms"]
        self.assertNotEqual(window, [0])
        client.add(**at, amount="1", ttl_ms=2 * HOUR)
        self.assertEqual((client.counter(**at)["value"], client.get(**at)["expires_ms"]), ("2", window))
        at["key"] = "brief"
        client.add(**at, amount="1", ttl_ms=200)
        eventually(lambda: client.counter(**at)["value"] == "0", "the end of the window")
        client.rejects("INVALID_ARGUMENT", "add", bucket="counter", key="k", amount="1", ttl_ms=HOUR)
        client.create_bucket(bucket=f"lasting-{client.name}", policy="map", ttl_ms=HOUR, lasting_counters=True)
        client.map_add(bucket=f"lasting-{client.name}", key="k", path=["visits"], amount="1")

    def test_a_session_covers_the_scan_of_a_key_group(self) -> None:
        at = {"bucket": "groups", "level": "one"}
        for client in self.clients:
            client.create_bucket(bucket="groups", policy="lww", separator="/")
            self.assertEqual(client.bucket_separator(bucket="groups")["separator"], "/")
        self.cluster.settle()

        def scan_on_both_sides(client: Driver) -> None:
            group, written = f"{client.name}/", ""
            for name in "123":
                written = client.put(**at, key=group + name, value="v", session=written)["session"]
            latest = client.scan(bucket="groups", prefix=group, reverse=True, limit=2, session="")
            self.assertEqual([entry["key"] for entry in latest["entries"]], [group + "3", group + "2"])
            self.connect(client, "n3")
            self.assertEqual(client.scan(**at, session=written), {"entries": [], "session": written})  # not within one group
            self.assertTrue(client.error_of("scan", **at, prefix=group, session=latest["session"], **SHORT))

        with self.cluster.isolated("n3"):
            self.each(scan_on_both_sides)

    @in_each_language
    def test_a_new_bucket_ttl_applies_to_later_writes(self, client: Driver) -> None:
        bucket = f"changed-{client.name}"
        client.create_bucket(bucket=bucket, policy="lww")
        client.put(bucket=bucket, key="before", value="v")
        for key, ttl_ms in (("during", HOUR), ("after", 0)):
            client.set_bucket_ttl(bucket=bucket, ttl_ms=ttl_ms)
            client.put(bucket=bucket, key=key, value="v")
        self.assertEqual([key for key in ("before", "during", "after") if client.get(bucket=bucket, key=key)["expires_ms"] != [0]], ["during"])
        client.rejects("NOT_FOUND", "set_bucket_ttl", bucket="missing", ttl_ms=HOUR)

    def test_a_deleted_bucket_loses_its_keys(self) -> None:
        def create_and_fill(client: Driver) -> None:
            client.create_bucket(bucket=client.name, policy="lww")
            self.assertEqual(client.scan(bucket=client.name, level="all")["entries"], [])
            client.put_many(bucket=client.name, entries=[[str(number), "v"] for number in range(20)], level="all")

        self.each(lambda client: client.rejects("NOT_FOUND", "delete_bucket", bucket=client.name))
        self.each(create_and_fill)
        self.each(lambda client: self.assertTrue(client.delete_bucket(bucket=client.name)["name_is_free"]))
        self.each(create_and_fill)
        with self.cluster.killed("n3"):
            self.each(lambda client: self.assertFalse(client.delete_bucket(bucket=client.name)["name_is_free"]))
            self.each(lambda client: client.rejects("NOT_FOUND", "get", bucket=client.name, key="1"))
        self.each(lambda client: eventually(lambda: not client.error_of("create_bucket", bucket=client.name, policy="lww"), "a free name"))
        self.each(create_and_fill)


class SharedStream(Scenario):
    """Concurrent calls. A relay or the node's metrics show that they have used the stream."""

    def through_relay(self, client: Driver, *others: str | GrpcRelay) -> GrpcRelay:
        relay = self.relay("n1")
        self.connect(client, relay, *others)
        self.await_stream(client, relay)
        return relay

    def test_it_is_used_unless_the_client_is_unary_only(self) -> None:
        def uses_stream(client: Driver) -> bool:
            before = sum(streamed_operations(self.cluster, node) for node in self.cluster.ids)
            client.all_succeed("put", own_keys("used", client), value="v")
            return sum(streamed_operations(self.cluster, node) for node in self.cluster.ids) > before

        for client in self.clients:
            for discover in (False, True):
                self.connect(client, *self.cluster.ids, discover=discover)
                eventually(lambda: uses_stream(client), f"{client.name} to use the stream")
                self.connect(client, *self.cluster.ids, discover=discover, unary_only=True)
                self.assertFalse(uses_stream(client) or uses_stream(client), client.name)

    @in_each_language
    def test_each_call_has_its_own_outcome(self, client: Driver) -> None:
        relay, key, large = self.through_relay(client), f"own:{client.name}", "L" * 70_000
        client.put(key=key, value=large)
        puts = [{"key": f"{key}:small"}, {"key": key, "condition": "if_absent"}, {"key": key, "bucket": "missing"}, {"key": key, "value": large}]

        def is_streamed() -> bool:
            errors = client.errors_of("put", puts * 8, value="v")
            self.assertEqual([error and error["code"] for error in errors], [None, "ALREADY_EXISTS", "NOT_FOUND", None] * 8)
            return b"missing" in relay.streamed

        eventually(is_streamed, "a rejection on the stream")
        self.assertFalse(b"L" * 100 in relay.streamed)
        answers = client.concurrently(requests=[{"op": "get", "key": each, "timeout_ms": 30_000} for each in (key, f"{key}:small") * 8])["answers"]
        self.assertTrue([answer["ok"]["values"] for answer in answers] == [[large], ["v"]] * 8)

    @in_each_language
    def test_a_burst_succeeds(self, client: Driver) -> None:
        relay = self.relay("n1")
        client.connect(endpoints=[relay.address])
        client.all_succeed("put", own_keys("burst", client, 5000), value="v" * 200, timeout_ms=60_000)  # more than one stream may carry
        self.assertTrue(b"burst" in relay.streamed)
        self.assertEqual(len(client.scan(prefix=f"burst:{client.name}")["entries"]), 5000)

    @in_each_language
    def test_many_keys_in_one_call(self, client: Driver) -> None:
        if client.name == "cpp":  # it has Client::batch instead
            return
        entries = [[f"many:{client.name}:{number}", "v" * (100_000 if number % 100 == 1 else number)] for number in range(300)]
        for _ in range(2):  # without the id, the second call would add siblings
            client.put_many(bucket="siblings", entries=entries, request_id="load-1")
        read = client.get_many(bucket="siblings", keys=["absent", *(key for key, _ in entries)])["values"]
        self.assertTrue(read == [[], *([value] for _, value in entries)])
        client.rejects("NOT_FOUND", "put_many", bucket="missing", entries=entries)

    def await_counts(self, name: str, count: int) -> None:
        def counts() -> list[list[str]]:
            return [entry["values"] for entry in self.clients[0].scan(bucket="counter", prefix=f"{name}:", level="all")["entries"]]

        self.cluster.settle()
        eventually(lambda: counts() == [[str(count)]] * CONCURRENT * len(self.clients), f"each counter to be {count}")

    def test_writes_on_a_broken_connection_count_once(self) -> None:
        @self.each
        def _(client: Driver) -> None:
            relay = self.through_relay(client, "n2")
            relay.lose_answer_to("broken:")
            adding = background(client.all_succeed, "add", own_keys("broken", client), bucket="counter", amount="1")
            last = eventually(lambda: re.findall(rb"broken:\w+:\d{4}", bytes(relay.streamed)), "writes on the stream")[-1]
            eventually(lambda: self.stored("counter", last.decode()) == "1", "the node to store them")
            relay.close()
            adding.result()

        self.await_counts("broken", 1)

    def test_writes_to_a_paused_node_move_on_and_count_once(self) -> None:
        relays = self.each(lambda client: self.through_relay(client, "n2", "n3"))

        def add(client: Driver) -> None:
            addition = {"bucket": "counter", "amount": "1"}
            if client.name == "cpp":  # Client::create gives one node the whole timeout, and leaves the retry to its caller
                addition["request_id"] = "order-18"
                errors = client.errors_of("add", own_keys("paused", client), **addition, **SHORT)
                self.assertTrue(any(error and error["unknown"] for error in errors))
            client.all_succeed("add", own_keys("paused", client), **addition, timeout_ms=14_000)

        with self.cluster.paused("n1"):
            self.each(add)
        self.each(lambda client: self.assertTrue(b"paused:" in relays[client].streamed))
        self.await_counts("paused", 1)

    def test_a_paused_node_does_not_execute_abandoned_writes(self) -> None:
        relays = self.each(self.through_relay)
        writer = self.start(LANGUAGES[0])
        self.connect(writer, "n2")
        with self.cluster.paused("n1"):

            @self.each
            def _(client: Driver) -> None:
                puts = own_keys("abandoned", client)
                errors = client.errors_of("put", puts, value="old", **SHORT)
                streamed = [error for put, error in zip(puts, errors) if put["key"].encode() in relays[client].streamed]
                self.assertTrue(streamed and all(error and error["unknown"] for error in streamed), streamed)

            for client in self.clients:
                writer.all_succeed("put", own_keys("abandoned", client), value="new")
        self.each(lambda client: self.await_stream(client, relays[client]))
        entries = writer.scan(prefix="abandoned:", level="all")["entries"]
        self.assertEqual([entry for entry in entries if entry["values"] != ["new"]], [])

    def test_no_write_fails_while_its_node_shuts_down(self) -> None:
        relays = self.each(lambda client: self.through_relay(client, "n2"))

        def add() -> None:
            self.each(lambda client: client.all_succeed("add", own_keys("drained", client), bucket="counter", amount="1"))

        rounds, stopping = 0, None
        while not (stopping and stopping.done()):
            add()
            rounds += 1
            if not stopping and all(b"drained:" in relay.streamed for relay in relays.values()):
                stopping = background(self.cluster.stop, "n1")
            self.assertTrue(stopping or rounds < 100, "the writes do not use the stream")
        stopping.result()
        self.cluster.start("n1")
        self.await_counts("drained", rounds)


class Faults(Scenario):
    def count_through(self, fault):
        def add(client):
            for _ in range(5):
                client.add(bucket="counter", key=fault.__name__, amount="1", timeout_ms=14_000)

        self.each(lambda client: self.connect(client, *self.cluster.ids, discover=True))
        self.each(add)
        with fault("n1"):
            self.each(add)
        self.await_count(fault.__name__, 10 * len(self.clients))

    def await_count(self, key, count):
        # Two nodes that have both made a write count it once soon after they meet.
        self.cluster.settle()
        eventually(lambda: self.stored("counter", key) == str(count), f"{key} to be {count}")

    def test_failover_from_a_killed_node(self):
        self.count_through(self.cluster.killed)

    def test_failover_from_a_paused_node(self):
        self.count_through(self.cluster.paused)

    @in_each_language
    def test_a_write_that_reaches_no_node_is_not_applied(self, client):
        client.connect(endpoints=[f"127.0.0.1:{free_port()}"])
        client.rejects("UNAVAILABLE", "put", key="k", value="v", timeout_ms=1000)

    def lose_answer(self, client, fallback, op, marker, unary_only=False, **fields):
        """The write with the marker is stored at n1, which the client then cannot reach any more. Returns its error."""
        relay, spare = self.relay("n1"), self.relay(fallback)
        spare.admit_only(lambda _: relay.marked)
        self.connect(client, relay, spare, unary_only=unary_only)
        is_streamed = client.name in STREAMS_LONE_CALLS and not unary_only
        if is_streamed:
            self.await_stream(client, relay)
        relay.lose_answer_to(marker)
        error = background(client.error_of, op, **fields)
        eventually(lambda: relay.marked and self.stored(fields["bucket"], fields["key"]), "the write")
        relay.close()
        self.assertEqual(marker.encode() in relay.streamed, is_streamed)
        return error.result()

    def test_a_lost_answer_counts_once(self):
        @self.each
        def _(client):
            key = f"lost-unary:{client.name}"
            self.assertIsNone(self.lose_answer(client, "n2", "add", key, unary_only=True, bucket="counter", key=key, amount="1"))
            key = f"lost:{client.name}"
            self.assertIsNone(self.lose_answer(client, "n2", "add", key, bucket="counter", key=key, amount="1"))
            self.assertIsNone(self.lose_answer(client, "n2", "modify", "apples", bucket="siblings", key=key, item="apples", count=1))
            self.assertEqual(carts(client, bucket="siblings", key=key), [{"apples": 1}])
            self.assertIsNone(self.lose_answer(client, "n2", "lock", "leader", id="l", bucket="strict", key=key, ttl_ms=90_000, value="leader"))
            client.unlock(id="l")
            self.assertEqual(self.stored("strict", key), "")

        for name in ("lost", "lost-unary"):
            self.each(lambda client: self.await_count(f"{name}:{client.name}", 1))

    def test_an_unknown_outcome_stays_unknown(self):
        def addition(client):
            return {"bucket": "counter", "key": f"unknown:{client.name}", "amount": "1", "request_id": "order-17"}

        with self.cluster.isolated("n3"):
            # n3 says "certainly not applied" of the second attempt.
            self.each(lambda client: self.assertTrue(self.lose_answer(client, "n3", "add", "order-17", **addition(client), timeout_ms=5000)["unknown"]))
            self.each(lambda client: self.connect(client, "n3", "n2"))
            self.each(lambda client: client.add(**addition(client)))
        self.each(lambda client: self.await_count(addition(client)["key"], 1))

    def test_a_session_never_reads_the_past(self):
        def at(client):
            return {"key": f"session:{client.name}", "level": "one"}

        def read(client, **fields):
            try:
                return client.get(**fields, **SHORT)  # a node waits for the missing write while time is left
            except Failed as failed:
                self.assertIn(failed.error["code"], ("UNAVAILABLE", "DEADLINE_EXCEEDED"))
                return None

        with self.cluster.isolated("n3"):
            sessions = self.each(lambda client: client.put(**at(client), value="new", session="")["session"])

            @self.each
            def _(client):
                writer = self.next_to(client)
                of_read = client.get(**at(writer) | {"level": "quorum"}, session="")["session"]
                self.connect(client, "n3")
                self.assertEqual(client.get(**at(writer))["values"], [])
                self.assertIsNone(read(client, **at(writer), session=sessions[writer]))
                self.connect(client, "n3", "n2")
                self.assertEqual(eventually(lambda: read(client, **at(writer), session=of_read), "a read")["values"], ["new"])

    def test_kv_takes_batches_past_an_isolated_node(self):
        def kv(bucket, command):
            return self.cluster.kv("--endpoints", ",".join(map(self.cluster.address, self.cluster.ids)), "--bucket", bucket, *command.split()).stdout

        with self.cluster.isolated("n1"):
            kv("set", "set add roles a b c")
            kv("set", "set rm roles a b")
            self.assertEqual(kv("set", "set ls roles"), "c\n")
            kv("set", "del roles others")
            kv("map", "map put cart apples 2 --type counter")
            kv("default", "put gone:a v")
            kv("default", "del gone:a gone:b")
        self.assertEqual(kv("map", "map get cart apples"), "2")
        self.assertEqual(kv("set", "scan --prefix roles") + kv("default", "scan --prefix gone:"), "")

    def test_deleting_a_set_covers_what_its_session_has_added_elsewhere(self):
        def at(client):
            return {"bucket": "set", "key": f"session:{client.name}", "level": "one"}

        def add(client):
            session = client.set_add(**at(client), element="a", session="")["session"]
            session = client.set_add(**at(client), element="b", session=session)["session"]
            self.connect(client, "n3")
            self.assertTrue(client.error_of("set_delete", **at(client), session=session, **SHORT))
            return session

        with self.cluster.isolated("n3"):
            sessions = self.each(add)
            client, file = self.clients[0], self.cluster.folder / "session"
            file.write_text(sessions[client].replace("+", "-").replace("/", "_").rstrip("=") + "\n")
            done = self.cluster.kv("--bucket", "set", "--level", "one", "del", at(client)["key"], "--session", file, at="n3", check=False)
            self.assertNotIn(done.returncode, (0, 2), done.stderr)

        @self.each
        def _(client):
            session = client.set_delete(**at(client), session=sessions[client])["session"]
            self.assertNotEqual(session, sessions[client])
            self.connect(client, "n2")
            self.assertEqual(client.set_members(**at(client), session=session)["members"], [])

    def test_a_cart_keeps_all_items_through_a_partition(self):
        # The nodes merge in the bucket "carts", the client in "siblings".
        def shop(client, node, *items):
            self.connect(client, node)
            for bucket in ("carts", "siblings"):
                for item in items:
                    client.modify(bucket=bucket, key=client.name, level="one", item=item, count=1)

        for client in self.clients:
            client.create_bucket(bucket="carts", policy="custom", merge=(SOURCE / "client/examples/cart.lua").read_text())
        self.each(lambda client: shop(client, "n1", "item2"))
        self.cluster.settle()
        left, right = {"item1": 1, "item2": 1}, {"item2": 1, "item3": 1}
        with self.cluster.isolated("n3"):

            @self.each
            def _(client):
                for node, item, cart in (("n1", "item1", left), ("n3", "item3", right)):
                    shop(client, node, item)
                    self.assertEqual(carts(client, bucket="carts", key=client.name, level="one" if node == "n3" else "quorum"), [cart])
                self.assertTrue(client.error_of("get", bucket="carts", key=client.name, level="quorum", **SHORT))

        @self.each
        def _(client):
            for node in self.cluster.ids:
                self.connect(client, node)
                self.assertEqual(carts(client, bucket="carts", key=client.name, level="one"), [left | right])
            at = {"bucket": "siblings", "key": client.name}
            self.assertCountEqual(carts(client, **at), [left, right])
            client.modify(**at, item="item4", count=1)
            self.assertEqual(carts(client, **at), [left | right | {"item4": 1}])

    def test_a_watch_of_one_node_gives_each_change_once_through_a_restart(self):
        writer = self.start(LANGUAGES[0])
        self.each(lambda client: client.watch(id="w", key="watched", cluster=False))

        def expect(*values):
            for value in values:
                for key in ("watched-not", "watched"):
                    writer.put(key=key, value=value, level="all")
            return self.each(lambda client: collect(client, [{"key": "watched", "values": [value]} for value in values]))

        def collect(client, expected):
            polls = []
            eventually(lambda: polls.append(client.watch_poll(id="w")) or expected[-1] in polls[-1]["events"], "the events")
            self.assertEqual([event for poll in polls for event in poll["events"]], expected)
            return polls[-1]["token"]

        expect("1", "2")
        with self.cluster.killed("n1"):
            self.each(lambda client: client.watch_poll(id="w"))
        tokens = expect("3", "4")
        writer.delete(key="watched", level="all")

        @self.each
        def _(client):
            resume = {"id": "w", "key": "watched", "cluster": False, "token": tokens[client]}
            self.connect(client, "n2")
            client.rejects("OUT_OF_RANGE", "watch", **resume)
            self.connect(client, "n2", "n1")
            client.watch(**resume)
            collect(client, [{"key": "watched", "values": []}])


class ClusterWatch(Scenario):
    NODES = 5  # none has all keys

    def test_it_covers_all_keys_and_survives_its_node(self):
        writer = self.start(LANGUAGES[0])
        self.connect(writer, "n5")
        expected, seen = {}, {client: {} for client in self.clients}

        def write(phase):
            for key in [f"w:{phase}:{number}" for number in range(30)] + ["w:same"]:
                eventually(lambda: not writer.error_of("put", key=key, value=phase, timeout_ms=2000), "a put")
                expected[key] = [phase]

        def catch_up(client):
            def poll():
                polled = client.watch_poll(id="w")
                seen[client] |= {event["key"]: event["values"] for event in polled["events"]}
                return seen[client] == expected and polled["token"]

            return eventually(poll, "the latest state of each key")

        self.each(lambda client: client.watch(id="w", prefix="w:"))
        write("calm")
        writer.put(key="other", value="v")
        writer.delete(key="w:calm:0")
        writer.put(key="w:calm:1", value="brief", ttl_ms=500)
        expected |= {"w:calm:0": [], "w:calm:1": []}
        self.each(catch_up)
        with self.cluster.killed("n1"):
            write("killed")
            tokens = self.each(catch_up)

        # Another language resumes at another node.
        self.each(lambda client: client.watch_close(id="w"))
        write("away")
        self.each(lambda client: self.connect(client, "n3", "n4"))
        self.each(lambda client: client.watch(id="w", prefix="w:", token=tokens[self.next_to(client)]))
        self.each(catch_up)
        with self.cluster.paused("n3"):
            write("paused")
            self.each(catch_up)

    def test_a_token_of_lost_writes_is_too_old(self):
        with Cluster(1) as lost:
            lost.kv("put", "gone", "v")
            self.each(lambda client: client.connect(endpoints=[lost.address("n1")]))
            self.each(lambda client: client.watch(id="w", key="gone"))
            tokens = self.each(lambda client: client.watch_poll(id="w")["token"])

        @self.each
        def _(client):
            self.connect(client, "n1")
            error = client.error_of("watch", id="w", key="gone", token=tokens[client])
            error = error or eventually(lambda: client.error_of("watch_poll", id="w"), "the watch to end")
            self.assertEqual(error["code"], "OUT_OF_RANGE")


def lock(key, **options):
    return {"id": "l", "bucket": "strict", "key": key, "ttl_ms": 600_000} | options


class Locks(Scenario):
    def holder(self, client, key):
        answer = client.lock_holder(bucket="strict", key=key)
        return answer["value"] if answer["held"] else None

    def test_each_language_excludes_and_sees_the_others(self):
        fences = []
        for leader in self.clients:
            fences.append(int(leader.lock(**lock("leader", value=leader.name))["fence"]))
            self.each(lambda client: client.rejects("ALREADY_EXISTS", "lock", **lock("leader", id="second")))
            self.each(lambda client: self.assertEqual(self.holder(client, "leader"), leader.name))
            leader.publish(id="l", value="two\nlines")
            self.each(lambda client: self.assertEqual(self.holder(client, "leader"), "two\nlines"))
            leader.unlock(id="l")
            self.each(lambda client: self.assertIsNone(self.holder(client, "leader")))
        self.assertEqual(fences, sorted(set(fences)))

    def test_fair_and_unfair_contenders_hold_it_one_at_a_time(self):
        self.clients += map(self.start, LANGUAGES)
        fences = []

        @self.each
        def _(client):
            for number in range(4):
                fences.append(int(client.lock(**lock("busy", wait_ms=90_000, fair=number % 2 == 0))["fence"]))
                at = {"bucket": "strict", "key": "guarded"}
                client.put(**at, value=str(int(client.counter(**at)["value"]) + 1))
                client.unlock(id="l")

        self.assertEqual(self.stored("strict", "guarded"), str(4 * len(self.clients)))
        self.assertEqual(fences, sorted(set(fences)))

    def test_fair_waiters_are_served_in_order_and_skip_a_dead_one(self):
        holder, dead = self.start(LANGUAGES[0]), self.start(LANGUAGES[-1])
        waiters = [dead, *self.clients, *map(self.start, LANGUAGES)]
        holder.lock(**lock("fair"))

        def take_turn(client):
            fence = client.lock(**lock("fair", fair=True, wait_ms=90_000))["fence"]
            client.unlock(id="l")
            return int(fence)

        turns = []
        for waiter in waiters:
            turns.append(background(take_turn, waiter))
            eventually(lambda: len(self.stored("strict", "fair#queue").split()) == len(turns), f"{waiter.name} to queue")
        dead.process.kill()
        holder.unlock(id="l")
        fences = [turn.result() for turn in turns[1:]]
        self.assertEqual(fences, sorted(fences))

    @in_each_language
    def test_a_free_lock_is_left_to_the_waiter_ahead(self, client):
        key, waiter = f"turn:{client.name}", "a" * 24
        client.put(bucket="strict", key=f"{key}#queue", value=f"{waiter}\n")
        client.put(bucket="strict", key=f"{key}#waiter:{waiter}", value="slow")
        client.rejects("ALREADY_EXISTS", "lock", **lock(key, fair=True, wait_ms=500))
        client.delete(bucket="strict", key=f"{key}#waiter:{waiter}")
        client.lock(**lock(key, fair=True))

    def test_a_minimum_hold_outlasts_the_release(self):
        for first in self.clients:
            key = f"cron:{first.name}"
            first.lock(**lock(key, min_hold_ms=3_600_000))
            first.unlock(id="l")
            self.each(lambda client: client.rejects("ALREADY_EXISTS", "lock", **lock(key)))
            self.each(lambda client: self.assertIsNone(self.holder(client, key)))

        @self.each
        def _(client):
            for _ in range(2):
                client.lock(**lock(f"brief:{client.name}", min_hold_ms=500, wait_ms=60_000))
                client.unlock(id="l")

    def test_renewals_fail_over(self):
        self.each(lambda client: client.lock(**lock(f"kept:{client.name}", ttl_ms=9000, value="kept")))
        first_ttl_ends = time.monotonic() + 9.5
        with self.cluster.killed("n1"):
            eventually(lambda: time.monotonic() > first_ttl_ends, "the first TTL to pass")
            self.each(lambda client: self.assertEqual(client.lock_state(id="l"), {"held": True, "lost": False}))
            self.each(lambda client: self.assertEqual(self.holder(client, f"kept:{client.name}"), "kept"))
            self.each(lambda client: client.unlock(id="l"))

    def lose_lock(self, client, key, fault, repair):
        rival = self.start(self.next_to(client).name)
        fence = client.lock(**lock(key, ttl_ms=3000, wait_ms=60_000))["fence"]
        fault()
        self.assertGreater(int(rival.lock(**lock(key, wait_ms=60_000, value="rival"))["fence"]), int(fence))
        repair()
        self.assertFalse(client.lock_state(id="l")["held"])
        eventually(lambda: client.lock_state(id="l")["lost"], "on_lost")
        client.rejects("ABORTED", "unlock", id="l")
        self.assertEqual(self.holder(rival, key), "rival")

    @in_each_language
    def test_a_paused_holder_knows_that_it_has_lost(self, client):
        send = client.process.send_signal
        self.lose_lock(client, f"paused:{client.name}", lambda: send(signal.SIGSTOP), lambda: send(signal.SIGCONT))

    @in_each_language
    def test_a_holder_that_is_cut_off_knows_that_it_has_lost(self, client):
        relay = self.relay("n1")
        self.connect(client, relay)
        self.lose_lock(client, f"cut:{client.name}", lambda: relay.admit_only(lambda _: False), lambda: relay.admit_only(lambda _: True))

    @in_each_language
    def test_a_lock_needs_a_strict_bucket(self, client):
        client.rejects("INVALID_ARGUMENT", "lock", **lock("weak", bucket="default"))
        self.assertEqual(self.stored("default", "weak"), "")
        client.rejects("NOT_FOUND", "lock", **lock("weak", bucket="missing"))


class Logins(Scenario):
    PASSWORD = "sesam: öffne dich"

    @classmethod
    def setUpClass(cls):
        folder = cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.cluster = cls.enterClassContext(secure_cluster(folder))
        (folder / "other").mkdir()
        run(SOURCE / "scripts/dunlin-certificates", "authority", cwd=folder / "other")
        (folder / "password").write_text(cls.PASSWORD)
        rights = ["--write", "default/shop:", "--new-password-file", folder / "password"]
        cls.cluster.kv("user", "add", "shop", *rights)
        for language in LANGUAGES:
            cls.cluster.kv("user", "add", f"slow-{language}", *rights, "--rate", 1)
        cls.cluster.kv("user", "add", "root", "--admin", "--no-password")
        cls.cluster.kv("login", "required", "--tls-ca", folder / "ca.crt", "--tls-certificate", folder / "root.crt", "--tls-key", folder / "root.key")

    def connect_securely(self, client, authority="ca.crt", **login):
        client.connect(endpoints=[self.cluster.address("n1")], authority_file=f"{self.folder}/{authority}", **login)

    @in_each_language
    def test_tls_with_a_password_or_a_certificate(self, client):
        self.connect_securely(client, user="shop", password=self.PASSWORD)
        client.watch(id="w", prefix="shop:", cluster=False)
        client.put(key="shop:1", value="v")
        self.assertTrue(client.scan(prefix="shop:")["entries"])
        client.rejects("PERMISSION_DENIED", "put", key="secret", value="v")
        client.rejects("PERMISSION_DENIED", "watch", id="denied", prefix="secret")
        self.connect_securely(client, certificate_file=f"{self.folder}/root.crt", key_file=f"{self.folder}/root.key")
        client.put(key="secret", value="v")
        self.connect_securely(client)
        client.rejects("UNAUTHENTICATED", "get", key="secret")
        self.connect_securely(client, "other/ca.crt", user="shop", password=self.PASSWORD)
        client.rejects("UNAVAILABLE", "put", key="shop:1", value="v", timeout_ms=1000)

    def counting_relay(self, client, **login):
        relay = self.relay("n1")
        relay.marker = b"shop:counted"
        self.connect(client, relay, **login)
        return relay

    @in_each_language
    def test_wrong_passwords_are_not_retried(self, client):
        relay = self.counting_relay(client, user="shop", password="wrong")
        client.rejects("UNAUTHENTICATED", "get", key="shop:counted")
        self.assertLessEqual(relay.marked, 3)  # a busy node may let an attempt time out

    @in_each_language
    def test_a_rate_limit_is_waited_for(self, client):
        relay = self.counting_relay(client, user=f"slow-{client.name}", password=self.PASSWORD)

        def is_limited():
            error = client.error_of("put", key="shop:hasty", value="v", timeout_ms=300)
            return error and error["code"] == "RESOURCE_EXHAUSTED" and error["retry_after_ms"] > 0 and not error["unknown"]

        client.get(key="shop:hasty")
        eventually(is_limited, "a rejection that names the time to wait")
        for _ in range(3):
            client.put(key="shop:counted", value="v")
        self.assertIn(relay.marked, range(3, 10))  # backoff alone would send about 20
        self.assertEqual(b"shop:counted" in relay.streamed, client.name in STREAMS_LONE_CALLS)

    def test_a_revoked_right_applies_to_an_open_stream(self) -> None:
        as_root = ["--tls-ca", self.folder / "ca.crt", "--tls-certificate", self.folder / "root.crt", "--tls-key", self.folder / "root.key"]
        self.cluster.kv("user", "add", "guest", "--write", "default", "--new-password-file", self.folder / "password", *as_root)
        relays = self.each(lambda client: self.counting_relay(client, user="guest", password=self.PASSWORD))
        self.each(lambda client: self.await_stream(client, relays[client]))
        self.each(lambda client: client.all_succeed("put", own_keys("granted", client), value="v"))
        self.cluster.kv("user", "set", "guest", "--write", "default/shop:", *as_root)

        def is_rejected_on_stream(client: Driver) -> bool:
            errors = client.errors_of("put", [{"key": "revoked"}, {"key": "shop:kept"}] * 16, value="v")
            self.assertEqual([error and error["code"] for error in errors], ["PERMISSION_DENIED", None] * 16)
            return b"revoked" in relays[client].streamed

        self.each(lambda client: eventually(lambda: is_rejected_on_stream(client), "a rejection on the stream"))


if __name__ == "__main__":
    base_python()
    unittest.main(verbosity=2)
