"""A shopping cart, a session and a watch. Usage: shop.py HOST:PORT HOST:PORT"""

import sys

from dunlin import Store
from kv.v1.admin_pb2 import Bucket
from kv.v1.kv_pb2 import LEVEL_ONE, GetRequest, Leaf, LeavesRequest, PutRequest, UpdateRequest, WatchRequest

here, there = Store(sys.argv[1:2]), Store(sys.argv[2:3])

# A cart is a map of counters, so what is added at different nodes adds up.
here.create_bucket(Bucket(name="cart-items", policy="map"))
cart = {"bucket": "cart-items", "key": b"cy"}
apples = Leaf(path=[b"apples"], policy="counter")
here.call("Update", UpdateRequest(**cart, leaf=apples, add=2))
there.call("Update", UpdateRequest(**cart, leaf=apples, add=1))
[item] = here.call("Leaves", LeavesRequest(**cart)).entries

# With the session of a write, a read at ONE sees that write at any node.
written = here.call("Put", PutRequest(key=b"login:cy", value=b"Cy", ttl_ms=1_800_000, level=LEVEL_ONE, session=b""))
login = there.call("Get", GetRequest(key=b"login:cy", level=LEVEL_ONE, session=written.session))

# A watch reports what changes after its first update.
updates = there.watch(WatchRequest(prefix=b"order:cy"))
next(updates)
here.call("Put", PutRequest(key=b"order:cy", value=b"paid"))
order = next(event for update in updates for event in update.events)
updates.close()

print(f"{login.values[0].decode()} has {order.shown[0].value.decode()} for {item.value.decode()} apples")
