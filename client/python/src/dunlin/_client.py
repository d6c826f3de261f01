"""The entry point."""

from __future__ import annotations

import os
from collections.abc import Iterable

from . import _wire
from ._bucket import AsyncBucket
from ._credentials import File, TlsFiles, is_loopback, login
from ._discovery import discover
from ._errors import NotApplied, OutcomeUnknown
from ._failure import too_old
from ._keys import list_buckets
from ._nodes import Nodes, is_endpoint
from ._retry import call, checked_timeout
from ._runtime import ASYNCIO
from ._types import BucketInfo, Data, Durability, Duration, Level, Session, to_bytes, to_enum, to_ttl_ms


class AsyncClient:
    """The client for asyncio, usually from connect_async(). It takes the same arguments as Client, and belongs to no particular event loop.

    Cancelling a task cancels its request. A write that was sent may still be stored, so pass a `request_id` if you want to repeat it.
    """

    _runtime = ASYNCIO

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
        addresses = _addresses_in(endpoints)
        if bool(user) != bool(password):
            raise ValueError("give both user and password, or neither")
        if (certificate_file is None) != (key_file is None):
            raise ValueError("give both certificate_file and key_file, or neither")
        if authority_file is None and certificate_file is not None:
            raise ValueError("a certificate needs TLS: give authority_file")
        self._is_loopback_only = authority_file is None and bool(password) and not plain_password
        if not all(map(self._may_contact, addresses)):
            raise ValueError("the password would leave this machine unencrypted: give authority_file, or set plain_password")
        tls = None if authority_file is None else TlsFiles(authority_file, certificate_file, key_file)
        to_enum(level, Level)
        self._level = level
        self._timeout = checked_timeout(timeout)
        # http_proxy and https_proxy are meant for the web. Only gRPC's own variable asks for a proxy to the nodes.
        self._nodes = Nodes(self._runtime, addresses, tls, login(user, password), allows_proxy="grpc_proxy" in os.environ, unary_only=unary_only)

    def bucket(
        self,
        name: str = "default",
        *,
        level: Level | None = None,
        durability: Durability | None = None,
        session: Session | None = None,
        timeout: Duration | None = None,
    ) -> AsyncBucket:
        """A handle with options for its calls. Asks no node."""
        handle = AsyncBucket(self._nodes, name, self._timeout)
        return handle.using(level=level or self._level, durability=durability, session=session, timeout=timeout)

    async def create_bucket(
        self,
        name: str,
        policy: str,
        *,
        ttl: Duration | None = None,
        merge: str = "",
        samples: Iterable[Data] = (),
        n: int = 0,
        lasting_counters: bool = False,
        slots: bool = False,
        sharded: bool = False,
        separator: str = "",
    ) -> AsyncBucket:
        """Also succeeds if the same bucket exists. `merge` is the Lua of policy "custom", and is tried on `samples`. `n`: replicas.

        Keys that are equal up to their first `separator` form a key group. It is stored in one partition, so scanning it is cheap.
        Under the policies "counter", "max" and "min", `ttl` is a fixed window that begins with a key's first write.
        A map bucket with a TTL takes counters, which never expire, only with `lasting_counters`.
        A bucket of policy "redis" is in one partition. `slots` divides it among all partitions by the hash slots of Redis Cluster, and
        `sharded` by whole keys. With neither, an existing database is accepted whatever its layout.
        """
        request = _wire.Bucket(name=name, policy=policy, ttl_ms=to_ttl_ms(ttl), merge=merge, samples=list(map(to_bytes, samples)), n=n)
        if lasting_counters:
            request.lasting_counters = True
        request.slots, request.spread, request.separator = slots, sharded, separator
        # An older node would ignore `slots` or `separator`, and create another kind of bucket. A dry run reveals that first.
        for is_dry_run in (True, False) if slots or separator else (False,):
            request.dry_run = is_dry_run
            created = await call(self._nodes, "Admin/CreateBucket", request, _wire.Bucket, self._timeout, is_write=not is_dry_run)
            if ignored := "slots" if slots and not created.slots else "a separator" if separator and not created.separator else "":
                error = too_old(f"a bucket with {ignored}")
                if is_dry_run:
                    raise error
                raise OutcomeUnknown(error.code, f'{error.message}, and delete the bucket "{name}" if it was created without {ignored}')
        return self.bucket(name)

    async def buckets(self) -> list[BucketInfo]:
        return await list_buckets(self._nodes, "quorum", self._timeout)

    async def set_bucket_ttl(self, name: str, ttl: Duration | None) -> None:
        """Changes the default TTL of later writes. None removes it, which the policies "counter", "max" and "min" do not allow."""
        request = _wire.SetBucketTtlRequest(name=name, ttl_ms=to_ttl_ms(ttl))
        await call(self._nodes, "Admin/SetBucketTtl", request, _wire.Bucket, self._timeout, is_write=True)

    async def delete_bucket(self, name: str) -> bool:
        """Deletes a bucket with its keys, and returns True once its name is free. The timeout applies to each request, not to that wait.

        It returns False if the rest must wait for an absent node. The bucket is then gone for clients, and the nodes finish by themselves.
        """
        request = _wire.DeleteBucketRequest(name=name)
        # A second attempt could delete a new bucket of the same name.
        answer = await call(self._nodes, "Admin/DeleteBucket", request, _wire.DeleteBucketResponse, self._timeout, is_write=True, is_repeatable=False)
        request.deletion = answer.deletion
        try:
            while answer.in_progress:
                await self._runtime.sleep(0.05)  # a node that is shutting down answers at once
                answer = await call(self._nodes, "Admin/DeleteBucket", request, _wire.DeleteBucketResponse, self._timeout)
        except NotApplied as error:
            message = f'the nodes are deleting the bucket "{name}", but waiting for the end failed: {error.message}'
            raise OutcomeUnknown(error.code, message, error.retry_after) from None
        return answer.name_is_free

    async def drop_bucket(self, name: str) -> bool:
        """Deprecated: use delete_bucket(). This removes only the definition, so the keys return with the next bucket of that name.

        Returns whether all nodes have confirmed, which frees the name.
        """
        request = _wire.DropBucketRequest(name=name)
        return (await call(self._nodes, "Admin/DropBucket", request, _wire.DropBucketResponse, self._timeout, is_write=True)).name_is_free

    async def who_am_i(self) -> str | None:
        """The authenticated user."""
        return (await call(self._nodes, "Admin/WhoAmI", _wire.WhoAmIRequest(), _wire.WhoAmIResponse, self._timeout)).name or None

    async def close(self) -> None:
        """Running calls and watches fail with CANCELLED. Locks are no longer renewed, but can still be released."""
        await self._runtime.run_blocking(self._nodes.close)

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def _may_contact(self, address: str) -> bool:
        return not self._is_loopback_only or is_loopback(address)

    async def _discover(self) -> None:
        try:
            await discover(self._nodes, self._timeout, self._may_contact)
        except BaseException:
            await self.close()
            raise


def _addresses_in(endpoints: str | Iterable[str]) -> list[str]:
    addresses = [address.strip() for address in (endpoints if isinstance(endpoints, str) else ",".join(endpoints)).split(",")]
    for address in addresses:
        if not is_endpoint(address):
            raise ValueError(f'the endpoint {address!r} is not "host:port", such as 127.0.0.1:7101 or [::1]:7101')
    return addresses
