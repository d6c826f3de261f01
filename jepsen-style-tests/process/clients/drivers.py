"""Installs each client in a directory outside the checkout, and talks to its driver."""

import functools
import json
import os
import select
import shutil
import subprocess
import sys
from pathlib import Path

from harness import conda_forge
from harness.nodes import PATIENCE, program

HERE = Path(__file__).resolve().parent
SOURCE = HERE.parents[2]
LEFTOVERS = shutil.ignore_patterns("node_modules", "build", "dist", "*.egg-info", "__pycache__", ".mypy_cache")
CURRENT = "python grpcio=1.83 protobuf=7.35 mypy types-protobuf pip setuptools python-build"


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=5 * PATIENCE, **options)
    assert done.returncode == 0, f"{command} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
    return done.stdout


def base_python():
    """Exit code 4 tells scripts/test that this machine cannot run the test."""
    return (conda_forge.install(CURRENT, "python") or sys.exit(4)) if "KV_CURRENT_PYTHON" in os.environ else "/usr/bin/python3"


def pip_install(what, folder):
    """Returns the interpreter of a new environment. pip checks that the installed grpcio and protobuf fit."""
    run(base_python(), "-m", "venv", "--system-site-packages", "--without-pip", folder)
    run(folder / "bin/python", "-m", "pip", "--isolated", "install", "--no-index", "--no-cache-dir", "--no-build-isolation", what)
    return folder / "bin/python"


def install_python(folder):
    source = shutil.copytree(SOURCE / "client/python", folder / "source", ignore=LEFTOVERS)
    python = pip_install(source, folder / "app")
    shutil.rmtree(source)
    return [python, shutil.copy(HERE / "driver.py", folder / "app")]


def install_asyncio(folder):
    python, _ = install_python(folder)
    return [python, shutil.copy(HERE / "driver_asyncio.py", folder / "app")]


def install_node(folder):
    source = shutil.copytree(SOURCE / "client/node", folder / "source", ignore=LEFTOVERS)
    run("npm", "pack", "--pack-destination", folder, cwd=source)
    shutil.rmtree(source)
    run("npm", "install", "--prefix", folder / "app", "--prefer-offline", "--no-audit", "--no-fund", *folder.glob("*.tgz"))
    return ["node", shutil.copy(HERE / "driver.js", folder / "app")]


# Each returns the command of its driver.
INSTALLERS = {"cpp": lambda folder: [program("kv_e2e_client_driver")], "python": install_python, "asyncio": install_asyncio, "node": install_node}


class Failed(Exception):
    def __init__(self, language, op, error):
        super().__init__(f"{language}: {op}: {error}")
        self.error = error


class Driver:
    """`driver.OP(FIELD=...)` returns the answer, or raises Failed."""

    def __init__(self, name, command):
        self.name = name
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8", cwd="/")

    def __getattr__(self, op):
        return functools.partial(self.call, op)

    def call(self, op, **fields):
        print(json.dumps({"op": op, "timeout_ms": 30_000} | fields), file=self.process.stdin, flush=True)
        assert select.select([self.process.stdout], [], [], 2 * PATIENCE)[0], f"{self.name} does not answer {op}"
        line = self.process.stdout.readline()
        assert line, f"the driver of {self.name} has ended in {op}"
        answer = json.loads(line)
        if "error" in answer:
            raise Failed(self.name, op, answer["error"])
        return answer["ok"]

    def error_of(self, op, **fields):
        try:
            self.call(op, **fields)
        except Failed as failed:
            return failed.error
        return None

    def rejects(self, code, op, **fields):
        error = self.error_of(op, **fields)
        assert error and (error["code"], error["unknown"]) == (code, False), f"{self.name}: {op} gave {error} instead of {code}"
        return error

    def kill(self):
        with self.process:
            self.process.kill()
