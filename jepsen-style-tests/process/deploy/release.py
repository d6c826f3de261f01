"""A release of the chart, and the tools that install it: Helm, or kubectl in the order of Argo CD."""

import functools
import json
import re
import shlex
import subprocess
import time

import yaml
from containers import SOURCE, output_of, run, tool, until
from kubernetes import KUBECTL, Kubernetes, Pod, api
from load import Writer

HELM3, HELM4 = tool("kubernetes-helm=3.19", "helm"), tool("kubernetes-helm=4.2", "helm")
CHART = SOURCE / "packaging/helm"
CERTIFICATES = SOURCE / "scripts/dunlin-certificates"

cluster = functools.cache(Kubernetes)


class Release:
    """In a namespace of its own, which enforces the restricted Pod Security Standard."""

    def __init__(self, program, namespace, name="dunlin"):
        self.program, self.namespace, self.name = program, namespace, name
        self.domain = f"{name}-nodes.{namespace}.svc.cluster.local"
        self.writers = []
        self.chart = CHART
        cluster()
        self.kubectl(f"create namespace {namespace}")
        self.kubectl(f"label namespace {namespace} pod-security.kubernetes.io/enforce=restricted")
        self.kubectl("create secret generic redis --from-file=password")
        run(CERTIFICATES, "node", namespace, f"*.{self.domain}")
        self.kubectl(f"create secret generic tls --from-file=tls.crt={namespace}.crt,tls.key={namespace}.key,ca.crt")

    def kubectl(self, line, **options):
        return output_of(self.try_kubectl(line, **options))

    def try_kubectl(self, line: str, input: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run([KUBECTL, "-n", self.namespace, *shlex.split(line)], input=input, capture_output=True, text=True)

    def try_helm(self, line):
        print(f"{time.strftime('%T')} {self.namespace}: helm {line}", flush=True)
        action, *flags = shlex.split(line)
        chart = {"install": [self.chart], "upgrade": [self.chart, "--reset-then-reuse-values" if "--reset-then" in line else "--reuse-values"]}.get(action, [])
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
            return found["status"].get("observedGeneration") == found["metadata"]["generation"] and counts == {count} and pods == [True] * count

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

    def await_log(self, component: str, text: str) -> Pod:
        """Returns the pod of the "controller" or of the "scale" Job, once it has logged the text."""
        pods = lambda: [pod for name, pod in cluster().running(self.namespace).items() if f"-{component}-" in name and not pod.is_deleted]
        return until(text, lambda: next((pod for pod in pods() if pod.container.has_logged(text)), None))

    def expect_no_founding(self, ordinal: int) -> None:
        pod = self.pod(ordinal)
        until("its decision", lambda: any(map(pod.container.has_logged, ("waits until a member answers", "founding a cluster"))))
        assert not pod.container.has_logged("founding a cluster")
        assert (pod.probe("livenessProbe"), pod.probe("readinessProbe")) == (True, False)

    def delete_volumes(self) -> None:
        """After an uninstall."""
        self.kubectl("delete pvc -l app.kubernetes.io/component=node --timeout=4m")
        until("the record of the founding to go with them", lambda: not self.kubectl("get configmaps -o name"))

    def uninstall(self):
        self.helm("uninstall")
        until("all pods to end", lambda: not cluster().running(self.namespace))
        until("all hooks to be gone", lambda: self.kubectl("get cronjobs,jobs,configmaps -o name") in ("", f"configmap/{self.name}-founded"))

    def end(self):
        for writer in self.writers:
            writer.stop()
        for pod in self.nodes().values():
            pod.kill()
        self.uninstall()


class SyncedRelease(Release):
    """Carries out Helm's command lines as Argo CD would, by its manual. It renders the chart without access to the cluster, and always as
    a first install. At every sync it runs the pre-install and pre-upgrade hooks, and then applies all other objects.
    """

    revisions: list[list[str]]  # the --set flags of each

    def render(self, *flags: str) -> str:
        return str(run(self.program, "template", "-n", self.namespace, self.name, self.chart, *flags))

    def try_helm(self, line: str) -> subprocess.CompletedProcess[str]:
        print(f"{time.strftime('%T')} {self.namespace}: sync for {line}", flush=True)
        action, *flags = shlex.split(line)
        pairs = list(zip(flags, flags[1:]))
        values = [f"--set={value}" for flag, value in pairs if flag == "--set"]
        if action == "uninstall":
            return self.try_kubectl("delete --ignore-not-found -f -", self.render(*self.revisions[-1]))
        if action == "install":
            self.revisions = [values]
        else:
            self.revisions.append(self.revisions[int(flags[0]) - 1] if action == "rollback" else self.revisions[-1] + values)
        return self.sync(dict(pairs).get("--timeout", "5m"), "--wait" in flags)

    def sync(self, timeout: str, awaits_health: bool) -> subprocess.CompletedProcess[str]:
        objects = list(filter(None, yaml.safe_load_all(self.render(*self.revisions[-1]))))
        hooks = [each for each in objects if "helm.sh/hook" in each["metadata"].get("annotations", {})]
        for hook in hooks:
            annotations = hook["metadata"]["annotations"]
            assert "post-" not in annotations["helm.sh/hook"], "only the phase PreSync is modelled"
            assert annotations["helm.sh/hook-delete-policy"] == "before-hook-creation,hook-succeeded"
            for step in ("delete --ignore-not-found", "apply", f"wait --for=condition=complete --timeout={timeout}", "delete"):
                if (result := self.try_kubectl(f"{step} -f -", json.dumps(hook))).returncode != 0:
                    return result
        result = self.try_kubectl("apply -f -", yaml.safe_dump_all(each for each in objects if each not in hooks))
        if result.returncode == 0 and awaits_health:
            return self.try_kubectl(f"rollout status deployment/{self.name}-controller --timeout={timeout}")
        return result
