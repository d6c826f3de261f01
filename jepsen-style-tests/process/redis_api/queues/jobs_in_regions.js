// BullMQ in database 1, with a producer and a worker in each of two regions. Arguments: a Redis address in each.
// Prints how many jobs were done, how often the one that was done most often, and in how many regions.
const { Queue, Worker } = require("bullmq");

const kJobsEach = 20;
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const connections = process.argv.slice(2).map((address) => {
  const [host, port] = address.split(":");
  return { host, port: Number(port), db: 1, maxRetriesPerRequest: null };
});
const done = new Map();
const working = new Set();

(async () => {
  const queues = connections.map((connection) => new Queue("mail", { connection }));
  const workers = connections.map((connection, region) => new Worker("mail", async (job) => {
    done.set(job.name, (done.get(job.name) ?? 0) + 1);
    working.add(region);
    // The near worker must leave some to the far one.
    while (working.size < connections.length) await pause(20);
  }, { connection }));
  await Promise.all(queues.map(async (queue, region) => {
    for (let number = 0; number < kJobsEach; ++number) await queue.add(`${region}-${number}`, {});
  }));
  for (const queue of queues) while ((await queue.getCompletedCount()) < kJobsEach * queues.length) await pause(100);
  await Promise.all(workers.map((worker) => worker.close()));
  console.log(done.size, Math.max(...done.values()), working.size);
  process.exit(0);
})();
