const { NotApplied } = require("./errors");
const input = require("./input");
/** @import * as api from "./api" */
/** @import { Plan } from "./cluster" */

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
   * @template {{session: Buffer}} T
   * @param {api.Session | undefined} session @param {Plan} plan
   * @param {(plan: Plan, bytes?: Buffer, note?: (answer: {session?: Buffer}) => void) => Promise<T>} send
   * @returns {Promise<T>}
   */
  static run(session, plan, send) {
    if (session === undefined) return send(plan);
    if (!(session instanceof Session)) throw input.mustBe("session", "a Session", session);
    /** @param {{session?: Buffer}} answer */
    const note = (answer) => {
      if (answer.session?.length) session.#bytes = answer.session;
    };
    const result = awaitTurn(session.#idle, plan).then(async (timeoutMs) => {
      const response = await send({ ...plan, timeoutMs }, session.#bytes, note);
      note(response);
      return response;
    });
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
