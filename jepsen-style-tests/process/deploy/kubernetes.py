"""Kubernetes with its real etcd, API server, controllers and scheduler. The kubelets, DNS and volumes are stand-ins.

There is no kube-proxy: the name of a Service resolves to one of its ready pods. Resource limits are not enforced, and volumes have no size.
"""

import base64
import contextlib
import http.client
import json
import os
import random
import re
import socket
import ssl
import subprocess
import threading
import time
import traceback
from pathlib import Path

from containers import BIN, GATEWAY, Container, Dns, get, logs, run, tool, until

ETCD = tool("etcd=3.4", "etcd")
SERVERS = tool("kubernetes-server=1.34", "")
KUBECTL = tool("kubernetes-client=1.34", "kubectl")
TAG = "dunlin:" + run(BIN / "kvnode", "--version").split()[1]
MACHINES = {f"{zone}{number}": zone for zone in "abc" for number in (1, 2)}
CONTROLLERS = "deployment,replicaset,statefulset,job,cronjob,endpointslice,disruption,garbagecollector,serviceaccount,persistentvolume-binder,pvc-protection"

connections = threading.local()


def api(method, path, body=None):
    """None if the object is gone, or is another one by now."""
    if not hasattr(connections, "own"):
        connections.own = http.client.HTTPSConnection("127.0.0.1", 6443, context=ssl._create_unverified_context())
    kind = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
    try:
        connections.own.request(method, path, body and json.dumps(body), {"Authorization": "Bearer test", "Content-Type": kind})
        response = connections.own.getresponse()
    except (ConnectionResetError, BrokenPipeError, ssl.SSLError):  # the server closes idle connections
        connections.own.close()
        return api(method, path, body)
    answer = json.load(response)
    if response.status in (404, 409) or response.status == 422 and "metadata.uid" in answer["message"]:
        return None
    assert response.status < 300, answer
    return answer


def in_background(function):
    """An exception there fails the whole test."""

    def guarded():
        try:
            function()
        except Exception:
            traceback.print_exc()
            os._exit(1)

    threading.Thread(target=guarded, daemon=True).start()


def now():
    return time.strftime("%FT%TZ", time.gmtime())


class Pod:
    """What a kubelet does for one pod, from its start to its removal."""

    def __init__(self, cluster, manifest):
        self.cluster, self.spec = cluster, manifest["spec"]
        self.name, self.namespace, self.uid = (manifest["metadata"][key] for key in ("name", "namespace", "uid"))
        self.path = f"/api/v1/namespaces/{self.namespace}/pods/{self.name}"
        [self.recipe] = self.spec["containers"]
        self.container, self.reported, self.began = None, None, now()
        self.is_deleted = self.is_ready = self.is_killed = self.is_gone = False
        in_background(self.live)

    def read(self, kind, name):
        return api("GET", f"/api/v1/namespaces/{self.namespace}/{kind}/{name}")

    def environment(self):
        found = {"KUBERNETES_SERVICE_HOST": GATEWAY, "KUBERNETES_SERVICE_PORT": "6443"}
        for source in (each["configMapRef"] for each in self.recipe.get("envFrom", ())):
            config = self.read("configmaps", source["name"])
            assert config or source.get("optional"), source
            found |= (config or {}).get("data", {})
        for each in self.recipe["env"]:
            value = each.get("value") or {"metadata.name": self.name}[each["valueFrom"]["fieldRef"]["fieldPath"]]
            found[each["name"]] = re.sub(r"\$\((\w+)\)", lambda match: found[match[1]], value)
        return found

    def volume(self, name):
        [volume] = (each for each in self.spec["volumes"] if each["name"] == name)
        if "persistentVolumeClaim" not in volume:
            directory = Path("pod-volumes", self.uid, name)
            directory.mkdir(parents=True, exist_ok=True)
            if "emptyDir" in volume:
                directory.chmod(0o777)
            elif "secret" in volume:
                for file, content in self.read("secrets", volume["secret"]["secretName"])["data"].items():
                    (directory / "next").write_bytes(base64.b64decode(content))
                    (directory / "next").rename(directory / file)
            else:
                account = f"/api/v1/namespaces/{self.namespace}/serviceaccounts/{self.spec['serviceAccountName']}"
                (directory / "token").write_text(api("POST", account + "/token", {"spec": {}})["status"]["token"])
                (directory / "namespace").write_text(self.namespace)
                (directory / "ca.crt").write_text(Path("apiserver/apiserver.crt").read_text())
            return directory
        directory = self.cluster.volume(self.namespace, volume["persistentVolumeClaim"]["claimName"])
        # A new file system belongs to root, and the kubelet gives it to `fsGroup`.
        (directory / "lost+found").mkdir(parents=True, exist_ok=True)
        group, policy = (self.spec["securityContext"].get(key) for key in ("fsGroup", "fsGroupChangePolicy"))
        is_as_wanted = directory.stat().st_gid == group and directory.stat().st_mode & 0o2770 == 0o2770
        if group and not (policy == "OnRootMismatch" and is_as_wanted):
            run("sh", "-ec", f"chgrp -R {group} {directory}; chmod -R g+rwX {directory}; chmod g+s {directory}")
        return directory

    def probe(self, kind):
        if kind not in self.recipe:
            return True
        if "tcpSocket" in self.recipe[kind]:
            with socket.socket() as connection:
                return connection.connect_ex((self.container.address, self.recipe[kind]["tcpSocket"]["port"])) == 0
        request = self.recipe[kind]["httpGet"]
        [port] = (each["containerPort"] for each in self.recipe["ports"] if each["name"] == request["port"])
        return get(self.container.address, port, request["path"], request["scheme"]) is not None

    def report(self, code=None):
        self.is_ready = code is None and self.probe("readinessProbe")
        if self.reported == (code, self.is_ready):
            return
        self.reported = (code, self.is_ready)
        state = {"running": {}} if code is None else {"terminated": {"exitCode": code if code >= 0 else 128 - code, "finishedAt": now()}}
        status = {
            "phase": {None: "Running", 0: "Succeeded"}.get(code, "Failed"),
            "startTime": self.began,
            "podIP": self.container.address,
            "podIPs": [{"ip": self.container.address}],
            "conditions": [{"type": "Ready", "status": str(self.is_ready), "lastTransitionTime": now()}],
            "containerStatuses": [{"name": self.recipe["name"], "ready": self.is_ready, "state": state}],
        }
        api("PATCH", self.path + "/status", {"metadata": {"uid": self.uid}, "status": status})

    def live(self):
        while (self.name in self.cluster.held or self.recipe["image"] not in self.cluster.images) and not self.is_deleted:
            time.sleep(0.3)
        if not self.is_deleted:
            self.start()
            while not self.is_deleted:
                code = self.container.process.poll()
                if self.spec["restartPolicy"] == "Never":
                    self.report(code)
                else:
                    assert code is None or self.is_killed, f"{self.name} has exited with {code}{logs()}"
                    self.report()
                time.sleep(0.5)
            self.stop()
        self.is_gone = True
        api("DELETE", self.path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})

    def start(self):
        programs = self.cluster.images[self.recipe["image"]]
        mounts = {each["mountPath"]: self.volume(each["name"]) for each in self.recipe.get("volumeMounts", ())}
        mounts |= {f"/bin/{name}": programs / name for name in ("kv", "kvnode")}
        search = f"{self.namespace}.svc.cluster.local svc.cluster.local cluster.local"
        container = Container(self.name, self.environment(), mounts, search, self.spec["securityContext"]["runAsUser"])
        if "subdomain" in self.spec:  # as the kubelet does: a pod resolves its own name without DNS
            container.add_own_name(f"{self.name}.{self.spec['subdomain']}.{self.namespace}.svc.cluster.local")
        container.start(self.recipe.get("command"), self.recipe.get("args", ()))
        self.container = container
        # Its name resolves only after the first report.
        until(f"{self.name} to be alive", lambda: self.probe("livenessProbe") or container.check_running())

    def stop(self):
        if "lifecycle" in self.recipe and not self.is_killed:
            with self.container.spawn(self.recipe["lifecycle"]["preStop"]["exec"]["command"]) as hook:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    hook.wait(self.spec["terminationGracePeriodSeconds"])
                hook.kill()
        self.is_ready = False
        code = self.container.remove()
        assert code == 0 or self.is_killed or self.recipe["name"] != "kvnode", f"{self.name} has stopped with {code}{logs()}"
        self.report(code)

    def kill(self):
        """It stays dead until the pod is deleted."""
        self.is_killed = True
        self.container.process.kill()


class Kubernetes:
    def __init__(self):
        self.pods = {}  # by uid, all that there have been
        self.held = set()  # names of pods that do not start, as while an image is pulled
        self.images = {TAG: BIN, f"{TAG}-next": BIN}  # a pod with any other image does not start
        self.names = {}
        self.servers = []
        self.start_control_plane()
        for name, zone in MACHINES.items():
            labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone}
            # Zone a is the largest, so that only the chart spreads the pods.
            size = {"cpu": "64", "memory": "256Gi", "pods": "110"} if zone == "a" else {"cpu": "8", "memory": "16Gi", "pods": "110"}
            api("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": labels}, "status": {"capacity": size}})
        metadata = {"name": "standard", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
        growing = {"metadata": metadata, "provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": True}
        api("POST", "/apis/storage.k8s.io/v1/storageclasses", growing)
        for number in range(120):
            spec = {"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/unused"}, "storageClassName": "standard"}
            api("POST", "/api/v1/persistentvolumes", {"metadata": {"name": f"volume-{number}"}, "spec": spec})
        for kind in ("ServiceMonitor", "PrometheusRule"):
            self.define(kind)
        Dns().lookup = self.lookup
        in_background(self.follow)

    def serve(self, program, flags):
        with open(f"{program.name}.out", "w") as log:
            self.servers.append(subprocess.Popen([program, *flags.split()], stdout=log, stderr=log))

    def start_control_plane(self):
        Path("tokens").write_text("test,admin,1,system:masters\n")
        run("openssl", "ecparam", "-genkey", "-noout", "-name", "prime256v1", "-out", "accounts.key")
        for line in (
            "set-cluster test --server=https://127.0.0.1:6443 --insecure-skip-tls-verify",
            "set-credentials test --token=test",
            "set-context test --cluster=test --user=test",
            "use-context test",
        ):
            run(KUBECTL, "config", *line.split())
        self.serve(ETCD, "--data-dir=etcd")
        self.serve(
            SERVERS / "kube-apiserver",
            f"""--etcd-servers=http://127.0.0.1:2379 --bind-address=0.0.0.0 --advertise-address={GATEWAY} --cert-dir=apiserver
            --token-auth-file=tokens --authorization-mode=RBAC --service-cluster-ip-range=10.96.0.0/24 --service-account-issuer=test
            --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key
            --disable-admission-plugins=TaintNodesByCondition --enable-admission-plugins=OwnerReferencesPermissionEnforcement""",
        )
        until("the API server", lambda: get("127.0.0.1", 6443, "/readyz", "HTTPS"))
        common = "--kubeconfig=.kube/config --leader-elect=false --secure-port=0"
        self.serve(SERVERS / "kube-controller-manager", f"{common} --controllers={CONTROLLERS}")
        self.serve(SERVERS / "kube-scheduler", common)

    def define(self, kind):
        """A resource of the Prometheus Operator, without its schema."""
        group, plural = "monitoring.coreos.com", kind.lower() + "s"
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        version = {"name": "v1", "served": True, "storage": True, "schema": schema}
        spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": [version]}
        api("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {"metadata": {"name": f"{plural}.{group}"}, "spec": spec})

    def follow(self):
        while True:
            listed = {each["metadata"]["uid"]: each for each in api("GET", "/api/v1/pods")["items"] if "nodeName" in each["spec"]}
            self.pods = self.pods | {uid: Pod(self, each) for uid, each in listed.items() if uid not in self.pods}
            for uid, pod in self.pods.items():
                pod.is_deleted = uid not in listed or "deletionTimestamp" in listed[uid]["metadata"]
            names = {}
            for each in api("GET", "/apis/discovery.k8s.io/v1/endpointslices")["items"]:
                service = f"{each['metadata']['labels']['kubernetes.io/service-name']}.{each['metadata']['namespace']}.svc.cluster.local"
                for endpoint in each["endpoints"] or ():
                    if endpoint["conditions"]["ready"]:
                        names.setdefault(service, []).extend(endpoint["addresses"])
                        if "hostname" in endpoint:
                            names[f"{endpoint['hostname']}.{service}"] = endpoint["addresses"]
                if "service.kubernetes.io/headless" not in each["metadata"]["labels"]:
                    names.setdefault(service, [GATEWAY])  # without ready pods it still resolves, and refuses connections
            self.names = names
            time.sleep(0.5)

    def lookup(self, name):
        return random.choice(self.names.get(name, [None]))

    def volume(self, namespace, claim):
        return Path("volumes", api("GET", f"/api/v1/namespaces/{namespace}/persistentvolumeclaims/{claim}")["spec"]["volumeName"])

    def running(self, namespace):
        """By name."""
        return {pod.name: pod for pod in self.pods.values() if pod.namespace == namespace and pod.container and not pod.is_gone}
