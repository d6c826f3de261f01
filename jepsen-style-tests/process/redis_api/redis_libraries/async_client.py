"""Usage: async_client.py PORT... As client.js, for redis.asyncio.

Its predecessor aioredis 1.3 is left out: on Python 3.11 its Sentinel client raises a TypeError before it connects.
"""

import asyncio
import sys

import redis.asyncio


async def main():
    client = redis.asyncio.Sentinel([("127.0.0.1", int(port)) for port in sys.argv[1:]]).master_for("dunlin")
    while key := await asyncio.to_thread(sys.stdin.readline):
        try:
            print(await client.set(key.strip(), 1) and "ok", flush=True)
        except (redis.RedisError, OSError) as error:
            print(repr(error), flush=True)


asyncio.run(main())
