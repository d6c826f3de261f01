#!/usr/bin/python3
"""The HTTP API from curl. Usage: KV_BIN_DIR=build/bin curl_test.py [TEST...]

A run of all tests also fails if the OpenAPI file names a status, parameter, header or field that has not occurred.
"""

import base64
import os
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock
from urllib.parse import quote

import contract
from http_nodes import PATIENCE, SOURCE, HttpNodes, eventually
from manuals.pages_test import PRELUDE, with_check

BYTES = bytes(range(256))
BINARY = {"base64": base64.b64encode(BYTES).decode()}
MOST = str(2**63 - 1)
DAY_MS = 86_400_000
BODIES = {
    "createBucket": {"policy": "lww"},
    "setBucketTtl": {"ttl_ms": 1000},
    "putKey": "v",
    "addToCounter": {"add": 1},
    "changeSet": {"add": ["a"]},
    "changeMap": {"changes": [{"path": ["a"], "put": "v"}]},
}


def requests_with(status, bucket="default"):
    """A well-formed request for each operation that names this status."""
    for (method, path), operation in contract.OPERATIONS.items():
        if str(status) in operation["responses"]:
            yield method, path.format(bucket=bucket, key="any"), BODIES.get(operation["operationId"])


class Data(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(HttpNodes(3, 'bucket_replicas = [2]\n[server]\nhttp_hosts = ["kv.test"]'))
        cls.ask = cls.nodes.ask
        for policy in ("siblings", "fww", "counter", "set", "map", "strict"):
            cls.ask("PUT", policy, {"policy": policy})

    def pages(self, target, field):
        page = self.ask("GET", target).json
        yield page[field]
        while "cursor" in page:
            page = self.ask("GET", f"{target}&cursor={page['cursor']}", at="n2").json
            yield page[field]

    def expiry(self, target: str) -> int:
        return int(self.ask("GET", target).headers.get("Dunlin-Expires-Ms", 0))

    def test_the_file_has_the_routes_and_parameters_of_the_server(self):
        names = lambda operation, place: {each["name"].lower() for each in operation["parameters"] if each["in"] == place}
        served = {(each["method"], each["path"]): (set(each["query"]), set(each["headers"])) for each in self.ask("GET", "/v1").json["routes"]}
        self.assertEqual(served, {route: (names(each, "query"), names(each, "header")) for route, each in contract.OPERATIONS.items()})
        self.assertEqual(self.ask("GET", "/v1/openapi.yaml").body, contract.FILE.read_bytes())

    def test_each_operation_checks_its_parameters_as_the_file_says(self):
        for (method, path), operation in contract.OPERATIONS.items():
            bad = [("levle", "one")]
            for each in operation["parameters"]:
                shape = each["schema"]
                bad += [(each["name"], "x")] if "enum" in shape or shape["type"] == "boolean" else []
                bad += [(each["name"], shape[bound] + step) for bound, step in (("minimum", -1), ("maximum", 1)) if bound in shape]
            for name, value in bad:
                answer = self.ask(method, f"{path.format(bucket='none', key='k')}?{name}={value}", BODIES.get(operation["operationId"]), status=400)
                self.assertIn(name, answer.json["message"])

    def test_what_is_missing_is_named(self):
        for request in requests_with(404, "none"):
            self.assertEqual(self.ask(*request, status=404).json["code"], "bucket_not_found")
        self.assertEqual(self.ask("GET", "default/keys/none", status=404).json["code"], "key_not_found")
        for target in ("/", "fww/", "fww/keys/", "fww/keys/..", "/v1/buckets//keys/k"):
            self.assertEqual(self.ask("DELETE", target, status=404).json["code"], "route_not_found")
        self.assertEqual(self.ask("POST", "default/keys/k", "v", status=405).headers["Allow"], "GET, HEAD, PUT, DELETE")

    def test_keys_and_values_are_any_bytes(self):
        for key, value in ((b"a/b//c+d e?", b""), (BYTES, BYTES), (b"\xff" * 4096, os.urandom(4 << 20))):
            self.ask("PUT", f"default/keys/{quote(key, safe='/+')}", value)
            target = f"default/keys/{base64.urlsafe_b64encode(key).decode()}?key_encoding=base64"
            self.assertEqual(self.ask("GET", target, at="n2").body, value)
            if key == BYTES:
                (entry,) = self.ask("GET", "default/keys?prefix=%00").json["entries"]
                self.assertEqual((entry["key"], entry["values"]), (BINARY, [{"value": BINARY}]))
            self.ask("DELETE", target, at="n3")
            self.ask("GET", target, status=404)

    def test_other_protocols_see_the_same_data(self):
        self.ask("PUT", "default/keys/x%2Fy", "from curl", {"Transfer-Encoding": "chunked"})
        self.assertEqual(self.nodes.kv("get", "x/y").stdout.strip(), "from curl")
        self.ask("PUT", "redis0", {"policy": "redis"})
        self.ask("PUT", "redis0/keys/k?level=all", "v")
        self.assertEqual(self.nodes.redis("n1").get("k"), "v")
        self.assertEqual(self.ask("GET", "redis0/keys/k").body, b"v")
        self.nodes.redis("n1").hset("hash", "f", "v")
        self.ask("GET", "redis0/keys/hash?level=all", status=409)
        self.ask("DELETE", "redis0/keys/k", headers={"Idempotency-Key": "1"}, status=409)

    def test_levels_and_metrics(self):
        name = 'request_duration_seconds_count{operation="delete",level="all"}'
        for count in (1, 2):
            self.assertEqual(self.ask("DELETE", "default/keys/k?level=all&durability=disk").json["acks"], 3)
            self.assertEqual(self.nodes.metric(name), count)

    def test_conditions(self):
        for bucket in ("default", "siblings", "strict"):
            key = f"{bucket}/keys/conditions"
            self.ask("PUT", key, "a", {"If-Match": "*"}, status=412)
            put = self.ask("PUT", key, "a", {"If-None-Match": "*"}).headers["ETag"]
            self.assertEqual(self.ask("PUT", key, "b", {"If-None-Match": "*"}, status=412).json["outcome"], "not_applied")
            read = self.ask("GET", key).headers["ETag"]
            for known in (put, read, f'"other", W/{read}', "*"):
                self.ask("GET", key, headers={"If-None-Match": known}, at="n3", status=304)
            self.ask("PUT", key, "a", {"If-Match": read}, at="n2")
            latest = self.ask("GET", key, headers={"If-None-Match": read}).headers["ETag"]
            self.ask("DELETE", key, headers={"If-Match": read}, status=412)
            self.ask("PUT", key, "b", {"If-Match": "AAAA"}, status=400)
            latest = self.ask("PUT", key, "b", {"If-Match": "*"}).headers["ETag"]
            for _ in range(2):
                self.ask("DELETE", key, headers={"If-Match": latest, "Idempotency-Key": "d"})
            self.ask("PUT", key, "b", {"If-Match": latest}, status=412)
            self.ask("GET", key, headers={"If-None-Match": latest}, status=404)
        for status in (200, 409):
            self.ask("PUT", "fww/keys/seat", str(status), status=status)

    def test_if_match_star_holds_while_others_write(self):
        def put(key, number):
            return self.ask("PUT", key, "new", {"If-Match": "*"}, at=self.nodes.ids[number % 3], status=None).status

        for key in ("default/keys/busy?durability=disk", "strict/keys/busy"):
            self.ask("PUT", key, "old")
            with ThreadPoolExecutor(8) as threads:
                self.assertEqual(set(threads.map(put, [key] * 24, range(24))) - {503}, {200})
            self.assertEqual(self.ask("GET", key.partition("?")[0]).body, b"new")

    def test_answers_have_a_date(self):
        self.assertRegex(self.ask("GET", "/v1").headers["Date"], r"^\w{3}, \d\d \w{3} \d{4} [\d:]{8} GMT$")

    def test_siblings(self):
        key = "siblings/keys/cart"
        token = self.ask("PUT", key, "milk").json["token"]
        self.ask("PUT", key, BYTES, at="n2")
        self.ask("PUT", key, "tea", {"Dunlin-Token": token})
        both = self.ask("GET", key, status=300)
        self.assertCountEqual(both.json["values"], [{"value": "tea"}, {"value": BINARY}])
        self.ask("PUT", key, "merged", {"If-Match": both.headers["ETag"]})
        self.assertEqual(self.ask("GET", key).body, b"merged")

    def test_expiry(self):
        end = int(time.time() + 86400) * 1000
        self.ask("PUT", f"default/keys/ttl?expires_ms={end}", "v")
        self.assertEqual(self.ask("GET", "default/keys/ttl").headers["Dunlin-Expires-Ms"], str(end))
        self.assertEqual(self.ask("GET", "default/keys?prefix=ttl").json["entries"][0]["values"], [{"value": "v", "expires_ms": end}])
        for key in ("default/keys/ttl", "strict/keys/ttl"):
            etag = self.ask("PUT", f"{key}?ttl_ms=1", "v").headers["ETag"]
            eventually(lambda: self.ask("GET", key, status=None).status == 404, "the expiry")
            self.ask("PUT", key, "v", {"If-Match": etag}, status=412)
        self.ask("POST", "set/sets/ttl?expires_ms=1", {"add": ["a"]}, status=409)

    def test_a_touch_renews_a_value_and_creates_none(self) -> None:
        end = int(time.time() * 1000) + 2 * DAY_MS
        for bucket, if_match in (("default", 200), ("strict", 412)):
            key, ttl = f"{bucket}/keys/touched", f"{bucket}/ttls/touched"
            etag = self.ask("PUT", f"{key}?ttl_ms={DAY_MS}", "v").headers["ETag"]
            touched = self.ask("PUT", f"{ttl}?expires_ms={end}", None, {"Dunlin-Session": "new", "Idempotency-Key": "t"}, at="n2")
            self.assertNotIn("ETag", touched.headers)
            self.ask("PUT", f"{ttl}?expires_ms=1", status=409)
            self.ask("PUT", f"{ttl}?ttl_ms=1", {"ttl_ms": DAY_MS}, status=400)
            self.ask("PUT", ttl, status=400)
            read = self.ask("GET", key, None, {"If-None-Match": etag, "Dunlin-Session": touched.headers["Dunlin-Session"]})
            self.assertEqual((read.body, read.headers["Dunlin-Expires-Ms"]), (b"v", str(end)))
            self.ask("GET", key, headers={"If-None-Match": read.headers["ETag"]}, status=304)
            self.ask("PUT", key, "w", {"If-Match": etag}, status=if_match)
            self.ask("DELETE", key)
            self.assertEqual(self.ask("PUT", f"{ttl}?ttl_ms={DAY_MS}", status=404).json["code"], "key_not_found")
            self.ask("GET", key, status=404)
        for bucket in ("siblings", "counter", "set"):
            self.assertIn("lww and strict", self.ask("PUT", f"{bucket}/ttls/k?ttl_ms=1", status=400).json["message"])

    def test_a_delete_can_tell_whether_there_was_a_value(self) -> None:
        for bucket in ("default", "siblings", "strict"):
            key = f"{bucket}/keys/once"
            etag = self.ask("PUT", key, "v").headers["ETag"]
            for header in ("If-Match", "Dunlin-Token"):
                self.ask("DELETE", f"{key}?if_exists=true", headers={header: etag}, status=400)
            for node in ("n1", "n2"):
                self.ask("DELETE", f"{key}?if_exists=true", headers={"Idempotency-Key": "d"}, at=node)
            self.assertEqual(self.ask("DELETE", f"{key}?if_exists=true", status=404).json["code"], "key_not_found")
            self.ask("DELETE", f"{key}?if_exists=false")

    def test_a_counter_keeps_the_window_of_its_first_write(self) -> None:
        self.ask("PUT", "windows", {"policy": "counter", "ttl_ms": DAY_MS})
        key, end = "windows/counters/ada", int(time.time() * 1000) + DAY_MS // 2
        self.ask("POST", f"{key}?expires_ms={end}", {"add": 1})
        self.ask("POST", key, {"add": 1}, at="n2")
        self.assertEqual((self.ask("GET", key).json, self.expiry(key)), ({"value": "2"}, end))
        self.ask("POST", "windows/counters/brief?ttl_ms=1", {"add": 1})
        eventually(lambda: self.ask("GET", "windows/counters/brief").json == {"value": "0"}, "the end of the window")
        self.ask("PATCH", "windows", {"ttl_ms": 0}, status=400)

    def test_counters_count_a_retry_once_and_keep_64_bits(self):
        for bucket in ("counter", "strict"):
            key = f"{bucket}/counters/n"
            self.assertEqual(self.ask("GET", key).json, {"value": "0"})
            for node in self.nodes.ids:
                added = self.ask("POST", f"{key}?level=all&first_attempt={node == 'n1'}", {"add": MOST}, {"Idempotency-Key": "once"}, at=node).json
            self.ask("POST", key, {"add": 1}, status=409)
            self.assertEqual(self.ask("GET", key).json, {"value": MOST})
        self.assertEqual(added["value"], MOST)
        self.assertEqual(self.ask("GET", "strict/keys/n").headers["Dunlin-Fence"], added["fence"])
        self.assertGreater(int(self.ask("PUT", "strict/keys/n", "text").json["fence"]), int(added["fence"]))
        self.ask("GET", key, status=409)
        self.ask("DELETE", "counter/keys/n")
        self.assertEqual(self.ask("GET", "counter/counters/n").json, {"value": "0"})

    def test_scans_have_pages(self):
        keys = [f"page {number:02}" for number in range(20)]
        for key in keys:
            self.ask("PUT", f"default/keys/{quote(key)}", key)
        self.ask("DELETE", f"default/keys/{quote(keys.pop(3))}")
        scan = lambda query: [[each["key"] for each in page] for page in self.pages(f"default/keys?{query}", "entries") if page]
        self.assertEqual(scan("prefix=page+&limit=8"), [keys[:8], keys[8:16], keys[16:]])
        self.assertEqual(scan("start=page+05&end=page+07&limit=1"), [["page 05"], ["page 06"]])
        self.assertEqual(sum(scan("prefix=page+&limit=8&reverse=true"), []), keys[::-1])
        self.assertEqual(scan("start=page+05&end=page+07&limit=1&reverse=true"), [["page 06"], ["page 05"]])
        cursor = self.ask("GET", "default/keys?prefix=page&limit=1").json["cursor"]
        for other in ("default/keys?prefix=q", "default/keys?prefix=a", "fww/keys?prefix=page"):
            self.ask("GET", f"{other}&cursor={cursor}", status=400)

    def test_only_a_scan_within_a_key_group_takes_a_session(self) -> None:
        self.assertEqual(self.ask("PUT", "grouped", {"policy": "lww", "separator": "/"}).json["separator"], "/")
        session = {"Dunlin-Session": "new"}
        self.assertNotEqual(self.ask("GET", "grouped/keys?prefix=ada/", None, session).headers["Dunlin-Session"], "new")
        for key in ("ada/1", "ada/2", "adam/1", "ada/3"):
            session["Dunlin-Session"] = self.ask("PUT", f"grouped/keys/{key}?level=one", "v", session).headers["Dunlin-Session"]
        page = self.ask("GET", "grouped/keys?prefix=ada/&reverse=true&limit=2&level=one", None, session, at="n3").json
        self.assertEqual([each["key"] for each in page["entries"]], ["ada/3", "ada/2"])
        for target in ("grouped/keys?prefix=ada", "default/keys?prefix=ada/"):
            self.assertIn("key group", self.ask("GET", target, None, session, status=400).json["message"])

    def test_a_session_deletes_a_large_set_in_few_steps(self):
        for first in (0, 750):
            self.ask("POST", "set/sets/large?level=all", {"add": [str(first + number) for number in range(750)]})
        self.assertEqual(self.ask("DELETE", "set/sets/none").json["removed"], 0)
        steps = 'requests_total{operation="delete",code="OK"}'
        before = self.nodes.metric(steps)
        deleted = self.ask("DELETE", "set/sets/large?level=one", None, {"Dunlin-Session": "new"})
        self.assertEqual(deleted.json["removed"], 1500)
        self.assertLess(self.nodes.metric(steps) - before, 100)
        session = {"Dunlin-Session": deleted.headers["Dunlin-Session"]}
        added = self.ask("POST", "set/sets/large?level=one", {"add": ["+a", "+b"]}, session)
        session = {"Dunlin-Session": added.headers["Dunlin-Session"]}
        self.assertEqual(self.ask("GET", "set/sets/large?level=one", None, session, at="n2").json["elements"], ["+a", "+b"])

    def test_sets(self):
        elements = [f"e{number:03}" for number in range(250)]
        self.ask("POST", "set/sets/s", {"add": elements})
        self.ask("POST", "set/sets/s", {"add": [BINARY], "remove": [elements.pop()]})
        self.assertEqual(sum(self.pages("set/sets/s?limit=90", "elements"), []), [BINARY, *elements])
        self.assertEqual([each["element"] for each in sum(self.pages("set/keys?prefix=s", "entries"), [])], [BINARY, *elements])
        for element, found in (("e001", ["e001"]), (quote(BYTES), [BINARY]), ("e249", []), ("e", [])):
            self.assertEqual(self.ask("GET", f"set/sets/s?element={element}").json, {"elements": found})
        self.assertEqual(self.ask("GET", "set/sizes/s").json, {"size": 250})
        self.assertEqual(self.ask("DELETE", "set/sets/s").json["removed"], 250)
        self.assertEqual(self.ask("GET", "set/sizes/s").json, {"size": 0})
        self.assertEqual(sum(self.pages("set/sets/s?limit=1000", "elements"), []), [])

    def test_maps(self):
        change = lambda *changes, **options: self.ask("POST", "map/maps/m?level=all", {"changes": changes}, **options)
        fields = lambda query="": sum(self.pages(f"map/maps/m?limit=2{query}", "fields"), [])
        a, b, c, d = ({"path": path} for path in (["a", "x"], ["b"], ["c"], ["d"]))
        for _ in range(2):
            change(a | {"put": "é"}, b | {"add": 2}, c | {"flag": True}, d | {"add_element": "e"}, headers={"Idempotency-Key": "m"})
        expected = [a | {"type": "register", "value": "é"}, b | {"type": "counter", "value": "2"}, c | {"type": "flag", "value": "true"}]
        self.assertEqual(fields(), [*expected, d | {"type": "set", "element": "e"}])
        self.assertEqual(fields("&path=a&path=x"), expected[:1])
        self.assertEqual([self.ask("GET", f"map/sizes/m{query}").json["size"] for query in ("", "?path=a")], [4, 1])
        self.assertEqual(self.ask("GET", "map/keys?prefix=m").json["entries"][0]["path"], a["path"])
        self.assertEqual(change(b | {"add": MOST}, status=409).json["outcome"], "not_applied")
        self.assertEqual(change(b | {"add": MOST}, d | {"add_element": "e"}, status=409).json["outcome"], "unknown")
        change(b | {"remove": "counter"}, d | {"remove_element": "e"})
        self.ask("DELETE", "map/maps/m?path=a")
        self.assertEqual(fields(), expected[2:])

    def test_damaged_cursors_are_harmless(self):
        self.ask("POST", "map/maps/cut", {"changes": [{"path": ["p"], "add_element": each} for each in "abc"]})
        for target in ("map/keys?limit=1", "map/maps/cut?limit=1"):
            cursor = self.ask("GET", target).json["cursor"]
            for size in range(len(cursor)):
                self.assertIn(self.ask("GET", f"{target}&cursor={cursor[:size]}", status=None).status, (200, 400))

    def test_buckets(self):
        definition = {"policy": "custom", "replicas": 2, "merge": "function merge(a, b) if a > b then return a end return b end"}
        for _ in range(2):
            made = self.ask("PUT", "greatest", definition | {"samples": ["a", "b"]}).json
        self.assertEqual(made, definition | {"name": "greatest"})
        self.assertEqual(self.ask("GET", "greatest", at="n2").json, made)
        self.assertIn(made, self.ask("GET", "/v1/buckets").json["buckets"])
        self.ask("PUT", "greatest", {"policy": "lww"}, status=409)
        for value in "ba":
            self.ask("PUT", "greatest/keys/k", value)
        self.ask("DELETE", "greatest", status=409)
        self.assertEqual(self.ask("GET", "greatest/keys/k").body, b"b")
        self.ask("DELETE", "greatest/keys/k")
        self.ask("DELETE", "greatest")
        self.ask("GET", "greatest", status=404)
        definition = {"policy": "map", "ttl_ms": 5000, "lasting_counters": True}
        self.assertEqual(self.ask("PUT", "lasting", definition).json, definition | {"name": "lasting"})
        for layout in ("sharded", "slots"):
            definition = {"policy": "redis", layout: True}
            self.assertEqual(self.ask("PUT", layout, definition).json, definition | {"name": layout})

    def test_a_new_ttl_of_a_bucket_applies_to_later_writes(self) -> None:
        self.ask("PUT", "changing", {"policy": "lww"})
        self.ask("PUT", "changing/keys/before", "v")
        self.assertEqual(self.ask("PATCH", "changing", {"ttl_ms": DAY_MS}).json["ttl_ms"], DAY_MS)
        for body in ({}, {"ttl_ms": -1}, {"ttl_ms": None}, {"ttl_ms": 0, "policy": "fww"}):
            self.ask("PATCH", "changing", body, status=400)
        self.ask("PUT", "changing/keys/between", "v", at="n2")
        self.assertNotIn("ttl_ms", self.ask("PATCH", "changing", {"ttl_ms": 0}).json)
        self.ask("PUT", "changing/keys/after", "v", at="n3")
        self.assertEqual([self.expiry(f"changing/keys/{key}") > 0 for key in ("before", "between", "after")], [False, True, False])

    def test_a_bucket_is_deleted_with_its_keys_only_on_request(self) -> None:
        self.ask("PUT", "doomed", {"policy": "lww"})
        self.ask("PUT", "doomed/keys/old", "v")
        self.ask("DELETE", "doomed?delete_keys=false", status=409)
        for query in ("deletion=1", *(f"delete_keys=true&deletion={each}" for each in ("", "0", "x"))):
            self.ask("DELETE", f"doomed?{query}", status=400)
        deleted = self.ask("DELETE", "doomed?delete_keys=true").json
        self.assertEqual((deleted["name_is_free"], deleted["in_progress"], deleted["keys_deleted"]), (True, False, 1))
        self.ask("PUT", "doomed", {"policy": "lww"}, at="n2")
        self.ask("PUT", "doomed/keys/new", "v")
        self.ask("DELETE", f"doomed?delete_keys=true&deletion={deleted['deletion']}")
        self.assertEqual([each["key"] for each in self.ask("GET", "doomed/keys?level=all").json["entries"]], ["new"])

    def test_bad_input_changes_nothing(self):
        self.ask("PUT", "expiring", {"policy": "map", "ttl_ms": 10**7})
        good, as_json = {"path": ["good"], "put": "v"}, {"Content-Type": "application/json"}
        changes = (good, 1, {"path": []}, {"path": [], "put": ""}, {"path": ["a"], "put": 1}, {"path": ["a"], "remove": "set"}, good | {"add": 1})
        conditions = ({"If-Match": "a, b"}, {"If-Match": '""'}, {"Dunlin-Token": "AAAA"}, {"If-None-Match": '"a"'}, {"Dunlin-Session": "?"})
        for request in (
            *(("PUT", "default/keys/bad", "v", headers) for headers in (*conditions, {"Content-Encoding": "gzip"}, {"Idempotency-Key": "i" * 65})),
            *(("PUT", target, "v") for target in ("default/keys/bad%f", "default/keys/bad" + "k" * 4094, "%ff/keys/bad", "set/keys/bad")),
            *(("POST", "counter/counters/bad", {"add": add}) for add in (1.5, 2**63, "x", None, [1])),
            *(("POST", "counter/counters/bad", text, as_json) for text in ("", "{", "[]", "[" * 10**6, b'{"add": "\xff"}', '{"add": 1e999}')),
            *(("POST", "set/sets/bad", {"add": add}) for add in ([], "a", ["a", ""], ["a", {"base64": "?"}], list(map(str, range(1001))))),
            *(("POST", "map/maps/bad", {"changes": [good, change]}) for change in changes),
            *(("POST", target, {"changes": [good, {"path": ["n"], "add": 1}]}) for target in ("expiring/maps/bad", "map/maps/bad?ttl_ms=99999")),
            *(("PUT", "bad", body) for body in ({}, {"policy": "x"}, {"policy": "lww", "ttl": 1}, {"policy": "lww", "ttl_ms": -1})),
            ("POST", "counter/counters/bad", {"add": 1}, {"If-Match": "AAAA"}),
            ("POST", "counter/counters/bad?ttl_ms=99999", {"add": 1}),
            *(("PUT", "bad", {"policy": "lww", "separator": separator}) for separator in (1, "\0", "/" * 9)),
            *(("GET", target) for target in ("set/sets/bad?element=", "set/sets/bad?element=a&limit=1", "default/sizes/bad")),
            ("POST", "map/sets/bad", {"add": ["a"]}),
            ("DELETE", "set/sets/bad", {"remove": ["a"]}),
        ):
            self.assertEqual(self.ask(*request, status=400).json["outcome"], "not_applied")
        for size, headers in (((4 << 20) + 1, {}), (7 << 20, {}), (7 << 20, {"Transfer-Encoding": "chunked"})):
            self.ask("PUT", "default/keys/bad", bytes(size), headers, status=413)
        for bucket in ("default", "counter", "set", "map", "expiring"):
            self.assertEqual(self.ask("GET", f"{bucket}/keys?prefix=bad&level=all").json, {"entries": []})

    def test_foreign_pages_are_kept_out(self):
        for request in requests_with(403):
            self.ask(*request, {"Origin": "https://other.test"}, status=403)
        for request in requests_with(415):
            for kind in ("text/plain; application/json", "application/x-www-form-urlencoded", ""):
                self.ask(*request, {"Content-Type": kind}, status=415)
        own = self.nodes.url()
        for headers in (
            *({"Origin": origin} for origin in ("null", "http://127.0.0.1", own + "0", own + ".other.test")),
            *({"Sec-Fetch-Site": site} for site in ("cross-site", "same-site")),
            {"Referer": "http://other.test/"},
            {"Host": "rebound.test"},
            {"Host": "rebound.test", "Origin": "http://rebound.test"},
        ):
            for method in ("GET", "PUT", "OPTIONS"):
                self.assertNotIn("Access-Control", str(self.ask(method, "default/keys/any", None, headers, status=403).headers))
        self.ask("GET", "default/keys/any", status=404)
        self.ask("PUT", "default/keys/a.html", "<script></script>", {"Content-Type": "text/html", "Origin": own})
        headers = self.ask("GET", "default/keys/a.html", headers={"Host": "kv.test", "Sec-Fetch-Site": "none"}).headers
        self.assertEqual([headers["Content-Type"], headers["X-Content-Type-Options"]], ["application/octet-stream", "nosniff"])

    def test_the_commands_of_the_manual(self):
        page = (SOURCE / "docs/http.md").read_text().replace("http://127.0.0.1:7501", self.nodes.url())
        typed = [f"place=http.md:{number}; {with_check(line)}" for number, line in enumerate(page.splitlines(), 1) if line.startswith("    ")]
        patient = f'curl() {{ command curl -q -sS --noproxy "*" --url-query timeout_ms={PATIENCE}000 "$@"; }}'
        subprocess.run(["bash", "-c", "\n".join([PRELUDE, patient, *typed])], check=True, stdout=subprocess.DEVNULL)


class Faults(unittest.TestCase):
    def test_a_failed_write_says_whether_it_was_applied(self):
        with HttpNodes(2) as nodes:

            def time_out():
                nodes.await_views()
                nodes.processes["n2"].send_signal(signal.SIGSTOP)
                answer = nodes.ask("PUT", "default/keys/k?level=all&timeout_ms=200", "v", status=None)
                nodes.processes["n2"].send_signal(signal.SIGCONT)
                return answer.status == 504 and "token" in answer.json and answer

            self.assertEqual(eventually(time_out, "a write before the pause is noticed").json["outcome"], "unknown")
            nodes.kill("n2")
            failed = nodes.ask("PUT", "default/keys/k?level=all", "other", status=503)
            self.assertEqual((failed.json["outcome"], failed.headers["Retry-After"]), ("not_applied", "1"))
            self.assertEqual(nodes.ask("GET", "default/keys/k?level=one").body, b"v")

    def test_sets_and_maps_reject_the_session_of_another_cluster(self):
        with HttpNodes(1) as first, HttpNodes(1) as second:
            for policy, change in (("set", {"add": ["a"]}), ("map", {"changes": [{"path": ["a"], "put": "b"}]})):
                for nodes in (first, second):
                    nodes.ask("PUT", f"{policy}?timeout_ms=30000", {"policy": policy})
                target = f"{policy}/{policy}s/k?timeout_ms=30000"
                session = first.ask("POST", target, change, {"Dunlin-Session": "new"}).headers["Dunlin-Session"]
                for method in ("GET", "DELETE"):
                    second.ask(method, target, None, {"Dunlin-Session": session}, status=409)
                second.ask("GET", f"{policy}/sizes/k", None, {"Dunlin-Session": session}, status=409)

    def test_a_deletion_of_a_bucket_waits_for_an_absent_node(self) -> None:
        with HttpNodes(3) as nodes:
            nodes.ask("PUT", "doomed", {"policy": "lww"})
            nodes.ask("PUT", "doomed/keys/k?level=all", "v")
            nodes.kill("n3")
            deleted = nodes.ask("DELETE", "doomed?delete_keys=true").json
            self.assertEqual((deleted["name_is_free"], deleted["in_progress"]), (False, False))
            self.assertIn("every node", deleted["waiting"])
            self.assertEqual(nodes.ask("GET", "doomed/keys/k", status=404).json["code"], "bucket_not_found")
            self.assertEqual(nodes.ask("GET", "/v1/buckets").json["deleting"], ["doomed"])
            nodes.start("n3")
            eventually(lambda: "deleting" not in nodes.ask("GET", "/v1/buckets").json, "the end of the deletion")

    def test_what_needs_the_latest_disk_format_says_so(self) -> None:
        # A new cluster votes on its format only once all nodes run.
        nodes = HttpNodes(2)
        self.addCleanup(nodes.__exit__)
        nodes.start("n1")
        for request in (
            ("GET", "default/keys?reverse=true"),
            ("PUT", "default/ttls/k?ttl_ms=1"),
            ("DELETE", "default/keys/k?if_exists=true"),
            ("PATCH", "any", {"ttl_ms": 1}),
            ("DELETE", "any?delete_keys=true"),
        ):
            self.assertIn("disk format 4", nodes.ask(*request, status=409).json["message"])

    def test_a_session_never_reads_what_is_older_than_its_write(self):
        with HttpNodes(2) as nodes:
            key = "default/keys/k?level=one"
            nodes.ask("PUT", "default/keys/k?level=all&durability=disk", "old")
            nodes.kv("bucket", "create", "roles", "--policy", "set")
            roles = "roles/sets/ada?level=one"
            nodes.ask("POST", "roles/sets/ada?level=all&durability=disk", {"add": ["reader"]})
            nodes.kv("converged", "--wait")
            nodes.kill("n2")
            session = {"Dunlin-Session": nodes.ask("PUT", key, "new", {"Dunlin-Session": "new"}).headers["Dunlin-Session"]}
            session = {"Dunlin-Session": nodes.ask("POST", roles, {"add": ["admin"]}, session).headers["Dunlin-Session"]}
            nodes.stop("n1")
            nodes.start("n2")
            self.assertEqual(nodes.ask("GET", key, at="n2").body, b"old")
            stale = nodes.ask("GET", key + "&timeout_ms=300", None, session, at="n2", status=None)
            self.assertIn(stale.status, (503, 504))
            self.assertEqual(stale.headers["Dunlin-Session"], session["Dunlin-Session"])
            for method in ("GET", "DELETE"):
                self.assertIn(nodes.ask(method, roles + "&timeout_ms=300", None, session, at="n2", status=None).status, (503, 504))
            nodes.start("n1")
            nodes.kv("converged", "--wait")
            self.assertEqual(nodes.ask("GET", key, None, session, at="n2").body, b"new")
            deleted = nodes.ask("DELETE", roles, None, session, at="n2")
            self.assertEqual(deleted.json["removed"], 2)
            self.assertNotEqual(deleted.headers["Dunlin-Session"], session["Dunlin-Session"])
            self.assertEqual(nodes.ask("GET", roles, None, {"Dunlin-Session": deleted.headers["Dunlin-Session"]}).json["elements"], [])


class Watches(unittest.TestCase):
    def follow(self, events, state, expected):
        """Returns the last id."""
        for event in events:
            self.assertEqual(event["event"], "change", event)
            state[event["data"]["key"]] = [each["value"] for each in event["data"]["values"]]
            if state == expected and "id" in event:
                return event["id"]
        self.fail(state)

    def test_it_covers_the_cluster_and_resumes_at_another_node(self):
        with HttpNodes(4) as nodes:
            state, expected = {}, {f"w{number}": ["a\n\nid: b"] for number in range(30)}
            with nodes.watch("default/watch?prefix=w") as (_, events):
                for key in ("other", *expected):
                    nodes.ask("PUT", f"default/keys/{key}", expected["w0"][0], at="n2")
                last = self.follow(events, state, expected)
                nodes.stop("n1")
                end = list(events)[-1]
                self.assertEqual((end["event"], end["data"]["too_old"]), ("failure", False))
            nodes.await_views()
            nodes.ask("DELETE", "default/keys/w0", at="n2")
            nodes.ask("PUT", "default/keys/w1?ttl_ms=300", "brief", at="n2")
            nodes.ask("PUT", "default/keys/w2", "missed", at="n2")
            with nodes.watch("default/watch?prefix=w", headers={"Last-Event-ID": last}, at="n3") as (_, events):
                self.follow(events, state, expected | {"w0": [], "w1": [], "w2": ["missed"]})

    def test_no_id_skips_an_event(self):
        with HttpNodes(1) as nodes:
            nodes.ask("PUT", "set", {"policy": "set"})
            for scope in ("cluster", "node"):
                target = f"set/watch?key={scope}&scope={scope}"
                with nodes.watch(target) as (last, events):
                    nodes.ask("POST", f"set/sets/{scope}", {"add": list("abcd")})
                    left = set("abcd")
                    while left:
                        with nodes.watch(f"{target}&after={last}") as (_, again):
                            missing = set(left)
                            while missing:
                                missing.discard(next(again)["data"]["element"])
                        event = next(events)
                        left.discard(event["data"]["element"])
                        last = event.get("id", last)

    def test_too_old_is_a_field(self):
        with HttpNodes(1, '[storage]\nchange_log_bytes = "1MiB"\nwrite_buffer_bytes = "1MiB"') as nodes:
            with nodes.watch("default/watch?scope=node") as (first, _):
                pass

            def is_rejected():
                nodes.ask("PUT", "default/keys/k", os.urandom(2 << 20))
                answer = nodes.ask("GET", f"default/watch?scope=node&after={first}", status=None)
                return answer.status == 410 and answer.json["too_old"]

            eventually(is_rejected, "the log to be cut")


class Users(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        for words in ("authority", "node n1 127.0.0.1", "user ada"):
            subprocess.run([SOURCE / "scripts/dunlin-certificates", "--dir", folder, *words.split()], check=True, capture_output=True)
        files = {"certificate": f"{folder}/n1.crt", "key": f"{folder}/n1.key", "authority": f"{folder}/ca.crt"}
        cls.enterClassContext(mock.patch.dict(os.environ, {f"KV_TLS_{name.upper()}": path for name, path in files.items()}))
        settings = '[tls]\nrequired = "everything"\n' + "".join(f'{name} = "{path}"\n' for name, path in files.items())
        cls.nodes = cls.enterClassContext(HttpNodes(1, settings))
        cls.nodes.scheme, cls.nodes.options, cls.ask = "https", ["--cacert", files["authority"]], cls.nodes.ask
        cls.certificate = ["--cert", f"{folder}/ada.crt", "--key", f"{folder}/ada.key"]
        password = cls.nodes.folder / "password"
        password.write_text("long-enough")
        for user in ("root --admin", "ada --write default/ada:", "reader --read *", "brief --read *", "slow --read default --rate 1"):
            cls.nodes.kv("user", "add", *user.split(), "--new-password-file", password)
        cls.nodes.kv("login", "required")

    def login(self, name):
        return ["--user", f"{name}:long-enough"]

    def test_tls_and_a_login_are_required(self):
        for request in requests_with(401):
            self.assertIn("Basic", self.ask(*request, status=401).headers["WWW-Authenticate"])
        self.ask("GET", "/v1/buckets", options=["--user", "root:wrong"], status=401)
        with mock.patch.object(self.nodes, "scheme", "http"):
            self.assertIn("https://", self.ask("GET", "/v1/buckets", status=400).json["message"])

    def test_the_health_route_needs_no_login(self) -> None:
        self.assertEqual(self.nodes.ask("GET", "/v1/health").json, {"status": "ready"})

    def test_permissions_hold_with_a_password_and_a_certificate(self):
        for options in (self.login("ada"), self.certificate):
            value = os.urandom(2 << 20)
            self.ask("PUT", "default/keys/ada:1", value, {"Host": "any.test"}, options)
            self.assertEqual(self.ask("GET", "default/keys/ada:1", options=options).body, value)
            self.ask("GET", "default/keys?prefix=ada:", options=options)
            for method, target, body in requests_with(401):
                self.ask(method, target, body, options=options, status=200 if method == "GET" and target.count("/") < 4 else 403)

    def test_a_reader_changes_nothing_and_an_admin_is_audited(self):
        self.ask("PUT", "set", {"policy": "set"}, options=self.login("root"))
        self.ask("POST", "set/sets/s", {"add": ["a"]}, options=self.login("root"))
        self.ask("POST", "set/sets/s", {"remove": ["a"]}, options=self.login("reader"), status=403)
        self.ask("DELETE", "set/sets/s", options=self.login("reader"), status=403)
        self.assertEqual(self.ask("GET", "set/sets/s", options=self.login("reader")).json, {"elements": ["a"]})
        self.assertEqual(self.ask("GET", "set/sizes/s", options=self.login("reader")).json, {"size": 1})
        for request in (("PUT", "default/ttls/k?ttl_ms=1"), ("DELETE", "default/keys/k?if_exists=true"), ("DELETE", "set?delete_keys=true")):
            self.ask(*request, options=self.login("reader"), status=403)
        self.ask("PATCH", "set", {"ttl_ms": DAY_MS}, options=self.login("root"))
        self.ask("DELETE", "set?delete_keys=true", options=self.login("root"))
        for change in ("create bucket", "set the TTL", "drop bucket"):
            eventually(lambda: any("root" in line and change in line for line in self.nodes.log("n1").splitlines()), f"the audit line: {change}")

    def test_a_large_delete_waits_for_the_rate_limit(self) -> None:
        self.nodes.kv("user", "add", "paced", "--write", "paced", "--rate", "50", "--new-password-file", self.nodes.folder / "password")
        self.ask("PUT", "paced", {"policy": "set"}, options=self.login("root"))
        self.ask("POST", "paced/sets/s", {"add": list(map(str, range(600)))}, options=self.login("root"))
        self.assertEqual(self.ask("DELETE", "paced/sets/s", options=self.login("paced")).json["removed"], 600)

    def test_a_rate_limit_says_how_long_to_wait(self):
        ask = lambda: self.ask("GET", "default/keys/k", options=self.login("slow"), status=None)
        limited = eventually(lambda: (answer := ask()).status == 429 and answer, "the limit")
        self.assertEqual((limited.headers["Retry-After"], limited.json["outcome"]), ("1", "not_applied"))

    def test_a_watch_ends_with_its_permission(self):
        with self.nodes.watch("default/watch?key=quiet", options=self.login("brief")) as (_, events):
            eventually(lambda: self.nodes.metric('connections{port="http",tls="true"}') == 1, "the metric")
            self.nodes.kv("user", "set", "brief", "--read", "other")
            self.assertEqual([event["data"]["code"] for event in events], ["permission_denied"])


def tearDownModule():
    assert sys.argv[1:] or not contract.never_seen(), f"only in the OpenAPI file: {contract.never_seen()}"


if __name__ == "__main__":
    unittest.main()
