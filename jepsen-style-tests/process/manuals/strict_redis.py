"""Programs for Redis, unchanged, in the strict database 5: two threads at each node at once. Usage: strict_redis.py HOST:PORT..."""

import sys
from concurrent.futures import ThreadPoolExecutor

import redis
from recipes import Lock

clients = [redis.Redis.from_url(f"redis://{address}/5") for address in sys.argv[1:] * 2]
ROUNDS = 2
fences = {}  # by the order of their holders


def all_at_once(work):
    with ThreadPoolExecutor(len(clients)) as threads:
        return list(threads.map(work, clients))


def counts_each_once(add_one):
    made = sum(all_at_once(lambda client: [add_one(client) for _ in range(ROUNDS)]), [])
    assert sorted(made) == list(range(1, ROUNDS * len(clients) + 1)), (add_one.__name__, made)


def read_then_write(client, key):
    """Gives a number twice if two do it at the same time."""
    number = int(client.get(key) or 0) + 1
    client.set(key, number)
    return number


def by_incr(client):
    return client.incr("incr")


def by_script(client):
    return client.eval("local n = (redis.call('GET', KEYS[1]) or 0) + 1 redis.call('SET', KEYS[1], n) return n", 1, "eval")


def by_watch(client):
    def add(pipeline):
        number = int(pipeline.get("watch") or 0) + 1
        pipeline.multi()
        pipeline.set("watch", number)
        return number

    return client.transaction(add, "watch", value_from_callable=True)


def under_lock_of_redis_py(client):
    with client.lock("mutex", timeout=60, sleep=0.02) as lock:
        assert lock.owned() and lock.extend(60) and client.ttl("mutex") > 60 and lock.reacquire()
        return read_then_write(client, "redis-py")


def under_lock_of_recipes(client):
    lock = Lock(client, "recipe", 60)
    while not lock.acquire():
        pass
    number = read_then_write(client, "recipes")
    fences[number] = lock.fence()
    assert lock.release() and lock.fence() is None
    return number


def under_simplest_lock(client):
    """As cookbooks have it: all holders put the same value, and DEL releases."""
    while not client.set("lock:simple", "locked", nx=True, ex=60):
        pass
    number = read_then_write(client, "simple")
    assert client.delete("lock:simple") == 1
    return number


for way in by_incr, by_script, by_watch, under_lock_of_redis_py, under_lock_of_recipes, under_simplest_lock:
    counts_each_once(way)
assert all(fences[number] < fences[number + 1] for number in range(1, len(fences))), fences
assert all_at_once(lambda client: client.set("seat", "mine", nx=True)).count(True) == 1

late, next_holder = clients[0].lock("short", timeout=0.1), clients[1].lock("short", timeout=60)
assert late.acquire() and next_holder.acquire()
try:
    late.release()
    sys.exit("a holder whose time was over has released the lock of the next")
except redis.exceptions.LockNotOwnedError:
    assert next_holder.owned()
