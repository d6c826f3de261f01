#!/usr/bin/python3
"""Runs the nodes and the Prometheus of compose.yaml as processes, as Docker Compose reads that file. Grafana does not run.

Usage: KV_BIN_DIR=build/bin compose_test.py [TEST...]

Exits 4 without root or micromamba.
"""

import json
import random
import signal
import tarfile
import tempfile
import time
import unittest
from pathlib import Path

import yaml
from containers import ENTRYPOINT, HEALTH_CHECK, IMAGE, SOURCE, USER, Container, Dns, get, isolate, output_of, run, tool, until
from load import Writer

COMPOSE, PROMETHEUS = tool("docker-compose=5.5", "docker-compose"), tool("prometheus=2.34", "prometheus")
NODES = ("n1", "n2", "n3")


class Compose(unittest.TestCase):
    def setUp(self):
        self.file = json.loads(run(COMPOSE, "-f", SOURCE / "compose.yaml", "config", "--format", "json"))
        self.volumes, self.running, self.names = Path(tempfile.mkdtemp(dir=".")), {}, {}
        dns.lookup = self.names.get

    def tearDown(self):
        self.down(*self.running)

    def volume(self, name):
        run("install", "-d", f"--owner={USER}", self.volumes / name)  # as the image's directory
        return self.volumes / name

    def create(self, name, ipv6, mounts={}):
        service = self.file["services"][name]
        mounts = mounts | {each["target"]: Path(self.file["secrets"][each["source"]]["file"]).name for each in service.get("secrets", ())}
        for each in service["volumes"]:
            mounts[each["target"]] = each["source"] if each["type"] == "bind" else self.volume(each["source"])
        self.running[name] = Container(name, service.get("environment", {}), mounts, ipv6=ipv6)
        return self.running[name]

    def up(self, *names, ipv6=False):
        """DNS learns the names only after the nodes have started."""
        for name in names:
            self.create(name, ipv6).start()
            self.await_log(name, "serves clients")
        self.names.update({name: self.running[name].address for name in names})
        for name in names:
            self.await_health(name)

    def down(self, *names):
        for name in names:
            self.names.pop(name, None)
            self.assertEqual(self.running.pop(name).remove(), 0)

    def await_log(self, name, text):
        until(text, lambda: self.running[name].check_running() or self.running[name].has_logged(text))

    def await_health(self, name):
        until(f"{name} to be healthy", lambda: self.running[name].execute(*HEALTH_CHECK).returncode == 0)

    def write(self):
        writer = Writer(lambda: self.names.get(random.choice(NODES)), 0, "QUORUM")
        self.addCleanup(writer.stop)
        writer.check()
        return writer

    def check_services(self, ipv6):
        self.up(*NODES, ipv6=ipv6)
        writer = self.write()
        output_of(self.running["n1"].execute("kv", "put", "user:1", "Ada", "--timeout=30s"))
        for names in (["n2"], NODES):  # they return with other addresses
            self.down(*names)
            self.up(*names, ipv6=ipv6)
            writer.check()
        self.assertEqual(output_of(self.running["n3"].execute("kv", "get", "user:1", "--timeout=30s")), "Ada")
        for name in NODES:
            self.assertEqual([each["target"] for each in self.file["services"][name]["ports"]], [6379, 7101, 7401, 7501])
            self.assertEqual(get(self.names[name], 7501, "/v1/buckets/default/keys/user:1?timeout_ms=30000"), "Ada")
            self.assertTrue(get(self.names[name], 7401, "/status.json"))

        prometheus = self.create("prometheus", ipv6, {"/bin/prometheus": PROMETHEUS})
        prometheus.start(["prometheus", "--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"])
        ask = lambda path: prometheus.check_running() or get(prometheus.address, 9090, f"/api/v1/{path}") or ""
        until("three nodes in Prometheus", lambda: '"3"' in ask("query?query=count(dunlin_node_info)"))
        self.assertIn("DunlinNodeDown", ask("rules"))

    def test_with_ipv4(self):
        self.check_services(False)

    def test_with_ipv6_only(self):
        self.check_services(True)

    def test_throttled_nodes_keep_serving(self):
        """As the kernel enforces a limit of a tenth of a core."""
        self.up(*NODES)
        writer = self.write()
        count = len(writer.acknowledged) + 50
        for _ in range(2400):
            for sent, seconds in ((signal.SIGSTOP, 0.09), (signal.SIGCONT, 0.01)):
                for node in self.running.values():
                    node.process.send_signal(sent)
                time.sleep(seconds)
            if len(writer.acknowledged) >= count:
                return writer.check()
        self.fail(writer)

    def test_a_node_that_joins_waits_for_its_name_and_has_probes(self):
        self.up(*NODES)
        node = self.running["n4"] = Container("n4", {}, {"/data": self.volume("n4")})
        node.start(None, "--node n4 --join n1:7201 --client-address n4:7101 --peer-address n4=n4:7201 --metrics-address n4:7401".split())
        self.await_log("n4", "waiting for DNS")
        self.names["n4"] = node.address
        self.await_log("n4", "serves clients")
        self.assertEqual([get(node.address, 7401, path) for path in ("/alive", "/ready")], ["alive\n", None])

        def add():
            kv = lambda *words: self.running["n1"].execute("kv", "cluster", *words, "-o", "json", "--timeout=30s")
            return kv("commit", f"--version={json.loads(output_of(kv('plan', '--add', 'n4=n4:7101')))['version']}").returncode == 0

        until("the commit", add)
        until("readiness", lambda: get(node.address, 7401, "/ready"))

    def test_bad_flags_are_rejected(self):
        self.create("n1", False).start(None, ["--version"])
        self.running["n1"].process.wait()
        for line, message in {
            "kvnode --founders 4": "all 4 founders",
            "kvnode --peers n1:7201,n2,n3": "without a port",
            "kvnode --zone a": "each other's zones",
            "kvnode --join n2:7201": "excludes",
            "kvnode --metrics-address 7401": "HOST:PORT",
            "kvnode --http-address 7501": "HOST:PORT",
            "kv cluster scale n": "--nodes",
            "kv cluster scale n --nodes 0": "--nodes",
            "kv cluster scale n --nodes 3 --domain a:1": "host name",
            "kv cluster status --nodes 3": "scale only",
            "kv cluster status --if-founded": "scale only",
            "kv cluster control n --nodes 3": "--revision",
            "kv cluster control n --nodes 3 --revision a": "only in the pod",
            "kv cluster status --wait": "safe-to-stop only",
        }.items():
            result = self.running["n1"].execute(*line.split())
            self.assertEqual(result.returncode, 2, result)
            self.assertIn(message, result.stderr)
        self.assertEqual(list(self.volume("n1").iterdir()), [])

    def test_grafana_is_given_the_dashboard_and_prometheus(self):
        service = self.file["services"]["grafana"]
        files = {each["target"]: Path(each["source"]).read_text() for each in service["volumes"]}
        self.assertIn("panels", json.loads(files.pop(service["environment"]["GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH"])))
        self.assertEqual(yaml.safe_load(*files.values())["datasources"][0]["url"], "http://prometheus:9090")

    def test_the_dockerfile_describes_the_packaged_image(self):
        for name in ("bin/kv", "bin/kvnode", "share/doc/dunlin-server/copyright"):
            run("install", "-D", "/dev/null", f"prefix/{name}")
        run(SOURCE / "packaging/image/make", "prefix", "1", "image.tar")
        with tarfile.open("image.tar") as image:
            config = json.load(image.extractfile(json.load(image.extractfile("manifest.json"))[0]["Config"]))["config"]
        self.assertEqual([config["Entrypoint"], config["Healthcheck"]["Test"][1:]], [ENTRYPOINT, HEALTH_CHECK])
        self.assertEqual([config["User"], config["Env"]], [IMAGE["USER"], IMAGE["ENV"].split()])
        self.assertEqual(list(config["ExposedPorts"]), [f"{port}/tcp" for port in IMAGE["EXPOSE"].split()])


if __name__ == "__main__":
    isolate()
    dns = Dns()
    unittest.main(warnings="ignore")
