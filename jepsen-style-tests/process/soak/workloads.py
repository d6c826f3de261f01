"""The clients of the soak test. Each does the same work in every step, and checks its results."""

import os
from abc import ABC, abstractmethod
from collections.abc import Iterable
from itertools import count, islice
from typing import Any

import redis

TIMEOUT_S = 30
Command = tuple[Any, ...]


class Violation(Exception):
    """A result is wrong."""


def require(holds: bool, otherwise: str) -> None:
    if not holds:
        raise Violation(otherwise)


class Workload(ABC):
    def __init__(self, port: int, database: int, level: str = "one") -> None:
        self.client = redis.Redis("127.0.0.1", port, database, socket_timeout=TIMEOUT_S, client_name=f"soak@{level}")
        self.requests = 0

    def send(self, commands: Iterable[Command]) -> list[Any]:
        pipeline = self.client.pipeline(transaction=False)
        for command in commands:
            pipeline.execute_command(*command)
        replies = pipeline.execute()
        self.requests += len(replies)
        return replies

    def prepare(self) -> None:
        """Before the first step."""

    @abstractmethod
    def step(self, progress: float) -> None:
        """May raise a RedisError, after which the next step goes on."""

    @abstractmethod
    def finish(self) -> str:
        """Checks what is left, and says what was done."""


class Sessions(Workload):
    """Half of them would expire without their renewals. Others are abandoned, and must expire."""

    COUNT, RENEWED, ABANDONED = 1000, 60, 2

    def __init__(self, port: int, database: int) -> None:
        super().__init__(port, database)
        self.ttls = {f"session:{os.urandom(48).hex()}": 30 * 86400 if i % 2 else 45 for i in range(self.COUNT)}
        self.keys = list(self.ttls)
        self.renewals = 0

    def prepare(self) -> None:
        self.send(("SET", key, key, "EX", ttl) for key, ttl in self.ttls.items())
        self.send([("WAIT", 2, 1000 * TIMEOUT_S)])

    def step(self, progress: float) -> None:
        keys = [self.keys[(self.renewals + i) % self.COUNT] for i in range(self.RENEWED)]
        abandoned = [("SET", f"visit:{os.urandom(8).hex()}", os.urandom(200), "EX", 5) for _ in range(self.ABANDONED)]
        replies = self.send([*(("EXPIRE", key, self.ttls[key]) for key in keys), *abandoned])
        require(all(replies), "a session that was always renewed is gone")
        self.renewals += self.RENEWED

    def finish(self) -> str:
        require(self.client.mget(self.keys) == [key.encode() for key in self.keys], "a session has lost its value")
        left = self.client.dbsize() - self.COUNT
        require(left <= 100 * self.ABANDONED, f"{left} abandoned sessions have not expired")
        return f"{self.COUNT} alive after {self.renewals} renewals"


class Cache(Workload):
    """New pages without end, half of them with a TTL, and reads of recent ones."""

    LIMIT_BYTES, VALUE_BYTES, PAGES = 2 << 20, 1000, 10

    def __init__(self, port: int, database: int) -> None:
        super().__init__(port, database)
        self.written = self.hits = 0

    def prepare(self) -> None:
        self.client.set("page:0", "")
        self.client.config_set("maxmemory", self.LIMIT_BYTES)
        self.client.config_set("maxmemory-policy", "allkeys-lru")

    def step(self, progress: float) -> None:
        pages = range(self.written, self.written + self.PAGES)
        writes = [("SET", f"page:{i}", os.urandom(self.VALUE_BYTES), *(("EX", 10) if i % 2 else ())) for i in pages]
        replies = self.send([*writes, *(("GET", f"page:{i - 100}") for i in pages)])
        self.written += self.PAGES
        self.hits += sum(reply is not None for reply in replies[self.PAGES :])

    def finish(self) -> str:
        evicted = self.client.info().get("evicted_keys", 0)
        held = self.client.dbsize() * self.VALUE_BYTES
        require(evicted > 0, "the cache has evicted nothing")
        require(self.LIMIT_BYTES / 2 <= held <= self.LIMIT_BYTES * 1.25, f"the cache holds {held} bytes, with a limit of {self.LIMIT_BYTES}")
        require(self.hits >= self.written / 2, f"only {self.hits} of {self.written} recent pages were in the cache")
        return f"{self.written} pages written, {evicted} evicted, {self.hits} hits"


class Jobs(Workload):
    """Each job is done at least once, and twice only after a step has failed."""

    BATCH = 3

    def __init__(self, port: int, database: int) -> None:
        super().__init__(port, database, "quorum")
        self.numbers = count()
        self.unsent: list[int] = []
        self.open: set[int] = set()
        self.done = 0
        self.is_interrupted = False
        self.may_repeat: set[int] = set()

    @abstractmethod
    def push(self, jobs: list[bytes]) -> None: ...

    @abstractmethod
    def work(self, is_recovering: bool) -> int:
        """Does up to BATCH jobs, or else those that were taken and not acknowledged. Says how many."""

    def do(self, job: bytes) -> None:
        number = int(job)
        require(number in self.open or number in self.may_repeat, f"job {number} came twice")
        self.done += number in self.open
        self.open.discard(number)

    def step(self, progress: float) -> None:
        self.unsent = self.unsent or list(islice(self.numbers, self.BATCH))
        self.open.update(self.unsent)
        self.exchange()

    def exchange(self) -> int:
        is_recovering, self.is_interrupted = self.is_interrupted, True
        at_stake = set(self.open)
        try:
            self.push([b"%200d" % number for number in self.unsent])
            self.unsent = []
            taken = self.work(is_recovering)
        except redis.RedisError:
            self.may_repeat |= at_stake
            raise
        self.is_interrupted = False
        return taken + is_recovering

    def finish(self) -> str:
        while self.exchange():
            pass
        require(not self.open, f"{len(self.open)} jobs are lost, such as {min(self.open, default=0)}")
        return f"{self.done} done, none lost"


class ListJobs(Jobs):
    def push(self, jobs: list[bytes]) -> None:
        self.send(("LPUSH", "waiting", job) for job in jobs)

    def work(self, is_recovering: bool) -> int:
        if is_recovering:
            jobs = self.send([("LRANGE", "active", 0, -1)])[0]
        else:
            # One more than is pushed, so that a backlog shrinks.
            jobs = [job for job in self.send([("LMOVE", "waiting", "active", "RIGHT", "LEFT")] * (self.BATCH + 1)) if job]
        for job in jobs:
            self.do(job)
        self.send(("LREM", "active", 1, job) for job in jobs)
        return len(jobs)


class StreamJobs(Jobs):
    def prepare(self) -> None:
        self.client.xgroup_create("jobs", "workers", mkstream=True)

    def push(self, jobs: list[bytes]) -> None:
        self.send(("XADD", "jobs", "MAXLEN", 500, "*", "job", job) for job in jobs)

    def work(self, is_recovering: bool) -> int:
        streams = self.send([("XREADGROUP", "GROUP", "workers", "worker", "STREAMS", "jobs", "0" if is_recovering else ">")])[0]
        entries = streams[0][1] if streams else []
        for _, fields in entries:
            self.do(fields[b"job"])
        self.send(("XACK", "jobs", "workers", entry) for entry, _ in entries)
        return len(entries)


def subscribe(port: int, channel: str) -> redis.Connection:
    """A bare connection, because the library's subscriber would hide that it was closed."""
    connection = redis.Connection("127.0.0.1", port, socket_timeout=TIMEOUT_S)
    connection.send_command("SUBSCRIBE", channel)
    connection.read_response()
    return connection


class Subscribers(Workload):
    """One at each of the ports. None may miss a message without losing its connection."""

    BATCH = 3

    def __init__(self, ports: list[int]) -> None:
        super().__init__(ports[0], 0)
        self.ports = ports
        self.connections: dict[int, redis.Connection] = {}
        self.expected: dict[int, int] = {}
        self.received = dict.fromkeys(ports, 0)
        self.published = 0
        self.unknown: set[int] = set()

    def receive(self, port: int, wait_s: float) -> None:
        if port not in self.connections:
            self.connections[port] = subscribe(port, "news")
        try:
            while self.connections[port].can_read(wait_s):
                number = int(self.connections[port].read_response()[2])
                expected = self.expected.get(port, number)
                is_next = number >= expected and self.unknown.issuperset(range(expected, number))
                require(is_next, f"the subscriber at port {port} got message {number} instead of {expected}")
                self.expected[port] = number + 1
                self.received[port] += 1
        except redis.ConnectionError:
            del self.connections[port]
            self.expected.pop(port, None)
            raise

    def step(self, progress: float) -> None:
        for port in self.ports:
            self.receive(port, 0)
        numbers = range(self.published, self.published + self.BATCH)
        self.published += self.BATCH
        self.unknown.update(numbers)
        self.send(("PUBLISH", "news", b"%200d" % number) for number in numbers)
        self.unknown.difference_update(numbers)

    def finish(self) -> str:
        for port in self.ports:
            self.receive(port, 1)
        least = min(self.received.values())
        require(least >= 0.95 * self.published, f"a subscriber got only {least} of {self.published} messages")
        return f"each got at least {least} of {self.published} messages, in order"


class StalledSubscriber(Workload):
    """In each quarter of the run, a subscriber that reads nothing is flooded until it is disconnected."""

    MESSAGE, BATCH = bytes(64 << 10), 16

    def __init__(self, port: int, memory_bytes: int) -> None:
        super().__init__(port, 0)
        self.port, self.memory_bytes = port, memory_bytes
        self.connection: redis.Connection | None = None
        self.sent_bytes = self.disconnected = 0

    def step(self, progress: float) -> None:
        if self.connection is None:
            if progress * 4 < self.disconnected:
                return
            self.connection, self.sent_bytes = subscribe(self.port, "flood"), 0
        receivers = self.send([("PUBLISH", "flood", self.MESSAGE)] * self.BATCH)
        self.sent_bytes += self.BATCH * len(self.MESSAGE)
        require(self.sent_bytes <= self.memory_bytes, "a stalled subscriber was sent more than the memory limit, and is still connected")
        if receivers[-1] == 0:
            self.connection.disconnect()
            self.connection = None
            self.disconnected += 1

    def finish(self) -> str:
        require(self.disconnected > 0, "no stalled subscriber was disconnected")
        return f"disconnected {self.disconnected} times"
