// Usage: node node_puts.js ENDPOINTS LEVEL CALLERS KEYS SECONDS
//
// Puts values of 100 bytes through the Node.js package with its default options, so each put has a request id.
// It warms up the JIT compiler for a second, prints "ready", and waits for a line of input before it measures.
// Then it prints puts per second, their number, and the p50 and p99 of their latency in microseconds.
const { randomBytes, randomInt } = require("node:crypto");
const { once } = require("node:events");
const { Client } = require("dunlin");

const [endpoints, level] = process.argv.slice(2);
const [callers, keys, seconds] = process.argv.slice(4).map(Number);

async function putFor(bucket, milliseconds) {
  const noise = randomBytes(4096);
  const latencies = [];
  const began = performance.now();
  const call = async () => {
    for (let start = began; start < began + milliseconds; start = performance.now()) {
      const offset = randomInt(noise.length - 100);
      // These are the records of kv bench, so that every load overwrites existing keys.
      await bucket.put(`user${String(randomInt(keys)).padStart(12, "0")}`, noise.subarray(offset, offset + 100));
      latencies.push(performance.now() - start);
    }
  };
  await Promise.all(Array.from({ length: callers }, call));
  const rate = Math.round((latencies.length * 1000) / (performance.now() - began));
  latencies.sort((a, b) => a - b);
  const quantile = (share) => Math.round(latencies[Math.floor(latencies.length * share)] * 1000);
  return `${rate} ${latencies.length} ${quantile(0.5)} ${quantile(0.99)}`;
}

async function main() {
  const client = new Client(endpoints);
  const bucket = client.bucket("kv_bench", { level });
  await putFor(bucket, 1000);
  console.log("ready");
  await once(process.stdin, "data");
  process.stdin.destroy();
  console.log(await putFor(bucket, seconds * 1000));
  client.close();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
