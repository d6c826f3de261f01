const assert = require("node:assert/strict");
const { once } = require("node:events");
const { test } = require("node:test");
const { failure, never, start } = require("./fake");

const update = (token, ...keys) => ({
  cluster: true,
  token: Buffer.from(token),
  events: keys.map((key) => ({ key: Buffer.from(key) })),
});

test("a watch skips an old node, resumes, and its token skips no event", async (t) => {
  let current;
  const serve = (...updates) => ({
    Watch({ token }, call) {
      current = call;
      for (const one of [update(token.length > 0 ? token : "0"), ...updates]) call.write(one);
    },
  });
  const old = { Watch: (_, call) => call.write({}) };
  const { bucket } = await start(t, old, serve(update("1", "a", "b")), serve(update("2", "c", "d")));
  const watch = await bucket.watch();
  const seen = [];
  const read = async () => {
    for await (const { key } of watch) {
      seen.push(`${key}${watch.token}`);
      if (seen.length % 2 === 0) current.emit("error", failure(seen.length === 2 ? "UNAVAILABLE" : "OUT_OF_RANGE"));
    }
  };
  await assert.rejects(read, { name: "TokenTooOld" });
  assert.deepEqual(seen, ["a0", "b1", "c1", "d2"]);
});

test("a watch never falls back to one node's changes", async (t) => {
  const { bucket } = await start(t, { Watch: (_, call) => call.write({}) });
  await assert.rejects(bucket.watch(), { code: "UNIMPLEMENTED" });
});

for (const way of ["break", "signal", "close", "client"]) {
  test(`a watch and its stream end by ${way}`, async (t) => {
    let cancelled;
    const { client, bucket } = await start(t, {
      Watch(_, call) {
        cancelled = once(call, "cancelled");
        for (const one of [update("0"), update("1", "a")]) call.write(one);
      },
    });
    const controller = new AbortController();
    const watch = await bucket.watch({ signal: controller.signal });
    for await (const _ of watch) {
      if (way === "break") break;
      setImmediate({ signal: () => controller.abort(), close: () => watch.close(), client: () => client.close() }[way]);
    }
    await cancelled;
  });
}

test("a scan continues after its last key, with the rest of its limit", async (t) => {
  const keys = [Buffer.from("a"), Buffer.alloc(4096, 0xff).fill("b", 0, 1), Buffer.from("c")];
  const calls = [];
  const { bucket } = await start(t, {
    Scan: (_, call) => call.write({ entries: [{ key: keys[calls.push(call) - 1] }] }),
  });
  for await (const _ of bucket.scan({ limit: 3 })) calls.at(-1).emit("error", failure("UNAVAILABLE"));
  assert.deepEqual(
    calls.map(({ request }) => `${request.start} ${request.limit}`),
    [" 3", "a\0 2", "c 1"],
  );
});

test("a scan continues at the cursor of an empty page", async (t) => {
  const { bucket } = await start(t, {
    Scan({ cursor, visible_only }, call) {
      if (cursor.length > 0) call.write({ entries: [{ key: Buffer.from(`${cursor} ${visible_only}`) }] });
      else call.write({ cursor: Buffer.from("far") }, () => call.emit("error", failure("UNAVAILABLE")));
    },
  });
  const keys = [];
  for await (const { key } of bucket.scan({ limit: 1 })) keys.push(`${key}`);
  assert.deepEqual(keys, ["far true"]);
});

test("a scan that fails after a page does not look complete", async (t) => {
  let current;
  const { bucket } = await start(t, {
    Scan(_, call) {
      current = call;
      call.write({ entries: [{ key: Buffer.from("a") }] });
    },
  });
  const entries = bucket.scan();
  await entries.next();
  current.emit("error", failure("PERMISSION_DENIED"));
  await assert.rejects(entries.next(), { code: "PERMISSION_DENIED" });
});

test("a scan that waits for its first page can be aborted", async (t) => {
  const controller = new AbortController();
  const { bucket } = await start(t, { Scan: () => never(controller.abort()) });
  await assert.rejects(bucket.scan({ signal: controller.signal }).next(), { code: "CANCELLED" });
});
