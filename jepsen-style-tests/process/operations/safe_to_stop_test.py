#!/usr/bin/python3
"""When `kv cluster safe-to-stop --wait` gives up. Usage: KV_BIN_DIR=build/bin safe_to_stop_test.py"""

import contextlib
import signal
import socket
import subprocess
import sys
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PATIENCE, Nodes, program


class Waiting(unittest.TestCase):
    def test_it_outlasts_a_pause_and_ends_with_the_node(self):
        nodes = self.enterContext(Nodes(1))
        nodes.processes["n1"].send_signal(signal.SIGSTOP)
        flags = f"--endpoints 127.0.0.1:{nodes.ports['n1']['client']} -o json --timeout 4s cluster safe-to-stop n1 --wait"
        waiting = self.enterContext(subprocess.Popen([program("kv"), *flags.split()], stderr=subprocess.PIPE, text=True))
        self.addCleanup(waiting.kill)
        for _ in range(5):
            self.assertIn('"error"', waiting.stderr.readline())
        nodes.kill("n1")
        self.assertNotEqual(waiting.wait(PATIENCE), 0)

    def test_requests_that_fail_at_once_do_not_end_it_while_the_port_is_open(self) -> None:
        port = self.enterContext(socket.create_server(("127.0.0.1", 0)))

        def hang_up() -> None:
            with contextlib.suppress(OSError):
                while True:
                    port.accept()[0].close()

        threading.Thread(target=hang_up, daemon=True).start()
        flags = f"--endpoints 127.0.0.1:{port.getsockname()[1]} -o json --timeout 20s cluster safe-to-stop n1 --wait"
        waiting = self.enterContext(subprocess.Popen([program("kv"), *flags.split()], stderr=subprocess.PIPE, text=True))
        self.addCleanup(waiting.kill)
        assert waiting.stderr
        for _ in range(5):
            self.assertIn('"error"', waiting.stderr.readline())
        port.shutdown(socket.SHUT_RDWR)
        self.assertNotEqual(waiting.wait(PATIENCE), 0)

    def test_it_ends_for_an_unknown_node(self) -> None:
        nodes = self.enterContext(Nodes(1))
        self.assertIn("nobody knows a node n7", nodes.kv("cluster", "safe-to-stop", "n7", "--wait", check=False).stderr)


if __name__ == "__main__":
    unittest.main()
