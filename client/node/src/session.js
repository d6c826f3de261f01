const { NotApplied } = require("./errors");
const input = require("./input");
/** @import * as api from "./api" */
/** @import { Plan } from "./cluster" */

/**
 * @typedef {object} Turn The time in which one call has its session to itself.
 * @property {Plan} plan
 * @property {() => Buffer | undefined} session what the next request carries; undefined if the call has no session
 * @property {(answer: {session?: Buffer}) => void} note takes the session of each answer
 */

/** @implements {api.Session} */
class Session {
  /** @type {Buffer} */
  #bytes;
  /** @type {Promise<unknown>} */
  #idle = Promise.resolve();

  /** @param {Uint8Array} [bytes] */
  constructor(bytes) {
    this.#bytes = input.opaque("a session", bytes);
  }

  toBytes() {
    return Buffer.from(this.#bytes);
  }

  /**
   * Runs `send` after the session's earlier calls: of two concurrent answers, each lacks what the other has seen.
   * @template T
   * @param {api.Session | undefined} session @param {Plan} plan
   * @param {(turn: Turn) => Promise<T>} send
   * @returns {Promise<T>}
   */
  static run(session, plan, send) {
    if (session === undefined) return send({ plan, session: () => undefined, note() {} });
    if (!(session instanceof Session)) throw input.mustBe("session", "a Session", session);
    /** @param {{session?: Buffer}} answer */
    const note = (answer) => {
      if (answer.session?.length) session.#bytes = answer.session;
    };
    const result = awaitTurn(session.#idle, plan).then((timeoutMs) =>
      send({ plan: { ...plan, timeoutMs }, session: () => session.#bytes, note }),
    );
    session.#idle = Promise.allSettled([session.#idle, result]).then(() => {});
    return result;
  }
}

/**
 * Returns what is left of the timeout.
 * @param {Promise<unknown>} idle @param {Plan} plan
 */
async function awaitTurn(idle, { scope, timeoutMs }) {
  const deadline = performance.now() + timeoutMs;
  let left = 0;
  const turn = idle.then(() => {
    left = deadline - performance.now();
  });
  await scope.sleep(timeoutMs, turn);
  if (left > 0) return left;
  throw new NotApplied(scope.isEnded ? "CANCELLED" : "DEADLINE_EXCEEDED", "the session's earlier calls have not ended");
}

module.exports = { Session };
