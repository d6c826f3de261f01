const assert = require("node:assert/strict");
const { once } = require("node:events");
const os = require("node:os");
const { test } = require("node:test");
const { failure, start } = require("./fake");

const HOUR_MS = 3_600_000;

/** Nothing expires. `onWrite` may return a failure in place of the answer. */
async function startStrict(t, onWrite = () => {}) {
  const keys = new Map();
  let fence = 0;
  const write = ({ key, value, token, condition }) => {
    if (condition === "IF_ABSENT" && keys.has(`${key}`)) return failure("ALREADY_EXISTS");
    if (condition === "IF_CURRENT" && !keys.get(`${key}`)?.token.equals(token)) return failure("ABORTED");
    const state = { values: [value], token: Buffer.from(`${++fence}`), fence };
    if (value) keys.set(`${key}`, state);
    else keys.delete(`${key}`);
    return onWrite(`${key}`, fence) ?? state;
  };
  const ListBuckets = () => ({ buckets: [{ name: "default", policy: "strict" }] });
  return {
    keys,
    ...(await start(t, { ListBuckets, Get: ({ key }) => keys.get(`${key}`) ?? {}, Put: write, Delete: write })),
  };
}

test("a lock survives lost answers to taking, publishing and releasing", async (t) => {
  const loseOdd = (_, fence) => (fence % 2 ? failure("DEADLINE_EXCEEDED", { outcome: "UNKNOWN" }) : undefined);
  const { bucket, keys } = await startStrict(t, loseOdd);
  const lock = await bucket.lock("l", HOUR_MS);
  await lock.publish("v");
  assert.deepEqual([lock.fence, `${(await bucket.lockHolder("l")).value}`], [2n, "v"]);
  await lock.release();
  assert.deepEqual([keys.size, lock.isHeld(), lock.signal.aborted], [0, false, false]);
});

test("a lock is lost while the machine sleeps, and stays lost", async (t) => {
  const { bucket } = await startStrict(t);
  const lock = await bucket.lock("l", HOUR_MS);
  const later = os.uptime() + 3600;
  t.mock.method(os, "uptime", () => later, { times: 1 });
  assert.deepEqual([lock.isHeld(), lock.isHeld()], [false, false]);
  await once(lock.signal, "abort");
  await assert.rejects(lock.release(), { name: "LockLost" });
});

test("a release leaves another's lock alone", async (t) => {
  const { bucket, keys } = await startStrict(t);
  const lock = await bucket.lock("l", HOUR_MS);
  await bucket.put("l", "another");
  await assert.rejects(lock.release(), { name: "LockLost" });
  assert.equal(keys.size, 1);
});

test("a fair waiter that is aborted leaves the queue", async (t) => {
  const controller = new AbortController();
  const { bucket, keys } = await startStrict(t, (key) => (key === "l#queue" ? controller.abort() : undefined));
  await bucket.put("l", "another");
  const waiting = bucket.lock("l", HOUR_MS, { fair: true, waitMs: Infinity, signal: controller.signal });
  await assert.rejects(waiting, { name: "NotApplied", code: "CANCELLED" });
  assert.deepEqual([...keys.keys()], ["l"]);
});

test("watchLock reports holders, values and a release within the minimum hold time", async (t) => {
  const { bucket } = await startStrict(t);
  const holders = bucket.watchLock("l");
  const next = async () => (await holders.next()).value?.value.toString();
  assert.equal(await next(), undefined);
  const lock = await bucket.lock("l", HOUR_MS, { holder: "Zoë", value: "a", minHoldMs: HOUR_MS });
  assert.equal(await next(), "a");
  await lock.publish("b\nc");
  assert.equal(await next(), "b\nc");
  await lock.release();
  assert.equal(await next(), undefined);
  await assert.rejects(bucket.lock("l", HOUR_MS), { name: "LockHeld" });
});
