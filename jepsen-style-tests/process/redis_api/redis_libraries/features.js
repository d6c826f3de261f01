// Usage: node features.js PORT PORT PORT. Ends with 0 once each feature has worked across nodes.
const assert = require("assert");
const { once } = require("events");
const { setTimeout: sleep } = require("timers/promises");
const { createClient } = require("redis");

const nodes = process.argv.slice(2).map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const connect = (socket, options) => createClient({ socket, ...options }).connect();

async function clientSideCache() {
  const reader = await connect(nodes[0], { RESP: 3, clientSideCache: { ttl: 0 } });
  const writer = await connect(nodes[1]);
  for (const value of ["a", "b", "c"]) {
    await writer.set("cached", value);
    while ((await reader.get("cached")) !== value) await sleep(10);
    await reader.get("cached");
  }
  assert(reader.clientSideCache.stats().hitCount > 0);
}

async function shardedAdapter() {
  const servers = [];
  for (const node of nodes) {
    const http = require("http").createServer().listen(0, "127.0.0.1");
    const adapter = require("@socket.io/redis-adapter").createShardedAdapter(await connect(node), await connect(node));
    servers.push(new (require("socket.io").Server)(http, { adapter }));
  }
  const browser = require("socket.io-client").io(`http://127.0.0.1:${servers[0].httpServer.address().port}`);
  await once(browser, "connect");
  for (let number = 0; number < 20; ++number) {
    servers[1].emit("news", number);
    assert.deepEqual(await once(browser, "news"), [number]);
  }
}

async function workersOfAllNodes() {
  const { Queue, Worker } = require("bullmq");
  for (const connection of nodes) new Worker("jobs", async () => {}, { connection });
  const queue = new Queue("jobs", { connection: nodes[0] });
  while ((await queue.getWorkers()).length !== nodes.length) await sleep(50);
}

clientSideCache().then(shardedAdapter).then(workersOfAllNodes).then(() => process.exit(0));
