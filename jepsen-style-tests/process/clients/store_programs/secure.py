"""TLS and a login, in the cluster of docs/security.md. Usage: secure.py HOST:PORT..."""

import os
import sys
from pathlib import Path

from dunlin import Refused, Store
from kv.v1.admin_pb2 import WhoAmIRequest
from kv.v1.admin_pb2_grpc import AdminStub
from kv.v1.kv_pb2 import GetRequest, PutRequest


def file_in(variable):
    return Path(os.environ[variable]).read_bytes() if os.environ.get(variable) else None


password = file_in("KV_PASSWORD_FILE")
store = Store(
    sys.argv[1:],
    authority=file_in("KV_TLS_AUTHORITY"),
    # Either these two,
    user=os.environ.get("KV_USER"),
    password=password.split(b"\n")[0].rstrip(b"\r").decode("utf-8-sig") if password else os.environ.get("KV_PASSWORD"),
    # or these.
    certificate=file_in("KV_TLS_CERTIFICATE"),
    key=file_in("KV_TLS_KEY"),
)

me = store.call("WhoAmI", WhoAmIRequest(), service=AdminStub)
store.call("Put", PutRequest(bucket="carts", key=b"bo", value=b"pears"))
try:
    hello = store.call("Get", GetRequest(key=b"hello")).values[0].decode()
except Refused as error:
    hello = error.code.name
print(f"{me.name} has put pears; hello: {hello}")
