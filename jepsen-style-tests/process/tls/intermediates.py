"""The cluster's CA is "ours". It and "theirs" are intermediates below the company's root, "ca"."""
import os
import ssl
import subprocess
import unittest

from replacing import files_of, swap
from under_test import NODE, PORTS, is_served, log, reload, tls

WARNING = 'is above the intermediate CA "ours"'


def kv(authority, shows):
    flags = ["--tls-ca", authority + ".crt", "--tls-certificate", shows + ".crt", "--tls-key", shows + ".key"]
    return subprocess.run([os.environ["KV"], "--endpoints", NODE["client"], "--timeout", "30s", *flags, "whoami"],
                          capture_output=True, text=True)


def served(shows):
    """Python trusts the root, so this needs the node to send its intermediate, too."""
    return [port for port in PORTS if is_served(port, tls(shows))]


class Intermediates(unittest.TestCase):
    def trust(self, *authorities):
        """Returns what the node has logged about that."""
        swap(files_of("n1"))
        reload()
        since = len(log())
        swap(files_of("ours/n1", authorities))
        self.assertIn("TLS is required", reload())
        return log()[since:]

    def tearDown(self):
        swap(files_of("n1"))
        reload()

    def test_each_port_takes_only_its_certificates(self):
        self.assertNotIn(WARNING, self.trust("ours/ca"))
        self.assertEqual(served("ours/n1"), PORTS)
        self.assertEqual(served("theirs/n1"), [])
        self.assertEqual(served("n1"), [], "nor of the root itself")

    def test_a_ca_that_only_has_its_name_is_another(self):
        self.trust("ours/ca")
        self.assertEqual(served("namesake/n1"), [])

    def test_kv_trusts_it_alone(self):
        self.trust("ours/ca")
        for authority in ["ours/ca", "ca"]:
            self.assertEqual(kv(authority, "ours/n1").returncode, 0, authority)
        for authority, shows, why in [("theirs/ca", "ours/n1", "is not from the CA"), ("ours/expired", "ours/n1", "has expired"),
                                      ("ours/ca", "theirs/n1", "it rejects the certificate")]:
            result = kv(authority, shows)
            self.assertEqual(result.returncode, 3, why)
            self.assertIn(why, result.stderr)

    def test_other_clients_can_trust_it_alone_as_the_manual_says(self):
        self.trust("ours/ca")
        subprocess.run("openssl x509 -in ours/ca.crt -addtrust serverAuth -out trusted.crt", shell=True, check=True)
        said = subprocess.run(["redis-cli", "-u", "rediss://" + NODE["redis"], "--cacert", "trusted.crt", "PING"], capture_output=True)
        self.assertEqual(said.stdout, b"PONG\n")
        self.assertTrue(is_served("redis", tls(trusts="trusted")))

    def test_the_root_admits_all_below_it_and_the_log_warns(self):
        for authorities in [["ours/ca", "ca"], ["ca"]]:
            self.assertIn(WARNING, self.trust(*authorities))
            for shows in ["ours/n1", "theirs/n1", "n1"]:
                self.assertEqual(served(shows), PORTS, shows)

    def test_files_that_other_nodes_would_reject_are_not_taken(self):
        files = files_of("ours/n1")
        own_alone = files["n1.crt"].split(ssl.PEM_FOOTER)[0] + ssl.PEM_FOOTER
        for mistake, why in [(files_of("ours/n1", ["theirs/ca"]), "is not valid by"), (files_of("ours/n1", ["ours/expired"]), "has expired"),
                             (files | {"ca.crt": own_alone}, "has the node's own certificate")]:
            swap(mistake)
            self.assertIn(why, reload())
