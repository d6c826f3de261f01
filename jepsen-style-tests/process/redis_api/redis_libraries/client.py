"""Usage: client.py sentinel|cluster PORT... As client.js, for redis-py."""

import sys

import redis

nodes = [("127.0.0.1", int(port)) for port in sys.argv[2:]]
if sys.argv[1] == "sentinel":
    client = redis.Sentinel(nodes).master_for("dunlin")
else:
    client = redis.RedisCluster(startup_nodes=[redis.cluster.ClusterNode(*node) for node in nodes])
for key in sys.stdin:
    try:
        print(client.set(key.strip(), 1) and "ok", flush=True)
    except redis.RedisError as error:
        print(repr(error), flush=True)
