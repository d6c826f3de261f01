// Usage: node jobs.js JOBS PORT
//
// Passes so many empty jobs through BullMQ: 16 producers add them one at a time, and a worker runs 16 at once. The queue keeps the last 100.
// Prints jobs per second, and their number.
const { Queue, Worker } = require("bullmq");

const [total, port] = process.argv.slice(2).map(Number);
const connection = { host: "127.0.0.1", port };
const atOnce = 16;

async function main() {
  const queue = new Queue("bench", { connection });
  const worker = new Worker("bench", async () => "sent", { connection, concurrency: atOnce, removeOnComplete: { count: 100 } });
  const finished = new Promise((resolve, reject) => {
    let left = total;
    worker.on("completed", () => --left === 0 && resolve());
    worker.on("failed", (_, error) => reject(error));
    worker.on("error", reject);
  });
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

  const began = performance.now();
  const produce = async (_, first) => {
    for (let order = first; order < total; order += atOnce) await queue.add("receipt", { order, customer: "ada@example.org" });
  };
  await Promise.all([finished, ...Array.from({ length: atOnce }, produce)]);
  console.log(`${Math.round((total * 1000) / (performance.now() - began))} ${total}`);
  await Promise.all([worker.close(), queue.close()]);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
