"""Redis clients that keep writing, and remember what was acknowledged."""

import itertools
import threading
import time

import redis
from containers import PASSWORD, until


class Writer:
    """`find` returns the address of some node, or None. After an error the client asks it again."""

    def __init__(self, find, database, level, **options):
        self.find, self.level, self.options = find, level, {"db": database, "password": PASSWORD} | options
        self.acknowledged, self.failures, self.error = [], 0, None
        self.is_stopped = False
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()

    def connect(self, level):
        if not (address := self.find()):
            raise redis.ConnectionError("no node is ready")
        client = redis.Redis(address, socket_connect_timeout=1, socket_timeout=10, single_connection_client=True, **self.options)
        client.execute_command("CLIENT", "LEVEL", level)
        return client

    def write(self):
        keys = (f"{id(self)}:{number}" for number in itertools.count())
        while not self.is_stopped:
            try:
                with self.connect(self.level) as client:
                    for key in itertools.islice(keys, 50):
                        client.set(key, key)
                        self.acknowledged.append(key)
                        time.sleep(0.02)
            except redis.RedisError as error:
                self.failures, self.error = self.failures + 1, error
                time.sleep(0.2)

    def missing(self, keys):
        """None if they cannot be read now."""
        try:
            with self.connect("ALL") as client:
                values = [value for at in range(0, len(keys), 200) for value in client.mget(keys[at : at + 200])]
        except redis.RedisError as error:
            self.error = error
            return None
        return [key for key, value in zip(keys, values) if value != key.encode()]

    def check(self):
        """Writes succeed, and none is lost."""
        count = len(self.acknowledged) + 20
        until(self, lambda: len(self.acknowledged) >= count)
        [lost] = until(self, lambda: (found := self.missing(self.acknowledged[:count])) is not None and [found])
        assert not lost, f"{self} has lost {len(lost)} writes: {lost[:10]}"

    def stop(self):
        self.is_stopped = True
        self.thread.join()

    def __str__(self):
        return f"the writer at {self.level} ({len(self.acknowledged)} acknowledged, {self.failures} errors, last: {self.error})"
