// The queue of a fair lock. It only decides who makes an attempt.
const { NotApplied, OutcomeUnknown, isFailedCondition } = require("../errors");
const { asDunlinError } = require("./key");
/** @import { Plan } from "../cluster" */
/** @import { LockKey } from "./key" */

const MOST_WAITERS = 100;
const QUEUE_TTL_MS = 600_000;
const WAITER_TTL_MS = 5000;
const HEARTBEAT_MS = 1000;

/** @typedef {{ids: string[], ahead: number, text: string, token: Buffer | null}} View */

/** @param {string[]} ids */
const format = (ids) => ids.map((id) => `${id}\n`).join("");

class Queue {
  /** Before the next round. */
  pauseMs = 100;
  #lock;
  #key;
  #id;
  #holder;
  #hasJoined = false;
  #heartbeatAt = -Infinity;
  #writtenAt = -Infinity;

  /** @param {LockKey} lock @param {string} id @param {string} holder */
  constructor(lock, id, holder) {
    this.#lock = lock;
    this.#key = lock.with("#queue");
    this.#id = id;
    this.#holder = holder;
  }

  /**
   * The queue without the dead waiters directly ahead.
   * @param {Plan} plan @returns {Promise<View>}
   */
  async look(plan) {
    const { ids, text, token } = await this.#read(plan);
    let ahead = ids.includes(this.#id) ? ids.indexOf(this.#id) : ids.length;
    while (ahead > 0 && !(await this.#waiter(ids[ahead - 1]).get(plan)).value) ids.splice(--ahead, 1);
    this.pauseMs = Math.min(100 + 100 * ahead, 1000);
    return { ids, ahead, text, token };
  }

  /**
   * Joins, or shows that it still waits.
   * @param {View} view @param {Plan} plan
   */
  async stay({ ids, text, token }, plan) {
    const wanted = ids.includes(this.#id) ? ids : [...ids, this.#id];
    if (wanted.length > MOST_WAITERS) return;
    this.#hasJoined = true;
    const now = performance.now();
    try {
      if (now - this.#heartbeatAt >= HEARTBEAT_MS) {
        await this.#waiter(this.#id).put(this.#holder, WAITER_TTL_MS, plan);
        this.#heartbeatAt = now;
      }
      if (format(wanted) === text && now - this.#writtenAt < QUEUE_TTL_MS / 2) return;
      await this.#key.put(format(wanted), QUEUE_TTL_MS, plan, token);
      this.#writtenAt = now;
    } catch (error) {
      if (isFailedCondition(error)) this.pauseMs = 50 * Math.random();
      else if (!(error instanceof OutcomeUnknown)) throw error;
    }
  }

  /** @param {Plan} plan */
  async leave(plan) {
    if (!this.#hasJoined) return;
    try {
      await this.#waiter(this.#id).delete(plan);
      const { ids, token } = await this.#read(plan);
      if (!ids.includes(this.#id)) return;
      const rest = format(ids.filter((id) => id !== this.#id));
      await (rest ? this.#key.put(rest, QUEUE_TTL_MS, plan, token) : this.#key.delete(plan, token));
    } catch (error) {
      asDunlinError(error); // the next waiter drops the id
    }
  }

  /** @param {string} id */
  #waiter(id) {
    return this.#lock.with(`#waiter:${id}`);
  }

  /** @param {Plan} plan */
  async #read(plan) {
    const { value, token } = await this.#key.get(plan);
    const text = value?.toString() ?? "";
    const ids = text.split("\n");
    if (ids.pop() === "" && ids.every((id) => /^[0-9a-f]{24}$/.test(id))) return { ids, text, token };
    throw new NotApplied(
      "FAILED_PRECONDITION",
      `the key "${this.#key.key}" holds no queue; delete it, or rename the lock`,
    );
  }
}

module.exports = { Queue };
