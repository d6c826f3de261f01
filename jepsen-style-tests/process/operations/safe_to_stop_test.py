#!/usr/bin/python3
"""When `kv cluster safe-to-stop --wait` gives up. Usage: KV_BIN_DIR=build/bin safe_to_stop_test.py"""

import signal
import subprocess
import sys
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


if __name__ == "__main__":
    unittest.main()
