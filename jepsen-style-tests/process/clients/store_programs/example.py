"""What an application does with Dunlin. Usage: example.py HOST:PORT..."""

import sys

from dunlin import Code, Refused, Store
from kv.v1.admin_pb2 import Bucket
from kv.v1.kv_pb2 import IF_ABSENT, IF_CURRENT, GetRequest, PutRequest, UpdateRequest

store = Store(sys.argv[1:])

# Put and get.
written = store.call("Put", PutRequest(key=b"user:1", value=b"Ada"))
read = store.call("Get", GetRequest(key=b"user:1"))
print("user:1 is", read.values[0].decode(), "on", written.acks, "replicas")

# Write only if the key has no value.
try:
    store.call("Put", PutRequest(key=b"user:1", value=b"Bo", condition=IF_ABSENT))
except Refused as error:
    assert error.code == Code.ALREADY_EXISTS, error
    print("user:1 exists already")

# Write only if nobody has changed the key since it was read.
store.call("Put", PutRequest(key=b"user:1", value=b"Ada Lovelace", token=read.token, condition=IF_CURRENT))
try:
    store.call("Put", PutRequest(key=b"user:1", value=b"Ada Byron", token=read.token, condition=IF_CURRENT))
except Refused as error:
    assert error.code == Code.ABORTED, error
    print("user:1 has changed")

# Siblings: two clients write without having read each other's value, and both values stay.
store.create_bucket(Bucket(name="tasks", policy="siblings"))
store.call("Put", PutRequest(bucket="tasks", key=b"ada", value=b"buy milk"))
store.call("Put", PutRequest(bucket="tasks", key=b"ada", value=b"call Bo"))
# Whoever reads them merges them. The token says which values the result replaces.
read = store.call("Get", GetRequest(bucket="tasks", key=b"ada"))
merged = b", ".join(sorted({task for value in read.values for task in value.split(b", ")}))
store.call("Put", PutRequest(bucket="tasks", key=b"ada", value=merged, token=read.token))
left = store.call("Get", GetRequest(bucket="tasks", key=b"ada")).values
print("merged", len(read.values), "values into", len(left), "-", left[0].decode())

# If the outcome of a write is unknown, Store.call sends it again. It still counts once.
store.create_bucket(Bucket(name="visits", policy="counter"))
store.call("Update", UpdateRequest(bucket="visits", key=b"home", add=1))
print("visits:", store.call("Get", GetRequest(bucket="visits", key=b"home")).values[0].decode())
