#!/usr/bin/python3
"""Fair locks, published values, minimum hold times, and FENCE. Usage: KV_BIN_DIR=build/bin locks_test.py"""

import json
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PATIENCE, Nodes, eventually, program


def setUpModule():
    global nodes
    nodes = unittest.enterModuleContext(Nodes(3, "partitions = 4\n[tls]\nplain_passwords = true"))
    for bucket in "locks", "redis5":
        nodes.kv("bucket", "create", bucket, "--policy", "strict")


def kv(*arguments, check=True):
    return nodes.kv("--bucket", "locks", "--timeout", f"{PATIENCE}s", *arguments, check=check)


class Case(unittest.TestCase):
    def setUp(self):
        self.name = self.id().split(".")[-1]
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, *arguments, at="n1", stdout=subprocess.PIPE):
        command = [program("kv"), "--endpoints", f"127.0.0.1:{nodes.ports[at]['client']}", "--timeout", f"{PATIENCE}s", "lock", self.name]
        process = subprocess.Popen([*command, *arguments], stdin=subprocess.PIPE, stdout=stdout, stderr=subprocess.PIPE, text=True)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def hold(self, *arguments):
        """Until finish()."""
        process = self.start(*arguments, "--", "sh", "-c", "echo held; cat")
        self.assertEqual(process.stdout.readline(), "held\n")
        return process

    def finish(self, *processes):
        for process in processes:
            _, errors = process.communicate(timeout=PATIENCE)
            self.assertEqual(process.returncode, 0, errors)

    def job(self, label):
        """Fails if another runs."""
        return "--", "sh", "-ec", f"cd {self.folder}; mkdir busy; echo {label} $KV_FENCE >> log; rmdir busy"

    def holders(self):
        labels, fences = zip(*map(str.split, (self.folder / "log").read_text().splitlines()))
        self.assertEqual(list(fences), sorted(set(fences), key=int))
        return list(labels)

    def try_once(self, *arguments):
        return kv("lock", self.name, "--wait", "0s", *arguments, "--", "true", check=False)

    def queue(self):
        return kv("get", f"{self.name}#queue", check=False).stdout.split()

    def enqueue(self, *arguments, at="n1"):
        before = set(self.queue())
        process = self.start("--fair", *arguments, at=at)
        eventually(lambda: set(self.queue()) - before, "the waiter to join")
        return process


class Fair(Case):
    def test_a_busy_worker_comes_after_eight_waiters(self):
        worker = self.hold("--fair")
        waiters = [self.enqueue(*self.job(number), at=nodes.ids[number % 3]) for number in range(8)]
        self.finish(worker)
        self.finish(self.start("--fair", *self.job("worker")), *waiters)
        self.assertEqual(self.holders(), [*"01234567", "worker"])

    def test_fair_and_plain_clients_exclude_each_other(self):
        def work(flags):
            for _ in range(4):
                kv("lock", self.name, *flags, *self.job("any"))

        with ThreadPoolExecutor(4) as threads:
            list(threads.map(work, [["--fair"], []] * 2))
        self.assertEqual(len(self.holders()), 16)

    def test_dead_waiters_are_passed_whatever_their_ttl(self):
        holder = self.hold()
        *dead, alive = [self.enqueue("--ttl", "24h", *self.job(label)) for label in ("dead", "dead", "alive")]
        for process in dead:
            process.kill()
        self.finish(holder, alive)
        self.assertEqual(self.holders(), ["alive"])

    def test_a_waiter_that_gives_up_leaves_nothing(self):
        self.hold()
        waiter = self.enqueue("--", "true")
        waiter.terminate()
        waiter.wait(PATIENCE)
        self.assertEqual(kv("scan", "--keys", "--prefix", self.name).stdout.split(), [self.name])

    def test_a_full_queue_neither_grows_nor_is_overtaken(self):
        ids = [f"{number:024x}" for number in range(100)]
        kv("put", f"{self.name}#queue", "\n".join(ids) + "\n")
        kv("put", f"{self.name}#waiter:{ids[-1]}", "alive")
        self.assertEqual(self.try_once("--fair").returncode, 8)
        waiter = self.start("--fair", "--", "true")
        self.assertIn("an earlier waiter", waiter.stderr.readline())
        self.assertEqual(self.queue(), ids)
        kv("del", f"{self.name}#waiter:{ids[-1]}")
        self.finish(waiter)

    def test_other_data_is_not_taken_for_a_queue(self):
        kv("put", f"{self.name}#queue", "mine")
        self.assertIn("holds other data", self.try_once("--fair").stderr)
        self.assertEqual(self.queue(), ["mine"])

    def test_a_prefix_is_permission_enough(self):
        password = self.folder / "password"
        password.write_text("a password for tests")
        kv("user", "add", "ada", "--write", f"locks/{self.name}", "--new-password-file", password)
        login = "--user", "ada", "--password-file", password
        eventually(lambda: self.try_once(*login).returncode == 0, "the user to be known")
        self.assertEqual(kv("lock", "other", "--fair", *login, "--", "true", check=False).returncode, 4)
        self.finish(self.hold(), self.enqueue(*login, "--", "true"))


class Values(Case):
    def test_observers_follow_an_election(self):
        output, value = self.folder / "output", self.folder / "value"
        self.start("--watch", "-o", "json", stdout=self.enterContext(output.open("w")))
        expected = []

        def sees(published):
            expected.append(published)
            eventually(lambda: [json.loads(line).get("value") for line in output.read_text().split("\n")[:-1]] == expected, expected)
            shown = kv("lock", self.name, "--show", check=False)
            self.assertEqual((shown.returncode, shown.stdout), (0, published) if published else (1, ""))

        def replace(text):
            (self.folder / "new").write_text(text)
            (self.folder / "new").rename(value)

        sees(None)
        replace("starting")
        leader = self.hold("--value-file", value)
        sees("starting")
        replace("x" * 65537)
        self.assertIn("too large", leader.stderr.readline())
        replace("web1\n8080")
        sees("web1\n8080")
        self.finish(leader)
        sees(None)
        leader = self.hold("--value", "web2", "--min-hold", "1h")
        sees("web2")
        self.finish(leader)
        sees(None)

    def test_bad_input_takes_no_lock(self):
        for flags in ["--value", "x" * 65537], ["--value-file", self.folder], ["--min-hold", "25h"], ["--show"]:
            self.assertEqual(self.try_once(*flags).returncode, 2, flags[0])
        self.assertEqual(self.try_once().returncode, 0)


class MinimumHold(Case):
    def test_cron_on_three_machines_runs_a_short_job_once(self):
        codes = [self.start("--wait", "0s", "--min-hold", "1h", *self.job(node), at=node).wait(PATIENCE) for node in nodes.ids]
        self.assertEqual((codes, self.holders()), ([0, 8, 8], ["n1"]))
        self.assertIn("minimum time", self.try_once().stderr)

    def test_it_outlasts_a_crash(self):
        self.hold("--min-hold", "1h").kill()
        self.assertGreater(json.loads(kv("ttl", self.name, "-o", "json").stdout)["ttl_ms"], 3_000_000)

    def test_it_ends(self):
        for label in "ab":
            self.finish(self.start("--ttl", "1h", "--min-hold", "500ms", *self.job(label)))
        self.assertEqual(self.holders(), ["a", "b"])


class Fence(Case):
    def setUp(self):
        super().setUp()
        self.redis = self.enterContext(nodes.redis("n1", db=5))

    def fence(self, value):
        return self.redis.execute_command("FENCE", self.name, value)

    def test_only_the_holder_gets_a_token(self):
        first, second = (self.enterContext(nodes.redis(node, db=5)).lock(self.name, timeout=3600) for node in ("n2", "n3"))
        self.assertIsNone(self.fence(""))
        first.acquire()
        taken = self.fence(first.local.token)
        self.assertEqual(taken, json.loads(nodes.kv("--bucket", "redis5", "get", self.name, "-o", "json").stdout)["fence"])
        first.extend(1)
        extended = self.fence(first.local.token)
        self.redis.pexpire(self.name, 1)
        eventually(lambda: self.fence(first.local.token) is None, "the lock to expire")
        second.acquire()
        self.assertIsNone(self.fence(first.local.token))
        self.assertTrue(int(taken) < int(extended) < int(self.fence(second.local.token)))

    def test_scripts_and_transactions_get_the_token_of_their_own_write(self):
        script = "redis.call('SET', KEYS[1], ARGV[1], 'NX') return redis.call('FENCE', KEYS[1], ARGV[1])"
        first = self.redis.eval(script, 1, self.name, "a")
        self.assertEqual(first, self.fence("a"))
        self.assertIsNone(self.redis.eval(script, 1, self.name, "b"))
        _, second = self.redis.pipeline().set(self.name, "b").execute_command("FENCE", self.name, "b").execute()
        self.assertEqual(second, self.fence("b"))
        self.assertGreater(int(second), int(first))

    def test_other_databases_reject_it(self):
        with nodes.redis("n1") as plain, self.assertRaisesRegex(redis.ResponseError, "needs a strict database"):
            plain.set(self.name, "a")
            plain.execute_command("FENCE", self.name, "a")
        self.assertIn("readonly", self.redis.command()["fence"]["flags"])


if __name__ == "__main__":
    unittest.main()
