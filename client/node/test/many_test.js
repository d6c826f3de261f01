const assert = require("node:assert/strict");
const { getEventListeners } = require("node:events");
const { test } = require("node:test");
const { OutcomeUnknown, PartlyApplied, Session } = require("dunlin");
const { failure, never, start, times, until } = require("./fake");

test("getMany keeps the order across groups, and throws the first key's error", async (t) => {
  const Get = ({ key }) => (/^\d/.test(key) ? { values: [key] } : failure(`${key}`));
  const { bucket } = await start(t, { Get });
  const keys = [...times(255, String), "0"];
  assert.deepEqual(
    (await bucket.getMany(keys)).map(({ value }) => `${value}`),
    keys,
  );
  assert.deepEqual(await bucket.getMany([]), []);
  await assert.rejects(bucket.getMany(new Set(["1", "PERMISSION_DENIED", "NOT_FOUND"])), { code: "PERMISSION_DENIED" });
});

test("putMany reports each key's outcome, and can be repeated with its id", async (t) => {
  const sent = [];
  const Put = (request) => (sent.push(request) && `${request.key}` === "secret" ? failure("PERMISSION_DENIED") : {});
  const { bucket } = await start(t, { Put });
  const error = await bucket.putMany({ a: "1", secret: "2" }).catch((thrown) => thrown);
  assert.ok(error instanceof PartlyApplied && error instanceof OutcomeUnknown);
  assert.deepEqual(
    error.results.map(({ name }) => name),
    [undefined, "NotApplied"],
  );
  await bucket.putMany(new Map([["a", "1"]]), { requestId: error.requestId });
  assert.deepEqual(
    sent.map(({ first_attempt }) => first_attempt),
    [true, true, false],
  );
  for (const { request_id } of sent) assert.deepEqual(request_id, error.requestId);
  await assert.rejects(bucket.putMany([["secret", "2"]]), { name: "NotApplied", code: "PERMISSION_DENIED" });
});

test("an aborted putMany knows which keys were never sent", async (t) => {
  let sent = 0;
  const { bucket } = await start(t, { Put: () => never(sent++) });
  const controller = new AbortController();
  const { signal } = controller;
  const putting = bucket
    .putMany(
      times(3, (i) => [`${i}`, Buffer.alloc(600_000)]),
      { signal },
    )
    .catch((thrown) => thrown);
  await until(() => sent >= 2);
  assert.equal(getEventListeners(signal, "abort").length, 1);
  controller.abort();
  assert.deepEqual(
    (await putting).results.map(({ name }) => name),
    ["OutcomeUnknown", "OutcomeUnknown", "NotApplied"],
  );
  assert.deepEqual(getEventListeners(signal, "abort"), []);
});

test("a session sees all keys of a call before its next call", async (t) => {
  const note = ({ session, key }) => ({ session: Buffer.concat([session, key]) });
  const { bucket } = await start(t, { Put: note, Get: note });
  const session = new Session();
  await Promise.all([bucket.putMany({ a: "", b: "" }, { session }), bucket.getMany(["c", "d"], { session })]);
  assert.equal(`${session.toBytes()}`, "abcd");
});

test("bad input is rejected before any key is sent", async (t) => {
  let sent = 0;
  const count = () => ++sent && {};
  const { bucket } = await start(t, { Get: count, Put: count });
  for (const call of [
    () => bucket.getMany("key"),
    () => bucket.getMany(["a", 1]),
    () => bucket.putMany(null),
    () => bucket.putMany(Promise.resolve({ a: "1" })),
    () => bucket.putMany(["ab", "cd"]),
    () => bucket.putMany({ a: "1", b: 2 }),
    () => bucket.putMany(["a", Buffer.from("a")].map((key) => [key, "v"])),
    () => bucket.putMany({ a: "1" }, { condition: "if_absent" }),
  ]) {
    await assert.rejects(call, { name: "NotApplied", code: "INVALID_ARGUMENT" }, `${call}`);
  }
  assert.equal(sent, 0);
});
