// What an application does with Dunlin. Usage: node example.js HOST:PORT...
import { Code, Store } from "./dunlin.js";

const store = new Store(process.argv.slice(2));
const key = Buffer.from("user:2"); // keys and values are bytes

// Put and get.
const written = await store.call("Put", { key, value: Buffer.from("Ada") });
const user = await store.call("Get", { key });
console.log(`user:2 is ${user.values[0]} on ${written.acks} replicas`);

// Write only if the key has no value.
try {
  await store.call("Put", { key, value: Buffer.from("Bo"), condition: "IF_ABSENT" });
} catch (error) {
  if (error.code !== Code.ALREADY_EXISTS) throw error;
  console.log("user:2 exists already");
}

// Write only if nobody has changed the key since it was read.
const change = { key, token: user.token, condition: "IF_CURRENT" };
await store.call("Put", { ...change, value: Buffer.from("Ada Lovelace") });
try {
  await store.call("Put", { ...change, value: Buffer.from("Ada Byron") });
} catch (error) {
  if (error.code !== Code.ABORTED) throw error;
  console.log("user:2 has changed");
}

// Siblings: two clients write without having read each other's value, and both values stay.
const tasks = { bucket: "tasks", key: Buffer.from("bo") };
await store.createBucket({ name: "tasks", policy: "siblings" });
await store.call("Put", { ...tasks, value: Buffer.from("buy milk") });
await store.call("Put", { ...tasks, value: Buffer.from("call Ada") });
// Whoever reads them merges them. The token says which values the result replaces.
const { values, token } = await store.call("Get", tasks);
const merged = [...new Set(values.flatMap((value) => `${value}`.split(", ")))].sort().join(", ");
await store.call("Put", { ...tasks, value: Buffer.from(merged), token });
const left = (await store.call("Get", tasks)).values;
console.log(`merged ${values.length} values into ${left.length} - ${left[0]}`);

// If the outcome of a write is unknown, Store.call sends it again. It still counts once.
await store.createBucket({ name: "visits", policy: "counter" });
await store.call("Update", { bucket: "visits", key: Buffer.from("home"), add: 1 });
const visits = await store.call("Get", { bucket: "visits", key: Buffer.from("home") });
console.log(`visits: ${visits.values[0]}`);

store.close();
