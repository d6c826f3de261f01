const { Bucket } = require("./bucket");
const { Cluster } = require("./cluster");
const { Identity, mayContact } = require("./credentials");
const { discover } = require("./discovery");
const { NotApplied, OutcomeUnknown, tooOld } = require("./errors");
const input = require("./input");
const { Admin } = require("./wire");
/** @import * as api from "./api" */

const CREDENTIALS = ["authorityFile", "certificateFile", "keyFile", "user", "password", "plainPassword"];
const OPTIONS = ["timeoutMs", "level", "unaryOnly", ...CREDENTIALS];
const BUCKET_OPTIONS = ["ttlMs", "merge", "samples", "n", "lastingCounters", "slots", "sharded", "separator"];

/** @implements {api.Client} */
class Client {
  #cluster;
  #level;

  /** @param {string | readonly string[]} addresses @param {api.ClientOptions} options */
  constructor(addresses, options = {}) {
    input.options(options, ...OPTIONS);
    input.level(options.level);
    const endpoints = input.endpoints(addresses);
    this.#cluster = new Cluster(endpoints, Identity.from(options, endpoints), options);
    this.#level = options.level;
  }

  /** @type {typeof api.connect} */
  static async connect(addresses, options = {}) {
    input.options(options, ...OPTIONS, "signal");
    const { signal, ...settings } = options;
    const client = new Client(addresses, settings);
    const plan = client.#cluster.plan({ signal });
    try {
      await discover(client.#cluster, plan, (host) => mayContact(settings, host));
    } catch (error) {
      client.close();
      throw error;
    }
    return client;
  }

  /** @type {api.Client["bucket"]} */
  bucket(name = "default", options = {}) {
    input.options(options, "level", "session");
    const { level = this.#level, session } = options;
    return new Bucket(this.#cluster, input.text("a bucket's name", name) || "default", level, session);
  }

  /** @type {api.Client["createBucket"]} */
  async createBucket(name, policy, options = {}) {
    input.options(options, ...input.CALL, ...BUCKET_OPTIONS);
    const request = {
      name: input.text("a bucket's name", name),
      policy: input.text("policy", policy),
      ttl_ms: input.integer("ttlMs", options.ttlMs),
      merge: input.text("merge", options.merge ?? ""),
      n: input.integer("n", options.n, 0, 2 ** 32 - 1),
      lasting_counters:
        options.lastingCounters === undefined ? undefined : input.flag("lastingCounters", options.lastingCounters),
      samples: input.list("samples", options.samples ?? []).map((sample) => input.bytes("a sample", sample)),
      slots: input.flag("slots", options.slots ?? false),
      spread: input.flag("sharded", options.sharded ?? false),
      separator: input.text("separator", options.separator ?? ""),
    };
    const plan = this.#cluster.plan(options);
    // An older node would ignore `slots` or `separator`, and create another kind of bucket. A dry run reveals that first.
    for (const dry_run of request.slots || request.separator ? [true, false] : [false]) {
      const write = dry_run ? undefined : "repeatable";
      const { slots, separator } = await this.#cluster.call(
        Admin.CreateBucket,
        { ...request, dry_run },
        { ...plan, write },
      );
      const ignored = (request.slots && !slots && "slots") || (request.separator && !separator && "a separator");
      if (!ignored) continue;
      const why = tooOld(`a bucket with ${ignored}`);
      if (dry_run) throw new NotApplied("FAILED_PRECONDITION", why);
      throw new OutcomeUnknown(
        "FAILED_PRECONDITION",
        `${why}, and delete the bucket "${name}" if it was created without ${ignored}`,
      );
    }
    return this.bucket(name);
  }

  /** @type {api.Client["buckets"]} */
  async buckets(options = {}) {
    input.options(options, ...input.CALL, "level");
    const request = { level: input.level(options.level) };
    const { buckets } = await this.#cluster.call(Admin.ListBuckets, request, this.#cluster.plan(options));
    return buckets.map(({ name, policy, ttl_ms, merge, n, separator, slots, spread }) => ({
      name,
      policy,
      ttlMs: Number(ttl_ms),
      merge,
      n,
      separator,
      slots,
      sharded: spread,
    }));
  }

  /** @type {api.Client["setBucketTtl"]} */
  async setBucketTtl(name, ttlMs, options = {}) {
    input.options(options, ...input.CALL);
    if (ttlMs === undefined) throw input.mustBe("ttlMs", "a number of milliseconds, or 0 for no TTL", ttlMs);
    const request = { name: input.text("a bucket's name", name), ttl_ms: input.integer("ttlMs", ttlMs) };
    await this.#cluster.call(Admin.SetBucketTtl, request, { ...this.#cluster.plan(options), write: "repeatable" });
  }

  /** @type {api.Client["deleteBucket"]} */
  async deleteBucket(name, options = {}) {
    input.options(options, ...input.CALL);
    input.text("a bucket's name", name);
    const plan = this.#cluster.plan(options);
    // A second attempt could delete a new bucket of the same name.
    let answer = await this.#cluster.call(Admin.DeleteBucket, { name }, { ...plan, write: "once" });
    const { deletion } = answer;
    try {
      while (answer.in_progress) {
        await plan.scope.sleep(50); // a node that is shutting down answers at once
        answer = await this.#cluster.call(Admin.DeleteBucket, { name, deletion }, plan);
      }
    } catch (error) {
      if (!(error instanceof NotApplied)) throw error;
      const message = `the nodes are deleting the bucket "${name}", but waiting for the end failed: ${error.message}`;
      throw new OutcomeUnknown(error.code, message, error.retryAfterMs);
    }
    return answer.name_is_free;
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

module.exports = { Client, connect: Client.connect };
