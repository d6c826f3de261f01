"""redis-py logs in. Arguments: the ports of all nodes. Runs in the folder of the certificates."""

import sys
import unittest

import redis

check = unittest.TestCase()
CERTIFICATE = {"ssl": True, "ssl_ca_certs": "ca.crt", "ssl_certfile": "ada.crt", "ssl_keyfile": "ada.key"}

# One node is the home of the database, so the others send scripts on, with the rights.
for port in sys.argv[1:]:
    for login in ({}, {"username": "ada", "password": "wrong"}):
        with check.assertRaisesRegex(redis.RedisError, "Authentication required|invalid username-password"):
            redis.Redis("127.0.0.1", port, **login).get("ada:1")
    for ada in (redis.from_url(f"redis://ada:of-ada@127.0.0.1:{port}"), redis.Redis("127.0.0.1", port, **CERTIFICATE)):
        check.assertEqual(ada.acl_whoami(), "ada")
        check.assertEqual(ada.pipeline().set("ada:1", 1).incr("ada:1").execute(), [True, 2])
        with ada.lock("ada:lock", timeout=60):
            read = ada.register_script("return redis.call('GET', ARGV[1])")
            check.assertEqual(read(args=["ada:1"]), b"2")
        with check.assertRaises(redis.exceptions.NoPermissionError):
            read(args=["bo:1"])
        with check.assertRaises(redis.exceptions.NoPermissionError):
            ada.mset({"ada:1": 0, "bo:1": 0})

SECURED = {"username": "ada", "password": "of-ada", "ssl": True, "ssl_ca_certs": "ca.crt"}
sentinel = redis.Sentinel([("127.0.0.1", port) for port in sys.argv[1:]], sentinel_kwargs=SECURED, **SECURED)
check.assertEqual(sentinel.master_for("mymaster").acl_whoami(), "ada")
