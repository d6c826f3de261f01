#!/usr/bin/python3
"""The Node.js package: its checks, and its page as a reader follows it outside the checkout. Usage: KV_BIN_DIR=build/bin node_package_test.py

KV_NO_NODEJS=1 leaves it out.
"""

import json
import os
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from clients.drivers import HERE, SOURCE, run
from harness.nodes import Nodes

PAGE = (SOURCE / "client/node/README.md").read_text()
PROGRAM = "".join(re.findall(r"^```js\n(.*?)^```", PAGE, re.M | re.S))
SAME_EXPORTS = """import("dunlin").then((imported) => {
  for (const [name, value] of Object.entries(require("dunlin"))) assert.equal(imported[name], value, name);
  return new imported.Client(process.argv[1]).bucket().put("installed", "yes");
})"""
WRONG_TYPES = """import dunlin = require("dunlin");
import store = require("dunlin/store");
// @ts-expect-error
new dunlin.Client("").bucket().get("key", { level: "two" });
// @ts-expect-error
new store.Store(1);
"""


@unittest.skipIf("KV_NO_NODEJS" in os.environ, "needs Node.js")
class Package(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        os.environ.update(npm_config_prefer_offline="true", npm_config_audit="false", npm_config_fund="false")
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        nodes = cls.enterClassContext(Nodes(settings="partitions = 8"))
        cls.endpoints = [f"127.0.0.1:{ports['client']}" for ports in nodes.ports.values()]
        cls.package = cls.new_checkout() / "client/node"
        run("npm", "ci", cwd=cls.package)

    @classmethod
    def new_checkout(cls):
        checkout = Path(tempfile.mkdtemp(dir=cls.root))
        for name in ("client/node", "proto/kv"):
            shutil.copytree(SOURCE / name, checkout / name, ignore=shutil.ignore_patterns("node_modules", "generated"))
        shutil.copy(SOURCE / "package.json", checkout)
        for command in ("init", "add .", "-c user.name=test -c user.email=test@localhost commit -m test"):
            run("git", *command.split(), cwd=checkout)
        return checkout

    def install(self, word, is_linked=False):
        """Runs the page's command that has the word, in a new directory."""
        [command] = re.findall(rf"^    (npm .*{word}.*)", PAGE, re.M)
        checkout, app = self.new_checkout(), Path(tempfile.mkdtemp(dir=self.root))
        (app / "package.json").write_text('{"type": "module"}')
        places = {"CHECKOUT": str(checkout), "REPOSITORY_URL": checkout.as_uri()}
        run("bash", "-c", command.replace(word, "") if is_linked else command, cwd=app, env=os.environ | places)
        if not is_linked:
            shutil.rmtree(checkout)
        run("node", "--input-type=commonjs", "-e", SAME_EXPORTS, self.endpoints[0], cwd=app)
        return app

    def test_types_lint_and_generated_files(self):
        run("npm", "run", "check", cwd=self.package)

    def test_against_fake_nodes(self):
        run("npm", "test", cwd=self.package)

    def test_manifests(self):
        version = json.loads((self.package / "package.json").read_text())["version"]
        self.assertIn(f"VERSION {version}", (SOURCE / "CMakeLists.txt").read_text())
        for folder in ("client/node", "client/examples/node"):
            self.assertNotIn('"resolved": "http', (SOURCE / folder / "package-lock.json").read_text())

    def test_from_a_checkout(self):
        self.install("--install-links")
        self.install("--install-links", is_linked=True)

    def test_from_a_git_url_the_page_compiles_and_runs(self):
        app = self.install("git")
        for name in ("page.js", "page.ts"):
            (app / name).write_text(re.sub(r"127\.0\.0\.1:710(\d)", lambda port: self.endpoints[int(port[1]) - 1], PROGRAM))
        self.assertEqual(run("node", "page.js", cwd=app).splitlines(), re.findall("// prints: (.*)", PROGRAM))
        (app / "wrong.cts").write_text(WRONG_TYPES)
        options = "--strict --noEmit --skipLibCheck --module node16 --target es2022 --lib es2022".split()
        run(self.package / "node_modules/.bin/tsc", *options, "page.ts", "wrong.cts", cwd=app)

    def test_from_a_tarball_programs_for_store_run(self):
        app = self.install("pack")
        for file in (SOURCE / "client/examples/node/dunlin.js", *HERE.glob("store_programs/*.mjs")):
            shutil.copy(file, app)
        self.assertEqual(
            run("node", "example.mjs", *self.endpoints, cwd=app).splitlines()[1:],
            ["user:2 exists already", "user:2 has changed", "merged 2 values into 1 - buy milk, call Ada", "visits: 1"],
        )
        self.assertEqual(run("node", "shop.mjs", *self.endpoints[:2], cwd=app), "Di has paid for 3 apples\n")


if __name__ == "__main__":
    unittest.main()
