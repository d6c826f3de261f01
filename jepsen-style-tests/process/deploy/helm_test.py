#!/usr/bin/python3
"""Installs, scales, upgrades and breaks releases of packaging/helm, with real Helm and real nodes, while clients write.

Usage: KV_BIN_DIR=build/bin helm_test.py [TEST...]

kubernetes.py says which parts of Kubernetes are real. Exits 4 without root or micromamba.
"""

import functools
import json
import re
import shlex
import subprocess
import time
import unittest
from pathlib import Path

import yaml
from containers import BIN, SOURCE, get, isolate, output_of, run, tool, until
from kubernetes import KUBECTL, MACHINES, TAG, Kubernetes, api
from load import Writer

HELM3, HELM4 = tool("kubernetes-helm=3.19", "helm"), tool("kubernetes-helm=4.2", "helm")
PROMETHEUS = tool("prometheus=2.34", "prometheus")
CHART = SOURCE / "packaging/helm"
CERTIFICATES = SOURCE / "scripts/dunlin-certificates"
EVERYTHING = "found=true,region=eu,http.enabled=true,tls.secret=tls,redis.passwordSecret=redis,backup.claim=b,monitoring.enabled=true,monitoring.labels.team=a"

cluster = functools.cache(Kubernetes)


class Release:
    """In a namespace of its own, which enforces the restricted Pod Security Standard."""

    def __init__(self, program, namespace, name="dunlin"):
        self.program, self.namespace, self.name = program, namespace, name
        self.domain = f"{name}-nodes.{namespace}.svc.cluster.local"
        self.writers = []
        cluster()
        self.kubectl(f"create namespace {namespace}")
        self.kubectl(f"label namespace {namespace} pod-security.kubernetes.io/enforce=restricted")
        self.kubectl("create secret generic redis --from-file=password")
        run(CERTIFICATES, "node", namespace, f"*.{self.domain}")
        self.kubectl(f"create secret generic tls --from-file=tls.crt={namespace}.crt,tls.key={namespace}.key,ca.crt")

    def kubectl(self, line, **options):
        return run(KUBECTL, "-n", self.namespace, *shlex.split(line), **options)

    def try_helm(self, line):
        print(f"{time.strftime('%T')} {self.namespace}: helm {line}", flush=True)
        action, *flags = shlex.split(line)
        chart = {"install": [CHART], "upgrade": [CHART, "--reuse-values"]}.get(action, [])
        return subprocess.run([self.program, "-n", self.namespace, action, self.name, *chart, *flags], capture_output=True, text=True)

    def helm(self, line):
        return output_of(self.try_helm(line))

    def claim(self, name):
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        api("POST", f"/api/v1/namespaces/{self.namespace}/persistentvolumeclaims", {"metadata": {"name": name}, "spec": spec})

    def run_job(self, name, action):
        self.kubectl(f"create job {name} --from=cronjob/{self.name}-{action}")
        self.kubectl(f"wait --for=condition=complete job/{name} --timeout=4m")

    def nodes(self):
        return {name: pod for name, pod in cluster().running(self.namespace).items() if re.fullmatch(rf"{self.name}-\d+", name)}

    def pod(self, ordinal):
        return until(f"pod {ordinal}", lambda: self.nodes().get(f"{self.name}-{ordinal}"))

    def kv(self, line, **options):
        return output_of(self.pod(0).container.execute("kv", "--timeout=30s", *line.split(), **options))

    def state(self):
        return json.loads(self.kv("cluster status -o json"))

    def members(self):
        return {each["id"]: each["state"] for each in self.state()["members"] if each["id"].startswith(self.name)}

    def write(self, database, level, **options):
        self.writers.append(Writer(lambda: cluster().lookup(f"{self.name}.{self.namespace}.svc.cluster.local"), database, level, **options))

    def expect_serving(self, count):
        def is_settled():
            found = api("GET", f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets/{self.name}")
            counts = {found["status"].get(key) for key in ("replicas", "readyReplicas", "updatedReplicas")}
            pods = [pod.is_ready and not pod.is_deleted for pod in self.nodes().values()]
            return found["status"]["observedGeneration"] == found["metadata"]["generation"] and counts == {count} and pods == [True] * count

        until(f"{count} ready pods", is_settled)
        assert self.members() == {f"{self.name}-{each}": "member" for each in range(count)}, self.state()
        for writer in self.writers:
            writer.check()
            print(f"{time.strftime('%T')}   {writer}", flush=True)

    def crash(self, *ordinals):
        """The next pods of these names do not start until release()."""
        pods = [self.pod(each) for each in ordinals]
        for pod in pods:
            cluster().held.add(pod.name)
            pod.kill()
        self.kubectl("delete pod " + " ".join(pod.name for pod in pods))

    def release(self, *ordinals):
        cluster().held -= {f"{self.name}-{each}" for each in ordinals}

    def await_job(self, text):
        jobs = lambda: [pod for name, pod in cluster().running(self.namespace).items() if "-scale-" in name]
        return until(text, lambda: next((pod for pod in jobs() if pod.container.has_logged(text)), None))

    def uninstall(self):
        self.helm("uninstall")
        until("all pods to end", lambda: not cluster().running(self.namespace))
        until("all hooks to be gone", lambda: not self.kubectl("get cronjobs,jobs,configmaps -o name"))

    def end(self):
        for writer in self.writers:
            writer.stop()
        for pod in self.nodes().values():
            pod.kill()
        self.uninstall()


class Chart(unittest.TestCase):
    def render(self, values):
        return subprocess.run([HELM4, "template", "dunlin", CHART, "--set", values], capture_output=True, text=True)

    def test_lint_and_the_api_server_accept_it(self):
        cluster()
        for values in ("found=true", EVERYTHING, "join={a.eu},region=us,replicas=1,replicationFactor=1,storage.className=ssd"):
            for helm in (HELM3, HELM4):
                run(helm, "lint", "--strict", CHART, "--set", values)
            run(KUBECTL, "create", "--dry-run=server", "--validate=strict", "-f", "-", input=output_of(self.render(values)))

    def test_a_setting_is_removed_by_null(self):
        for value in ("all", "null"):
            self.assertEqual("REDIS_LEVEL" in output_of(self.render(f"settings.server.redis_level={value}")), value == "all")

    def test_the_http_api_answers_to_the_names_of_the_service(self):
        self.assertNotIn("7501", output_of(self.render("found=true")))
        rendered = output_of(self.render("http.enabled=true,settings.server.http_hosts={kv.test}"))
        nodes = next(each for each in yaml.safe_load_all(rendered) if each and each["kind"] == "StatefulSet")
        values = [yaml.safe_load(each["value"]) for each in nodes["spec"]["template"]["spec"]["containers"][0]["env"] if "HTTP" in each["name"]]
        self.assertEqual(values, ["0.0.0.0:7501", ["dunlin", "dunlin.default", "dunlin.default.svc", "dunlin.default.svc.cluster.local", "kv.test"]])
        self.assertIn("port: 7501", rendered)

    def test_bad_values_are_rejected(self):
        for values, message in {
            "replicas=0": "replicas",
            "replicas=2": "cannot hold",
            "replica=5": "replica",
            "tls.required=nodes": "set tls.secret",
            "image.repository=r/dunlin:1": "repository",
            "join={a}": "set region",
            "join={a},region=us,found=true": "one of them",
            "join={dunlin-0.eu},region=us": "same ids",
            "settings.storage.expect_data=true": "remove it",
        }.items():
            result = self.render(values)
            self.assertNotEqual(result.returncode, 0, values)
            self.assertIn(message, result.stderr)

    def test_alerts_have_severities_and_see_only_their_release(self):
        specs = {each["kind"]: each.get("spec") for each in yaml.safe_load_all(output_of(self.render(EVERYTHING))) if each}
        Path("rules.yml").write_text(yaml.safe_dump(specs["PrometheusRule"]))
        Path("prometheus.yml").write_text("rule_files: [rules.yml]")
        with subprocess.Popen([PROMETHEUS, "--log.level=error", "--web.listen-address=127.0.0.1:9090"]) as server:
            until("the rules", lambda: self.assertIsNone(server.poll()) or "DunlinNodeDown" in (get("127.0.0.1", 9090, "/api/v1/rules") or ""))
            server.kill()
        job = specs["ServiceMonitor"]["endpoints"][0]["relabelings"][0]["replacement"]
        for rule in (rule for group in specs["PrometheusRule"]["groups"] for rule in group["rules"]):
            self.assertIn(rule["labels"]["severity"], ("critical", "warning"))
            self.assertEqual(set(re.findall(r'\b(?:up|dunlin_\w+)\b(?:\{job="(.*?)")?', rule["expr"])), {job})


class Releases(unittest.TestCase):
    def install(self, program, namespace, flags=""):
        release = Release(program, namespace)
        release.helm(f"install --set found=true,redis.passwordSecret=redis {flags}")
        release.kv("bucket create redis1 --policy redis --sharded")
        release.write(1, "QUORUM")
        release.write(0, "QUORUM")
        return release

    def test_scaling_and_upgrading(self):
        release = self.install(HELM4, "life", "--wait")
        release.write(2, "ONE")
        release.expect_serving(3)
        first = release.nodes()
        self.assertEqual({MACHINES[pod.spec["nodeName"]] for pod in first.values()}, set("abc"))

        for line, count in (("upgrade --set replicas=5 --wait", 5), ("upgrade --set replicas=3", 3), ("rollback 2", 5), ("rollback 1 --wait", 3)):
            release.helm(line)
            self.assertEqual(list(release.members().values()), ["member"] * count, "Helm has returned too early")
            self.assertEqual(release.kv("--bucket cluster-scale get dunlin"), str(count))
            self.assertEqual(release.kubectl("get cronjobs -o name"), "")
            release.expect_serving(count)
        self.assertEqual(release.nodes(), first, "scaling has restarted pods")

        release.helm(f"upgrade --wait --set image.tag={TAG.split(':')[1]}-next,replicas=4,settings.limits.max_dot_log_entries=2000000")
        release.expect_serving(4)
        for pod in first.values():
            self.assertTrue(pod.is_gone and pod.container.has_logged("can be stopped"), pod.container.log.read_text())

        release.kubectl("delete pods -l app.kubernetes.io/component=node --timeout=4m")
        release.expect_serving(4)
        for pod in release.nodes().values():
            self.assertFalse(pod.container.has_logged("taking new actors"), "the node takes its volume for a copy")

        release.uninstall()
        self.assertIn("has left the volumes", release.try_helm("install --set found=true").stderr)
        release.helm("install --set replicas=4,redis.passwordSecret=redis")
        release.expect_serving(4)
        release.end()

    def test_a_lost_volume_founds_nothing(self):
        release = self.install(HELM3, "lost")
        release.helm("rollback 1")  # the revision that has founded the cluster
        release.expect_serving(3)
        release.crash(0, 1, 2)
        release.kubectl("delete pvc/data-dunlin-0 pod/dunlin-0 --timeout=4m")
        release.release(0)
        alone = release.pod(0)
        until("its decision", lambda: any(map(alone.container.has_logged, ("waits until a member answers", "founding a cluster"))))
        self.assertFalse(alone.container.has_logged("founding a cluster"))
        self.assertEqual((alone.probe("livenessProbe"), alone.probe("readinessProbe")), (True, False))
        release.release(1, 2)
        release.expect_serving(3)

        # Each pod waits for the refill of the one before. In the end no first volume is left.
        for ordinal in (1, 2):
            release.kubectl(f"delete pvc/data-dunlin-{ordinal} pod/dunlin-{ordinal} --timeout=4m")
        release.expect_serving(3)
        release.end()

    def test_a_broken_release_is_uninstalled_and_restored(self):
        release = Release(HELM3, "restore")
        release.claim("b")
        install = "install --set found=true,backup.claim=b --set 'backup.schedule=0 0 29 2 *'"
        release.helm(install)
        release.kv("put cart milk")
        release.run_job("backup", "backup")
        release.crash(0)  # so it is never safe to stop the others
        release.uninstall()
        release.release(0)
        release.kubectl("delete pvc -l app.kubernetes.io/component=node --timeout=4m")
        release.helm(install)
        release.run_job("restore", "restore")
        self.assertEqual(release.kv("get cart"), "milk")
        release.end()

    def test_an_update_waits_while_another_node_is_down(self):
        release = self.install(HELM3, "update")
        release.expect_serving(3)
        release.crash(0)
        until("the budget", lambda: release.kubectl("get pdb dunlin -o jsonpath={.status.disruptionsAllowed}") == "0")
        last = release.pod(2)
        release.helm("upgrade --set settings.server.redis_level=quorum")
        until("two refusals", lambda: last.container.check_running() or last.container.log.read_text().count("too few replicas") >= 2)
        count = len(release.writers[0].acknowledged)
        until("writes at QUORUM", lambda: len(release.writers[0].acknowledged) > count + 20)
        release.release(0)
        release.expect_serving(3)

        release.helm("upgrade --wait --set tls.secret=tls,tls.required=nothing")
        release.expect_serving(3)
        for writer in release.writers:
            writer.options |= {"ssl": True, "ssl_ca_certs": "ca.crt"}
        release.helm("upgrade --wait --set tls.required=everything")
        release.expect_serving(3)
        release.end()

    def test_only_the_stored_number_removes_a_node(self):
        release = self.install(HELM3, "number", "--set replicas=4 --wait")
        release.expect_serving(4)
        members = release.members()
        release.kubectl("scale statefulset dunlin --replicas=3")
        until("the pod to end", lambda: len(release.nodes()) == 3)
        self.assertEqual(release.members(), members)

        # Helm gives up. Its Job does not, and does not take the silent node for lost.
        self.assertNotEqual(release.try_helm("upgrade --set replicas=3 --timeout 5s").returncode, 0)
        job = release.await_job("dunlin-3 is unreachable")
        self.assertEqual(release.members(), members)
        release.kv("cluster scale dunlin --nodes 4")
        self.assertEqual(job.container.process.wait(240), 8)
        release.helm("rollback 1 --wait")
        release.expect_serving(4)

        # A pod beyond the number stays outside, also for a Job of another revision.
        release.kubectl("scale statefulset dunlin --replicas=5")
        extra = release.pod(4)
        until("the node", lambda: extra.container.has_logged("serves clients"))
        stale = extra.container.spawn(f"kv --endpoints dunlin:7101 cluster scale dunlin --nodes 5 --only add --domain {release.domain}".split())
        until("the wait", lambda: extra.container.has_logged("is 4 now, not 5"))
        stale.kill()
        stale.wait()
        self.assertFalse(extra.probe("readinessProbe"))

        # Nor can such a Job commit what it has planned before.
        version = json.loads(release.kv(f"cluster plan --add dunlin-4=dunlin-4.{release.domain}:7101 -o json"))["version"]
        release.kv("cluster scale dunlin --nodes 4 --only remove")
        self.assertEqual(release.pod(0).container.execute("kv", "cluster", "commit", f"--version={version}", "--timeout=30s").returncode, 8)

        # A Job is killed while the data moves, and Helm goes back.
        self.assertNotEqual(release.try_helm("upgrade --set replicas=3 --timeout 1s").returncode, 0)
        release.await_job("replicas copied").kill()
        release.helm("rollback 1 --wait")
        release.expect_serving(4)
        release.end()

    def test_two_regions_with_tls_logins_and_backups(self):
        eu, us = Release(HELM4, "eu", "dunlin-eu"), Release(HELM3, "us", "dunlin-us")
        eu.claim("b")
        self.assertIn("set found=true", eu.try_helm("install").stderr)
        eu.helm(f"install --set {EVERYTHING},backup.keep=1 --set 'backup.schedule=0 0 29 2 *'")
        eu.kv("user add root --admin --new-password-file -", input=Path("password").read_text())
        eu.kv("login required")
        eu.write(0, "LOCAL", ssl=True, ssl_ca_certs="ca.crt")
        eu.expect_serving(3)

        us.helm(f"install --wait --set region=us,tls.secret=tls,join={{dunlin-eu-0.{eu.domain}}}")
        us.write(0, "LOCAL", username="root", ssl=True, ssl_ca_certs="ca.crt")
        us.helm("upgrade --set replicas=4")
        us.expect_serving(4)
        self.assertEqual(us.state()["replicas"], 6)
        self.assertEqual(sorted(each["region"] for each in us.state()["members"]), ["eu"] * 3 + ["us"] * 4)
        us.kubectl("delete pvc/data-dunlin-us-1 pod/dunlin-us-1 --timeout=4m")
        us.expect_serving(4)
        eu.expect_serving(3)

        # The founding region loses all its volumes, once the other has its writes.
        eu.helm(f"upgrade --set join={{dunlin-us-0.{us.domain}}}")
        writer = eu.writers.pop()
        writer.stop()
        until("replication", lambda: all(json.loads(eu.kv(f"cluster safe-to-stop {name} -o json"))["safe"] for name in eu.nodes()))
        eu.crash(0, 1, 2)
        eu.kubectl("delete pvc,pods -l app.kubernetes.io/component=node --timeout=4m")
        eu.release(0, 1, 2)
        eu.expect_serving(3)
        until("the writes of eu", lambda: writer.missing(writer.acknowledged) == [])

        monitor = json.loads(eu.kubectl("get servicemonitor dunlin-eu -o json"))["spec"]
        selector = ",".join(map("=".join, monitor["selector"]["matchLabels"].items()))
        [service], [endpoint] = json.loads(eu.kubectl(f"get services -l {selector} -o json"))["items"], monitor["endpoints"]
        [port] = (each["port"] for each in service["spec"]["ports"] if each["name"] == endpoint["port"])
        self.assertIn("dunlin_uptime_seconds", get(eu.pod(1).container.address, port, "/metrics", endpoint["scheme"].upper()))
        run("openssl", "verify", "-CAfile", "ca.crt", "-verify_hostname", endpoint["tlsConfig"]["serverName"], "eu.crt")

        for name in ("first", "second"):
            eu.run_job(name, "backup")
        [backup] = (each for each in cluster().volume("eu", "b").glob("[!.]*") if each.is_file())
        run(BIN / "kv", "backup", "verify", backup)
        us.end()
        eu.end()


if __name__ == "__main__":
    isolate()
    run(CERTIFICATES, "authority")
    unittest.main(failfast=True, warnings="ignore")  # a failed test leaves its nodes running
