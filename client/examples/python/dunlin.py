"""A small client for Dunlin: it takes several endpoints, and repeats what is safe to repeat.

README.md has the command that generates kv.v1. The comments of proto/kv/v1/kv.proto are the reference.
"""

import base64
import time
import uuid

import grpc
from kv.v1 import admin_pb2_grpc, kv_pb2, kv_pb2_grpc, status_pb2

Code = grpc.StatusCode

# By default gRPC receives 4 MiB, and a value alone may have that.
OPTIONS = [("grpc.max_receive_message_length", 64 << 20)]


class Refused(Exception):
    """The request failed. If it was a write, it was certainly not applied."""

    def __init__(self, code, message):
        super().__init__(f"{code.name}: {message}")
        self.code = code


class OutcomeUnknown(Refused):
    """The write may have been stored, and may spread. For 10 minutes you can call the same request again."""


class Store:
    def __init__(self, endpoints, authority=None, certificate=None, key=None, user=None, password=None):
        """With `authority` it uses TLS. That, `certificate` and `key` are the bytes of PEM files."""
        if authority is not None:
            tls = grpc.ssl_channel_credentials(authority, key, certificate)
            self._channels = [grpc.secure_channel(endpoint, tls, options=OPTIONS) for endpoint in endpoints]
        elif user or certificate:
            raise ValueError("a login needs TLS: give the cluster's authority")
        else:
            self._channels = [grpc.insecure_channel(endpoint, options=OPTIONS) for endpoint in endpoints]
        login = base64.b64encode(f"{user}:{password}".encode()).decode()
        self._metadata = [("authorization", f"Basic {login}")] if user else []

    def call(self, method, request, service=kv_pb2_grpc.KeyValueStub, patience=10):
        """Sends the request to one node after another until one answers it, for `patience` seconds.

        Each write gets a request id. All attempts with one id count as one write.
        """
        is_write = "request_id" in request.DESCRIPTOR.fields_by_name
        if is_write and not request.request_id:
            request.request_id = uuid.uuid4().bytes
            request.first_attempt = True
        may_be_stored = False
        error = Refused(Code.UNAVAILABLE, "no node could be reached")
        end = time.monotonic() + patience
        while time.monotonic() < end:
            channel = self._channels[0]
            try:
                grpc.channel_ready_future(channel).result(timeout=0.5)
                return getattr(service(channel), method)(request, timeout=2, metadata=self._metadata)
            except grpc.FutureTimeoutError:
                pass  # not connected: nothing was sent
            except grpc.RpcError as failed:
                failure = _failure_in(failed)
                is_unknown = failure is None or failure.outcome == kv_pb2.Failure.UNKNOWN
                may_be_stored |= is_write and is_unknown
                message = failure.message if failure else failed.details()
                error = (OutcomeUnknown if may_be_stored else Refused)(failed.code(), message)
                if not is_unknown and failed.code() not in (Code.UNAVAILABLE, Code.RESOURCE_EXHAUSTED):
                    break  # another node would say the same
                if may_be_stored:
                    request.first_attempt = False
                wait = 0.05 + (failure.retry_after_ms / 1000 if failure else 0)
                if time.monotonic() + wait >= end:
                    break
                time.sleep(wait)
            self._channels.append(self._channels.pop(0))  # the next node
        raise error

    def watch(self, request):
        """Yields the updates of one node for as long as you read them. The first has no events: the watch has begun.

        After a broken connection or a restart it resumes at the same node, because a token is valid only there.
        """
        stub = kv_pb2_grpc.KeyValueStub(self._channels[0])
        while True:
            updates = stub.Watch(request, metadata=self._metadata, wait_for_ready=True)
            try:
                for update in updates:
                    request.token = update.token
                    yield update
            except grpc.RpcError as failed:
                failure = _failure_in(failed)
                may_resume = failed.code() in (Code.UNAVAILABLE, Code.CANCELLED) and (failure is None or request.token)
                if not may_resume:
                    raise Refused(failed.code(), failure.message if failure else failed.details()) from None
            finally:
                updates.cancel()
            time.sleep(0.5)

    def create_bucket(self, bucket):
        """Succeeds as well if the bucket exists."""
        return self.call("CreateBucket", bucket, service=admin_pb2_grpc.AdminStub)


def _failure_in(error):
    """What the node says about a failed call. None: the connection failed, and no node has answered."""
    details = dict(error.trailing_metadata() or ()).get("grpc-status-details-bin")
    failure = kv_pb2.Failure()
    if details and status_pb2.RpcStatus.FromString(details).details[0].Unpack(failure):
        return failure
    return None
