"""The pages and the peer port of a node that requires logins."""
import base64
import unittest
from urllib.error import HTTPError

from under_test import await_log, log, page, require, tls


def as_ada(password):
    return {"Authorization": b"Basic " + base64.b64encode(b"ada:" + password)}


class Logins(unittest.TestCase):
    def test_the_page_of_the_cluster_needs_one(self):
        for path in ["/", "/status.json"]:
            for headers in [{}, as_ada(b"a wrong one")]:
                with self.assertRaises(HTTPError) as refused:
                    page(path, headers=headers)
                self.assertEqual(refused.exception.code, 401)
                self.assertIn("Basic", refused.exception.headers["WWW-Authenticate"])
            self.assertIn("buckets", page(path, headers=as_ada(b"a long secret")))
            self.assertIn("buckets", page(path, tls(shows="ada")))

    def test_those_for_programs_do_not(self):
        for path in ["/metrics", "/alive", "/ready"]:
            self.assertNotRegex(page(path), r"\bada\b|127\.0\.0\.1")

    def test_the_log_warns_of_a_plain_peer_port(self):
        self.assertNotIn("counts as a node", log())
        require("nothing")
        await_log("counts as a node")
