#!/usr/bin/python3
"""Tests the build on systems other than this one: scripts/setup with a mock apt, scripts/engine with a local server, and plain CMake.

Nothing is installed or compiled. Usage: scripts/portable_test.py
"""
import hashlib
import http.server
import io
import json
import os
import re
import shutil
import subprocess
import tarfile
import tempfile
import threading
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
TOOLS = "awk bash cat cp curl cut df dirname dpkg env flock fold g++ grep gzip id mkdir mv nm nproc rm sed sha256sum sort tail tar tr"


class Case(unittest.TestCase):
    """Runs commands with a PATH that holds only harmless tools and the test's mocks."""

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.bin = self.folder / "bin"
        self.bin.mkdir()
        for tool in TOOLS.split():
            (self.bin / tool).symlink_to(shutil.which(tool))
        self.environment = {"PATH": str(self.bin), "HOME": str(self.folder)}

    def mock(self, name, script):
        path = self.bin / name
        path.unlink(missing_ok=True)
        path.write_text(f"#!/bin/bash\n{script}\n")
        path.chmod(0o755)

    def call(self, *command, code=0):
        result = subprocess.run(command, env=self.environment, capture_output=True, text=True, timeout=600)
        self.assertEqual(result.returncode, code, result.stdout + result.stderr)
        return result


# The versions of the packages that differ between systems. The mocks give version 99 to all others.
VARYING = "libboost*|librocksdb*|clang-tidy*|clang-format*|libclang*"
DEBIAN_12 = {"libboost-dev": "1.74.0.3", "libboost1.81-dev": "1.81.0-5", "librocksdb-dev": "7.8.3-2", "clang-tidy": "1:14.0",
             "clang-tidy-19": "1:19.1", "clang-tidy-22": "1:22.1", "libclang-rt-14-dev": "1:14.0"}
DEBIAN_13 = {"libboost-dev": "1.83.0.2", "librocksdb-dev": "9.10.0-1+b1", "clang-tidy-19": "1:19.1", "libclang-rt-dev": "1:19.0"}


class Setup(Case):
    def system(self, offered, installed):
        def for_each_package(versions, action):
            cases = "".join(f"{name}) v={version};; " for name, version in versions.items())
            return f'for p; do case $p in -*) continue;; {cases}{VARYING}) v=;; *) v=99;; esac; {action}; done'

        self.mock("apt-cache", for_each_package(offered, r'printf "%s:\n  Candidate: %s\n" $p "${v:-(none)}"'))
        self.mock("dpkg-query", for_each_package(installed, '[[ -z $v ]] || echo installed $p $v'))
        self.mock("apt-get", '[[ $1 != install ]] || echo "${@:4}"')
        self.mock("sudo", '"$@"')

    def setup(self, *arguments, code=0):
        return self.call(ROOT / "scripts/setup", *arguments, code=code)

    def test_old_versions_do_not_count(self):
        self.system(DEBIAN_12, {"libboost-dev": "1.74.0.3", "clang-tidy": "1:14.0"})
        self.assertCountEqual(self.setup("build", "lint").stdout.split(), ["libboost1.81-dev", "clang-tidy-22"])

    def test_the_preferred_clang_tidy_is_installed_beside_another(self):
        self.system(DEBIAN_12, {"clang-tidy-19": "1:19.1"})
        self.assertEqual(self.setup("lint").stdout.split(), ["clang-tidy-22"])

    def test_a_newer_system_gets_its_own_packages_but_not_rocksdb(self):
        self.system(DEBIAN_13, {})
        self.assertCountEqual(self.setup("build", "lint", "clang").stdout.split(), DEBIAN_13.keys() - {"librocksdb-dev"})

    def test_a_complete_system_does_not_run_apt_get(self):
        for packages in DEBIAN_12, DEBIAN_13:
            self.system(packages, packages)
            self.mock("apt-get", "exit 1")
            self.assertEqual(self.setup("build", "lint", "clang").stderr, "")

    def test_check_installs_nothing(self):
        self.system(DEBIAN_13, {})
        result = self.setup("--check", "build", code=1)
        self.assertIn("absent: libboost-dev", result.stderr)
        self.assertEqual(result.stdout, "")

    def test_what_is_not_offered_is_named(self):
        self.system({"clang-tidy": "1:18.0"}, {"clang-tidy": "1:18.0"})
        self.assertIn("does not offer: clang-tidy", self.setup("lint", code=1).stderr)

    def test_without_apt_it_lists_the_packages_and_succeeds(self):
        self.assertIn("libboost-dev>=1.81", self.setup("build").stderr)


class Engine(Case):
    """Runs a copy of the script whose checksum is that of a tiny archive."""

    MIRROR = "/pool/main/r/rocksdb/rocksdb_9.10.0.orig.tar.gz"

    def setUp(self):
        super().setUp()
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w:gz") as archive:
            archive.addfile(tarfile.TarInfo("rocksdb-9.10.0/include/db.h"))
        self.archive = packed.getvalue()
        for name in "scripts/engine", "scripts/lib.sh", "cmake/engine_build.cmake", "cmake/gcc_options.cmake":
            (self.folder / name).parent.mkdir(exist_ok=True)
            shutil.copy(ROOT / name, self.folder / name)
        self.script = self.folder / "scripts/engine"
        self.script.write_text(re.sub("[0-9a-f]{64}", hashlib.sha256(self.archive).hexdigest(), self.script.read_text()))

        address = self.serve()
        # An empty configuration keeps apt's downloader from sending requests for the local server to a proxy.
        (self.folder / "apt.conf").write_text('Dir::Etc::parts "/dev/null"; Dir::Etc::main "/dev/null";\n')
        self.environment.update(KV_ENGINE_URL=f"{address}/release", APT_CONFIG=str(self.folder / "apt.conf"))
        self.mock("apt-get", f"echo \"'{address}/dists/stable/InRelease' InRelease 0\"")
        self.system_has(7, 8)

    def serve(self):
        files = self.files = {}
        requests = self.requests = []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                requests.append(self.path)
                body = files.get(self.path, b"")
                self.send_response(302 if self.path == "/release" else 200 if body else 404)
                self.send_header("Location", "/upstream")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}"

    def system_has(self, major, minor, asserts=False, crc="crc32c_3way"):
        (self.folder / "rocksdb").mkdir(exist_ok=True)
        (self.folder / "rocksdb/version.h").write_text(f"#define ROCKSDB_MAJOR {major}\n#define ROCKSDB_MINOR {minor}\n")
        source = f"#include <assert.h>\nvoid {crc}(int n) {{ {'assert(n);' if asserts else ''} }}\n"
        # g++ searches all folders of the architecture before any other, so a library elsewhere would lose to the real one.
        library = self.folder / self.call("g++", "-print-multiarch").stdout.strip() / "librocksdb.so"
        library.parent.mkdir(exist_ok=True)
        subprocess.run(["g++", "-shared", "-fPIC", "-x", "c++", "-", "-o", library], input=source, text=True, check=True)
        self.environment.update(CPATH=str(self.folder), LIBRARY_PATH=str(self.folder))

    def expect_own_headers(self, *options):
        self.assertTrue(Path(self.call(self.script, "--headers", *options).stdout.strip(), "include/db.h").exists())

    def test_a_suitable_library_of_the_system_is_used(self):
        for crc in "crc32c_3way", "crc32c_arm64":
            self.system_has(9, 10, crc=crc)
            self.assertEqual(self.call(self.script).stdout, "system\n")
        self.assertEqual(self.requests, [])

    def test_a_later_version_is_not_used(self):
        self.files[self.MIRROR] = self.archive
        for version in (9, 11), (10, 10):
            self.system_has(*version)
            self.expect_own_headers()

    def test_a_slower_build_is_not_used(self):
        self.files[self.MIRROR] = self.archive
        for build in {"asserts": True}, {"crc": "crc32c_by_table"}:
            self.system_has(9, 10, **build)
            self.expect_own_headers()

    def test_packages_get_their_own_build_even_then(self):
        self.system_has(9, 10)
        self.files[self.MIRROR] = self.archive
        self.expect_own_headers("--own")

    def test_the_mirror_comes_before_the_release(self):
        self.system_has(9, 9)
        self.files[self.MIRROR] = self.archive
        self.expect_own_headers()
        self.assertEqual(self.requests, [self.MIRROR])

    def test_the_release_comes_last(self):
        self.files["/upstream"] = self.archive
        self.expect_own_headers()
        self.assertEqual(self.requests, [self.MIRROR, "/release", "/upstream"])

    def test_the_release_needs_no_apt(self):
        (self.bin / "apt-get").unlink()
        self.files["/upstream"] = self.archive
        self.expect_own_headers()

    def test_a_wrong_file_is_rejected_and_not_kept(self):
        self.files[self.MIRROR] = self.files["/upstream"] = self.archive + b"\0"
        self.assertIn("SHA-256 differs", self.call(self.script, "--headers", code=1).stderr)
        self.assertEqual(os.listdir(self.folder / ".cache/dunlin"), [".lock"])


class PlainCMake(Case):
    def test_it_optimises_tolerates_warnings_and_needs_no_test_libraries(self):
        self.environment = os.environ
        absent = [f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in ("GTest", "rapidcheck", "benchmark")]
        self.call("cmake", "-S", ROOT, "-B", self.folder / "build", "-DBUILD_TESTING=OFF", *absent)
        units = json.loads((self.folder / "build/compile_commands.json").read_text())
        self.assertIn(str(ROOT / "node/main.cc"), [unit["file"] for unit in units])
        for unit in units:
            self.assertIn(" -O2 ", unit["command"])
            self.assertNotRegex(unit["command"], r" -Werror | -O0 |_test(ing)?\.dir")


if __name__ == "__main__":
    unittest.main()
