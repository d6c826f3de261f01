// The Node.js package under scenarios_test.py: one JSON request per line in, one answer out.
const { createInterface } = require("node:readline");
const { Client, DunlinError, OutcomeUnknown, Session, connect } = require("dunlin");

let client;
const watches = new Map();
const locks = new Map();

const decode = (text) => (text === undefined ? undefined : Buffer.from(text, "base64"));
const encode = (bytes) => bytes.toString("base64");
const toEntry = ({ key, values }) => ({ key: `${key}`, values: values.map(String) });
const nothing = () => ({});
const deleteKey = async (bucket, { key }, options) => ({ token: encode((await bucket.delete(key, options)).token) });

function addToCart(values, item, count) {
  const cart = {};
  for (const [name, number] of values.flatMap((value) => Object.entries(JSON.parse(value)))) {
    cart[name] = Math.max(cart[name] ?? 0, number);
  }
  return JSON.stringify({ ...cart, [item]: (cart[item] ?? 0) + count });
}

async function collect(state) {
  try {
    for await (const event of state.watch) state.events.push(toEntry(event));
  } catch (error) {
    state.error = error;
  }
}

// Each takes the bucket, the request, and the options that the request has.
const operations = {
  async connect(_, { endpoints, spread, user, password, unary_only: unaryOnly, ...files }) {
    await close();
    const { authority_file: authorityFile, certificate_file: certificateFile, key_file: keyFile } = files;
    const options = { authorityFile, certificateFile, keyFile, user, password, unaryOnly };
    client = spread ? await connect(endpoints, options) : new Client(endpoints, options);
  },
  concurrently: async (_, { requests }) => ({ answers: await Promise.all(requests.map(answer)) }),
  create_bucket: (bucket, { policy, merge, slots, sharded, separator, lasting_counters: lastingCounters }, options) =>
    client.createBucket(bucket.name, policy, { ...options, merge, slots, sharded, separator, lastingCounters }).then(nothing),
  async buckets(_, { level }, options) {
    return { buckets: (await client.buckets({ ...options, level })).map(({ name, policy }) => ({ name, policy })) };
  },
  drop_bucket: (bucket, _, options) => client.dropBucket(bucket.name, options),
  delete_bucket: async (bucket, _, options) => ({ name_is_free: await client.deleteBucket(bucket.name, options) }),
  set_bucket_ttl: (bucket, _, { ttlMs, ...options }) => client.setBucketTtl(bucket.name, ttlMs, options),
  async bucket_separator(bucket, _, options) {
    return { separator: (await client.buckets(options)).find(({ name }) => name === bucket.name).separator };
  },
  async get(bucket, { key }, options) {
    const { values, token, expiresMs } = await bucket.get(key, options);
    return { values: values.map(String), token: encode(token), expires_ms: expiresMs };
  },
  put: async (bucket, { key, value }, options) => ({ token: encode((await bucket.put(key, value, options)).token) }),
  async get_many(bucket, { keys }, options) {
    return { values: (await bucket.getMany(keys, options)).map(({ values }) => values.map(String)) };
  },
  put_many: (bucket, { entries }, options) => bucket.putMany(entries, options).then(nothing),
  delete: deleteKey,
  set_delete: deleteKey,
  map_delete: deleteKey,
  delete_if_exists: async (bucket, { key }, options) => ({ existed: await bucket.deleteIfExists(key, options) }),
  touch: async (bucket, { key }, options) => ({ existed: await bucket.touch(key, options) }),
  async add(bucket, { key, amount }, options) {
    return { sum: (await bucket.add(key, BigInt(amount), options)).sum?.toString() };
  },
  counter: async (bucket, { key }, options) => ({ value: `${await bucket.counter(key, options)}` }),
  modify: (bucket, { key, item, count }, options) =>
    bucket.modify(key, (values) => addToCart(values, item, count), options).then(nothing),
  set_add: (bucket, { key, element, path }, options) => bucket.setAdd(key, element, { ...options, path }).then(nothing),
  set_remove: (bucket, { key, element, path }, options) =>
    bucket.setRemove(key, element, { ...options, path }).then(nothing),
  async set_has(bucket, { key, element, path }, options) {
    return { has: await bucket.setHas(key, element, { ...options, path }) };
  },
  set_size: async (bucket, { key, path }, options) => ({ size: await bucket.setSize(key, { ...options, path }) }),
  set_members: async (bucket, { key }, options) => ({ members: (await bucket.setMembers(key, options)).map(String) }),
  map_put: (bucket, { key, path, value }, options) => bucket.mapPut(key, path, value, options).then(nothing),
  map_add: (bucket, { key, path, amount }, options) => bucket.mapAdd(key, path, BigInt(amount), options).then(nothing),
  map_flag: (bucket, { key, path, on }, options) => bucket.mapFlag(key, path, on, options).then(nothing),
  map_remove: (bucket, { key, path, policy }, options) =>
    bucket.mapRemove(key, path, { ...options, policy }).then(nothing),
  async leaves(bucket, { key, path }, options) {
    const toText = (leaf) => ({
      ...leaf,
      path: leaf.path.map(String),
      element: `${leaf.element}`,
      value: `${leaf.value}`,
    });
    return { leaves: (await bucket.leaves(key, { ...options, path })).map(toText) };
  },
  async scan(bucket, { prefix, start, end, limit, reverse }, options) {
    const entries = [];
    for await (const entry of bucket.scan({ ...options, prefix, start, end, limit, reverse })) {
      const { path = [], policy = "", element = "" } = entry.leaf ?? {};
      entries.push({ ...toEntry(entry), path: path.map(String), policy, element: `${element}` });
    }
    return { entries };
  },
  async watch(bucket, { id, key, prefix, cluster }, options) {
    watches.set(id, { watch: await bucket.watch({ ...options, key, prefix, cluster }), events: [] });
    collect(watches.get(id));
  },
  watch_poll(_, { id }) {
    const { watch, events, error } = watches.get(id);
    if (error && events.length === 0) throw error;
    return { events: events.splice(0), token: encode(watch.token) };
  },
  watch_close: (_, { id }) => watches.get(id).watch.close(),
  async lock(bucket, { id, key, wait_ms: waitMs, fair, value, min_hold_ms: minHoldMs }, { ttlMs, ...options }) {
    const state = { lost: false };
    const onLost = () => Object.assign(state, { lost: true });
    state.lock = await bucket.lock(key, ttlMs, { ...options, waitMs, fair, value, minHoldMs, onLost });
    locks.set(id, state);
    return { fence: `${state.lock.fence}` };
  },
  lock_state: (_, { id }) => ({ held: locks.get(id).lock.isHeld(), lost: locks.get(id).lost }),
  async lock_holder(bucket, { key }, options) {
    const holder = await bucket.lockHolder(key, options);
    return { held: holder !== undefined, value: `${holder?.value ?? ""}` };
  },
  publish: (_, { id, value }) => locks.get(id).lock.publish(value),
  unlock: (_, { id }) => locks.get(id).lock.release(),
};

async function answer(request) {
  const { timeout_ms: timeoutMs, ttl_ms: ttlMs, request_id: requestId, condition, level } = request;
  const options = { timeoutMs, ttlMs, requestId, condition, token: decode(request.token) };
  const session = request.session === undefined ? undefined : new Session(decode(request.session));
  try {
    const ok = await operations[request.op](client?.bucket(request.bucket, { level, session }), request, options);
    return { ok: { ...ok, session: session && encode(session.toBytes()) } };
  } catch (error) {
    if (!(error instanceof DunlinError)) throw error;
    const { code, message, retryAfterMs } = error;
    return { error: { code, message, unknown: error instanceof OutcomeUnknown, retry_after_ms: retryAfterMs } };
  }
}

async function close() {
  await Promise.allSettled([...locks.values()].map(({ lock }) => lock.release()));
  locks.clear();
  client?.close();
}

async function main() {
  for await (const line of createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await answer(JSON.parse(line))));
  }
  await close();
}

main();
