const { randomBytes } = require("node:crypto");
const { hostname } = require("node:os");
const { LockHeld, OutcomeUnknown, isFailedCondition } = require("../errors");
const input = require("../input");
const { Lease } = require("./lease");
const { Lock } = require("./lock");
const { asDunlinError, holderIn, publication, startsWith } = require("./key");
const { Queue } = require("./queue");
const { backoff } = require("../scope");
const { isTransient } = require("../wire");
/** @import * as api from "../api" */
/** @import { LockKey } from "./key" */

const DAY_MS = 86_400_000;

/** One call that takes a lock. */
class Taking {
  #key;
  #plan;
  #terms;
  #own;
  #queue;
  #deadline;
  #attempts = 0;
  #isWaiting = false;
  #mayHaveIt = false;

  /** @param {LockKey} key @param {number} ttlMs @param {api.LockOptions} options */
  constructor(key, ttlMs, options) {
    const { holder = `${hostname()}, process ${process.pid}`, fair = false, value = "", onLost } = options;
    if (onLost !== undefined && typeof onLost !== "function") throw input.mustBe("onLost", "a function", onLost);
    const id = randomBytes(12).toString("hex");
    this.#key = key;
    this.#plan = key.cluster.plan(options);
    this.#terms = {
      ttlMs: input.integer("a lock's ttlMs", ttlMs, 1000, DAY_MS),
      minHoldMs: input.integer("minHoldMs", options.minHoldMs, 0, DAY_MS),
      published: publication(value),
      // The signal ends only the wait. A burst of other calls must not delay the renewals.
      plan: { ...key.cluster.plan({ timeoutMs: options.timeoutMs }), isUrgent: true },
      onLost,
    };
    this.#own = `${input.text("holder", holder)} #${id}.`;
    this.#queue = input.flag("fair", fair) ? new Queue(key, id, holder) : undefined;
    this.#deadline = performance.now() + input.integer("waitMs", options.waitMs, 0, Infinity);
  }

  async run() {
    await this.#key.checkStrict(this.#plan);
    try {
      return await this.#wait();
    } finally {
      await this.#queue?.leave(this.#terms.plan);
    }
  }

  async #wait() {
    const pause = backoff(500);
    for (let secondLooks = 2; ; ) {
      const result = await this.#round().catch(asDunlinError);
      if (result instanceof Lock) return result;
      const isUnknown = result instanceof OutcomeUnknown;
      this.#mayHaveIt ||= isUnknown;
      if (isUnknown && secondLooks-- > 0) continue;
      const mayPass = isUnknown || ((this.#isWaiting || this.#mayHaveIt) && isTransient(result.code));
      const left = this.#deadline - performance.now();
      if (!(result instanceof LockHeld || mayPass) || left <= result.retryAfterMs) {
        if (!this.#mayHaveIt) throw result;
        throw new OutcomeUnknown(
          result.code,
          `${this.#key} is not yours, but may be taken until it expires: ${result.message}`,
        );
      }
      await this.#plan.scope.sleep(Math.min(left, result.retryAfterMs + (this.#queue?.pauseMs ?? pause())));
    }
  }

  async #round() {
    if (!this.#queue || this.#mayHaveIt) return this.#attempt();
    const view = await this.#queue.look(this.#plan);
    const result = view.ahead > 0 ? this.#busy("has earlier waiters") : await this.#attempt();
    if (result instanceof LockHeld && performance.now() < this.#deadline) await this.#queue.stay(view, this.#plan);
    return result;
  }

  /** An own value comes from a put whose answer was lost. Its time left is unknown, so it is put again. */
  async #attempt() {
    const { value, token } = await this.#key.get(this.#plan);
    if (value && !startsWith(value, Buffer.from(this.#own))) {
      const holder = holderIn(value)?.holder.slice(0, 200);
      return this.#busy(holder === undefined ? "is within its minimum hold time" : `is held by ${holder}`);
    }
    const { ttlMs, minHoldMs, published } = this.#terms;
    // Numbered, so that an earlier attempt that arrives late cannot look like this one.
    const claim = Buffer.from(`${this.#own}${++this.#attempts}`);
    const lease = new Lease(ttlMs);
    try {
      const storedMs = Math.max(lease.storedMs, minHoldMs);
      const put = await this.#key.put(Buffer.concat([claim, published]), storedMs, this.#plan, token);
      if (put.fence === "0") throw this.#key.notStrict();
      if (lease.leftMs() > ttlMs / 3) return new Lock(this.#key, claim, put, lease, this.#terms);
    } catch (error) {
      if (isFailedCondition(error)) return this.#busy("is held by somebody who was faster");
      throw error;
    }
    throw new OutcomeUnknown("DEADLINE_EXCEEDED", "taking it used most of its TTL; choose a longer one");
  }

  /** @param {string} why */
  #busy(why) {
    this.#mayHaveIt = false;
    this.#isWaiting = true;
    return new LockHeld("ALREADY_EXISTS", `${this.#key} ${why}`);
  }
}

module.exports = { Taking };
