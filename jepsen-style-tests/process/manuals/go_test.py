#!/usr/bin/python3
"""Runs the commands of client/examples/go/README.md on three nodes, then its client while nodes fail. Also gofmt and go vet.

Usage: KV_BIN_DIR=build/bin go_test.py

The generators and libraries are Debian's (scripts/setup guides), so the page's commands that download them are left out.
KV_FIRST_PORT: where the search for free ports begins.
"""

import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import Nodes, eventually, program
from manuals.pages_test import PRELUDE, SOURCE, free_ports, with_check

EXAMPLE = "client/examples/go"

# Takes the place of shop.go. It answers each line of its input with one line.
DRIVER = r"""package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	kvv1 "dunlin/kv/v1"
)

func main() {
	store, _ := Dial(os.Args[1:], grpc.WithInsecure())
	add := &kvv1.UpdateRequest{}
	for {
		var verb, key string
		var seconds time.Duration
		if _, err := fmt.Scan(&verb, &key, &seconds); err != nil {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), seconds*time.Second)
		var written *kvv1.WriteResponse
		var err error
		switch verb {
		case "add":
			add = &kvv1.UpdateRequest{Bucket: "visits", Key: []byte(key), Operation: &kvv1.UpdateRequest_Add{Add: 1}}
			written, err = store.Update(ctx, add)
		case "again":
			written, err = store.Update(ctx, add)
		case "create":
			written, err = store.Put(ctx, &kvv1.PutRequest{Key: []byte(key), Condition: kvv1.Condition_IF_ABSENT})
		case "watch", "watch-cluster":
			hasBegun := false
			request := &kvv1.WatchRequest{What: &kvv1.WatchRequest_Key{Key: []byte(key)}, Cluster: verb == "watch-cluster"}
			err = store.Follow(ctx, request, func(update *kvv1.WatchResponse) bool {
				if !hasBegun {
					hasBegun = true
					fmt.Println("begun")
				}
				for _, event := range update.Events {
					fmt.Printf("%s\n", event.Shown[0].Value)
				}
				return true
			})
		}
		cancel()
		if errors.Is(err, ErrOutcomeUnknown) {
			fmt.Println("unknown")
		} else {
			fmt.Println(status.Code(err), written.GetCoordinator())
		}
	}
}
"""


class Go(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.nodes = cls.enterClassContext(Nodes())
        cls.converge()
        cls.nodes.kv("bucket", "create", "visits", "--policy", "counter", at="n1")

        # Without modules, Go finds the package "dunlin/kv/v1" by its place in GOPATH.
        cls.example = cls.root / "src/dunlin"
        cls.example.parent.mkdir()
        cls.example.symlink_to(cls.root / EXAMPLE)
        shutil.copytree(SOURCE / EXAMPLE, cls.root / EXAMPLE, ignore=shutil.ignore_patterns("kv"))
        (cls.root / "proto").symlink_to(SOURCE / "proto")
        cls.lines = re.findall(r"^    (?!go install|go mod)(.*)", (cls.example / "README.md").read_text(), re.M)
        cls.shell(cls.root, *cls.lines[:-1])
        (cls.root / "driver").mkdir()
        (cls.root / "driver/main.go").write_text(DRIVER)
        shutil.copy(cls.example / "dunlin.go", cls.root / "driver")
        cls.shell(cls.root / "driver", "go build -o driver .")

    @classmethod
    def with_ports(cls, text):
        return re.sub(r"127\.0\.0\.1:710(\d)", lambda address: cls.nodes.address(f"n{address[1]}"), text)

    @classmethod
    def shell(cls, directory, *lines):
        script = f"{PRELUDE}place={EXAMPLE}\n" + cls.with_ports("\n".join(map(with_check, lines)))
        go = {"GO111MODULE": "off", "GOPATH": f"{cls.root}:/usr/share/gocode", "GOFLAGS": "-trimpath", "CGO_ENABLED": "0"}
        subprocess.run(["bash", "-c", script], cwd=directory, env=os.environ | go, check=True, timeout=900)

    @classmethod
    def converge(cls):
        checks = [[program("kvnode"), "--config", cls.nodes.config, "--node", node, "--check-health"] for node in cls.nodes.ids]
        eventually(lambda: all(subprocess.run(check, capture_output=True).returncode == 0 for check in checks), "healthy nodes")
        cls.nodes.settle()

    def driver(self, *endpoints):
        """Returns a function that sends a line, if given one, and returns the next answer."""
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        process = self.enterContext(subprocess.Popen([self.root / "driver/driver", *endpoints], **pipes))
        self.addCleanup(process.kill)

        def ask(line=""):
            print(line, file=process.stdin, flush=True)
            return process.stdout.readline().strip()

        return ask

    def freeze(self, node):
        self.nodes.pause(node)
        self.addCleanup(self.thaw, node)

    def thaw(self, node):
        self.nodes.resume(node)
        self.converge()

    def test_the_page_prints_what_it_says(self):
        self.assertIn("# prints: ", self.lines[-1])
        self.shell(self.example, self.lines[-1])

    def test_format_and_vet(self):
        self.shell(self.example, "gofmt -d *.go # prints: ", "go vet .")

    def test_a_write_fails_over_and_counts_once(self):
        ask = self.driver(f"127.0.0.1:{next(free_ports())}", self.nodes.address("n1"), self.nodes.address("n2"))
        self.assertRegex(ask("add once 60"), "^OK")
        self.freeze("n1")
        self.assertEqual(ask("add once 60"), "OK n2")
        self.assertRegex(ask("again once 60"), "^OK")
        self.thaw("n1")
        self.assertEqual(self.nodes.kv("--bucket", "visits", "get", "once", at="n3").stdout, "2")

    def test_a_failed_write_says_whether_it_may_be_stored(self):
        self.assertIn(self.driver(f"127.0.0.1:{next(free_ports())}")("add lost 1"), ("Unavailable", "DeadlineExceeded"))
        ask = self.driver(self.nodes.address("n1"))
        self.assertRegex(ask("create taken 60"), "^OK")
        self.assertEqual(ask("create taken 60"), "AlreadyExists")
        self.freeze("n1")
        self.assertEqual(ask("add lost 1"), "unknown")

    def test_a_watch_resumes_after_a_restart(self):
        ask = self.driver(self.nodes.address("n3"))
        self.assertEqual(ask("watch news 120"), "begun")
        self.nodes.kv("put", "news", "before", at="n1")
        self.assertEqual(ask(), "before")
        self.nodes.stop("n3")
        self.nodes.kv("put", "news", "meanwhile", at="n1")
        self.nodes.start("n3")
        self.converge()
        self.assertEqual(ask(), "meanwhile")

    def test_a_cluster_wide_watch_leaves_a_node_that_hangs(self):
        ask = self.driver(f"127.0.0.1:{next(free_ports())}", self.nodes.address("n3"), self.nodes.address("n2"))
        self.assertEqual(ask("watch-cluster weather 120"), "begun")
        self.nodes.kv("put", "weather", "before", at="n1")
        self.assertEqual(ask(), "before")
        self.freeze("n3")
        self.nodes.kv("put", "weather", "meanwhile", at="n1")
        self.assertEqual(next(value for value in iter(ask, None) if value != "before"), "meanwhile")

    def test_all_client_protos_compile(self):
        (self.root / "all/src").mkdir(parents=True)
        generate = "protoc -I proto --go_out=all/src --go-grpc_out=all/src kv/v1/{kv,admin,status,backup}.proto"
        self.shell(self.root, generate, "GOPATH=$PWD/all:/usr/share/gocode go build dunlin/kv/v1")


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: os.kill(os.getpid(), signal.SIGINT))
    unittest.main(catchbreak=True)  # so that the nodes are stopped
