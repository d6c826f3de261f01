"""A rate limiter that allows each caller three requests in an hour. Usage: rate_limiter.py HOST:PORT..."""

import sys
from datetime import timedelta

import dunlin

LIMIT = 3


def is_allowed(requests: dunlin.Bucket, caller: str) -> bool:
    """A caller's window begins with the first request. Later ones do not extend it, and the counter expires at its end.

    The read also counts concurrent requests, so near the limit it may reject more of them than necessary.
    """
    requests.add(caller)
    return requests.counter(caller) <= LIMIT


with dunlin.connect(sys.argv[1:]) as client:
    requests = client.create_bucket("hourly-requests", "counter", ttl=timedelta(hours=1))
    for caller in ("ada", "ada", "ada", "ada", "bo"):
        print(caller, "is allowed" if is_allowed(requests, caller) else "must wait")
