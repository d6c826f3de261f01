const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { getEventListeners } = require("node:events");
const { mkdtempSync, readFileSync, rmSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { test } = require("node:test");
const { ServerCredentials } = require("@grpc/grpc-js");
const { Client, Session } = require("dunlin");
const store = require("dunlin/store");
const { failure, never, start, startNode } = require("./fake");

const unknown = (fields) => failure("DEADLINE_EXCEEDED", { outcome: "UNKNOWN", ...fields });

test("an unknown outcome outlasts a later rejection, and modify does not start over", async (t) => {
  const sent = [];
  const answers = [failure("UNAVAILABLE"), unknown(), failure("ALREADY_EXISTS"), {}];
  const { bucket } = await start(t, { Get: () => ({}), Put: (request) => answers[sent.push(request) - 1] });
  const error = await bucket.modify("k", () => "v").catch((thrown) => thrown);
  assert.equal(error.name, "OutcomeUnknown");
  assert.deepEqual(
    sent.map((request) => request.first_attempt),
    [true, true, false],
  );
  for (const request of sent) assert.deepEqual(request.request_id, error.requestId);
});

test("a failure that names no outcome promises nothing, and a drop is sent once", async (t) => {
  const { client } = await start(
    t,
    { DropBucket: () => failure("UNAVAILABLE", { outcome: 0 }) },
    { DropBucket: () => ({}) },
  );
  await assert.rejects(client.dropBucket("b"), { name: "OutcomeUnknown" });
});

test("a request id that may be forgotten is not retried, and does not count against the node", async (t) => {
  const Update = () => failure("FAILED_PRECONDITION", { outcome: "UNKNOWN" });
  const { bucket } = await start(t, { Update }, { Update: () => ({}) });
  for (let i = 0; i < 2; i++)
    await assert.rejects(bucket.add("k", 1), { name: "OutcomeUnknown", code: "FAILED_PRECONDITION" });
});

test("an aborted write is unknown only if it was sent", async (t) => {
  const controller = new AbortController();
  const { signal } = controller;
  const { bucket } = await start(t, { Put: () => never(controller.abort()) });
  await assert.rejects(bucket.put("k", "v", { signal }), { name: "OutcomeUnknown", code: "CANCELLED" });
  await assert.rejects(bucket.put("k", "v", { signal }), { name: "NotApplied", code: "CANCELLED" });
  assert.deepEqual(getEventListeners(signal, "abort"), []);
});

test("close cancels calls, and rejects later ones", async (t) => {
  const { client, bucket } = await start(t, { Get: () => never(client.close()) });
  await assert.rejects(bucket.get("k"), { code: "CANCELLED" });
  await assert.rejects(bucket.put("k", "v"), { name: "NotApplied", code: "CANCELLED" });
});

test("concurrent calls of a session lose nothing", async (t) => {
  const Put = ({ session, key }) =>
    `${key}` === "!" ? failure("NOT_FOUND") : { session: Buffer.concat([session, key]) };
  const { bucket } = await start(t, { Put });
  const session = new Session();
  await Promise.allSettled([..."ab!c"].map((key) => bucket.put(key, "", { session })));
  assert.equal(`${session.toBytes()}`, "abc");
});

test("a session keeps what a write of unknown outcome tells", async (t) => {
  const { bucket } = await start(
    t,
    { Put: () => unknown({ session: Buffer.from("s") }) },
    { Put: () => failure("ABORTED") },
  );
  const session = new Session();
  await assert.rejects(bucket.put("k", "v", { session }));
  assert.equal(`${session.toBytes()}`, "s");
});

test("a silent connection to the only endpoint is replaced, and the write keeps its id", async (t) => {
  const sent = [];
  const Put = ({ request_id }, call) => {
    sent.push({ request_id, peer: call.getPeer() });
    return call.getPeer() === sent[0].peer ? never() : {};
  };
  const { bucket } = await start(t, { Put });
  await bucket.put("k", "v", { timeoutMs: 12_000 });
  assert.deepEqual(sent[1].request_id, sent[0].request_id);
});

test("modify starts again if the key expires meanwhile", async (t) => {
  const reads = [{ values: [Buffer.from("v")], expires_ms: [5] }, {}];
  const sent = [];
  const Put = ({ expires_ms }) => (sent.push(expires_ms) === 1 ? failure("OUT_OF_RANGE") : {});
  const { bucket } = await start(t, { Get: () => reads.shift(), Put });
  await bucket.modify("k", () => "w");
  assert.deepEqual(sent, ["5", "0"]);
});

const setOfTwo = {
  Delete: () => failure("INVALID_ARGUMENT"),
  ListBuckets: () => ({ buckets: [{ name: "default", policy: "set" }] }),
  Leaves: () => ({ entries: [..."ab"].map((element) => ({ leaf: { element: Buffer.from(element) } })) }),
};

test("a failed delete of a set is unknown only if a part may be removed", async (t) => {
  // The second is what a node without DeleteLeaves gets.
  for (const method of ["DeleteLeaves", "Update"]) {
    const answers = [
      failure("PERMISSION_DENIED"),
      { count: 1, cursor: Buffer.of(1), last: {} },
      failure("PERMISSION_DENIED"),
    ];
    const { bucket } = await start(t, { ...setOfTwo, [method]: () => answers.shift() });
    for (const name of ["NotApplied", "OutcomeUnknown"]) {
      await assert.rejects(bucket.delete("k"), { name, code: "PERMISSION_DENIED" });
    }
  }
});

test("a later call of a session waits for all removals of a delete", async (t) => {
  const Update = ({ session, leaf }) => ({ session: Buffer.concat([session, leaf.element]) });
  const { bucket } = await start(t, { ...setOfTwo, Update });
  const session = new Session();
  await Promise.all([bucket.delete("k", { session }), bucket.setAdd("k", "c", { session })]);
  assert.equal(`${session.toBytes()}`, "abc");
});

test("Store reaches loopback without the proxy", async (t) => {
  const [address, proxy] = await Promise.all([startNode(t, { Get: () => ({}) }), startNode(t, {})]);
  const { env } = process;
  process.env = { https_proxy: `http://${proxy}` };
  t.after(() => Object.assign(process, { env }));
  const raw = new store.Store([address]);
  t.after(() => raw.close());
  await assert.doesNotReject(raw.call("Get", {}, { patience: 20_000 }));
});

test("numbers keep 64 bits", async (t) => {
  const { bucket } = await start(t, { Update: ({ add }) => ({ sum: add, fence: "18446744073709551615" }) });
  for (const amount of [-(2n ** 63n), 0n, 2n ** 63n - 1n]) {
    const { sum, fence } = await bucket.add("k", amount);
    assert.deepEqual([sum, fence], [amount, 2n ** 64n - 1n]);
  }
});

test("JSON.stringify takes results, and keeps all digits", async (t) => {
  const fence = "18446744073709551615";
  const values = [Buffer.of(1), Buffer.of(2)];
  const { bucket } = await start(t, { Get: () => ({ values, fence }), Update: () => ({ sum: -1, fence }) });
  const results = [await bucket.get("k"), await bucket.add("k", -1)];
  const [read, written] = JSON.parse(JSON.stringify(results));
  assert.deepEqual([read.values.map((value) => Buffer.from(value)), read.fence], [values, fence]);
  assert.deepEqual([written.sum, written.fence], ["-1", fence]);
  assert.deepEqual(results[1], { token: Buffer.alloc(0), fence: BigInt(fence), sum: -1n, acks: 0, coordinator: "" });

  BigInt.prototype.toJSON = () => "the program's own";
  t.after(() => delete BigInt.prototype.toJSON);
  assert.equal(JSON.parse(JSON.stringify(results[0])).fence, "the program's own");
});

test("createBucket sends samples, and only a dry run to a node that knows no slots", async (t) => {
  const sent = [];
  const { client } = await start(t, { CreateBucket: (request) => ({ n: sent.push(request) }) });
  await client.createBucket("b", "custom", { samples: ["a", Buffer.from("b")] });
  assert.equal(`${sent.pop().samples}`, "a,b");
  await assert.rejects(client.createBucket("redis1", "redis", { slots: true }), /NotApplied.*upgrade all nodes/);
  assert.deepEqual(
    sent.map((request) => request.dry_run),
    [true],
  );
});

test("value does not choose among siblings", async (t) => {
  const { bucket } = await start(t, { Get: () => ({ values: [Buffer.of(1), Buffer.of(2)] }) });
  const read = await bucket.get("k");
  assert.throws(() => read.value, { name: "Siblings" });
});

test("bad input is not sent", async (t) => {
  const ok = () => ({});
  const { bucket, endpoints } = await start(t, { Get: ok, Put: ok, Delete: ok, Update: ok, ListBuckets: ok });
  for (const call of [
    () => bucket.put("k", { apples: 1 }),
    () => bucket.put("k", "v", { ttl: 60 }),
    () => bucket.put("k", "v", 60),
    () => bucket.put("k", "v", { ttlMs: 0.5 }),
    () => bucket.put("k", "v", { condition: "absent" }),
    () => bucket.put("k", "v", { token: "text" }),
    () => bucket.put("k", Buffer.alloc((4 << 20) + 1)),
    () => bucket.get("k", { level: "two" }),
    () => bucket.get("k", { timeoutMs: 0 }),
    () => bucket.get("k", { session: Buffer.alloc(0) }),
    () => bucket.modify("k", () => {}),
    () => bucket.add("k", 2 ** 53),
    () => bucket.add("k", 2n ** 63n),
    () => bucket.lock("k", 30),
    () => bucket.watch({ key: "k", prefix: "k" }),
    async () => new Client("localhost"),
    async () => new Client([]),
    async () => new Client(endpoints, { user: "ada" }),
    async () => new Client(endpoints, { authorityFile: __filename }),
  ]) {
    await assert.rejects(call, { name: "NotApplied", code: "INVALID_ARGUMENT" }, `${call}`);
  }
});

test("a certificate must name the IP address", async (t) => {
  const cwd = mkdtempSync(`${tmpdir()}/dunlin-`);
  t.after(() => rmSync(cwd, { recursive: true }));
  const ask = async (name, timeoutMs) => {
    const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out crt -subj /CN=node";
    execFileSync("openssl", [...request.split(" "), "-addext", `subjectAltName=${name}`], { cwd, stdio: "pipe" });
    const pair = { private_key: readFileSync(`${cwd}/key`), cert_chain: readFileSync(`${cwd}/crt`) };
    const address = await startNode(t, { WhoAmI: () => ({ name: "ada" }) }, ServerCredentials.createSsl(null, [pair]));
    const client = new Client(address, { authorityFile: `${cwd}/crt`, timeoutMs });
    return client.whoAmI().finally(() => client.close());
  };
  assert.equal(await ask("IP:127.0.0.1", 60_000), "ada");
  await assert.rejects(ask("DNS:dunlin", 10_000), /cannot connect.*does not match certificate/);
});

test("Store takes any target of gRPC", async (t) => {
  const address = await startNode(t, { Get: () => ({ values: [Buffer.from("v")] }) });
  for (const target of [`dns:///${address}`, `dns:${address}`, `ipv4:${address},${address}`]) {
    const raw = new store.Store([`unix:${__dirname}/missing`, target]);
    t.after(() => raw.close());
    assert.equal(`${(await raw.call("Get", {}, { patience: 60_000 })).values}`, "v");
  }
  await assert.rejects(new store.Store([]).call("Get", {}), /no endpoint/);
});

test("Store leaves the id in the request, and sends a batch without ids once", async (t) => {
  const { endpoints } = await start(
    t,
    { Put: () => failure("ABORTED"), Batch: () => unknown() },
    { Batch: () => ({}) },
  );
  const raw = new store.Store(endpoints.slice(0, 1));
  t.after(() => raw.close());
  const request = {};
  await assert.rejects(
    raw.call("Put", request),
    (error) => error instanceof store.Refused && error.code === store.Code.ABORTED,
  );
  assert.equal(request.request_id.length, 16);
  const both = new store.Store(endpoints);
  t.after(() => both.close());
  await assert.rejects(both.call("Batch", { operations: [{ update: { add: 1 } }] }), store.OutcomeUnknown);
});

test("with two nodes, the first attempt of a read leaves most of the timeout for a slow value", async (t) => {
  const Get = (_, call) => ({ values: [Buffer.from(`${call.getDeadline() - Date.now()}`)] });
  const { bucket } = await start(t, { Get }, { Get });
  const { value } = await bucket.get("k", { timeoutMs: 60_000 });
  assert.ok(Number(value) < 25_000, `the attempt got ${value} ms`);
});
