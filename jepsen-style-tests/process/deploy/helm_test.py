#!/usr/bin/python3
"""Installs, scales, upgrades and breaks releases of packaging/helm, with real Helm and real nodes, while clients write.

Usage: KV_BIN_DIR=build/bin helm_test.py [CLASS[.TEST]...] [-k PART_OF_A_NAME]

The classes are Chart, WithHelm, InTheOrderOfArgoCd and WithKubectl.

kubernetes.py says which parts of Kubernetes are real. Exits 4 without root or micromamba.
"""

import json
import re
import subprocess
import time
import unittest
from pathlib import Path

import redis
import yaml
from containers import BIN, GATEWAY, PASSWORD, SOURCE, get, isolate, output_of, run, tool, until
from kubernetes import KUBECTL, MACHINES, TAG
from release import CERTIFICATES, CHART, HELM3, HELM4, Release, SyncedRelease, cluster

PROMETHEUS = tool("prometheus=2.34", "prometheus")
RELEASES = {"0.3.0": "71b360c", "0.4.0": "3ebd383"}
EVERYTHING = "found=true,region=eu,http.enabled=true,tls.secret=tls,redis.passwordSecret=redis,backup.claim=b,monitoring.enabled=true,monitoring.labels.team=a"


class Chart(unittest.TestCase):
    def render(self, values):
        return subprocess.run([HELM4, "template", "dunlin", CHART, "--set", values], capture_output=True, text=True)

    def test_lint_and_the_api_server_accept_it(self):
        cluster()
        for values in ("found=true", EVERYTHING, "join={a.eu},region=us,replicas=1,replicationFactor=1,storage.className=ssd"):
            for helm in (HELM3, HELM4):
                run(helm, "lint", "--strict", CHART, "--set", values)
            run(KUBECTL, "create", "--dry-run=server", "--validate=strict", "-f", "-", input=output_of(self.render(values)))

    def test_kustomize_accepts_it_as_flux_requires(self) -> None:
        Path("rendered.yaml").write_text(output_of(self.render(EVERYTHING)))
        Path("kustomization.yaml").write_text("resources: [rendered.yaml]")
        self.assertIn("helm.sh/hook", run(KUBECTL, "kustomize", "."))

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


class Scenarios(unittest.TestCase):
    """What must work with every tool. Only the subclasses run."""

    kind = Release

    def prepare(self, program: Path, namespace: str, name: str = "dunlin") -> Release:
        return self.kind(program, f"{namespace}-{self.kind.__name__.lower()}", name)

    def install(self, program, namespace, flags=""):
        release = self.prepare(program, namespace)
        release.helm(f"install --wait --set found=true,redis.passwordSecret=redis {flags}")
        release.kv("bucket create redis1 --policy redis --sharded")
        release.write(1, "QUORUM")
        release.write(0, "QUORUM")
        return release

    def test_scaling_and_upgrading(self):
        release = self.install(HELM4, "life")
        release.write(2, "ONE")
        release.expect_serving(3)
        first = release.nodes()
        self.assertEqual({MACHINES[pod.spec["nodeName"]] for pod in first.values()}, set("abc"))

        for line, count in (("upgrade --set replicas=5 --wait", 5), ("upgrade --set replicas=3", 3), ("rollback 2 --wait", 5), ("rollback 1 --wait", 3)):
            release.helm(line)
            self.assertEqual(list(release.members().values()), ["member"] * count, "Helm has returned too early")
            self.assertEqual(release.kv("--bucket cluster-scale get dunlin"), str(count))
            release.expect_serving(count)
        self.assertEqual(release.nodes(), first, "scaling has restarted pods")

        release.helm(f"upgrade --wait --set image.tag={TAG.split(':')[1]}-next,replicas=4,settings.limits.max_dot_log_entries=2000000")
        self.assertTrue(all(pod.is_gone for pod in first.values()), "the wait has ended too early")
        release.expect_serving(4)
        for pod in first.values():
            self.assertTrue(pod.is_gone and pod.container.has_logged("can be stopped"), pod.container.log.read_text())

        release.kubectl("delete pods -l app.kubernetes.io/component=node --timeout=4m")
        release.expect_serving(4)
        for pod in release.nodes().values():
            self.assertFalse(pod.container.has_logged("taking new actors"), "the node takes its volume for a copy")

        release.uninstall()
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
        release.expect_no_founding(0)
        release.release(1, 2)
        release.expect_serving(3)

        # Each pod waits for the refill of the one before. In the end no first volume is left.
        for ordinal in (1, 2):
            release.kubectl(f"delete pvc/data-dunlin-{ordinal} pod/dunlin-{ordinal} --timeout=4m")
        release.expect_serving(3)

        # The volumes remember the founding, also for a new release with found=true.
        release.crash(0, 1, 2)
        release.uninstall()
        release.kubectl("delete pvc/data-dunlin-0 --timeout=4m")
        release.release(0)
        release.helm("install --set found=true,redis.passwordSecret=redis")
        release.expect_no_founding(0)
        release.release(1, 2)
        release.expect_serving(3)
        release.end()

    def test_a_broken_release_is_uninstalled_and_restored(self):
        release = self.prepare(HELM3, "restore")
        release.claim("b")
        install = "install --wait --set found=true,backup.claim=b --set 'backup.schedule=0 0 29 2 *'"
        release.helm(install)
        release.kv("put cart milk")
        release.run_job("backup", "backup")
        release.crash(0)  # so it is never safe to stop the others
        release.uninstall()
        release.release(0)
        release.delete_volumes()
        release.helm(install)
        release.run_job("restore", "restore")
        self.assertEqual(release.kv("get cart"), "milk")
        release.end()

    def test_an_update_waits_through_an_outage_longer_than_the_grace_period(self):
        release = self.install(HELM3, "update", "--set terminationGracePeriodSeconds=60")
        release.expect_serving(3)
        release.crash(0)
        until("the budget", lambda: release.kubectl("get pdb dunlin -o jsonpath={.status.disruptionsAllowed}") == "0")
        others = [release.pod(1), release.pod(2)]
        release.helm("upgrade --set settings.server.redis_level=quorum")
        release.await_log("controller", "dunlin-0 is being replaced")
        time.sleep(75)
        self.assertEqual([pod.name for pod in others if pod.is_deleted], [])

        # A pod that somebody deletes meanwhile waits too, within its grace period.
        last = others[-1]
        release.kubectl("delete pod dunlin-2 --wait=false")
        until("a refusal", lambda: last.container.check_running() or last.container.has_logged("too few replicas"))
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
        release = self.install(HELM3, "number", "--set replicas=4")
        release.expect_serving(4)
        members = release.members()
        release.kubectl("scale statefulset dunlin --replicas=3")
        until("the pod to end", lambda: len(release.nodes()) == 3)
        self.assertEqual(release.members(), members)

        # Helm gives up. Its Job does not, and does not take the silent node for lost.
        self.assertNotEqual(release.try_helm("upgrade --set replicas=3 --timeout 5s").returncode, 0)
        job = release.await_log("scale", "dunlin-3 is unreachable")
        self.assertEqual(release.members(), members)
        release.kv("cluster scale dunlin --nodes 4")
        self.assertEqual(job.container.process.wait(240), 8)
        release.helm("rollback 1 --wait")
        release.expect_serving(4)

        # A pod beyond the number stays outside, also for a Job of another revision.
        release.kubectl("scale statefulset dunlin --replicas=5")
        extra = release.pod(4)
        until("the node", lambda: extra.container.has_logged("serves clients") and cluster().lookup(f"dunlin-4.{release.domain}"))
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
        release.await_log("scale", "replicas copied").kill()
        release.helm("rollback 1 --wait")
        release.expect_serving(4)
        release.end()

    def test_two_regions_with_tls_logins_and_backups(self):
        eu, us = self.prepare(HELM4, "eu", "dunlin-eu"), self.prepare(HELM3, "us", "dunlin-us")
        eu.claim("b")
        eu.helm(f"install --wait --set {EVERYTHING},backup.keep=1 --set 'backup.schedule=0 0 29 2 *'")
        eu.kv("user add root --admin --new-password-file -", input=Path("password").read_text())
        eu.kv("login required")
        eu.write(0, "LOCAL", ssl=True, ssl_ca_certs="ca.crt")
        eu.expect_serving(3)

        us.helm(f"install --wait --set region=us,tls.secret=tls,join={{dunlin-eu-0.{eu.domain}}}")
        us.write(0, "LOCAL", username="root", ssl=True, ssl_ca_certs="ca.crt")
        us.helm("upgrade --wait --set replicas=4")
        us.expect_serving(4)
        self.assertEqual(us.state()["replicas"], 6)
        self.assertEqual(sorted(each["region"] for each in us.state()["members"]), ["eu"] * 3 + ["us"] * 4)
        us.kubectl("delete pvc/data-dunlin-us-1 pod/dunlin-us-1 --timeout=4m")
        us.expect_serving(4)
        eu.expect_serving(3)

        # The founding region loses all its volumes, once the other has its writes.
        eu.helm(f"upgrade --set found=false,join={{dunlin-us-0.{us.domain}}}")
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
        run("openssl", "verify", "-CAfile", "ca.crt", "-verify_hostname", endpoint["tlsConfig"]["serverName"], f"{eu.namespace}.crt")

        for name in ("first", "second"):
            eu.run_job(name, "backup")
        [backup] = (each for each in cluster().volume(eu.namespace, "b").glob("[!.]*") if each.is_file())
        run(BIN / "kv", "backup", "verify", backup)

        # The controller does not bring back a region that was removed.
        us.writers.pop().stop()
        plan = json.loads(eu.kv("cluster plan -o json --replicas 3 " + " ".join(f"--remove {name}" for name in us.nodes())))
        eu.kv(f"cluster commit --version {plan['version']}")
        us.await_log("controller", "all nodes of dunlin-us were removed")
        us.end()
        eu.end()


class WithHelm(Scenarios):
    def test_a_failed_first_install_is_repeated_or_repaired(self) -> None:
        release = self.prepare(HELM3, "failed")
        self.assertIn("set found=true", release.try_helm("install").stderr)
        too_large = "--set found=true,resources.requests.cpu=1000"
        self.assertIn("uninstalled", release.try_helm(f"install --atomic --no-hooks --timeout 20s {too_large}").stderr)
        [advice] = re.findall(r"has left the volumes.*`kubectl (.*?)`", release.try_helm("install --set found=true").stderr)
        release.kubectl(advice)
        release.helm(f"install {too_large}")
        release.helm("upgrade --wait --set resources.requests.cpu=1")
        release.expect_serving(3)

        # A hook that Helm has given up on ends with the release.
        release.crash(0, 1, 2)
        self.assertNotEqual(release.try_helm("upgrade --timeout 1s").returncode, 0)
        job = release.await_log("scale", "waiting")
        release.helm("uninstall")
        self.assertEqual(job.container.process.wait(240), 8)
        until("the nodes' pods to be gone", lambda: not release.kubectl("get pods -l app.kubernetes.io/component=node -o name"))
        release.release(0, 1, 2)

    def test_an_update_waits_for_a_node_that_is_ready_but_behind(self) -> None:
        release = self.install(HELM4, "behind")
        release.expect_serving(3)
        pods = [release.pod(each) for each in range(3)]
        for pod in pods[1:]:
            run(*pods[0].container.enter, "ip", "route", "add", "blackhole", pod.container.address)
        release.helm("upgrade --no-hooks --set settings.server.redis_level=quorum")
        release.await_log("controller", "dunlin-2 is not safe to stop: another node is down or behind")
        self.assertTrue(all(pod.is_ready and not pod.is_deleted for pod in pods))
        run(*pods[0].container.enter, "ip", "route", "flush", "type", "blackhole")
        release.expect_serving(3)
        release.end()

    def released_chart(self, version: str) -> Path:
        """Unpacks the chart of that release, and makes its image available."""
        commit = RELEASES[version]
        found = subprocess.run([SOURCE / "scripts/released", "--find", commit], capture_output=True, text=True)
        if found.returncode != 0:
            self.skipTest(f"run scripts/released {commit} first")
        cluster().images[f"dunlin:{version}"] = Path(found.stdout.strip())
        archive = Path("released.tar").resolve()
        run("git", "-C", SOURCE, "archive", f"--prefix={version}/", "-o", archive, commit, "packaging/helm", "docs/alerts.yml")
        run("tar", "-xf", archive)
        return Path(version, "packaging/helm")

    def test_the_last_released_chart_is_upgraded_and_rolled_back(self) -> None:
        chart = self.released_chart("0.4.0")
        release = self.prepare(HELM4, "last")
        release.chart = chart
        release.helm("install --wait --set found=true,redis.passwordSecret=redis")
        release.write(0, "QUORUM")
        release.chart = CHART
        for line, image in (("upgrade --wait", TAG), ("rollback 1 --wait", "dunlin:0.4.0")):
            release.helm(line)
            until(f"the pods to run {image}", lambda: {pod.recipe["image"] for pod in release.nodes().values()} == {image})
            release.expect_serving(3)
        release.end()

    def test_the_chart_without_a_controller_is_upgraded_and_rolled_back(self) -> None:
        chart = self.released_chart("0.3.0")
        # Helm 3 patches objects, and Helm 4 applies them at the server.
        for helm, namespace, tag in ((HELM4, "released4", ""), (HELM3, "released3", "0.3.0")):
            release = self.prepare(helm, namespace)
            release.chart = chart
            release.helm(f"install --set found=true,redis.passwordSecret=redis,image.tag={tag}")
            release.write(0, "QUORUM")
            release.expect_serving(3)
            release.chart = CHART
            release.helm("upgrade --wait")
            self.assertEqual({pod.recipe["image"] for pod in release.nodes().values()}, {f"dunlin:{tag}" if tag else TAG})
            self.assertEqual(release.pod(0).environment()["DUNLIN_FOUNDERS"], "0")
            release.expect_serving(3)
            guards = "get statefulset dunlin -o jsonpath={.spec.updateStrategy.type},{.spec.template.spec.terminationGracePeriodSeconds}"
            self.assertEqual(release.kubectl(guards), "RollingUpdate,31536000")
            release.helm("upgrade --wait --reset-then-reuse-values")
            self.assertEqual(release.kubectl(guards), "OnDelete,600")
            release.helm("rollback 1 --wait")
            release.expect_serving(3)
            release.end()

    def test_larger_volumes_a_new_password_and_a_migration(self) -> None:
        release = self.prepare(HELM4, "care")
        release.helm("install --wait --set found=true,redis.passwordSecret=redis,storage.size=900Mi")
        pods = release.nodes()
        for line in ("upgrade --wait --set storage.size=1.5Gi", "rollback 1 --wait"):
            release.helm(line)
            self.assertEqual(release.kubectl("get pvc -o jsonpath={..requests.storage}").split(), ["1536Mi"] * 3)

        server = f"redis-server --bind {GATEWAY} --port 6380 --protected-mode no --repl-diskless-sync-delay 0 --logfile source.out"
        self.addCleanup(self.enterContext(subprocess.Popen(server.split())).kill)
        until("Redis", lambda: subprocess.run(f"redis-cli -h {GATEWAY} -p 6380 SET cart milk".split(), capture_output=True).stdout == b"OK\n")
        release.kv(f"migrate redis://{GATEWAY}:6380 --until-idle 1s --plaintext-password --to-password-file /run/secrets/redis/password")

        release.kubectl("""patch secret redis -p '{"stringData": {"password": "new"}}'""")
        for pod in pods.values():
            pod.volume("redis")  # as the kubelet does within about a minute
            until("the new password", lambda: pod.container.has_logged("redis_password_file has changed"))
            self.assertEqual(redis.Redis(pod.container.address, password="new").get("cart"), b"milk")
        self.assertEqual(release.nodes(), pods, "pods have restarted")
        release.end()

    def test_cluster_clients_are_sent_to_every_pod(self) -> None:
        release = self.prepare(HELM4, "slots")
        settings = "settings.server.redis_mode=cluster,settings.server.slot_databases={0}"
        release.helm(f"install --wait --set found=true,redis.passwordSecret=redis,{settings}")

        def ask(*command: str) -> tuple[str, object]:
            """Returns the host that has answered, and its answer."""
            host = f"dunlin-0.{release.domain}"
            for _ in range(5):
                try:
                    return host, redis.Redis(cluster().lookup(host), password=PASSWORD).execute_command(*command)
                except redis.ResponseError as error:
                    [host] = re.findall(r"\d+ (\S+):6379$", str(error))
            raise AssertionError("too many redirections")

        keys = [f"key:{number}" for number in range(100)]
        # Nodes forward instead of redirecting until a new owner has settled.
        until("three owners", lambda: len({ask("SET", key, key)[0] for key in keys}) == 3)
        release.helm("upgrade --wait --set replicas=4")
        hosts = {f"dunlin-{each}.{release.domain}" for each in range(4)}
        until("four owners", lambda: {ask("GET", key)[0] for key in keys} == hosts)
        self.assertEqual([ask("GET", key)[1] for key in keys], [key.encode() for key in keys])
        release.end()


class InTheOrderOfArgoCd(Scenarios):
    kind = SyncedRelease


del Scenarios


class WithKubectl(unittest.TestCase):
    def test_the_rendered_objects_are_simply_applied(self) -> None:
        release = SyncedRelease(HELM4, "applied")
        values = "--set=found=true,redis.passwordSecret=redis,storage.size=1Gi"
        release.revisions = [[values]]

        def apply(*flags: str) -> None:
            release.kubectl("apply -f -", input=release.render(values, *flags))

        def settle(count: int) -> None:
            release.kubectl("rollout status deployment/dunlin-controller --timeout=5m")
            release.expect_serving(count)

        apply()
        release.write(0, "QUORUM")
        settle(3)
        apply("--no-hooks", "--set=replicas=4")
        settle(4)
        apply("--no-hooks")
        release.await_log("controller", "dunlin-3 is still a member")
        apply("--no-hooks", "--set=replicas=4")
        settle(4)
        release.kv("cluster scale dunlin --nodes 3")
        release.kubectl("delete pod -l app.kubernetes.io/component=controller")
        release.await_log("controller", "is 3 now, not 4")
        apply("--no-hooks")
        settle(3)

        pods = release.nodes()
        release.kubectl("delete statefulset dunlin --cascade=orphan")
        apply("--no-hooks", "--set=storage.size=2Gi")
        settle(3)
        self.assertEqual(release.kubectl("get pvc -o jsonpath={..requests.storage}").split()[:3], ["2Gi"] * 3)
        self.assertEqual(release.nodes(), pods, "pods have restarted")

        release.crash(0, 1, 2)
        release.kubectl("delete pvc,pods -l app.kubernetes.io/component=node --timeout=4m")
        apply("--set=storage.size=2Gi")
        release.release(0, 1, 2)
        for ordinal in range(3):
            release.expect_no_founding(ordinal)
        release.end()


if __name__ == "__main__":
    isolate()
    run(CERTIFICATES, "authority")
    unittest.main(failfast=True, warnings="ignore")  # a failed test leaves its nodes running
