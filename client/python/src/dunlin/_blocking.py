"""The blocking API. Each class wraps its asyncio counterpart, whose coroutines it runs with the runtime BLOCKING."""

from __future__ import annotations

import functools
import inspect
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Iterator
from contextlib import suppress
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from ._bucket import Acquisition, AsyncBucket
from ._client import AsyncClient
from ._credentials import File
from ._lock import AsyncLock
from ._runtime import BLOCKING, complete
from ._types import Durability, Duration, Event, Level, Session
from ._watch import AsyncWatch

P = ParamSpec("P")
T = TypeVar("T")
R = TypeVar("R")


def _adapted(method: Callable[Concatenate[Any, P], T], convert: Callable[[T], R], returns: str = "") -> Callable[Concatenate[Any, P], R]:
    """Makes a method that calls `method` on the wrapped object and converts the result. `returns` is the type that help() shows."""

    @functools.wraps(method)
    def adapter(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return convert(method(self._inner, *args, **kwargs))

    if returns:
        setattr(adapter, "__signature__", inspect.signature(method).replace(return_annotation=returns))
    return adapter


def _blocking(method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]) -> Callable[Concatenate[Any, P], T]:
    convert: Callable[[Coroutine[Any, Any, T]], T] = complete
    return _adapted(method, convert)


def _iterating(method: Callable[Concatenate[Any, P], AsyncIterator[T]], item: str) -> Callable[Concatenate[Any, P], Iterator[T]]:
    def iterate(items: AsyncIterator[T]) -> Iterator[T]:
        async def following() -> T:
            return await anext(items)

        with suppress(StopAsyncIteration):
            while True:
                yield complete(following())

    return _adapted(method, iterate, f"Iterator[{item}]")


class Lock:
    """From Bucket.lock(). A thread renews it until it is released. Thread-safe.

    A program can stall for longer than any TTL. So the protected resource must reject a `fence` below one that it has seen.
    """

    def __init__(self, acquisition: Acquisition) -> None:
        self._acquisition = acquisition
        self._inner = complete(acquisition.__aenter__())
        self.fence = self._inner.fence

    is_held = _adapted(AsyncLock.is_held, bool)
    time_left = _adapted(AsyncLock.time_left, float)
    publish = _blocking(AsyncLock.publish)
    release = _blocking(AsyncLock.release)

    def __enter__(self) -> Lock:
        return self

    def __exit__(self, raised: type[BaseException] | None, *_: object) -> None:
        complete(self._acquisition.__aexit__(raised))


class Watch:
    """An iterator of events, from Bucket.watch(). One thread reads it; any thread may close it."""

    def __init__(self, inner: AsyncWatch) -> None:
        self._inner = complete(inner.__aenter__())

    @property
    def token(self) -> bytes:
        """Resumes the watch, and skips no event that you have not been given. Store it after you have handled an event."""
        return self._inner.token

    poll = _blocking(AsyncWatch.poll)

    def close(self) -> None:
        self._inner.close()

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> Event:
        if event := self.poll():
            return event
        raise StopIteration

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Bucket:
    """From Client.bucket(). Thread-safe, unless it has a session.

    Every write takes a `request_id` of up to 64 bytes. Without one it gets a random id. A duration is seconds or a timedelta.
    """

    def __init__(self, inner: AsyncBucket) -> None:
        self._inner = inner

    @property
    def name(self) -> str:
        return self._inner.name

    def using(
        self, *, level: Level | None = None, durability: Durability | None = None, session: Session | None = None, timeout: Duration | None = None
    ) -> Self:
        """A copy of this handle with other options."""
        return type(self)(self._inner.using(level=level, durability=durability, session=session, timeout=timeout))

    get = _blocking(AsyncBucket.get)
    get_many = _blocking(AsyncBucket.get_many)
    put = _blocking(AsyncBucket.put)
    put_many = _blocking(AsyncBucket.put_many)
    delete = _blocking(AsyncBucket.delete)
    delete_if_exists = _blocking(AsyncBucket.delete_if_exists)
    touch = _blocking(AsyncBucket.touch)
    modify = _blocking(AsyncBucket.modify)
    add = _blocking(AsyncBucket.add)
    counter = _blocking(AsyncBucket.counter)
    set_add = _blocking(AsyncBucket.set_add)
    set_remove = _blocking(AsyncBucket.set_remove)
    set_has = _blocking(AsyncBucket.set_has)
    set_size = _blocking(AsyncBucket.set_size)
    set_members = _blocking(AsyncBucket.set_members)
    map_put = _blocking(AsyncBucket.map_put)
    map_add = _blocking(AsyncBucket.map_add)
    map_flag = _blocking(AsyncBucket.map_flag)
    map_remove = _blocking(AsyncBucket.map_remove)
    lock_holder = _blocking(AsyncBucket.lock_holder)
    leaves = _iterating(AsyncBucket.leaves, "Leaf")
    scan = _iterating(AsyncBucket.scan, "Entry")
    watch_lock = _iterating(AsyncBucket.watch_lock, "LockHolder | None")
    watch = _adapted(AsyncBucket.watch, Watch, "Watch")
    lock = _adapted(AsyncBucket.lock, Lock, "Lock")


def _created(creation: Coroutine[Any, Any, AsyncBucket]) -> Bucket:
    return Bucket(complete(creation))


class _InnerClient(AsyncClient):
    _runtime = BLOCKING


class Client:
    """Sends each request to the endpoint that answered last, and fails over in the given order. Thread-safe.

    Most programs call connect() instead, which takes the same arguments, finds the other nodes, and spreads clients over them.

    `endpoints` are "host:port", as a list or separated by commas. `timeout` is seconds or a timedelta, and includes a request's retries.
    With `authority_file` all connections use TLS. Without TLS a password stays on this machine, unless `plain_password` is set.
    Concurrent operations share one gRPC stream. With `unary_only` each is a call of its own, for proxies that route or log single calls.
    """

    def __init__(
        self,
        endpoints: str | Iterable[str],
        *,
        timeout: Duration = 10,
        level: Level | None = None,
        authority_file: File | None = None,
        certificate_file: File | None = None,
        key_file: File | None = None,
        user: str | None = None,
        password: str | None = None,
        plain_password: bool = False,
        unary_only: bool = False,
    ) -> None:
        self._inner = _InnerClient(
            endpoints,
            timeout=timeout,
            level=level,
            authority_file=authority_file,
            certificate_file=certificate_file,
            key_file=key_file,
            user=user,
            password=password,
            plain_password=plain_password,
            unary_only=unary_only,
        )

    bucket = _adapted(AsyncClient.bucket, Bucket, "Bucket")
    create_bucket = _adapted(AsyncClient.create_bucket, _created, "Bucket")
    buckets = _blocking(AsyncClient.buckets)
    set_bucket_ttl = _blocking(AsyncClient.set_bucket_ttl)
    delete_bucket = _blocking(AsyncClient.delete_bucket)
    drop_bucket = _blocking(AsyncClient.drop_bucket)
    who_am_i = _blocking(AsyncClient.who_am_i)
    close = _blocking(AsyncClient.close)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
