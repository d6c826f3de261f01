"""Sends the requests of the drivers in process/clients to one node as plain gRPC calls, without a client library."""

import runpy

import grpc

from clients.drivers import SOURCE, Failed, run

CODES = {code.value[0]: code.name for code in grpc.StatusCode}


def compile_messages(folder):
    """Returns the classes that protoc generates from the public API, by name."""
    run("protoc", f"-I{SOURCE}/proto", f"--python_out={folder}", "kv/v1/kv.proto", "kv/v1/status.proto")
    return runpy.run_path(f"{folder}/kv/v1/kv_pb2.py") | runpy.run_path(f"{folder}/kv/v1/status_pb2.py")


def texts(values):
    return [value.decode() for value in values]


def row_of(leaf):
    return {"path": texts(leaf.path), "policy": leaf.policy, "element": leaf.element.decode()}


def fields_of(request):
    """The fields that have the same name in a request of the drivers and in the protocol."""
    fields = {name: request[name] for name in ("bucket", "ttl_ms", "limit") if name in request}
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
        fields = fields_of(request)
        path = [field.encode() for field in request.get("path", [])]
        if op == "get":
            [got] = self.send("Get", "Get", **fields)
            return {"values": texts(got.values), "token": got.token.hex(), "session": got.session.hex()}
        if op == "scan":
            entries = [entry for page in self.send("Scan", "Scan", **fields) for entry in page.entries]
            return {"entries": [row_of(each.leaf) | {"key": each.key.decode(), "values": texts(each.values)} for each in entries]}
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
            return self.clear(path, fields)
        leaf = {"path": path, "policy": request.get("policy", ""), "element": request.get("element", "").encode()}
        return self.write("Update", leaf=leaf, **change_of(op, request), **fields)

    def write(self, method, **fields):
        [done] = self.send(method, "Write", **fields)
        return {"token": done.token.hex(), "session": done.session.hex(), "sum": str(done.sum) if done.HasField("sum") else None}

    def clear(self, path, fields):
        [page] = self.send("Leaves", "Leaves", path=path, **fields)
        if "session" in fields:  # each request needs the session that the previous one returned
            done = {"session": page.session.hex()}
            for each in page.entries:
                try:
                    done = self.write("Update", leaf=each.leaf, remove=True, **fields | {"session": bytes.fromhex(done["session"])})
                except Failed as failed:
                    raise Failed("grpc", "Update", failed.error | {"unknown": True}) from None
            return done
        [batch] = self.send("Batch", "Batch", operations=[{"update": fields | {"leaf": each.leaf, "remove": True}} for each in page.entries])
        for result in batch.results:
            if result.HasField("failure"):
                raise Failed("grpc", "Batch", {"code": CODES[result.failure.code], "unknown": True, "message": result.failure.message})
        return {}

    def send(self, method, response, **fields):
        """Returns the list of responses. On the wire, a unary response is a stream of one message."""
        call = self.channel.unary_stream(f"/kv.v1.KeyValue/{method}", response_deserializer=self.messages[f"{response}Response"].FromString)
        try:
            return list(call(self.messages[f"{method}Request"](**fields).SerializeToString(), timeout=self.timeout))
        except grpc.RpcError as error:
            status = self.messages["RpcStatus"].FromString(dict(error.trailing_metadata() or ()).get("grpc-status-details-bin", b""))
            failure = self.messages["Failure"].FromString(status.details[0].value if status.details else b"")
            unknown = failure.outcome != failure.NOT_APPLIED
            raise Failed("grpc", method, {"code": error.code().name, "unknown": unknown, "message": error.details()}) from None
