const { ConditionFailed, NotApplied, Siblings, isFailedCondition, tooOld } = require("./errors");
const input = require("./input");
const { jsonFields, withJson } = require("./json");
const { LockKey } = require("./lock/key");
const { Taking } = require("./lock/taking");
const { getAll, putAll } = require("./many");
const { removeLeaves } = require("./removal");
const { newRequestId } = require("./request-id");
const { scan } = require("./scan");
const { backoff } = require("./scope");
const { Session } = require("./session");
const { Watch } = require("./watch");
const { Admin, KeyValue } = require("./wire");
/** @import * as api from "./api" */
/** @import { Cluster, Plan } from "./cluster" */
/** @import { Turn } from "./session" */
/** @import { PutRequest } from "../generated/kv/v1/PutRequest" */
/** @import { UpdateRequest } from "../generated/kv/v1/UpdateRequest" */
/** @import { WriteResponse__Output } from "../generated/kv/v1/WriteResponse" */

/** @typedef {import("./wire").Method<PutRequest & UpdateRequest, WriteResponse__Output>} WriteMethod */

const GET = [...input.CALL, "level", "session"];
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

  toJSON() {
    return jsonFields(this);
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

/** @param {Partial<WriteResponse__Output>} response none if nothing had to be written @returns {api.Written} */
function toWritten({ token = Buffer.alloc(0), fence = "0", sum, acks = 0, coordinator = "" } = {}) {
  return withJson({ token, fence: BigInt(fence), sum: sum ? BigInt(sum) : undefined, acks, coordinator });
}

/** @param {unknown} error @param {api.Code} code */
const isRejection = (error, code) => error instanceof NotApplied && error.code === code;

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
    return new Read(await this.#inTurn(options, (turn) => this.#read(KeyValue.Get, request, turn)));
  }

  /** @type {api.Bucket["put"]} */
  async put(key, value, options = {}) {
    input.options(options, ...WRITE, "token", "condition", "ttlMs");
    return this.#write(KeyValue.Put, key, { value: input.bytes("value", value) }, options);
  }

  /** @type {api.Bucket["getMany"]} */
  async getMany(keys, options = {}) {
    input.options(options, ...GET);
    const requests = input.list("keys", keys).map((key) => this.#about(key, options));
    return this.#inTurn(options, (whole) =>
      getAll(requests, whole, async (request, turn) => new Read(await this.#read(KeyValue.Get, request, turn))),
    );
  }

  /** @type {api.Bucket["putMany"]} */
  async putMany(entries, options = {}) {
    input.options(options, ...WRITE, "ttlMs");
    // A request id is scoped to its key, so one id serves all keys, and repeats the whole call.
    const first_attempt = input.bytes("requestId", options.requestId ?? "").length === 0;
    const common = first_attempt ? { ...options, requestId: newRequestId() } : options;
    const requests = input
      .entries(entries)
      .map(([key, value]) => this.#writeRequest(key, { value, first_attempt }, common));
    return this.#inTurn(options, (whole) =>
      putAll(requests, whole, async (request, turn) => toWritten(await this.#send(KeyValue.Put, request, turn))),
    );
  }

  /** @type {api.Bucket["delete"]} */
  async delete(key, options = {}) {
    input.options(options, ...WRITE, "token", "condition");
    const request = this.#writeRequest(key, {}, options);
    return this.#inTurn(options, async (turn) => {
      try {
        return toWritten(await this.#send(KeyValue.Delete, request, turn));
      } catch (error) {
        if (!(await this.#isAboutCollection(error, turn.plan))) throw error;
      }
      if (request.token.length > 0 || request.condition) {
        throw input.invalid("a set or map has no token and takes no condition; delete it without them");
      }
      return toWritten((await this.#remove(request, [], turn)).last);
    });
  }

  /** @type {api.Bucket["deleteIfExists"]} */
  async deleteIfExists(key, options = {}) {
    input.options(options, ...WRITE);
    const request = this.#writeRequest(key, {}, options);
    return this.#inTurn(options, async (turn) => {
      try {
        return !(await this.#send(KeyValue.Update, { ...request, delete_if_exists: true }, turn)).absent;
      } catch (error) {
        if (!(await this.#isAboutCollection(error, turn.plan))) throw error;
      }
      return (await this.#remove(request, [], turn)).count > 0;
    });
  }

  /** @type {api.Bucket["touch"]} */
  async touch(key, options = {}) {
    input.options(options, ...WRITE, "ttlMs");
    // On the wire, 0 would mean the bucket's TTL.
    if (options.ttlMs !== undefined) input.integer("ttlMs", options.ttlMs, 1);
    const request = this.#writeRequest(key, { touch: true }, options);
    return !(await this.#inTurn(options, (turn) => this.#send(KeyValue.Update, request, turn))).absent;
  }

  /** @type {api.Bucket["modify"]} */
  async modify(key, change, options = {}) {
    input.options(options, ...GET, "durability", "ttlMs");
    const { ttlMs, durability, ...common } = options;
    const { scope, timeoutMs } = this.#cluster.plan(options);
    const deadline = performance.now() + timeoutMs;
    for (const pause = backoff(250); ; await scope.sleep(pause())) {
      const { values, token, expiresMs } = await this.get(key, common);
      /** @type {api.ConditionalOptions} */
      const write = { ...common, durability, token, condition: values.length > 0 ? "if_current" : "if_absent" };
      const value = await change(values);
      try {
        // It gets a whole timeout: a write that is cut short has an unknown outcome.
        if (value === null) return await this.delete(key, write);
        const expires_ms = ttlMs === undefined ? await this.#keptExpiry(expiresMs, { scope, timeoutMs }) : 0;
        const fields = { value: input.bytes("value", value), expires_ms };
        return await this.#write(KeyValue.Put, key, fields, { ...write, ttlMs });
      } catch (error) {
        const hasExpired = isRejection(error, "OUT_OF_RANGE"); // since it was read
        if (!(hasExpired || error instanceof ConditionFailed) || performance.now() >= deadline) throw error;
      }
    }
  }

  /** @type {api.Bucket["add"]} */
  async add(key, amount, options = {}) {
    input.options(options, ...WRITE, "ttlMs");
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

  /** @type {api.Bucket["setHas"]} */
  async setHas(key, element, options = {}) {
    input.options(options, ...GET, "path");
    const request = { ...this.#about(key, options), leaf: setLeaf(element, options) };
    try {
      const { of_leaf, values } = await this.#inTurn(options, (turn) => this.#read(KeyValue.Get, request, turn));
      if (of_leaf) return values.length > 0;
    } catch (error) {
      // An older node ignores the leaf, and rejects the get of a whole set with these words.
      if (!isRejection(error, "INVALID_ARGUMENT") || !`${error}`.includes("piece by piece")) throw error;
    }
    throw new NotApplied("FAILED_PRECONDITION", tooOld("setHas()"));
  }

  /** @type {api.Bucket["setSize"]} */
  async setSize(key, options = {}) {
    input.options(options, ...GET, "path");
    /** @type {import("../generated/kv/v1/CountLeavesRequest").CountLeavesRequest} */
    const request = { ...this.#about(key, options), path: input.path(options.path ?? []) };
    return this.#inTurn(options, async (turn) => {
      let size = 0;
      do {
        const { count, cursor } = await this.#read(KeyValue.CountLeaves, request, turn);
        size += Number(count);
        request.cursor = cursor;
      } while (request.cursor.length > 0);
      return size;
    });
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
    const leaf = mapLeaf(path, options.policy ?? "register");
    const request = this.#writeRequest(key, { leaf, remove: true }, options);
    const isWholeField = options.policy === undefined && leaf.path.length > 0;
    return this.#inTurn(options, async (turn) => {
      const last = isWholeField && (await this.#remove(request, leaf.path, turn)).last;
      if (last) return toWritten(last);
      // Removing a missing field is a write like any other. The node rejects an empty path, which must not clear the map.
      return toWritten(await this.#send(KeyValue.Update, request, turn));
    });
  }

  /** @type {api.Bucket["leaves"]} */
  async leaves(key, options = {}) {
    input.options(options, ...GET, "path");
    const about = this.#about(key, options);
    const path = input.path(options.path ?? []);
    return this.#inTurn(options, (turn) => this.#list(about, path, turn, true));
  }

  /** @type {api.Bucket["scan"]} */
  scan(options = {}) {
    input.options(options, ...GET, "prefix", "start", "end", "limit", "reverse");
    const request = {
      bucket: this.name,
      level: input.level(options.level) ?? this.#level,
      prefix: input.bytes("prefix", options.prefix ?? ""),
      start: input.bytes("start", options.start ?? ""),
      end: input.bytes("end", options.end ?? ""),
      limit: input.integer("limit", options.limit),
      reverse: input.flag("reverse", options.reverse ?? false),
      visible_only: true,
    };
    return scan(this.#cluster, request, this.#cluster.plan(options), options.session ?? this.#session);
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

  /** @param {Plan} plan */
  async #info(plan) {
    // One node may not know a new bucket.
    for (const level of ["one", "quorum"]) {
      const { buckets } = await this.#cluster.call(Admin.ListBuckets, { level: input.level(level) }, plan);
      const info = buckets.find(({ name }) => name === this.name);
      if (info) return info;
    }
    return undefined;
  }

  /**
   * When the last of the values expires. It is 0 if one never does, or if the bucket's default TTL applies.
   * @param {number[]} expiresMs @param {Plan} plan
   */
  async #keptExpiry(expiresMs, plan) {
    if (expiresMs.length === 0 || expiresMs.includes(0)) return 0;
    const hasDefault = this.name !== "default" && Number((await this.#info(plan))?.ttl_ms) > 0;
    return hasDefault ? 0 : Math.max(...expiresMs);
  }

  /**
   * All requests of a call share one turn, so that no later call of its session comes between them.
   * @template T
   * @param {api.GetOptions} options @param {(turn: Turn) => Promise<T>} work
   */
  #inTurn(options, work) {
    return Session.run(options.session ?? this.#session, this.#cluster.plan(options), work);
  }

  /**
   * @template Request
   * @template {{session: Buffer}} Response
   * @param {import("./wire").Method<Request, Response>} method @param {NoInfer<Request>} request @param {Turn} turn
   */
  async #read(method, request, turn) {
    const response = await this.#cluster.call(method, { session: turn.session(), ...request }, turn.plan);
    turn.note(response);
    return response;
  }

  /** @param {Pick<UpdateRequest, "bucket" | "key" | "level">} about @param {Buffer[]} path @param {Turn} turn */
  async #list({ bucket, key, level }, path, turn, visibleOnly = false) {
    /** @type {import("../generated/kv/v1/LeavesRequest").LeavesRequest} */
    const request = { bucket, key, level, path, visible_only: visibleOnly };
    const leaves = [];
    do {
      const { entries, next } = await this.#read(KeyValue.Leaves, request, turn);
      for (const { leaf, value } of entries) leaves.push({ .../** @type {api.Leaf} */ (leaf), value });
      request.after = next;
    } while (request.after.length > 0);
    return leaves;
  }

  /**
   * The policy is looked up only after a rejection, so that a delete in other buckets needs a single request.
   * @param {unknown} error @param {Plan} plan
   */
  async #isAboutCollection(error, plan) {
    const policy = isRejection(error, "INVALID_ARGUMENT") && (await this.#info(plan))?.policy;
    return policy === "set" || policy === "map";
  }

  /** @param {UpdateRequest & {request_id: Buffer}} request @param {Buffer[]} path @param {Turn} turn */
  #remove(request, path, turn) {
    return removeLeaves(
      { ...request, path },
      (part) => this.#send(KeyValue.DeleteLeaves, part, turn),
      () => this.#list(request, path, turn),
      (update) => this.#send(KeyValue.Update, update, turn),
    );
  }

  /**
   * @param {WriteMethod} method @param {api.Bytes} key @param {PutRequest & UpdateRequest} fields
   * @param {api.ConditionalOptions & api.Expiry} options
   */
  async #write(method, key, fields, options) {
    const request = this.#writeRequest(key, fields, options);
    return toWritten(await this.#inTurn(options, (turn) => this.#send(method, request, turn)));
  }

  /** @param {api.Bytes} key @param {PutRequest & UpdateRequest} fields @param {api.ConditionalOptions & api.Expiry} options */
  #writeRequest(key, fields, options) {
    // Object.assign is several times as fast here as spreading.
    return Object.assign(this.#about(key, options), fields, {
      token: input.opaque("token", options.token),
      condition: input.condition(options.condition),
      durability: input.durability(options.durability),
      ttl_ms: input.integer("ttlMs", options.ttlMs),
      request_id: input.bytes("requestId", options.requestId ?? ""),
    });
  }

  /**
   * @template {{request_id?: api.Bytes, first_attempt?: boolean}} Request
   * @template {{session: Buffer}} Response
   * @param {import("./wire").Method<Request, Response>} method @param {NoInfer<Request>} request @param {Turn} turn
   */
  async #send(method, request, { plan, session, note }) {
    try {
      const response = await this.#cluster.write(method, { session: session(), ...request }, plan, note);
      note(response);
      return response;
    } catch (error) {
      throw isFailedCondition(error) ? new ConditionFailed(error.code, error.message) : error;
    }
  }
}

module.exports = { Bucket };
