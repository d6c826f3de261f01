#!/usr/bin/python3
"""Compares inline commands with a real redis-server. Usage: KV_BIN_DIR=build/bin redis_inline_test.py"""

import itertools
import random
import socket
import subprocess
import sys
import unittest
from pathlib import Path

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import PATIENCE, PORTS, Nodes, eventually

# There is no zero byte among them, because Redis never finds the end of a line that contains one.
PIECES = [bytes([byte]) for byte in b"\"'\\ \t\r\v\fxX04aFgnrtbuv/-+\x85\xa0\xff"] + [b"\\"] * 8 + [b"\\x", b"\\x0", b"\\xc3"] * 2


def generated_lines():
    yield from (rb'"id\x0042"', rb"'O\'Brien'", rb'"d\xc3\xa9cembre"', rb'"docs\/a"', rb'name="a b"', rb'"\101"', rb'"\x-0"')
    for length in range(1, 5):
        yield from map(bytes, itertools.product(b"\"'\\ n", repeat=length))
    rng = random.Random(1)

    def word():
        quote = rng.choice([b"", b"'", b'"', b'"'])
        return quote + b"".join(rng.choices(PIECES, k=rng.randrange(7))) + quote

    for _ in range(1500):
        yield b" ".join(word() for _ in range(rng.randint(1, 3)))


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def words_of(connection, line):
    """The words that the server finds in the line, or its error."""
    connection.send_packed_command([b"EVAL 'return ARGV' 0 " + line + b"\r\n"])
    try:
        return connection.read_response()
    except redis.ResponseError as error:
        connection.disconnect()  # the server closes it after a protocol error
        return str(error)


class InlineCommands(unittest.TestCase):
    def test_lines_are_split_as_by_redis(self):
        nodes, port = self.enterContext(Nodes(1, "replicas = 1")), int(next(PORTS))
        command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--dir", nodes.folder]
        self.addCleanup(self.enterContext(subprocess.Popen(command, stdout=subprocess.DEVNULL)).kill)
        eventually(lambda: is_listening(port), "redis-server")
        real, ours = (redis.Connection(host="127.0.0.1", port=each, socket_timeout=PATIENCE) for each in (port, nodes.ports["n1"]["redis"]))
        accepted = 0
        for line in generated_lines():
            expected = words_of(real, line)
            self.assertEqual(words_of(ours, line), expected, line)
            accepted += isinstance(expected, list)
        self.assertGreater(accepted, 1000)


if __name__ == "__main__":
    unittest.main()
