"""A base for tests that run kv on a shared cluster, each in a bucket of its own."""

import itertools
import json
import subprocess
import unittest
from collections.abc import Iterable
from typing import Any

from harness.nodes import PATIENCE, Nodes

HOUR_MS = 3_600_000
NUMBERS = itertools.count()


class BucketCase(unittest.TestCase):
    nodes: Nodes
    bucket = "default"

    @classmethod
    def setUpClass(cls) -> None:
        cls.nodes = cls.enterClassContext(Nodes(3, "partitions = 8"))

    def attempt(self, line: str, **how: Any) -> subprocess.CompletedProcess[str]:
        timeout = [] if "--timeout" in line else ["--timeout", f"{PATIENCE}s"]
        return self.nodes.kv("--bucket", self.bucket, *timeout, *line.split(), check=False, **how)

    def kv(self, line: str, code: int = 0, says: str = "", **how: Any) -> str:
        """Returns the standard output, after checking the exit code and a part of the standard error."""
        done = self.attempt(line, **how)
        self.assertEqual(done.returncode, code, done)
        self.assertIn(says, done.stderr)
        return done.stdout

    def json(self, line: str, code: int = 0, **how: Any) -> Any:
        return json.loads(self.kv(f"{line} -o json", code, **how))

    def create(self, policy_and_flags: str) -> None:
        self.bucket = f"b{next(NUMBERS)}"
        self.kv(f"bucket create {self.bucket} --policy {policy_and_flags}")

    def load(self, records: Iterable[tuple[str, object]]) -> None:
        self.kv("import - --full-speed", text="".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in records))

    def hours_left(self, key: str) -> int | None:
        ttl_ms = self.json(f"ttl {key}")["ttl_ms"]
        return ttl_ms and round(ttl_ms / HOUR_MS)
