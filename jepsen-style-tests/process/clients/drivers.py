"""Installs each client in a directory outside the checkout, and talks to its driver."""

import functools
import json
import os
import select
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from harness import conda_forge
from harness.nodes import PATIENCE, program

HERE = Path(__file__).resolve().parent
SOURCE = HERE.parents[2]
DRIVERS = HERE.relative_to(SOURCE)
LANGUAGES = os.environ.get("KV_LANGUAGES", "cpp,python,asyncio" if "KV_NO_NODEJS" in os.environ else "cpp,python,asyncio,node").split(",")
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


def install_python(folder, tree=SOURCE):
    source = shutil.copytree(tree / "client/python", folder / "source", ignore=LEFTOVERS)
    python = pip_install(source, folder / "app")
    shutil.rmtree(source)
    return [python, shutil.copy(tree / DRIVERS / "driver.py", folder / "app")]


def install_asyncio(folder, tree=SOURCE):
    python, _ = install_python(folder, tree)
    return [python, shutil.copy(tree / DRIVERS / "driver_asyncio.py", folder / "app")]


def install_node(folder, tree=SOURCE):
    source = shutil.copytree(tree / "client/node", folder / "source", ignore=LEFTOVERS)
    run("npm", "pack", "--pack-destination", folder, cwd=source)
    shutil.rmtree(source)
    run("npm", "install", "--prefix", folder / "app", "--prefer-offline", "--no-audit", "--no-fund", *folder.glob("*.tgz"))
    return ["node", shutil.copy(tree / DRIVERS / "driver.js", folder / "app")]


# Each returns the command of its driver. The packages can also come from the source tree of a release.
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

    def errors_of(self, op: str, each: list[dict[str, Any]], **common: Any) -> list[dict[str, Any] | None]:
        """Makes concurrent calls, one for the fields of each item. Returns the error of each call, or None."""
        requests = [{"op": op, "timeout_ms": 30_000} | common | fields for fields in each]
        return [answer.get("error") for answer in self.concurrently(requests=requests)["answers"]]

    def all_succeed(self, op: str, each: list[dict[str, Any]], **common: Any) -> None:
        errors = [error for error in self.errors_of(op, each, **common) if error]
        assert not errors, f"{self.name}: {len(errors)} of {len(each)} calls of {op} failed, the first with {errors[0]}"

    def rejects(self, code, op, **fields):
        error = self.error_of(op, **fields)
        assert error and (error["code"], error["unknown"]) == (code, False), f"{self.name}: {op} gave {error} instead of {code}"
        return error

    def kill(self):
        with self.process:
            self.process.kill()
