"""Stand-ins for a container engine and its DNS, made of Linux namespaces, for containers_test.py.

A container has the programs of KV_BIN_DIR, and the user, environment and configuration that packaging/image/make gives the image.
"""

import itertools
import json
import os
import re
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from pages_test import SOURCE

BIN = Path(os.environ["KV_BIN_DIR"]).resolve()
GATEWAY = "10.78.0.1"
NOT_ALLOWED = 4  # as in scripts/lib.sh

RECIPE = (SOURCE / "packaging/image/make").read_text()
IMAGE = {key: json.loads(re.search(rf"\b{key}: (\[.*?\])", RECIPE)[1]) for key in ("Env", "Entrypoint", "Test")}
USER = int(re.search(r"readonly user=(\d+)", RECIPE)[1])

addresses = (f"10.78.0.{number}" for number in itertools.count(2))


def run(*command):
    subprocess.run(command, check=True)


def until(what, condition):
    """Returns the condition's first true result."""
    end = time.monotonic() + 120
    while not (result := condition()):
        assert time.monotonic() < end, f"gave up waiting for {what}\n" + "".join(log.read_text()[-2000:] for log in Path().glob("*.log"))
        time.sleep(0.2)
    return result


def isolate():
    """Runs this program again in namespaces of its own, in an empty directory. Its processes, mounts and network end with it."""
    if os.getpid() != 1:
        unshare = ["unshare", "--net", "--mount", "--pid", "--mount-proc", "--fork", "--kill-child"]
        if subprocess.run([*unshare, "true"]).returncode != 0:
            sys.exit(NOT_ALLOWED)
        with tempfile.TemporaryDirectory() as directory:
            command = [*unshare, sys.executable, Path(sys.argv[0]).resolve(), *sys.argv[1:]]
            sys.exit(subprocess.run(command, cwd=directory, env=os.environ | {"KV_BIN_DIR": str(BIN)}).returncode)
    os.umask(0o022)
    # A bridge without an address of its own changes it as ports come and go.
    run("sh", "-ec", f"ip link set lo up; ip link add br0 up address 02:00:00:00:00:01 type bridge; ip address add {GATEWAY}/24 dev br0")


class Dns:
    """Answers with what `lookup` returns for a name: an address, or None."""

    def __init__(self):
        self.lookup = lambda name: None
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((GATEWAY, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            query, sender = self.socket.recvfrom(512)
            labels, at = [], 12
            while length := query[at]:
                labels.append(query[at + 1 : at + 1 + length].decode())
                at += 1 + length
            address = self.lookup(".".join(labels))
            is_answered = address is not None and query[at + 1 : at + 3] == b"\0\1"  # type A
            header = query[:2] + struct.pack("!5H", 0x8180 if address else 0x8183, 1, is_answered, 0, 0)
            record = struct.pack("!3HIH", 0xC00C, 1, 1, 5, 4) + socket.inet_aton(address) if is_answered else b""
            self.socket.sendto(header + query[12 : at + 5] + record, sender)


class Container:
    """Each has a new address, and a read-only root. `mounts` maps paths in it to files and directories outside."""

    def __init__(self, environment, mounts, search="", user=USER):
        self.address, self.user, self.process = next(addresses), user, None
        self.environment = [*IMAGE["Env"], *(f"{name}={value}" for name, value in environment.items())]
        self.root = Path(f"root-{self.address}").resolve()
        self.log = Path(f"{self.address}.log")
        self.make_root(mounts, search)
        # Holds the network namespace.
        self.sandbox = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"], stdout=subprocess.PIPE)
        with self.sandbox.stdout as made:
            made.readline()
        self.enter = ["nsenter", "--net", "--target", str(self.sandbox.pid)]
        run("sh", "-ec", f"ip link add v{self.sandbox.pid} up master br0 type veth peer name eth0 netns {self.sandbox.pid}")
        run(*self.enter, "sh", "-ec", f"ip link set lo up; ip link set eth0 up; ip address add {self.address}/24 dev eth0")

    def make_root(self, mounts, search):
        (self.root / "etc/dunlin").mkdir(parents=True)
        shutil.copy(SOURCE / "packaging/image/dunlin.toml", self.root / "etc/dunlin")
        (self.root / "etc/hosts").write_text("127.0.0.1 localhost\n")
        (self.root / "etc/resolv.conf").write_text(f"nameserver {GATEWAY}\n" + (search and f"search {search}\noptions ndots:5\n"))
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

    def command(self, arguments):
        ids = [f"--setuid={self.user}", f"--setgid={self.user}"]
        return [*self.enter, "env", "-i", *self.environment, shutil.which("unshare"), f"--root={self.root}", "--wd=/data", *ids, *arguments]

    def start(self, command=None, arguments=()):
        with self.log.open("a") as log:
            self.process = subprocess.Popen(self.command([*(command or IMAGE["Entrypoint"]), *arguments]), stderr=log)

    def execute(self, *arguments):
        return subprocess.run(self.command(arguments), capture_output=True, text=True, timeout=120)

    def check_running(self):
        assert self.process.poll() is None, f"the node has exited with {self.process.returncode}:\n{self.log.read_text()}"

    def remove(self, grace_seconds):
        self.process.terminate()
        assert self.process.wait(grace_seconds) == 0, self.log.read_text()
        self.sandbox.kill()
        self.sandbox.wait()
