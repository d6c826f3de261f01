const { Bucket } = require("./bucket");
const { Cluster } = require("./cluster");
const { Identity } = require("./credentials");
const input = require("./input");
const { Admin } = require("./wire");
/** @import * as api from "./api" */

const CREDENTIALS = ["authorityFile", "certificateFile", "keyFile", "user", "password", "plainPassword"];

/** @implements {api.Client} */
class Client {
  #cluster;
  #level;

  /** @param {string | readonly string[]} addresses @param {api.ClientOptions} options */
  constructor(addresses, options = {}) {
    input.options(options, "timeoutMs", "level", "unaryOnly", ...CREDENTIALS);
    input.level(options.level);
    const endpoints = input.endpoints(addresses);
    this.#cluster = new Cluster(endpoints, Identity.from(options, endpoints), options);
    this.#level = options.level;
  }

  /** @type {api.Client["bucket"]} */
  bucket(name = "default", options = {}) {
    input.options(options, "level", "session");
    const { level = this.#level, session } = options;
    return new Bucket(this.#cluster, input.text("a bucket's name", name) || "default", level, session);
  }

  /** @type {api.Client["createBucket"]} */
  async createBucket(name, policy, options = {}) {
    input.options(options, ...input.CALL, "ttlMs", "merge", "n", "lastingCounters");
    const request = {
      name: input.text("a bucket's name", name),
      policy: input.text("policy", policy),
      ttl_ms: input.integer("ttlMs", options.ttlMs),
      merge: input.text("merge", options.merge ?? ""),
      n: input.integer("n", options.n, 0, 2 ** 32 - 1),
      lasting_counters:
        options.lastingCounters === undefined ? undefined : input.flag("lastingCounters", options.lastingCounters),
    };
    await this.#cluster.call(Admin.CreateBucket, request, { ...this.#cluster.plan(options), write: "repeatable" });
    return this.bucket(name);
  }

  /** @type {api.Client["buckets"]} */
  async buckets(options = {}) {
    input.options(options, ...input.CALL, "level");
    const request = { level: input.level(options.level) };
    const { buckets } = await this.#cluster.call(Admin.ListBuckets, request, this.#cluster.plan(options));
    return buckets.map(({ name, policy, ttl_ms, merge, n }) => ({ name, policy, ttlMs: Number(ttl_ms), merge, n }));
  }

  /** @type {api.Client["dropBucket"]} */
  async dropBucket(name, options = {}) {
    input.options(options, ...input.CALL);
    const request = { name: input.text("a bucket's name", name) };
    await this.#cluster.call(Admin.DropBucket, request, { ...this.#cluster.plan(options), write: "once" });
  }

  /** @type {api.Client["whoAmI"]} */
  async whoAmI(options = {}) {
    input.options(options, ...input.CALL);
    return (await this.#cluster.call(Admin.WhoAmI, {}, this.#cluster.plan(options))).name;
  }

  close() {
    this.#cluster.close();
  }
}

module.exports = { Client };
