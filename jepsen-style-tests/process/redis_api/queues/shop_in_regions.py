"""Sessions, a rate limiter and a leaderboard with redis-py, in two regions at once. Arguments: a Redis address in each."""

import sys
import time
from concurrent.futures import ThreadPoolExecutor

import redis

USERS, ROUNDS, LIMIT = 20, 5, 30
REGIONS = {name: redis.from_url(f"redis://{address}", decode_responses=True) for name, address in zip(["eu", "us"], sys.argv[1:])}
ADMIT = """
if tonumber(redis.call('GET', KEYS[1]) or 0) >= tonumber(ARGV[1]) then return 0 end
if redis.call('INCR', KEYS[1]) == 1 then redis.call('EXPIRE', KEYS[1], 600) end
return 1
"""


def serve(region):
    """Every user visits both regions at the same time. Returns how many requests the limiter admitted."""
    client, admitted = REGIONS[region], 0
    admit = client.register_script(ADMIT)
    for visit in range(ROUNDS):
        for user in range(USERS):
            session = f"session:{user}"
            with client.pipeline() as transaction:
                transaction.hset(session, f"seen:{region}", visit).hincrby(session, "views").expire(session, 600).execute()
            assert client.hget(session, f"seen:{region}") == str(visit), "a region reads its own writes"
            client.zincrby("leaderboard", user, f"user:{user}")
            admitted += admit(["rate:shop"], [LIMIT])
    return admitted


def everywhere(read, expected):
    end = time.monotonic() + 30
    while (found := [read(client) for client in REGIONS.values()]) != [expected] * len(REGIONS):
        assert time.monotonic() < end, f"{found} instead of {expected}"
        time.sleep(0.05)


with ThreadPoolExecutor() as pool:
    admitted = sum(pool.map(serve, REGIONS))

session = {"seen:eu": str(ROUNDS - 1), "seen:us": str(ROUNDS - 1), "views": str(2 * ROUNDS)}
everywhere(lambda client: [client.hgetall(f"session:{user}") for user in range(USERS)], [session] * USERS)
everywhere(lambda client: all(0 < client.ttl(f"session:{user}") <= 600 for user in range(USERS)), True)
REGIONS["us"].delete("session:0")
everywhere(lambda client: client.exists("session:0"), 0)

board = [(f"user:{user}", 2 * ROUNDS * user) for user in reversed(range(USERS))]
everywhere(lambda client: client.zrevrange("leaderboard", 0, -1, withscores=True), board)

# Each region may use up the limit before it hears of the other. No request is forgotten.
assert LIMIT <= admitted <= 2 * LIMIT, admitted
everywhere(lambda client: client.get("rate:shop"), str(admitted))
everywhere(lambda client: client.eval(ADMIT, 1, "rate:shop", LIMIT), 0)
print("right")
