// A shopping cart, a session and a watch. Usage: node shop.js HOST:PORT HOST:PORT
import { Store } from "./dunlin.js";

const [here, there] = process.argv.slice(2).map((endpoint) => new Store([endpoint]));

// A cart is a map of counters, so what is added at different nodes adds up.
await here.createBucket({ name: "cart-items", policy: "map" });
const cart = { bucket: "cart-items", key: Buffer.from("di") };
const leaf = { path: [Buffer.from("apples")], policy: "counter" };
await here.call("Update", { ...cart, leaf, add: 2 });
await there.call("Update", { ...cart, leaf, add: 1 });
const [item] = (await here.call("Leaves", cart)).entries;

// With the session of a write, a read at ONE sees that write at any node.
const login = { key: Buffer.from("login:di"), level: "LEVEL_ONE" };
const put = { ...login, value: Buffer.from("Di"), ttl_ms: 1_800_000, session: Buffer.alloc(0) };
const { session } = await here.call("Put", put);
const [name] = (await there.call("Get", { ...login, session })).values;

// A watch reports what changes after its first update.
const updates = there.watch({ prefix: Buffer.from("order:di") });
await updates.next();
await here.call("Put", { key: Buffer.from("order:di"), value: Buffer.from("paid") });
for await (const { events } of updates) {
  if (events.length === 0) continue;
  console.log(`${name} has ${events[0].shown[0].value} for ${item.value} apples`);
  break;
}

here.close();
there.close();
