#!/usr/bin/python3
"""Generates a TypeScript client from the OpenAPI file that a node serves, type-checks generated/client.ts, and runs it.

Usage: KV_BIN_DIR=build/bin generated_test.py. KV_NO_NODEJS leaves it out.
"""

import os
import shutil
import subprocess
from pathlib import Path

from http_nodes import HttpNodes


def main():
    if "KV_NO_NODEJS" in os.environ:
        return print("left out: KV_NO_NODEJS is set")
    with HttpNodes(1) as nodes:
        folder = shutil.copytree(Path(__file__).parent / "generated", nodes.folder / "client")
        (folder / "openapi.yaml").write_bytes(nodes.ask("GET", "/v1/openapi.yaml").body)
        for command in ("npm install --no-audit --no-fund --ignore-scripts --prefer-offline", "npm run build", f"node client.js {nodes.url()}"):
            subprocess.run(command.split(), cwd=folder, check=True)


if __name__ == "__main__":
    main()
