const { ConditionFailed, Siblings, isFailedCondition } = require("./errors");
const input = require("./input");
const { LockKey } = require("./lock/key");
const { Taking } = require("./lock/taking");
const { scan } = require("./scan");
const { backoff } = require("./scope");
const { Session } = require("./session");
const { Watch } = require("./watch");
const { KeyValue } = require("./wire");
/** @import * as api from "./api" */
/** @import { Cluster } from "./cluster" */
/** @import { PutRequest } from "../generated/kv/v1/PutRequest" */
/** @import { UpdateRequest } from "../generated/kv/v1/UpdateRequest" */
/** @import { WriteResponse__Output } from "../generated/kv/v1/WriteResponse" */

const READ = [...input.CALL, "level"];
const GET = [...READ, "session"];
const WRITE = [...GET, "durability", "requestId"];

/** @implements {api.Read} */
class Read {
  /** @param {import("../generated/kv/v1/GetResponse").GetResponse__Output} response */
  constructor({ values, token, expires_ms, fence }) {
    this.values = values;
    this.token = token;
    this.expiresMs = values.map((_, i) => Number(expires_ms[i] ?? 0));
    this.fence = BigInt(fence);
  }

  get value() {
    if (this.values.length <= 1) return this.values.at(0);
    throw new Siblings("FAILED_PRECONDITION", `the key has ${this.values.length} siblings: use values, or modify()`);
  }
}

/** @param {api.Bytes} element @param {api.InMap} options */
function setLeaf(element, { path = [] }) {
  const fields = input.path(path);
  return { path: fields, policy: fields.length > 0 ? "set" : "", element: input.bytes("element", element) };
}

/** @param {api.Path} path @param {api.LeafPolicy} policy */
const mapLeaf = (path, policy) => ({ path: input.path(path), policy });

/** @implements {api.Bucket} */
class Bucket {
  #cluster;
  #level;
  #session;

  /** @param {Cluster} cluster @param {string} name @param {api.Level} [level] @param {api.Session} [session] */
  constructor(cluster, name, level, session) {
    this.name = name;
    this.#cluster = cluster;
    this.#level = input.level(level);
    this.#session = session;
  }

  /** @type {api.Bucket["get"]} */
  async get(key, options = {}) {
    input.options(options, ...GET);
    const request = this.#about(key, options);
    const response = await Session.run(options.session ?? this.#session, this.#cluster.plan(options), (plan, session) =>
      this.#cluster.call(KeyValue.Get, { ...request, session }, plan),
    );
    return new Read(response);
  }

  /** @type {api.Bucket["put"]} */
  async put(key, value, options = {}) {
    input.options(options, ...WRITE, "token", "condition", "ttlMs");
    return this.#write(KeyValue.Put, key, { value: input.bytes("value", value) }, options);
  }

  /** @type {api.Bucket["delete"]} */
  async delete(key, options = {}) {
    input.options(options, ...WRITE, "token", "condition");
    return this.#write(KeyValue.Delete, key, {}, options);
  }

  /** @type {api.Bucket["modify"]} */
  async modify(key, change, options = {}) {
    input.options(options, ...GET, "durability", "ttlMs");
    const { ttlMs, durability, ...common } = options;
    const { scope, timeoutMs } = this.#cluster.plan(options);
    const deadline = performance.now() + timeoutMs;
    for (const pause = backoff(250); ; await scope.sleep(pause())) {
      const { values, token } = await this.get(key, common);
      /** @type {api.ConditionalOptions} */
      const write = { ...common, durability, token, condition: values.length > 0 ? "if_current" : "if_absent" };
      const value = await change(values);
      try {
        // It gets a whole timeout: a write that is cut short has an unknown outcome.
        return await (value === null ? this.delete(key, write) : this.put(key, value, { ...write, ttlMs }));
      } catch (error) {
        if (!(error instanceof ConditionFailed) || performance.now() >= deadline) throw error;
      }
    }
  }

  /** @type {api.Bucket["add"]} */
  async add(key, amount, options = {}) {
    input.options(options, ...WRITE);
    return this.#write(KeyValue.Update, key, { add: input.amount(amount) }, options);
  }

  /** @type {api.Bucket["counter"]} */
  async counter(key, options) {
    const digits = (await this.get(key, options)).value?.toString() ?? "0";
    if (!/^-?\d+$/.test(digits)) throw input.mustBe("the value of a counter", "a decimal number", digits);
    return BigInt(digits);
  }

  /** @type {api.Bucket["setAdd"]} */
  async setAdd(key, element, options = {}) {
    input.options(options, ...WRITE, "path", "ttlMs");
    return this.#write(KeyValue.Update, key, { leaf: setLeaf(element, options), present: true }, options);
  }

  /** @type {api.Bucket["setRemove"]} */
  async setRemove(key, element, options = {}) {
    input.options(options, ...WRITE, "path");
    return this.#write(KeyValue.Update, key, { leaf: setLeaf(element, options), present: false }, options);
  }

  /** @type {api.Bucket["setMembers"]} */
  async setMembers(key, options = {}) {
    const leaves = await this.leaves(key, options);
    const depth = input.path(options.path ?? []).length;
    return leaves.filter((leaf) => leaf.element.length > 0 && leaf.path.length === depth).map((leaf) => leaf.element);
  }

  /** @type {api.Bucket["mapPut"]} */
  async mapPut(key, path, value, options = {}) {
    input.options(options, ...WRITE, "ttlMs");
    return this.#write(
      KeyValue.Update,
      key,
      { leaf: mapLeaf(path, "register"), put: input.bytes("value", value) },
      options,
    );
  }

  /** @type {api.Bucket["mapAdd"]} */
  async mapAdd(key, path, amount, options = {}) {
    input.options(options, ...WRITE);
    return this.#write(KeyValue.Update, key, { leaf: mapLeaf(path, "counter"), add: input.amount(amount) }, options);
  }

  /** @type {api.Bucket["mapFlag"]} */
  async mapFlag(key, path, isOn, options = {}) {
    input.options(options, ...WRITE, "ttlMs");
    return this.#write(
      KeyValue.Update,
      key,
      { leaf: mapLeaf(path, "flag"), present: input.flag("a flag", isOn) },
      options,
    );
  }

  /** @type {api.Bucket["mapRemove"]} */
  async mapRemove(key, path, options = {}) {
    input.options(options, ...WRITE, "policy");
    return this.#write(
      KeyValue.Update,
      key,
      { leaf: mapLeaf(path, options.policy ?? "register"), remove: true },
      options,
    );
  }

  /** @type {api.Bucket["leaves"]} */
  async leaves(key, options = {}) {
    input.options(options, ...READ, "path");
    /** @type {import("../generated/kv/v1/LeavesRequest").LeavesRequest} */
    const request = { ...this.#about(key, options), path: input.path(options.path ?? []) };
    const leaves = [];
    do {
      const { entries, next } = await this.#cluster.call(KeyValue.Leaves, request, this.#cluster.plan(options));
      for (const { leaf, value } of entries) leaves.push({ .../** @type {api.Leaf} */ (leaf), value });
      request.after = next;
    } while (request.after.length > 0);
    return leaves;
  }

  /** @type {api.Bucket["scan"]} */
  scan(options = {}) {
    input.options(options, ...READ, "prefix", "start", "end", "limit");
    const request = {
      bucket: this.name,
      level: input.level(options.level) ?? this.#level,
      prefix: input.bytes("prefix", options.prefix ?? ""),
      start: input.bytes("start", options.start ?? ""),
      end: input.bytes("end", options.end ?? ""),
      limit: input.integer("limit", options.limit),
    };
    return scan(this.#cluster, request, this.#cluster.plan(options));
  }

  /** @type {api.Bucket["watch"]} */
  async watch(options = {}) {
    input.options(options, ...input.CALL, "key", "prefix", "token", "cluster", "patienceMs");
    const { key, prefix, token, cluster = true, patienceMs = 60_000 } = options;
    if (key !== undefined && prefix !== undefined) throw input.invalid("a watch takes a key or a prefix, not both");
    const request = {
      bucket: this.name,
      ...(key === undefined ? { prefix: input.bytes("prefix", prefix ?? "") } : { key: input.bytes("key", key) }),
      token: input.opaque("token", token),
      cluster: input.flag("cluster", cluster),
    };
    input.integer("patienceMs", patienceMs, 1, Infinity);
    return Watch.begin(this.#cluster, request, this.#cluster.plan(options), patienceMs);
  }

  /** @type {api.Bucket["lock"]} */
  async lock(name, ttlMs, options = {}) {
    input.options(options, ...input.CALL, "waitMs", "fair", "value", "minHoldMs", "holder", "onLost");
    return new Taking(this.#lockKey(name), ttlMs, options).run();
  }

  /** @type {api.Bucket["lockHolder"]} */
  async lockHolder(name, options = {}) {
    input.options(options, ...input.CALL);
    return this.#lockKey(name).holder(this.#cluster.plan(options));
  }

  /** @type {api.Bucket["watchLock"]} */
  watchLock(name, options = {}) {
    input.options(options, ...input.CALL);
    return this.#lockKey(name).holders(this.#cluster.plan(options));
  }

  /** @param {api.Bytes} name */
  #lockKey(name) {
    return new LockKey(this.#cluster, this.name, input.bytes("a lock's name", name));
  }

  /** @param {api.Bytes} key @param {api.ReadOptions} options */
  #about(key, { level }) {
    return { bucket: this.name, key: input.bytes("key", key), level: input.level(level) ?? this.#level };
  }

  /**
   * @param {import("./wire").Method<PutRequest & UpdateRequest, WriteResponse__Output>} method
   * @param {api.Bytes} key @param {PutRequest & UpdateRequest} fields
   * @param {api.ConditionalOptions & api.Expiry} options
   * @returns {Promise<api.Written>}
   */
  async #write(method, key, fields, options) {
    const request = {
      ...this.#about(key, options),
      ...fields,
      token: input.opaque("token", options.token),
      condition: input.condition(options.condition),
      durability: input.durability(options.durability),
      ttl_ms: input.integer("ttlMs", options.ttlMs),
      request_id: input.bytes("requestId", options.requestId ?? ""),
    };
    try {
      /** @type {WriteResponse__Output} */
      const response = await Session.run(
        options.session ?? this.#session,
        this.#cluster.plan(options),
        (plan, session, note) => this.#cluster.write(method, { ...request, session }, plan, note),
      );
      const { token, fence, sum, acks, coordinator } = response;
      return { token, fence: BigInt(fence), sum: sum ? BigInt(sum) : undefined, acks, coordinator };
    } catch (error) {
      throw isFailedCondition(error) ? new ConditionFailed(error.code, error.message) : error;
    }
  }
}

module.exports = { Bucket };
