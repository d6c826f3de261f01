// Usage: node cluster_writer.js LIBRARY NAME TAGS PORT...
//
// Writes through a cluster client, in rounds that use each of the comma-separated hash tags once. NAME names its keys and connections.
// It answers each line of its input with the ids of all acknowledged writes, as JSON, once a further round has had no error.
// The line "stop" also ends the writes. BullMQ's workers continue.
'use strict';

const readline = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');

const [library, name, tagList, ...ports] = process.argv.slice(2);
const tags = tagList.split(',');
const nodes = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));

const reported = new Set();
/** @param {unknown} error */
function report(error) {
  const kind = String(error).replace(/\d+/g, '');
  if (!reported.has(kind)) console.error(`${name}: ${error}`);
  reported.add(kind);
}

/** @param {string} tag */
const listOf = (tag) => `{${tag}}:${name}`;

function connectIoredis() {
  const { Cluster } = require('ioredis');
  return new Cluster(nodes, { redisOptions: { connectionName: name, maxRetriesPerRequest: null } }).on('error', report);
}

/**
 * Each returns a function that appends an id to the list of a tag. With BullMQ, it adds a job that will do so.
 * @type {Record<string, () => Promise<(tag: string, id: string) => Promise<unknown>>>}
 */
const libraries = {
  async ioredis() {
    const client = connectIoredis();
    return (tag, id) => client.rpush(listOf(tag), id);
  },
  async 'node-redis'() {
    const client = require('redis').createCluster({ rootNodes: nodes.map((socket) => ({ socket })), defaults: { name } });
    await client.on('error', report).connect();
    return (tag, id) => client.rPush(listOf(tag), id);
  },
  async glide() {
    const { GlideClusterClient, Logger } = require('@valkey/valkey-glide');
    Logger.init('off');
    const client = await GlideClusterClient.createClient({ addresses: nodes, clientName: name, requestTimeout: 10_000 });
    return (tag, id) => client.rpush(listOf(tag), [id]);
  },
  async bullmq() {
    const { Queue, Worker } = require('bullmq');
    const connection = connectIoredis();
    const queues = new Map();
    for (const tag of tags) {
      queues.set(tag, new Queue(`{${tag}}`, { connection }).on('error', report));
      // A job whose delivery was lost with a node is handed out again when its lock has expired.
      const options = { connection, concurrency: 2, stalledInterval: 15_000, maxStalledCount: 100 };
      new Worker(`{${tag}}`, (job) => connection.rpush(listOf(tag), job.data), options).on('error', report);
    }
    return (tag, id) => queues.get(tag).add('append', id, { jobId: id, attempts: 100 });
  },
};

async function main() {
  const write = await libraries[library]();
  const acknowledged = [];
  const requests = [];
  let slowestMs = 0; // since the last answer
  readline.createInterface({ input: process.stdin }).on('line', (line) => requests.push(line)).on('close', () => process.exit());
  for (let round = 0; ; round++) {
    const isRequested = requests.length > 0;
    const began = Date.now();
    let successes = 0;
    const writes = tags.map(async (tag) => {
      try {
        await write(tag, `${tag}-${round}`);
        acknowledged.push(`${tag}-${round}`);
        successes++;
      } catch (error) {
        report(error);
      }
      slowestMs = Math.max(slowestMs, Date.now() - began);
    });
    // A library may keep a command queued for a node that is down. That must not hold up the later rounds.
    await Promise.race([Promise.all(writes), sleep(10_000)]);
    if (isRequested && successes === tags.length) {
      console.log(JSON.stringify({ acknowledged, slowestMs }));
      slowestMs = 0;
      if (requests.shift() === 'stop') return;
    }
    await sleep(library === 'bullmq' ? 1000 : 100);
  }
}

main();
