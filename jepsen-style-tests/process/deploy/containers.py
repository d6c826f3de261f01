"""Stand-ins for a container engine and its DNS, made of Linux namespaces.

A container has the programs of KV_BIN_DIR, and the user, environment and configuration that the Dockerfile gives the image.
"""

import http.client
import itertools
import json
import os
import re
import shutil
import socket
import ssl
import struct
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "harness"))
import conda_forge

SOURCE = Path(__file__).resolve().parents[3]
BIN = Path(os.environ["KV_BIN_DIR"]).resolve()
GATEWAY, GATEWAY6 = "10.78.0.1", "fd78::1"
NOT_ALLOWED = 4  # as in scripts/lib.sh
PASSWORD = "correct horse"

IMAGE = dict(re.findall(r"^([A-Z]+) (.*)", (SOURCE / "Dockerfile").read_text(), re.M))
ENTRYPOINT = json.loads(IMAGE["ENTRYPOINT"])
HEALTH_CHECK = json.loads(IMAGE["HEALTHCHECK"].partition(" CMD ")[2])
USER = int(IMAGE["USER"].split(":")[0])

numbers = itertools.count(2)


def tool(package, program):
    return conda_forge.install(package, program) or sys.exit(NOT_ALLOWED)


def output_of(result):
    assert result.returncode == 0, f"{result.args}\n{result.stdout}{result.stderr}{logs()}"
    return result.stdout.strip()


def run(*command, **options):
    return output_of(subprocess.run(command, capture_output=True, text=True, **options))


def logs():
    latest = sorted(Path().glob("*.log"), key=os.path.getmtime)[-8:]
    return "".join(f"\n--- {log}\n{log.read_text()[-1500:]}" for log in latest)


def until(what, condition):
    """Returns the condition's first true result. The limit only ends a test that hangs."""
    end = time.monotonic() + 240
    while not (result := condition()):
        assert time.monotonic() < end, f"gave up waiting for {what}{logs()}"
        time.sleep(0.3)
    return result


def get(address, port, path, scheme="HTTP"):
    """The page, or None. Like a kubelet, it does not verify the certificate."""
    if scheme == "HTTPS":
        connection = http.client.HTTPSConnection(address, port, timeout=30, context=ssl._create_unverified_context())
    else:
        connection = http.client.HTTPConnection(address, port, timeout=30)
    try:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.read().decode() if response.status == 200 else None
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


def isolate():
    """Runs this program again in namespaces of its own, in an empty directory. Its processes, mounts and network end with it."""
    if os.getpid() != 1:
        unshare = ["unshare", "--net", "--mount", "--pid", "--mount-proc", "--fork", "--kill-child"]
        if subprocess.run([*unshare, "true"]).returncode != 0:
            sys.exit(NOT_ALLOWED)
        with tempfile.TemporaryDirectory() as directory:
            command = [*unshare, sys.executable, Path(sys.argv[0]).resolve(), *sys.argv[1:]]
            # Without the user's kubeconfig, proxies and KV_ settings.
            environment = {"PATH": os.environ["PATH"], "HOME": directory, "XDG_CACHE_HOME": conda_forge.CACHE.parent, "KV_BIN_DIR": BIN}
            sys.exit(subprocess.run(command, cwd=directory, env=environment).returncode)
    os.umask(0o022)
    # A bridge without an address of its own changes it as ports come and go.
    run("sh", "-ec", f"ip link set lo up; ip link add br0 up address 02:00:00:00:00:01 type bridge; ip address add {GATEWAY}/16 dev br0")
    run("ip", "address", "add", f"{GATEWAY6}/64", "dev", "br0", "nodad")
    Path("password").write_text(PASSWORD + "\n")


class Dns:
    """Answers with what `lookup` returns for a name: an address, or None."""

    def __init__(self):
        self.lookup = lambda name: None
        self.socket = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
        self.socket.bind(("::", 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            query, sender = self.socket.recvfrom(512)
            labels, at = [], 12
            while length := query[at]:
                labels.append(query[at + 1 : at + 1 + length].decode())
                at += 1 + length
            address = self.lookup(".".join(labels))
            family, kind, size = (socket.AF_INET6, 28, 16) if ":" in (address or "") else (socket.AF_INET, 1, 4)
            is_answered = address is not None and query[at + 1 : at + 3] == struct.pack("!H", kind)
            header = query[:2] + struct.pack("!5H", 0x8180 if address else 0x8183, 1, is_answered, 0, 0)
            record = struct.pack("!3HIH", 0xC00C, kind, 1, 5, size) + socket.inet_pton(family, address) if is_answered else b""
            self.socket.sendto(header + query[12 : at + 5] + record, sender)


class Container:
    """Each has a new address, and a read-only root. `mounts` maps paths in it to files and directories outside."""

    def __init__(self, name, environment, mounts, search="", user=USER, ipv6=False):
        number = next(numbers)
        self.address = f"fd78::{number}" if ipv6 else f"10.78.{number // 256}.{number % 256}"
        self.gateway, self.user, self.process = GATEWAY6 if ipv6 else GATEWAY, user, None
        self.environment = [*IMAGE["ENV"].split(), *(f"{name}={value}" for name, value in environment.items())]
        self.root = Path(f"root-{number}").resolve()
        self.log = Path(f"{name}.{number}.log")
        self.hosts = Path(f"hosts-{number}").resolve()
        self.make_root(mounts, search)
        # Holds the network namespace.
        self.sandbox = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"], stdout=subprocess.PIPE)
        with self.sandbox.stdout as made:
            made.readline()
        self.enter = ["nsenter", "--net", "--target", str(self.sandbox.pid)]
        run("sh", "-ec", f"ip link add v{self.sandbox.pid} up master br0 type veth peer name eth0 netns {self.sandbox.pid}")
        network = f"{self.address}/64 nodad" if ipv6 else f"{self.address}/16"
        run(*self.enter, "sh", "-ec", f"ip link set lo up; ip link set eth0 up; ip address add dev eth0 {network}")

    def make_root(self, mounts, search):
        (self.root / "etc/dunlin").mkdir(parents=True)
        (self.root / "data").mkdir()
        shutil.copy(SOURCE / "packaging/image/dunlin.toml", self.root / "etc/dunlin")
        self.hosts.write_text("127.0.0.1 localhost\n")
        os.link(self.hosts, self.root / "etc/hosts")
        (self.root / "etc/resolv.conf").write_text(f"nameserver {self.gateway}\n" + (search and f"search {search}\noptions ndots:5\n"))
        run("mount", "--bind", self.root, self.root)
        # The image's programs are static; those of a build need libraries.
        system = {path: path for path in ("/lib", "/lib64", "/usr/lib", "/proc", "/dev/null", "/dev/urandom") if os.path.exists(path)}
        for inside, outside in (system | {"/bin/kvnode": BIN / "kvnode", "/bin/kv": BIN / "kv"} | mounts).items():
            target = self.root / inside.lstrip("/")
            target.parent.mkdir(parents=True, exist_ok=True)
            if os.path.isdir(outside):
                target.mkdir(exist_ok=True)
            else:
                target.touch()
            run("mount", "--bind", "-o", "ro" if inside in system else "rw", outside, target)
        run("mount", "-o", "remount,bind,ro", self.root)

    def add_own_name(self, name):
        with self.hosts.open("a") as hosts:
            hosts.write(f"{self.address} {name}\n")

    def command(self, arguments):
        ids = [f"--setuid={self.user}", f"--setgid={self.user}"]
        return [*self.enter, "env", "-i", *self.environment, shutil.which("unshare"), f"--root={self.root}", "--wd=/data", *ids, *arguments]

    def spawn(self, arguments):
        with self.log.open("a") as log:
            return subprocess.Popen(self.command(arguments), stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start(self, command=None, arguments=()):
        self.process = self.spawn([*(command or ENTRYPOINT), *arguments])

    def execute(self, *arguments, input=""):
        return subprocess.run(self.command(arguments), input=input, capture_output=True, text=True, timeout=240)

    def check_running(self):
        assert self.process.poll() is None, f"it has exited with {self.process.returncode}:\n{self.log.read_text()}"

    def has_logged(self, text):
        return text in self.log.read_text()

    def remove(self):
        """Returns the exit code."""
        self.process.terminate()
        code = self.process.wait(60)
        self.sandbox.kill()
        self.sandbox.wait()
        return code
