"""The processes of a migration: a source, a cluster, and kv."""

import shutil
import signal
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness import conda_forge
from harness.nodes import PORTS, Nodes, eventually, program

PACKAGES = {"redis7": None, "redis8": "redis-server=8.8", "valkey9": "valkey-server=9.1"}


def install(kind):
    """Returns the server's program, or None if that needs micromamba."""
    if PACKAGES[kind] is None:
        return shutil.which("redis-check-rdb")  # Debian's redis-tools has the server under this name
    return conda_forge.install(PACKAGES[kind], PACKAGES[kind].split("=")[0])


def until(condition, what, seconds=180):
    """The limit only ends a test that hangs."""
    eventually(condition, what, seconds)


class Side:
    def __init__(self, port):
        self.port, self.login, self.clients = port, {}, {}

    def client(self, db=0):
        if db not in self.clients:
            self.clients[db] = redis.Redis("127.0.0.1", self.port, db, socket_timeout=180, **self.login)
            self.clients[db].response_callbacks.clear()
        return self.clients[db]

    def __call__(self, command, *more, db=0):
        return self.client(db).execute_command(*command.split(), *more)

    def transaction(self, commands):
        pipeline = self.client().pipeline()
        for command in commands.split(";"):
            pipeline.execute_command(*command.split())
        pipeline.execute()

    def answers(self, command):
        try:
            self(command)
            return True
        except redis.RedisError:
            return False

    def number(self, name):
        return int(self("INFO").decode().split(f"\n{name}:")[1].split()[0])


class Source(Side):
    def __init__(self, lab, kind, *settings):
        super().__init__(int(next(PORTS)))
        self.kind, self.url, self.file = kind, f"redis://127.0.0.1:{self.port}", lab.folder / f"{self.port}.rdb"
        self.has_field_ttls = kind != "redis7"
        usual = f"redis-server --bind 127.0.0.1 --port {self.port} --repl-diskless-sync-delay 0 --repl-backlog-size 256mb"
        lab.start("source", [*usual.split(), "--save", "", "--dbfilename", self.file.name, *settings], executable=install(kind))
        until(lambda: self.answers("PING"), kind)

    def holders(self, db: int) -> list["Source"]:
        """Returns the servers that have the keys of a database."""
        return [self]


class Cluster(Side):
    """Its client talks to the last node, and kv migrate first to the first."""

    def __init__(self, lab, size=1, settings=""):
        self.lab, self.nodes = lab, lab.enter_context(Nodes(size, f"replicas = {min(size, 3)}\n{settings}"))
        super().__init__(self.nodes.ports[self.nodes.ids[-1]]["redis"])

    def whole_database(self, db: int) -> redis.Redis:
        """Returns a client that sees all keys of the database, even in cluster mode."""
        client = redis.Redis("127.0.0.1", self.port, socket_timeout=180)
        client.response_callbacks.clear()
        client.execute_command("CLIENT MODE STANDALONE")
        client.execute_command("SELECT", db)
        return client

    def kv(self, *arguments, **options):
        """Starts kv in the background."""
        endpoints = ",".join(map(self.nodes.address, self.nodes.ids))
        return self.lab.start("kv", [program("kv"), "--endpoints", endpoints, "--timeout", "20s", *arguments], **options)


class Program:
    def __init__(self, log, patience, arguments, **options):
        self.log, self.patience = log, patience
        with log.open("w") as out:
            self.process = subprocess.Popen(list(map(str, arguments)), cwd=log.parent, stdout=out, stderr=out, **options)

    def text(self):
        return self.log.read_text(errors="replace")

    def says(self, text, times=1):
        until(lambda: self.process.poll() is not None or self.text().count(text) >= times, text, self.patience)
        assert self.text().count(text) >= times, f"it ended without saying '{text}'"
        return self

    def ends(self, code, *texts):
        assert self.process.wait(self.patience) == code, f"exit code {self.process.returncode} instead of {code}"
        for text in texts:
            self.says(text)
        return self

    def signal(self, number=signal.SIGINT):
        self.process.send_signal(number)
        return self

    def kill(self):
        self.process.kill()
        self.process.wait()


class Lab(ExitStack):
    """Ends all its processes, and shows their output after a failure."""

    def __init__(self, folder, patience):
        super().__init__()
        self.folder, self.patience, self.programs = Path(folder), patience, []

    def start(self, name, arguments, **options):
        self.programs.append(Program(self.folder / f"{len(self.programs)}-{name}.log", self.patience, arguments, **options))
        return self.programs[-1]

    def __exit__(self, failure, *details):
        for each in reversed(self.programs):
            each.kill()
        for each in self.programs if failure else []:
            print(f"--- {each.log.name}", *(line[:300] for line in each.text().splitlines()[-12:]), sep="\n")
        return super().__exit__(failure, *details)
