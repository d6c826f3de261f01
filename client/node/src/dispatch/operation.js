/** @import { Scope } from "../scope" */
/** @import { Failure, Method } from "../wire" */

// Nodes before 0.5.0 reject a timeout of more than a minute.
const LONGEST_CALL_MS = 59_000;

/**
 * Like setTimeout, but reads the sockets first. If the event loop was blocked, an answer may be waiting there.
 * @param {number} ms @param {() => void} action @returns {() => void} cancels the timer
 */
function afterReading(ms, action) {
  /** @type {NodeJS.Immediate | undefined} */
  let immediate;
  const expire = () => {
    immediate = setImmediate(action);
  };
  const timer = setTimeout(expire, Math.max(Math.ceil(ms), 1));
  return () => {
    clearTimeout(timer);
    clearImmediate(immediate);
  };
}

/**
 * @typedef {object} TimeLimits
 * @property {number} deadline of the whole call, on the clock of performance.now()
 * @property {number} attemptMs how long to wait for the answer once the request has been sent
 * @property {number} transferMs further time for moving a large value; 0 unless the attempt is a transfer
 */

/** One attempt of a call at one node. It first waits in a queue, and is then sent on a stream or as a unary call. */
class Operation {
  /** @type {(() => void) | undefined} */
  #stopWaiting;
  #resolve;
  #reject;

  /**
   * @param {Method<never, unknown>} method @param {Buffer} request serialized @param {Scope} scope @param {TimeLimits} limits
   * @param {(response: unknown) => void} resolve @param {(failure: Failure) => void} reject
   */
  constructor(method, request, scope, { deadline, attemptMs, transferMs }, resolve, reject) {
    this.method = method;
    this.request = request;
    this.scope = scope;
    this.deadline = deadline;
    this.attemptMs = Math.min(attemptMs, LONGEST_CALL_MS);
    this.transferMs = transferMs;
    this.#resolve = resolve;
    this.#reject = reject;
  }

  /**
   * The timeout of the request if it is sent at `now`.
   * @param {number} now
   */
  timeoutMs(now) {
    return Math.ceil(Math.min(this.attemptMs + this.transferMs, this.deadline - now));
  }

  /**
   * Calls `wake` once, after `ms` or when the scope ends. It replaces the previous wait. A result ends the wait.
   * @param {number} ms @param {() => void} wake
   */
  wait(ms, wake) {
    this.stopWaiting();
    const wakeOnce = () => {
      if (this.#stopWaiting !== stop) return;
      this.stopWaiting();
      wake();
    };
    const cancelTimer = afterReading(ms, wakeOnce);
    const forget = this.scope.onEnd(wakeOnce);
    const stop = () => {
      cancelTimer();
      forget();
    };
    this.#stopWaiting = stop;
  }

  stopWaiting() {
    this.#stopWaiting?.();
    this.#stopWaiting = undefined;
  }

  /** Only the first result counts. @param {unknown} response */
  succeed(response) {
    this.stopWaiting();
    this.#resolve(response);
  }

  /** @param {Failure} failure */
  fail(failure) {
    this.stopWaiting();
    this.#reject(failure);
  }
}

module.exports = { LONGEST_CALL_MS, Operation, afterReading };
