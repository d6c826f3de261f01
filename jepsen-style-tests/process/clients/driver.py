"""Drives the Python package. See README.md."""

import json
import sys
from base64 import b64decode, b64encode
from concurrent.futures import ThreadPoolExecutor

import dunlin

CREDENTIALS = ("authority_file", "certificate_file", "key_file", "user", "password")


def pick(request, *names):
    """The fields that are present, as the package takes them."""
    options = {name: request[name] for name in names if name in request}
    options |= {name: request[f"{name}_ms"] / 1000 for name in names if f"{name}_ms" in request}
    return options | ({"token": b64decode(options["token"])} if "token" in options else {})


def with_item(carts, item, count):
    merged = {}
    for cart in map(json.loads, carts):
        merged |= {name: max(number, merged.get(name, 0)) for name, number in cart.items()}
    return json.dumps(merged | {item: merged.get(item, 0) + count})


def leaf_fields(leaf):
    return {"path": leaf.path, "policy": leaf.policy, "element": leaf.element} if leaf else {"path": [], "policy": "", "element": ""}


class Driver:
    """Each method is an operation, and takes the bucket and the request."""

    def __init__(self, request, make_client):
        self.client = make_client(request["endpoints"], request.get("spread", False), **pick(request, "timeout", "unary_only", *CREDENTIALS))
        self.watches, self.locks, self.lost = {}, {}, {}

    def connect(self, b, r):
        pass

    def create_bucket(self, b, r):
        self.client.create_bucket(b.name, **pick(r, "policy", "merge", "ttl", "slots", "sharded", "separator", "lasting_counters"))

    def buckets(self, b, r):
        return {"buckets": [{"name": each.name, "policy": each.policy} for each in self.client.buckets()]}

    def drop_bucket(self, b, r):
        self.client.drop_bucket(b.name)

    def delete_bucket(self, b, r):
        return {"name_is_free": self.client.delete_bucket(b.name)}

    def set_bucket_ttl(self, b, r):
        self.client.set_bucket_ttl(b.name, r["ttl_ms"] / 1000 or None)

    def bucket_separator(self, b, r):
        return {"separator": next(each.separator for each in self.client.buckets() if each.name == b.name)}

    def get(self, b, r):
        read = b.get(r["key"])
        return {"values": read.values, "token": b64encode(read.token), "expires_ms": [round((at or 0) * 1000) for at in read.expires_at]}

    def put(self, b, r):
        return {"token": b64encode(b.put(**pick(r, "key", "value", "token", "condition", "ttl", "request_id")).token)}

    def get_many(self, b, r):
        return {"values": [read.values for read in b.get_many(r["keys"])]}

    def put_many(self, b, r):
        b.put_many(**pick(r, "entries", "ttl", "request_id"))

    def concurrently(self, b, r):
        with ThreadPoolExecutor(64) as threads:
            return {"answers": list(threads.map(lambda request: answer(self, request), r["requests"]))}

    def delete(self, b, r):
        return {"token": b64encode(b.delete(**pick(r, "key", "token", "condition", "request_id")).token)}

    set_delete = map_delete = delete

    def delete_if_exists(self, b, r):
        return {"existed": b.delete_if_exists(**pick(r, "key", "request_id"))}

    def touch(self, b, r):
        return {"existed": b.touch(**pick(r, "key", "ttl", "request_id"))}

    def add(self, b, r):
        written = b.add(r["key"], int(r["amount"]), **pick(r, "ttl", "request_id"))
        return {} if written.sum is None else {"sum": str(written.sum)}

    def counter(self, b, r):
        return {"value": str(b.counter(r["key"]))}

    def modify(self, b, r):
        b.modify(r["key"], lambda carts: with_item(carts, r["item"], r["count"]), **pick(r, "ttl"))

    def set_add(self, b, r):
        b.set_add(**pick(r, "key", "element", "path", "ttl"))

    def set_remove(self, b, r):
        b.set_remove(**pick(r, "key", "element", "path"))

    def set_has(self, b, r):
        return {"has": b.set_has(**pick(r, "key", "element", "path"))}

    def set_size(self, b, r):
        return {"size": b.set_size(**pick(r, "key", "path"))}

    def set_members(self, b, r):
        return {"members": sorted(b.set_members(r["key"]))}

    def map_put(self, b, r):
        b.map_put(**pick(r, "key", "path", "value", "ttl"))

    def map_flag(self, b, r):
        b.map_flag(**pick(r, "key", "path", "on", "ttl"))

    def map_add(self, b, r):
        b.map_add(r["key"], r["path"], int(r["amount"]))

    def map_remove(self, b, r):
        b.map_remove(**pick(r, "key", "path", "policy"))

    def leaves(self, b, r):
        return {"leaves": [vars(leaf) for leaf in b.leaves(**pick(r, "key", "path"))]}

    def scan(self, b, r):
        entries = b.scan(**pick(r, "prefix", "start", "end", "limit", "reverse"))
        return {"entries": [{"key": each.key, "values": each.values} | leaf_fields(each.leaf) for each in entries]}

    def watch(self, b, r):
        self.watches[r["id"]] = b.watch(**pick(r, "key", "prefix", "token", "cluster"))

    def watch_poll(self, b, r):
        watch = self.watches[r["id"]]
        events = [{"key": event.key, "values": event.values} for event in iter(lambda: watch.poll(0.02), None)]
        return {"events": events, "token": b64encode(watch.token)}

    def watch_close(self, b, r):
        self.watches.pop(r["id"]).close()

    def lock(self, b, r):
        losses = self.lost[r["id"]] = []
        lock = self.locks[r["id"]] = b.lock(r["key"], **pick(r, "ttl", "wait", "fair", "value", "min_hold"), on_lost=losses.append)
        return {"fence": str(lock.fence)}

    def lock_state(self, b, r):
        return {"held": self.locks[r["id"]].is_held(), "lost": bool(self.lost[r["id"]])}

    def lock_holder(self, b, r):
        holder = b.lock_holder(r["key"])
        return {"held": holder is not None, "value": holder.value if holder else ""}

    def publish(self, b, r):
        self.locks[r["id"]].publish(r["value"])

    def unlock(self, b, r):
        self.locks.pop(r["id"]).release()


def answer(driver, request):
    session = dunlin.Session(b64decode(request["session"])) if "session" in request else None
    bucket = driver.client.bucket(request.get("bucket", "default"), session=session, **pick(request, "level", "timeout"))
    try:
        result = getattr(driver, request["op"])(bucket, request) or {}
    except dunlin.DunlinError as error:
        unknown = isinstance(error, dunlin.OutcomeUnknown)
        return {"error": {"code": error.code.name, "unknown": unknown, "message": error.message, "retry_after_ms": error.retry_after * 1000}}
    return {"ok": result | ({"session": b64encode(session.to_bytes())} if session else {})}


def main(make_client):
    driver = None
    for request in map(json.loads, sys.stdin):
        if request["op"] == "connect":
            if driver:
                driver.client.close()
            driver = Driver(request, make_client)
        print(json.dumps(answer(driver, request), default=bytes.decode), flush=True)


if __name__ == "__main__":
    main(lambda endpoints, spread, **options: (dunlin.connect if spread else dunlin.Client)(endpoints, **options))
