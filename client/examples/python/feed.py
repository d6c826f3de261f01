"""A feed that shows each user's latest entries. Usage: feed.py HOST:PORT..."""

import secrets
import sys
import time
from datetime import timedelta
from urllib.parse import quote_plus

import dunlin


class Feed:
    """The keys of one user form a key group, so a scan of them asks only one partition."""

    def __init__(self, client: dunlin.Client, user: str) -> None:
        # With a session, even a scan at ONE sees what this object has posted.
        self._entries = client.bucket("feeds", level="one", session=dunlin.Session())
        self._group = quote_plus(user) + "/"

    def post(self, text: str) -> None:
        # Times of a fixed width sort in order. The random part keeps simultaneous posts apart.
        self._entries.put(f"{self._group}{time.time_ns():020}-{secrets.token_hex(4)}", text)

    def latest(self, count: int) -> list[str]:
        return [entry.values[0].decode() for entry in self._entries.scan(prefix=self._group, reverse=True, limit=count)]


with dunlin.connect(sys.argv[1:]) as client:
    client.create_bucket("feeds", "lww", separator="/", ttl=timedelta(days=30))
    ada = Feed(client, "ada")
    for text in ("ordered", "paid", "shipped", "delivered"):
        ada.post(text)
    Feed(client, "bo").post("signed up")
    print(", ".join(ada.latest(3)))
