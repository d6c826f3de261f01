// Calls that take several requests.
const assert = require("node:assert/strict");
const { test } = require("node:test");
const { Session } = require("dunlin");
const { failure, start } = require("./fake");

const [a, b] = [Buffer.from("a"), Buffer.from("b")];

/** A handler that gives the answers in turn. Its `sent(field)` lists that field of all requests. @param {object[]} answers */
function answering(...answers) {
  const requests = [];
  const sent = (field) => requests.map((request) => `${request[field]}`);
  return Object.assign((request) => answers[requests.push(request) - 1], { sent });
}

test("setSize adds the counts of all answers", async (t) => {
  const CountLeaves = answering({ count: 2, cursor: a }, { cursor: b }, { count: 3 });
  const { bucket } = await start(t, { CountLeaves });
  assert.equal(await bucket.setSize("k"), 5);
  assert.deepEqual(CountLeaves.sent("cursor"), ["", "a", "b"]);
});

test("a removal follows its cursor under one request id", async (t) => {
  const DeleteLeaves = answering({ cursor: a }, { count: 1, cursor: b, last: { acks: 2 } }, {});
  const { bucket } = await start(t, { DeleteLeaves });
  assert.equal((await bucket.mapRemove("k", "field")).acks, 2);
  assert.deepEqual(DeleteLeaves.sent("cursor"), ["", "a", "b"]);
  assert.equal(new Set(DeleteLeaves.sent("request_id")).size, 1);
});

test("deleteBucket waits for its own deletion", async (t) => {
  const running = { in_progress: true, deletion: "18446744073709551615" };
  const DeleteBucket = answering(
    running,
    failure("UNAVAILABLE"),
    { name_is_free: true },
    running,
    failure("PERMISSION_DENIED"),
  );
  const { client } = await start(t, { DeleteBucket });
  assert.equal(await client.deleteBucket("b"), true);
  assert.deepEqual(DeleteBucket.sent("deletion"), ["0", running.deletion, running.deletion]);
  await assert.rejects(client.deleteBucket("b"), /OutcomeUnknown: the nodes are deleting/);
});

test("deleteBucket begins no second deletion", async (t) => {
  const DeleteBucket = answering(failure("DEADLINE_EXCEEDED", { outcome: "UNKNOWN" }), { name_is_free: true });
  const { client } = await start(t, { DeleteBucket });
  await assert.rejects(client.deleteBucket("b"), { name: "OutcomeUnknown" });
});

test("a reverse scan shows no ascending page", async (t) => {
  const { bucket } = await start(t, { Scan: (_, call) => call.write({ entries: [{ key: a }] }) });
  await assert.rejects(bucket.scan({ reverse: true }).next(), /NotApplied.*upgrade all nodes/);
});

test("a scan's later pages keep what its session has written meanwhile", async (t) => {
  const { bucket } = await start(t, {
    Put: ({ session }) => ({ session: Buffer.from(`${session}+`) }),
    Scan({ session, start }, call) {
      for (const key of start.length > 0 ? [b] : [a, b]) {
        session = Buffer.concat([session, key]);
        call.write({ entries: [{ key }], session });
      }
      call.end();
    },
  });
  const session = new Session();
  for await (const { key } of bucket.scan({ session, limit: 2 })) await bucket.put(key, "v", { session });
  assert.equal(`${session.toBytes()}`, "a+b+");
});
