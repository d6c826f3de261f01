"""Sessions, a rate limiter and a lock, with an ordinary Redis client. Usage: recipes.py HOST:PORT..."""

import sys
import uuid
from typing import Dict, Optional

import redis


class Sessions:
    """A hash for each session: fields that are changed through different nodes at the same time all stay."""

    def __init__(self, client: redis.Redis, seconds: int = 3600) -> None:
        self._client = client
        self._seconds = seconds

    def start(self, fields: Dict[str, str]) -> str:
        name = str(uuid.uuid4())
        self.change(name, fields)
        return name

    def change(self, name: str, fields: Dict[str, str]) -> None:
        with self._client.pipeline() as together:
            together.hset(f"session:{name}", mapping=fields)
            together.expire(f"session:{name}", self._seconds)
            together.execute()

    def read(self, name: str) -> Dict[str, str]:
        return self._client.hgetall(f"session:{name}")

    def end(self, name: str) -> None:
        self._client.delete(f"session:{name}")


class RateLimiter:
    """So many requests within so many seconds. The script runs as a whole on one node, so that none slips through in between."""

    _SCRIPT = """
        local time = redis.call('TIME')
        local now = time[1] * 1000 + math.floor(time[2] / 1000)
        redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - ARGV[2])
        if redis.call('ZCARD', KEYS[1]) >= tonumber(ARGV[1]) then return 0 end
        redis.call('ZADD', KEYS[1], now, ARGV[3])
        redis.call('PEXPIRE', KEYS[1], ARGV[2])
        return 1
    """

    def __init__(self, client: redis.Redis, most: int, seconds: int) -> None:
        self._script = client.register_script(self._SCRIPT)
        self._most = most
        self._seconds = seconds

    def allows(self, user: str) -> bool:
        arguments = [self._most, self._seconds * 1000, str(uuid.uuid4())]
        return self._script(keys=[f"requests:{user}"], args=arguments) == 1


class Lock:
    """One holder at a time: always in a strict database, in others while the nodes reach each other."""

    _RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0"

    def __init__(self, client: redis.Redis, name: str, seconds: int = 10) -> None:
        self._client = client
        self._key = f"lock:{name}"
        self._seconds = seconds
        self._holder: Optional[str] = None

    def acquire(self) -> bool:
        holder = str(uuid.uuid4())
        if self._client.set(self._key, holder, nx=True, ex=self._seconds):
            self._holder = holder
        return self._holder == holder

    def fence(self) -> Optional[int]:
        """The fencing token, or None if the lock is lost. Needs a strict database."""
        token = self._holder and self._client.execute_command("FENCE", self._key, self._holder)
        return int(token) if token else None

    def release(self) -> bool:
        """False: it had expired, or belongs to somebody else."""
        holder, self._holder = self._holder, None
        return self._client.eval(self._RELEASE, 1, self._key, holder or "") == 1


def main() -> None:
    clients = []
    for address in sys.argv[1:]:
        host, port = address.rsplit(":", 1)
        clients.append(redis.Redis(host, int(port), decode_responses=True))
    first, last = clients[0], clients[-1]

    sessions = Sessions(first)
    name = sessions.start({"user": "Ada", "theme": "dark"})
    sessions.change(name, {"theme": "light"})
    print("session:", sessions.read(name))
    sessions.end(name)

    # Through whichever node a request comes, it counts.
    limiters = [RateLimiter(client, most=10, seconds=60) for client in clients]
    user = str(uuid.uuid4())
    allowed = sum(limiters[i % len(limiters)].allows(user) for i in range(15))
    print("requests allowed:", allowed, "of 15")

    mine, other = Lock(first, name), Lock(last, name)
    print("lock: first", mine.acquire(), "- second", other.acquire())
    mine.release()
    print("lock, after it was released: second", other.acquire())
    other.release()


if __name__ == "__main__":
    main()
