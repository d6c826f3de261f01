#!/usr/bin/python3
"""Runs real nodes as packaging/kubernetes.yaml and the Compose file of docs/install.md describe them, and follows that page's steps.

Usage: KV_BIN_DIR=build/bin containers_test.py

Neither Kubernetes nor Docker takes part: `Kubernetes` below does what its controllers, kubelet and DNS would. Scheduling, the disruption
budget and resource limits are not exercised. Exits 4 if it may not make namespaces, which needs root.
"""

import http.client
import json
import os
import re
import shlex
import shutil
import subprocess
import unittest
from pathlib import Path

import yaml
from containers import BIN, IMAGE, USER, Container, Dns, isolate, run, until
from pages_test import SOURCE

PAGE = (SOURCE / "docs/install.md").read_text()
PASSWORD = "correct horse"
TAG = "dunlin:" + subprocess.check_output([BIN / "kvnode", "--version"], text=True).split()[1]


def output_of(result):
    assert result.returncode == 0, result
    return result.stdout.strip()


def redis(address, port, *command):
    login = os.environ | {"REDISCLI_AUTH": PASSWORD}
    return output_of(subprocess.run(["redis-cli", "-e", "-h", address, "-p", str(port), *command], env=login, capture_output=True, text=True))


def kv(address, port, *command):
    return output_of(subprocess.run([BIN / "kv", "--endpoints", f"{address}:{port}", "--timeout", "30s", *command], capture_output=True, text=True))


def await_connected(container, count):
    def is_connected():
        nodes = json.loads(container.execute("kv", "status", "-o", "json").stdout or "{}").get("nodes", [])
        return [sum(peer["alive"] for peer in node.get("peers", [])) for node in nodes] == [count - 1] * count

    until(f"{count} connected nodes", is_connected)
    until("convergence", lambda: container.execute("kv", "converged", "--wait").returncode == 0)


def answers(address, port, path):
    connection = http.client.HTTPConnection(address, port, timeout=30)
    try:
        connection.request("GET", path)
        return 200 <= connection.getresponse().status < 400
    except OSError:
        return False
    finally:
        connection.close()


class Kubernetes:
    """One namespace with one StatefulSet."""

    def __init__(self):
        self.objects, self.pods, self.secrets = {}, {}, {}

    def kubectl(self, line):
        match shlex.split(line, comments=True)[1:]:
            case ["apply", "-f", file]:
                self.apply(Path(file).read_text())
            case ["-n", self.namespace, "create", "secret", "generic", name, source] if source.startswith("--from-file="):
                file = source.partition("=")[2]
                self.secrets[name] = {file: Path(file).read_text()}
            case ["-n", self.namespace, "rollout", "status", what] if what == f"statefulset/{self.name}":
                self.await_ready()
            case ["-n", self.namespace, "exec", pod, "--", *command]:
                return self.pods[pod].execute(*command)
            case ["-n", self.namespace, "delete", *names]:
                self.delete(names if "/" in names[0] else ["/".join(names)])
            case _:
                raise NotImplementedError(line)
        self.reconcile()

    def apply(self, text):
        self.objects = {(each["kind"], each["metadata"]["name"]): each for each in yaml.safe_load_all(text)}
        [self.namespace] = (name for kind, name in self.objects if kind == "Namespace")
        [self.name] = (name for kind, name in self.objects if kind == "StatefulSet")
        self.set = self.objects["StatefulSet", self.name]["spec"]
        self.pod = self.set["template"]["spec"]
        [self.container] = self.pod["containers"]
        assert self.container["image"] == TAG
        for (kind, name), each in self.objects.items():
            assert kind == "Namespace" or each["metadata"]["namespace"] == self.namespace, name
            if selector := each.get("spec", {}).get("selector"):
                assert selector.get("matchLabels", selector) == self.set["template"]["metadata"]["labels"], name

    def delete(self, names):
        for name in names:
            if name.startswith("pod/"):
                self.pods.pop(name[4:]).remove(self.pod["terminationGracePeriodSeconds"])
        for name in names:
            if name.startswith("pvc/"):
                assert not any(name.endswith(pod) for pod in self.pods), f"{name} is in use, so kubectl would wait"
                shutil.rmtree(name)

    def reconcile(self):
        wanted = [f"{self.name}-{number}" for number in range(self.set["replicas"])]
        self.delete([f"pod/{name}" for name in self.pods if name not in wanted])
        if any(each["secret"]["secretName"] not in self.secrets for each in self.pod["volumes"] if "secret" in each):
            return
        for name in wanted:
            if name not in self.pods:
                self.start(name)
                if self.set.get("podManagementPolicy") != "Parallel":
                    until(f"{name} to be ready", lambda: self.probe(name, "readinessProbe"))

    def start(self, name):
        volumes = {each["metadata"]["name"]: self.claim(f"{each['metadata']['name']}-{name}") for each in self.set["volumeClaimTemplates"]}
        for each in self.pod["volumes"]:
            files = self.secrets[each["secret"]["secretName"]] if "secret" in each else self.objects["ConfigMap", each["configMap"]["name"]]["data"]
            volumes[each["name"]] = Path("volumes", each["name"])
            volumes[each["name"]].mkdir(parents=True, exist_ok=True)
            for file, text in files.items():
                (volumes[each["name"]] / file).write_text(text)
        fields = {"metadata.name": name, "metadata.namespace": self.namespace}
        pod = Container(
            {each["name"]: each.get("value") or fields[each["valueFrom"]["fieldRef"]["fieldPath"]] for each in self.container["env"]},
            {each["mountPath"]: volumes[each["name"]] for each in self.container["volumeMounts"]},
            search=f"{self.namespace}.svc.cluster.local svc.cluster.local cluster.local",
            user=self.pod["securityContext"]["runAsUser"],
        )
        # A pod's name resolves only some time after it has started.
        pod.start(self.container.get("command"), self.container.get("args", ()))
        until(f"{name} to be alive", lambda: self.probe_of(pod, "livenessProbe"))
        self.pods[name] = pod

    def claim(self, name):
        """A new file system belongs to root, and kubelet gives it to `fsGroup`."""
        volume = Path("pvc", name)
        (volume / "lost+found").mkdir(parents=True, exist_ok=True)
        group, policy = (self.pod["securityContext"].get(key) for key in ("fsGroup", "fsGroupChangePolicy"))
        is_as_wanted = volume.stat().st_gid == group and volume.stat().st_mode & 0o2770 == 0o2770
        if group and not (policy == "OnRootMismatch" and is_as_wanted):
            run("chgrp", "-R", str(group), volume)
            run("chmod", "-R", "g+rwX", volume)
            run("chmod", "g+s", volume)
        return volume

    def port(self, name):
        [port] = (each["containerPort"] for each in self.container["ports"] if name in (each["name"], each["containerPort"]))
        return port

    def probe_of(self, pod, kind):
        pod.check_running()
        get = self.container[kind]["httpGet"]
        return answers(pod.address, self.port(get["port"]), get["path"])

    def probe(self, name, kind):
        return self.probe_of(self.pods[name], kind)

    def await_ready(self):
        until("all pods to be ready", lambda: all(self.probe(name, "readinessProbe") for name in self.pods))

    def lookup(self, host):
        service = self.objects["Service", self.set["serviceName"]]["spec"]
        name = host.removesuffix(f".{self.set['serviceName']}.{self.namespace}.svc.cluster.local")
        pod = self.pods.get(name) if name != host and service.get("clusterIP") == "None" else None
        if pod and (service.get("publishNotReadyAddresses") or self.probe_of(pod, "readinessProbe")):
            return pod.address

    def endpoints(self, host, port):
        """Where a Service sends connections."""
        service = self.objects["Service", host.removesuffix(f".{self.namespace}.svc")]["spec"]
        [target] = (each["targetPort"] for each in service["ports"] if each["port"] == int(port))
        return [(pod.address, self.port(target)) for name, pod in self.pods.items() if self.probe(name, "readinessProbe")]


class Manifest(unittest.TestCase):
    def setUp(self):
        self.cluster = Kubernetes()
        dns.lookup = self.cluster.lookup
        self.section = re.search(r"^## Kubernetes\n(.*?)^## ", PAGE, re.M | re.S)[1]
        self.blocks = re.findall(r"(?:^    .*\n)+", self.section, re.M)
        self.file = Path("packaging/kubernetes.yaml")
        self.file.parent.mkdir()
        shutil.copy(SOURCE / self.file, self.file)
        self.rounds = 0

    def type_next_block(self, after=lambda line: None):
        for line in map(str.strip, self.blocks.pop(0).splitlines()):
            if function := re.fullmatch(r'kv\(\) \{ (.*) "\$@"; \}', line):
                self.kv_function = function[1]
            elif line.startswith("kubectl "):
                self.cluster.kubectl(line)
            elif "# repeat until it succeeds" in line:
                until(line, lambda: self.kv(line).returncode == 0)
            elif "# repeat until the plan is done" in line:
                self.await_plan(line)
            elif " commit " in line:
                output_of(self.kv(re.sub(r"--version \d+", re.search(r"--version \d+", self.printed)[0], line)))
            else:
                self.printed = output_of(self.kv(line))
            after(line)

    def kv(self, line):
        return self.cluster.kubectl(self.kv_function + " --timeout 30s" * ("--timeout" not in line) + line.removeprefix("kv"))

    def await_plan(self, line="kv cluster status"):
        until("the plan", lambda: json.loads(output_of(self.kv(line.replace("status", "status -o json"))))["plan"]["state"] == "done")

    def actor_of(self, name):
        """It changes if the node has lost its data, or takes it for a copy."""

        def own_write():
            written = json.loads(output_of(self.cluster.pods[name].execute("kv", "put", "actor", "x", "-o", "json", "--timeout", "30s")))
            return written["coordinator"] == name and written

        return until(f"{name} to coordinate a write", own_write)["dot"].split(":")[0]

    def expect_serving(self, count):
        """Each pod behind the client Service has all that was written so far, and takes a write, by both protocols."""
        self.cluster.await_ready()
        await_connected(self.cluster.pods["dunlin-0"], count)
        host, grpc_port, redis_port = re.search(r"connect to `(\S+)`, at port (\d+) \(gRPC\) or (\d+)", self.section).groups()
        grpcs, resps = self.cluster.endpoints(host, grpc_port), self.cluster.endpoints(host, redis_port)
        self.assertEqual((len(grpcs), len(resps)), (count, count))
        for grpc, resp in zip(grpcs, resps):
            self.assertEqual(kv(*grpc, "get", "user:1", "--level", "all"), "Ada")
            self.rounds += 1
            kv(*grpc, "put", f"round:{self.rounds}", "x")
            self.assertEqual(kv(*grpc, "count", "--prefix", "round:"), str(self.rounds))
            self.assertEqual(redis(*resp, "INCR", "rounds"), str(self.rounds))

    def test_the_steps_of_the_page(self):
        cluster, three = self.cluster, self.file.read_text()
        self.type_next_block()
        self.expect_serving(3)
        # A Sentinel client is sent to an address that it can reach.
        host, port = redis(cluster.pods["dunlin-0"].address, 6379, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any").split()
        self.assertEqual(redis(cluster.lookup(f"{host}.cluster.local"), port, "PING"), "PONG")

        # A rolling update: each pod returns with another address, and knows its data for its own.
        for name in sorted(cluster.pods, reverse=True):
            actor = self.actor_of(name)
            cluster.kubectl(f"kubectl -n dunlin delete pod {name}")
            self.expect_serving(3)
            self.assertEqual(self.actor_of(name), actor)

        def check_new_pod(line):
            if line.startswith("kubectl apply"):
                until("the new node", lambda: cluster.pods["dunlin-3"].execute("kv", "cluster", "status").returncode == 0)
                self.assertFalse(cluster.probe("dunlin-3", "readinessProbe"), "it gets clients before it is a member")

        last = re.findall(r"^    \[\[node\]\]\n(?:    .+\n)+", three, re.M)[-1]
        self.file.write_text(three.replace(last, last + last.replace("dunlin-2", "dunlin-3")).replace("replicas: 3", "replicas: 4"))
        self.type_next_block(check_new_pod)
        self.await_plan()
        self.expect_serving(4)

        self.type_next_block()
        self.file.write_text(three)
        self.type_next_block()
        self.expect_serving(3)

        actor = self.actor_of("dunlin-1")
        self.type_next_block()
        self.expect_serving(3)
        self.assertNotEqual(self.actor_of("dunlin-1"), actor)
        self.assertEqual(self.blocks, [], "the page has further steps")

        # All pods at once, as after an outage.
        cluster.kubectl("kubectl -n dunlin delete " + " ".join(f"pod/{name}" for name in cluster.pods))
        self.expect_serving(3)
        cluster.delete([f"pod/{name}" for name in cluster.pods])


class Compose(unittest.TestCase):
    def test_three_nodes_are_healthy_and_serve_the_published_ports(self):
        file = yaml.safe_load(re.search(r"^```yaml\n(.*?)^```", PAGE, re.M | re.S)[1])
        services = {}
        dns.lookup = lambda name: services[name].address if name in services else None
        for name, service in file["services"].items():
            self.assertEqual(service["image"], TAG)
            mounts = {f"/run/secrets/{secret}": file["secrets"][secret]["file"] for secret in service["secrets"]}
            for volume, path in (each.split(":") for each in service["volumes"]):
                self.assertIn(volume, file["volumes"])
                # A new volume gets the owner of the image's directory.
                run("install", "-d", f"--owner={USER}", volume)
                mounts[path] = volume
            services[name] = Container(service["environment"], mounts)
            services[name].start(service.get("entrypoint"), service.get("command", ()))
        for name, service in services.items():
            until(f"{name} to be healthy", lambda: service.check_running() or service.execute(*IMAGE["Test"][1:]).returncode == 0)
        await_connected(services["n3"], 3)

        published = {port.split(":")[1]: (services["n1"].address, int(port.split(":")[2])) for port in file["services"]["n1"]["ports"]}
        kv(*published["7101"], "put", "user:1", "Ada", "--level", "all")
        self.assertEqual(output_of(services["n2"].execute("kv", "get", "user:1")), "Ada")
        self.assertEqual(redis(*published["7301"], "INCR", "visits"), "1")
        self.assertEqual(redis(services["n3"].address, 7301, "GET", "visits"), "1")
        self.assertTrue(answers(*published["7401"], "/"))
        for service in services.values():
            service.remove(60)


if __name__ == "__main__":
    isolate()
    Path("password").write_text(PASSWORD + "\n")
    dns = Dns()
    unittest.main(failfast=True)  # a failed test leaves its nodes running
