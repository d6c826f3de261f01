// Cancellation and waiting.
const LONGEST_TIMER_MS = 2 ** 31 - 1;

/** Ends when it is cancelled, when its parent ends, or when its signal is aborted. */
class Scope {
  // Not an AbortSignal: adding a listener there takes linear time, and a client may have thousands of calls.
  /** @type {Set<() => void>} */
  #listeners = new Set();
  #isCancelled = false;
  #parent;
  #signal;

  /** @param {Scope} [parent] @param {AbortSignal} [signal] */
  constructor(parent, signal) {
    this.#parent = parent;
    this.#signal = signal;
  }

  /** @returns {boolean} */
  get isEnded() {
    return Boolean(this.#isCancelled || this.#signal?.aborted || this.#parent?.isEnded);
  }

  cancel() {
    this.#isCancelled = true;
    for (const listener of this.#listeners) listener();
  }

  /** @param {() => void} listener may be called more than once @returns {() => void} removes it */
  onEnd(listener) {
    if (this.isEnded) queueMicrotask(listener);
    this.#signal?.addEventListener("abort", listener);
    this.#listeners.add(listener);
    const leaveParent = this.#parent?.onEnd(listener);
    return () => {
      this.#signal?.removeEventListener("abort", listener);
      this.#listeners.delete(listener);
      leaveParent?.();
    };
  }

  /**
   * Returns after `ms`, or sooner if the scope ends or `event` resolves.
   * @param {number} ms @param {Promise<unknown>} [event] @returns {Promise<void>}
   */
  sleep(ms, event) {
    return new Promise((resolve) => {
      const wake = () => {
        clearTimeout(timer);
        forget();
        resolve();
      };
      const forget = this.onEnd(wake);
      const timer = setTimeout(wake, Math.min(Math.max(Math.ceil(ms), 0), LONGEST_TIMER_MS));
      event?.then(wake);
    });
  }
}

/** Each call of the result gives the next pause in milliseconds: exponential, with jitter. */
function backoff(longestMs = 1000) {
  let next = 10;
  return () => {
    next = Math.min(2 * next, longestMs);
    return (next * (1 + Math.random())) / 2;
  };
}

module.exports = { Scope, backoff };
