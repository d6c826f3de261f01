"""Sends the requests of the drivers in process/clients to one node as plain gRPC calls, without a client library."""

import importlib
import sys
from typing import Any
from unittest import mock

import grpc

from clients.drivers import SOURCE, Failed, run


def compile_messages(folder):
    """Returns the classes that protoc generates from the public API, by name."""
    files = ("kv/v1/kv", "kv/v1/admin", "kv/v1/status")
    run("protoc", f"-I{SOURCE}/proto", f"--python_out={folder}", *(f"{file}.proto" for file in files))
    with mock.patch.object(sys, "path", [str(folder), *sys.path]):
        modules = [importlib.import_module(f"{file.replace('/', '.')}_pb2") for file in files]
    return {name: value for module in modules for name, value in vars(module).items()}


def texts(values):
    return [value.decode() for value in values]


def row_of(leaf):
    return {"path": texts(leaf.path), "policy": leaf.policy, "element": leaf.element.decode()}


def fields_of(request):
    """The fields that have the same name in a request of the drivers and in the protocol."""
    fields = {name: request[name] for name in ("bucket", "ttl_ms", "limit", "reverse") if name in request}
    fields |= {name: request[name].encode() for name in ("key", "prefix", "start") if name in request}
    fields |= {name: bytes.fromhex(request[name]) for name in ("token", "session") if name in request}
    if "condition" in request:
        fields["condition"] = request["condition"].upper()
    return fields | {"level": f"LEVEL_{request['level'].upper()}"}


def change_of(op, request):
    if "amount" in request:
        return {"add": int(request["amount"])}
    if op == "map_put":
        return {"put": request["value"].encode()}
    return {"remove": True} if op == "map_remove" else {"present": request.get("on", op == "set_add")}


class GrpcDriver:
    def __init__(self, channel, messages):
        self.channel = channel
        self.messages = messages
        self.timeout = None

    def call(self, op, **request):
        self.timeout = request["timeout_ms"] / 1000
        if op in ("create_bucket", "set_bucket_ttl", "delete_bucket"):
            return self.change_bucket(op, request)
        fields = fields_of(request)
        path = [field.encode() for field in request.get("path", [])]
        if op == "get":
            [got] = self.send("Get", "Get", **fields)
            return {"values": texts(got.values), "token": got.token.hex(), "session": got.session.hex()}
        if op == "scan":
            pages = self.send("Scan", "Scan", **fields)
            entries = [row_of(each.leaf) | {"key": each.key.decode(), "values": texts(each.values)} for page in pages for each in page.entries]
            return {"entries": entries, "session": pages[-1].session.hex() if pages else ""}
        if op == "set_has":
            [got] = self.send("Get", "Get", leaf={"element": request["element"].encode()}, **fields)
            return {"has": bool(got.values), "session": got.session.hex()}
        if op == "set_size":
            return self.over_leaves("CountLeaves", fields)
        if op in ("touch", "delete_if_exists"):
            [done] = self.send("Update", "Write", **fields | {op: True})
            return {"existed": not done.absent, "token": done.token.hex(), "session": done.session.hex()}
        if op == "leaves":
            [page] = self.send("Leaves", "Leaves", path=path, **fields)
            return {"leaves": [row_of(each.leaf) | {"value": each.value.decode()} for each in page.entries], "session": page.session.hex()}
        if op == "put":
            return self.write("Put", value=request["value"].encode(), **fields)
        if op == "delete":
            return self.write("Delete", **fields)
        if op == "add":
            return self.write("Update", **change_of(op, request), **fields)
        if "policy" not in request and "element" not in request:
            return self.over_leaves("DeleteLeaves", fields | {"path": path})
        leaf = {"path": path, "policy": request.get("policy", ""), "element": request.get("element", "").encode()}
        return self.write("Update", leaf=leaf, **change_of(op, request), **fields)

    def write(self, method, **fields):
        [done] = self.send(method, "Write", **fields)
        return {"token": done.token.hex(), "session": done.session.hex(), "sum": str(done.sum) if done.HasField("sum") else None}

    def over_leaves(self, method: str, fields: dict[str, Any]) -> dict[str, Any]:
        [done] = self.send(method, method, **fields)
        assert not done.cursor, "the client's sets and maps fit into one page"
        return {"size": done.count, "session": done.session.hex()}

    def change_bucket(self, op: str, request: dict[str, Any]) -> dict[str, Any]:
        fields = {name: request[name] for name in ("policy", "ttl_ms", "separator") if name in request} | {"name": request["bucket"]}
        if op == "delete_bucket":
            [done] = self.invoke("Admin/DeleteBucket", "DeleteBucketRequest", "DeleteBucketResponse", fields)
            return {"name_is_free": done.name_is_free}
        if op == "create_bucket":
            self.invoke("Admin/CreateBucket", "Bucket", "Bucket", fields)
        else:
            self.invoke("Admin/SetBucketTtl", "SetBucketTtlRequest", "Bucket", fields)
        return {}

    def send(self, method, response, **fields):
        return self.invoke(f"KeyValue/{method}", f"{method}Request", f"{response}Response", fields)

    def invoke(self, method: str, request: str, response: str, fields: dict[str, Any]) -> list[Any]:
        """Returns the list of responses. On the wire, a unary response is a stream of one message."""
        call = self.channel.unary_stream(f"/kv.v1.{method}", response_deserializer=self.messages[response].FromString)
        try:
            return list(call(self.messages[request](**fields).SerializeToString(), timeout=self.timeout))
        except grpc.RpcError as error:
            status = self.messages["RpcStatus"].FromString(dict(error.trailing_metadata() or ()).get("grpc-status-details-bin", b""))
            failure = self.messages["Failure"].FromString(status.details[0].value if status.details else b"")
            unknown = failure.outcome != failure.NOT_APPLIED
            raise Failed("grpc", method, {"code": error.code().name, "unknown": unknown, "message": error.details()}) from None
