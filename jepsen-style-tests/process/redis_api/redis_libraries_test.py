#!/usr/bin/python3
"""Redis libraries of Debian and npm through a killed primary, and tools. Usage: KV_BIN_DIR=build/bin redis_libraries_test.py

KV_NO_NODEJS=1 leaves out those of Node.js.
"""

import http.client
import os
import select
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PATIENCE, PORTS, Nodes, eventually
from harness.wire import agreed_primary

HAS_NODEJS = "KV_NO_NODEJS" not in os.environ
PACKAGES = "ioredis@6 iovalkey@0 redis@6 @valkey/valkey-glide@2 bullmq@6 socket.io@4 socket.io-client@4 @socket.io/redis-adapter@8"
SENTINEL_CLIENTS = [
    "/usr/bin/python3 client.py sentinel",
    "/usr/bin/python3 async_client.py",
    "ruby client.rb",
    "php client.php",
    "php phpredis.php",
    "perl client.pl Redis",
    "perl client.pl Redis::Fast",
    "./client go-redis",
    "./client redigo",
    "node client.js ioredis",
    "node client.js iovalkey",
    "node client.js node-redis",
]


class Libraries(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        shutil.copytree(Path(__file__).with_name("redis_libraries"), cls.folder, dirs_exist_ok=True)
        go = {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "GOFLAGS": "-trimpath", "CGO_ENABLED": "0"}
        subprocess.run(["go", "build", "client.go"], cwd=cls.folder, env=os.environ | go, check=True)
        (cls.folder / "package.json").write_text('{"private": true}')
        if HAS_NODEJS:
            subprocess.run(["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", *PACKAGES.split()], cwd=cls.folder, check=True)

    def start_nodes(self, mode="standalone"):
        self.nodes = self.enterContext(Nodes(settings=f'partitions = 4\n[server]\nredis_databases = [0]\nredis_mode = "{mode}"'))
        self.primary = agreed_primary(self.nodes, self.nodes.ids)
        # The primary first, so that clients lose their sentinel with it.
        self.order = sorted(self.nodes.ids, key=lambda node: node != self.primary)
        self.ports = [str(self.nodes.ports[node]["redis"]) for node in self.order]

    def launch(self, *command):
        process = self.enterContext(subprocess.Popen(command, cwd=self.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
        self.addCleanup(process.kill)
        return process

    def check_writes(self, clients, when):
        def writes(process, key):
            process.stdin.write(f"{key}\n".encode())
            self.assertTrue(select.select([process.stdout], [], [], PATIENCE)[0], "no answer")
            answers.add(process.stdout.readline())
            return b"ok\n" in answers

        for command, process in clients.items():
            key, answers = f"{command} {when}", set()
            with self.subTest(key, answers=answers):
                eventually(lambda: writes(process, key), "a write")
                self.assertEqual(self.nodes.redis(self.order[-1]).get(key), "1")

    def launch_clients(self, commands):
        return {each: self.launch(*each.split(), *self.ports) for each in commands if HAS_NODEJS or not each.startswith("node")}

    def check_failover(self, commands):
        clients = self.launch_clients(commands)
        self.check_writes(clients, "before")
        self.nodes.kill(self.primary)
        self.check_writes(clients, "after")

    def test_sentinel(self):
        self.start_nodes()
        self.check_failover(SENTINEL_CLIENTS)

    def test_replicated(self):
        self.start_nodes("replicated")
        # Outside cluster mode it looks for the master only when it connects.
        self.check_writes(self.launch_clients(["node client.js glide"]), "before")
        self.check_failover(SENTINEL_CLIENTS)

    def test_cluster(self):
        self.start_nodes("cluster")
        # Version 4.3 fails in itself ("cannot pickle") when it has lost a node.
        self.check_writes(self.launch_clients(["/usr/bin/python3 client.py cluster"]), "before")
        self.check_failover([f"node client.js {name}-cluster" for name in ("ioredis", "iovalkey", "node-redis", "glide")])

    @unittest.skipUnless(HAS_NODEJS, "needs Node.js")
    def test_caching_shard_channels_and_workers(self):
        self.start_nodes()
        self.assertEqual(self.launch("node", "features.js", *self.ports).wait(PATIENCE), 0)

    def test_the_exporter(self):
        self.start_nodes()
        self.nodes.redis("n1").set("key", 1, ex=1000)
        address = f"127.0.0.1:{next(PORTS)}"
        self.launch("prometheus-redis-exporter", "-redis.addr", f"127.0.0.1:{self.ports[1]}", "-web.listen-address", address)

        def page_with_keys():
            connection = http.client.HTTPConnection(address)
            try:
                connection.request("GET", "/metrics")
                page = connection.getresponse().read().decode()
                return 'redis_db_keys{db="db0"} 1' in page and page
            except ConnectionRefusedError:
                return None
            finally:
                connection.close()

        page = eventually(page_with_keys, "the key on the exporter's page")
        for line in ('redis_db_keys_expiring{db="db0"} 1', "redis_up 1", "redis_keyspace_hits_total 0", "redis_slowlog_length "):
            self.assertIn("\n" + line, page)


if __name__ == "__main__":
    unittest.main()
