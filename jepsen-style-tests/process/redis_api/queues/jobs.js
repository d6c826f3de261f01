// Adds 100 jobs to a queue of BullMQ, Bull or bee-queue, which has a worker at the second address and one at the last. Prints "half", waits
// for a line, and prints in the end how many jobs were done, and how often the one that was done most often.
const [library, first, second, home] = process.argv.slice(2);
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const at = (address) => {
  const [host, port] = address.split(":");
  return { host, port: Number(port), maxRetriesPerRequest: null, retry_strategy: () => 100 };
};
const half = () => {
  console.log("half");
  return new Promise((resolve) => process.stdin.once("data", resolve));
};
const done = new Map();
const work = async (job) => {
  done.set(job.data.number, (done.get(job.data.number) ?? 0) + 1);
  await pause(20);
};

// What each has: how a job is added, and how many are said to be done.
const queues = {
  bullmq() {
    const { Queue, Worker } = require("bullmq");
    for (const address of [second, home])
      new Worker(library, work, { connection: at(address), lockDuration: 4000, stalledInterval: 2000 }).on("error", () => {});
    const queue = new Queue(library, { connection: at(first) });
    queue.on("error", () => {});
    return { add: (number, jobId) => queue.add("job", { number }, { jobId }), count: () => queue.getCompletedCount() };
  },
  bull() {
    const Queue = require("bull");
    const open = (address) =>
      new Queue(library, { redis: at(address), settings: { lockDuration: 4000, stalledInterval: 2000 } }).on("error", () => {});
    for (const address of [second, home]) open(address).process(work);
    const queue = open(first);
    return { add: (number, jobId) => queue.add({ number }, { jobId }), count: () => queue.getCompletedCount() };
  },
  "bee-queue"() {
    const Queue = require("bee-queue");
    const open = (address, isWorker) =>
      new Queue(library, { redis: at(address), isWorker, stallInterval: 2000, removeOnSuccess: false }).on("error", () => {});
    for (const address of [second, home]) open(address, true).process(work);
    const queue = open(first, false);
    queue.checkStalledJobs(1000, () => {});
    const count = async () => (await queue.checkHealth()).succeeded;
    return { add: (number, id) => queue.createJob({ number }).setId(id).save(), count };
  },
};

const until_done = async (command) => {
  for (;;)
    try {
      return await command();
    } catch (error) {
      console.error(error.message);
      await pause(100);
    }
};

(async () => {
  const queue = queues[library]();
  for (let number = 0; number < 100; ++number) {
    if (number === 50) await half();
    await until_done(() => queue.add(number, `job-${number}`));
    await pause(20);
  }
  while ((await until_done(queue.count)) < 100) await pause(100);
  console.log(done.size, Math.max(...done.values()));
  process.exit(0);
})();
