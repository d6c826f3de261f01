"""Programs that tests need and Debian lacks."""

import os
import shutil
import subprocess
from pathlib import Path

CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "dunlin")


def install(package, program):
    """Returns the path of a program of "NAME=VERSION ...", or None if installing it needs micromamba."""
    prefix = CACHE / package.replace("=", "-").replace(" ", "_")
    if not (prefix / "complete").exists():
        if not shutil.which("micromamba"):
            return None
        shutil.rmtree(prefix, ignore_errors=True)
        create = "micromamba create --quiet --yes --override-channels --channel conda-forge --prefix"
        subprocess.run([*create.split(), prefix, *package.split()], check=True)
        (prefix / "complete").touch()
    return prefix / "bin" / program
