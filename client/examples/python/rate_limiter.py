"""A rate limiter that allows each caller three requests in an hour. Usage: rate_limiter.py HOST:PORT..."""

import sys
from datetime import timedelta

import dunlin

LIMIT = 3


def is_allowed(requests: dunlin.Bucket, caller: str) -> bool:
    """A caller's window begins with the first request. Later ones do not extend it, and the counter expires at its end.

    Simultaneous requests at different nodes can get the same count. With the policy "strict" they cannot.
    """
    count = requests.add(caller).sum
    return count is not None and count <= LIMIT


with dunlin.connect(sys.argv[1:]) as client:
    requests = client.create_bucket("hourly-requests", "counter", ttl=timedelta(hours=1))
    for caller in ("ada", "ada", "ada", "ada", "bo"):
        print(caller, "is allowed" if is_allowed(requests, caller) else "must wait")
