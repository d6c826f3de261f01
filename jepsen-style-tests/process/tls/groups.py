"""Which key exchange group each port chooses."""
import itertools
import re
import subprocess
import unittest

from under_test import NODE, PATIENCE, PORTS

NAMES = {"prime256v1": "P-256", "secp384r1": "P-384", "secp521r1": "P-521"}


def chosen(port, version, offered, shows="n1"):
    """None: the handshake has failed."""
    result = subprocess.run(["openssl", "s_client", "-brief", "-connect", NODE[port], "-alpn", "h2", "-CAfile", "ca.crt", version,
                             "-cert", shows + ".crt", "-key", shows + ".key", "-groups", offered],
                            input="", capture_output=True, errors="replace", timeout=PATIENCE)
    found = re.search(r"Temp Key: (?:ECDH, )?(\w+)", result.stderr)
    return found and NAMES.get(found[1], found[1])


class Groups(unittest.TestCase):
    def test_a_fast_one_whatever_the_client_prefers(self):
        for port, version in itertools.product(PORTS, ["-tls1_2", "-tls1_3"]):
            with self.subTest(port=port, version=version):
                self.assertEqual(chosen(port, version, "P-384:P-256"), "P-256")
                self.assertEqual(chosen(port, version, "P-521:P-384:X25519:P-256"), "X25519")

    def test_a_fast_key_share_is_taken_as_it_comes(self):
        for port in PORTS:
            self.assertEqual(chosen(port, "-tls1_3", "P-256:X25519"), "P-256", port)

    def test_a_slow_one_for_a_client_that_has_no_other(self):
        for port, group in itertools.product(PORTS, ["P-384", "P-521"]):
            self.assertEqual(chosen(port, "-tls1_3", group), group, port)

    def test_the_key_of_a_certificate_may_be_of_a_slow_one(self):
        for port, version in itertools.product(PORTS, ["-tls1_2", "-tls1_3"]):
            self.assertEqual(chosen(port, version, "P-384:P-256", shows="p384"), "P-256", port)
