const assert = require("node:assert/strict");
const { execFile } = require("node:child_process");
const { once } = require("node:events");
const net = require("node:net");
const { test } = require("node:test");
const { promisify } = require("node:util");
const { status } = require("@grpc/grpc-js");
const { Client } = require("dunlin");
const { KeyValue } = require("../src/wire");
const { failure, never, start, startNode, times, until } = require("./fake");

const PROBE = "probe";
const WRITTEN = { write: {} };
const rejection = (code, fields) => ({ failure: { code: status[code], outcome: "NOT_APPLIED", ...fields } });

/**
 * A fake node with shared streams, which records what it receives. `answer` returns the result of an operation, or
 * nothing to leave it unanswered. Only the first `greetings` streams are greeted.
 */
function streamingNode(answer = () => {}, { window = 1024, greetings = Infinity, ...handlers } = {}) {
  const node = { streams: [], messages: [], operations: [], cancelled: [], unary: [] };
  const unary = (request, call) => {
    if (`${request.key}` !== PROBE) node.unary.push({ ...request, peer: call.getPeer() });
    return {};
  };
  const Multiplex = (_, call) => {
    const stream = { call, peer: call.getPeer(), bytes: 0, isHalfClosed: false };
    if (node.streams.push(stream) <= greetings) call.write({ greeting: { window } });
    call.on("end", () => {
      stream.isHalfClosed = true;
      call.end();
    });
    call.on("data", (message) => {
      stream.bytes += KeyValue.Multiplex.requestSerialize(message).length + 5;
      node.messages.push(message.operations.length);
      node.cancelled.push(...message.cancel);
      for (const { tag, timeout_ms, ...kind } of message.operations) {
        const [request] = Object.values(kind);
        const reply = (result) => result && call.write({ results: [{ tag, ...result }] });
        const operation = { ...request, key: `${request.key}`, tag, timeout_ms, reply };
        if (operation.key !== PROBE) node.operations.push(operation);
        reply(operation.key === PROBE ? { get: { fence: 1 } } : answer(operation));
      }
    });
  };
  return Object.assign(node, { handlers: { Multiplex, Get: unary, Put: unary, ...handlers } });
}

const awaitStream = (bucket) => until(async () => (await bucket.get(PROBE)).fence === 1n);

/** Returns once the client uses a stream to the first node. */
async function startStreaming(t, ...nodes) {
  const started = await start(t, ...nodes.map(({ handlers }) => handlers));
  await awaitStream(started.bucket);
  nodes[0].messages.length = 0;
  return started;
}

const keysOf = (requests) => requests.map(({ key }) => `${key}`);

test("concurrent calls share messages, and results find their callers in any order", async (t) => {
  const node = streamingNode();
  const { bucket } = await startStreaming(t, node);
  const reads = times(300, (i) => bucket.get(`${i}`));
  await until(() => node.operations.length === 300);
  assert.deepEqual(node.messages, [128, 128, 44]);
  for (const { key, reply } of node.operations.reverse()) {
    reply({ get: { values: [Buffer.from(key)] } });
    if (key === "299") await reads[299]; // it does not wait for its neighbours
  }
  assert.deepEqual(
    (await Promise.all(reads)).map(({ value }) => `${value}`),
    times(300, String),
  );
});

test("each operation has its own timeout and outcome", async (t) => {
  const results = {
    denied: [rejection("PERMISSION_DENIED")],
    limited: [rejection("RESOURCE_EXHAUSTED", { retry_after_ms: 1 }), WRITTEN],
    forgotten: [rejection("FAILED_PRECONDITION", { outcome: "UNKNOWN" }), WRITTEN],
  };
  const node = streamingNode(({ key }) => results[key].shift());
  const { bucket } = await startStreaming(t, node);
  await Promise.all([
    assert.rejects(bucket.delete("denied", { timeoutMs: 30_000 }), { name: "NotApplied", code: "PERMISSION_DENIED" }),
    bucket.put("limited", "v"),
    assert.rejects(bucket.add("forgotten", 1), { name: "OutcomeUnknown", code: "FAILED_PRECONDITION" }),
  ]);
  assert.deepEqual(
    node.operations.map(({ timeout_ms }) => timeout_ms),
    [10_000, 20_000, 20_000, 20_000],
  );
  assert.equal(node.streams.length, 1);
});

test("a full window holds calls back, but not cancellations, and a call that gives up is never sent", async (t) => {
  const node = streamingNode(({ key }) => key === "last" && WRITTEN, { window: 1 });
  const { bucket } = await startStreaming(t, node);
  const controller = new AbortController();
  const [sent, queued] = ["sent", "queued"].map((key) => bucket.put(key, "v", { signal: controller.signal }));
  const last = bucket.put("last", "v");
  await until(() => node.operations.length > 0);
  await assert.rejects(bucket.put("expired", "v", { timeoutMs: 50 }), {
    name: "NotApplied",
    code: "DEADLINE_EXCEEDED",
  });
  controller.abort();
  await Promise.all([
    assert.rejects(sent, { name: "OutcomeUnknown", code: "CANCELLED" }),
    assert.rejects(queued, { name: "NotApplied", code: "CANCELLED" }),
  ]);
  await until(() => node.cancelled.includes(node.operations[0].tag));
  assert.equal(node.operations.length, 1);
  node.operations[0].reply(rejection("CANCELLED"));
  await last;
  assert.deepEqual(keysOf([...node.operations, ...node.unary]), ["sent", "last"]);
});

test("on a stalled link, calls wait in the queue instead of in a buffer", async (t) => {
  const [host, port] = (await startNode(t, streamingNode().handlers)).split(":");
  let isStalled = false;
  let lostBytes = 0;
  const relay = net.createServer((socket) => {
    const onward = net.connect(port, host);
    for (const each of [socket, onward]) t.after(() => each.destroy());
    onward.on("error", never).pipe(socket).on("error", never);
    socket.on("data", (data) => {
      if (isStalled) lostBytes += data.length;
      else onward.write(data);
    });
  });
  await once(relay.listen(0, host).unref(), "listening");
  const client = new Client(`${host}:${relay.address().port}`, { timeoutMs: 60_000 });
  await awaitStream(client.bucket());
  isStalled = true;
  const outcomes = Promise.allSettled(times(6, () => client.bucket().put("k", Buffer.alloc(60_000))));
  await until(() => lostBytes > 30_000);
  client.close();
  const names = (await outcomes).map(({ reason }) => reason.name);
  assert.deepEqual(names, [...times(3, () => "OutcomeUnknown"), ...times(3, () => "NotApplied")]);
});

test("a write that times out is cancelled, and its silent stream is reset", async (t) => {
  const [silent, other] = [streamingNode(), streamingNode(() => WRITTEN)];
  const { bucket } = await startStreaming(t, silent, other);
  const patient = bucket.put("patient", "v");
  await bucket.put("hasty", "v", { timeoutMs: 2000 }).catch(() => {});
  await patient;
  await until(() => silent.streams[0].call.cancelled);
  // The patient write was moved by the reset. Its own timeout would have sent a second cancellation.
  assert.deepEqual(silent.cancelled, [silent.operations[1].tag]);
});

for (const [how, end] of Object.entries({
  "an error": (call) => call.emit("error", failure("INVALID_ARGUMENT")),
  OK: (call) => call.end(),
})) {
  test(`when a stream ends with ${how}, only the writes that it has not answered are in doubt`, async (t) => {
    const retried = new Map();
    const Put = (request) => retried.set(`${request.key}`, request) && failure("PERMISSION_DENIED");
    const node = streamingNode(undefined, { window: 2 });
    const { bucket } = await startStreaming(t, node, { handlers: { Put } }, { handlers: { Put: () => ({}) } });
    const outcomes = Promise.allSettled([..."abcd"].map((key) => bucket.put(key, "v")));
    await until(() => node.operations.length === 2);
    node.operations[0].reply(WRITTEN);
    end(node.streams[0].call);
    const [a, b, , d] = (await outcomes).map(({ reason }) => reason?.name);
    assert.deepEqual([a, b, d], [undefined, "OutcomeUnknown", "NotApplied"]);
    assert.deepEqual(retried.get("b").request_id, node.operations[1].request_id);
    assert.deepEqual([retried.get("b").first_attempt, retried.get("d").first_attempt], [false, true]);
    // The failures count once, so the next call begins at the second node.
    await assert.rejects(bucket.put("e", "v"), { code: "PERMISSION_DENIED" });
  });
}

test("a draining node answers what it has accepted, and the rest is not applied", async (t) => {
  const node = streamingNode();
  const { bucket } = await startStreaming(t, node, { handlers: { Put: () => failure("PERMISSION_DENIED") } });
  const [accepted, late] = [bucket.put("accepted", "v"), bucket.put("late", "v")];
  await until(() => node.operations.length === 2);
  node.streams[0].call.write({ drain: { last_tag: node.operations[0].tag } });
  await assert.rejects(late, { name: "NotApplied", code: "PERMISSION_DENIED" });
  node.operations[0].reply(WRITTEN);
  await accepted;
});

test("large requests and answers use a second connection to the same node", async (t) => {
  const node = streamingNode(() => rejection("RESOURCE_EXHAUSTED", { left_out: true }));
  const { bucket } = await startStreaming(t, node, streamingNode());
  await bucket.put("request", Buffer.alloc(64 << 10));
  await bucket.get("answer");
  assert.deepEqual([keysOf(node.operations), keysOf(node.unary)], [["answer"], ["request", "answer"]]);
  for (const { peer } of node.unary) assert.notEqual(peer, node.streams[0].peer);
});

test("a stream is renewed by size, and is half-closed after its last result", async (t) => {
  const node = streamingNode(({ key }) => key !== "slow" && WRITTEN, { greetings: 2 });
  const { bucket } = await startStreaming(t, node);
  const slow = bucket.put("slow", "v");
  for (let i = 0; i < 5; i++) await Promise.all(times(10, () => bucket.put("k", Buffer.alloc(60_000))));
  for (const { bytes } of node.streams.slice(0, 2)) assert.ok(bytes >= 512 << 10 && bytes <= 960 << 10, `${bytes}`);
  assert.equal(node.streams[2].bytes, 0);
  assert.equal(node.streams[0].isHalfClosed, false);
  node.operations[0].reply(WRITTEN);
  await slow;
  await until(() => node.streams[0].isHalfClosed);
});

test("a stream is renewed by age, and is not used after a long idle time", async (t) => {
  const node = streamingNode(() => WRITTEN);
  const { bucket } = await startStreaming(t, node);
  const now = performance.now.bind(performance);
  t.after(() => delete performance.now);
  performance.now = () => now() + 30_000;
  await until(async () => (await bucket.get(PROBE)) && node.streams[0].isHalfClosed);
  performance.now = () => now() + 80_000;
  await bucket.put("k", "v");
  assert.deepEqual(keysOf(node.unary), ["k"]);
  await awaitStream(bucket);
});

test("unaryOnly opens no stream", async (t) => {
  const node = streamingNode(() => WRITTEN);
  const client = new Client(await startNode(t, node.handlers), { unaryOnly: true, timeoutMs: 60_000 });
  t.after(() => client.close());
  for (let i = 0; i < 5; i++) await client.bucket().put("k", "v");
  assert.deepEqual([node.streams.length, node.unary.length], [0, 5]);
});

test("an old node gets unary calls on one connection, and is not asked for a stream each time", async (t) => {
  let asked = 0;
  const Multiplex = () => ++asked && Object.assign(new Error(), { code: status.UNIMPLEMENTED });
  const node = streamingNode(undefined, { Multiplex });
  const { bucket } = await start(t, node.handlers);
  const began = performance.now();
  for (let i = 0; i < 20; i++) await bucket.put("k", "v");
  assert.ok(asked <= 1 + (performance.now() - began) / 5000);
  assert.equal(new Set(node.unary.map(({ peer }) => peer)).size, 1);
});

test("a burst has 128 unary calls in flight, and the rest takes the stream once it is greeted", async (t) => {
  const answers = [];
  const Put = () => new Promise((answer) => answers.push(answer));
  const node = streamingNode(() => WRITTEN, { greetings: 0, Put });
  const { bucket } = await start(t, node.handlers);
  const writes = times(500, (i) => bucket.put(`${i}`, "v"));
  await until(() => answers.length >= 128);
  node.streams.at(-1).call.write({ greeting: { window: 128 } });
  await Promise.all(writes.slice(128));
  assert.equal(answers.length, 128);
  for (const answer of answers) answer({});
  await Promise.all(writes);
});

test("a call leaves a queue that stands still, and a lock's holder does not queue", async (t) => {
  const written = { fence: 1, token: Buffer.from("t") };
  const stuck = streamingNode(({ key, value }) => key === "lock" && (value ? { write: written } : { get: {} }), {
    window: 1,
    ListBuckets: () => ({ buckets: [{ name: "default", policy: "strict" }] }),
  });
  const { bucket } = await startStreaming(t, stuck, { handlers: { Put: () => ({ coordinator: "other" }) } });
  const lock = await bucket.lock("lock", 600_000);
  bucket.put("blocker", "v").catch(never);
  await until(() => keysOf(stuck.operations).includes("blocker"));
  await lock.publish("v");
  assert.deepEqual(keysOf(stuck.unary), ["lock"]);
  assert.equal((await bucket.put("k", "v", { timeoutMs: 8000 })).coordinator, "other");
});

test("a call leaves a node that accepts the connection but never answers", async (t) => {
  const mute = net.createServer((socket) => t.after(() => socket.destroy()));
  await once(mute.listen(0, "127.0.0.1").unref(), "listening");
  const client = new Client([`127.0.0.1:${mute.address().port}`, await startNode(t, { Put: () => ({}) })]);
  t.after(() => client.close());
  const patient = client.bucket().put("patient", "v", { timeoutMs: 60_000 });
  await client
    .bucket()
    .put("hasty", "v", { timeoutMs: 200 })
    .catch(() => {});
  await assert.doesNotReject(patient);
});

test("a call keeps the process alive, and an idle stream does not", async (t) => {
  const node = streamingNode(({ reply }) => void setTimeout(reply, 100, WRITTEN));
  const program = `
    const bucket = new (require("dunlin").Client)(process.argv[1], { timeoutMs: 60_000 }).bucket();
    (async () => {
      while (!(await bucket.get("${PROBE}")).fence);
      await bucket.put("k", "v");
      console.log("done");
      setTimeout(() => process.exit(1), 20_000).unref();
    })();`;
  const address = await startNode(t, node.handlers);
  assert.equal((await promisify(execFile)(process.execPath, ["-e", program, address])).stdout, "done\n");
});
