"""A store of login sessions that end after 30 minutes without a request. Usage: session.py HOST:PORT..."""

import secrets
import sys
from datetime import timedelta

import dunlin


class SessionStore:
    def __init__(self, client: dunlin.Client) -> None:
        self._sessions = client.create_bucket("login-sessions", "lww", ttl=timedelta(minutes=30))

    def log_in(self, user: str) -> str:
        cookie = secrets.token_urlsafe()
        self._sessions.put(cookie, user)
        return cookie

    def user_of(self, cookie: str) -> str | None:
        """Also renews the session. Putting its value again could undo a concurrent logout, which a touch never does."""
        user = self._sessions.get(cookie).value
        return user.decode() if user is not None and self._sessions.touch(cookie) else None

    def log_out(self, cookie: str) -> bool:
        return self._sessions.delete_if_exists(cookie)


with dunlin.connect(sys.argv[1:]) as client:
    store = SessionStore(client)
    cookie = store.log_in("Ada")
    print("logged in:", store.user_of(cookie))
    print("logged out:", store.log_out(cookie))
    print("logged in:", store.user_of(cookie))
