// Requests about the keys of a lock. All clients follow docs/design/locks.md.
const { DunlinError, NotApplied } = require("../errors");
const input = require("../input");
const { Admin, KeyValue, isTransient } = require("../wire");
/** @import * as api from "../api" */
/** @import { Cluster, Plan } from "../cluster" */

const MAX_VALUE_BYTES = 64 << 10;
const OBSERVE_EVERY_MS = 250;

class LockKey {
  /** @param {Cluster} cluster @param {string} bucket @param {Buffer} key */
  constructor(cluster, bucket, key) {
    this.cluster = cluster;
    this.bucket = bucket;
    this.key = key;
  }

  toString() {
    return `the lock "${this.key}"`;
  }

  /** @param {string} suffix */
  with(suffix) {
    return new LockKey(this.cluster, this.bucket, Buffer.concat([this.key, Buffer.from(suffix)]));
  }

  /**
   * The token is null if there is no value.
   * @param {Plan} plan
   */
  async get(plan) {
    const { values, token } = await this.cluster.call(KeyValue.Get, this.#request(), plan);
    return { value: values.at(0), token: values.length > 0 ? token : null };
  }

  /** @param {api.Bytes} value @param {number} ttlMs @param {Plan} plan @param {Buffer | null} [over] none: no condition */
  put(value, ttlMs, plan, over) {
    const request = { ...this.#request(over), value: Buffer.from(value), ttl_ms: Math.ceil(ttlMs) };
    return this.cluster.write(KeyValue.Put, request, plan);
  }

  /** @param {Plan} plan @param {Buffer | null} [over] */
  delete(plan, over) {
    return this.cluster.write(KeyValue.Delete, this.#request(over), plan);
  }

  /** @param {Plan} plan */
  async checkStrict(plan) {
    for (const level of ["one", "quorum"].map(input.level)) {
      const { buckets } = await this.cluster.call(Admin.ListBuckets, { level }, plan);
      const bucket = buckets.find(({ name }) => name === this.bucket);
      if (bucket?.policy === "strict") return;
      if (bucket) throw this.notStrict();
    }
    await this.get(plan); // says whether it is missing or forbidden
    throw new NotApplied("NOT_FOUND", `there is no bucket "${this.bucket}"; create it with the policy strict`);
  }

  notStrict() {
    return input.invalid(`bucket "${this.bucket}" is not strict, so two could hold a lock in it; use a strict bucket`);
  }

  /** @param {Plan} plan */
  async holder(plan) {
    return holderIn((await this.get(plan)).value);
  }

  /**
   * It polls, because a watch can show a put that no majority has accepted.
   * @param {Plan} plan
   */
  async *holders(plan) {
    let last = await this.holder(plan);
    yield last;
    for (;;) {
      await plan.scope.sleep(OBSERVE_EVERY_MS);
      const now = await this.holder(plan).catch((error) => {
        if (plan.scope.isEnded || isTransient(asDunlinError(error).code)) return last;
        throw error;
      });
      if (plan.scope.isEnded) return;
      if (now && last ? now.holder !== last.holder || !now.value.equals(last.value) : now !== last) yield now;
      last = now;
    }
  }

  /** @param {Buffer | null} [over] @returns {import("../../generated/kv/v1/DeleteRequest").DeleteRequest} */
  #request(over) {
    const request = { bucket: this.bucket, key: this.key, level: input.level("quorum") };
    if (over === undefined) return request;
    return over ? { ...request, condition: "IF_CURRENT", token: over } : { ...request, condition: "IF_ABSENT" };
  }
}

/** @param {Buffer | undefined} stored @returns {api.LockHolder | undefined} */
function holderIn(stored) {
  if (!stored) return undefined;
  const match = / #[0-9a-f]{24}\.\d+( released)?(?=\n|$)/.exec(stored.toString("latin1"));
  const end = match ? match.index + match[0].length : stored.length;
  return match?.[1] ? undefined : { holder: stored.toString("utf8", 0, end), value: stored.subarray(end + 1) };
}

/**
 * What follows the claim in the key.
 * @param {api.Bytes} given
 */
function publication(given) {
  const value = input.bytes("a lock's value", given);
  if (value.length > MAX_VALUE_BYTES)
    throw input.invalid(`a lock's value has ${value.length} bytes; the limit is 64 KiB`);
  return value.length > 0 ? Buffer.concat([Buffer.from("\n"), value]) : value;
}

/** @param {Buffer} value @param {Buffer} prefix */
const startsWith = (value, prefix) => value.subarray(0, prefix.length).equals(prefix);

/**
 * Throws any other, which is a bug.
 * @param {unknown} error
 */
function asDunlinError(error) {
  if (error instanceof DunlinError) return error;
  throw error;
}

module.exports = { LockKey, holderIn, publication, startsWith, asDunlinError };
