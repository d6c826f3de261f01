/** @import { SharedStream } from "./shared-stream" */

// Old nodes and some proxies never send a greeting. They are asked again after this time.
const REOPEN_AFTER_MS = 5000;

/** The shared streams of one connection. It opens the first, and replaces each before a proxy would reset it. */
class Streams {
  #open;
  /** @type {SharedStream | undefined} */
  #current;
  /** @type {SharedStream | undefined} */
  #successor;
  /** @type {SharedStream[]} including retired ones that wait for results */
  #all = [];
  #nextOpening = 0;

  /** @param {() => SharedStream} open */
  constructor(open) {
    this.#open = open;
  }

  /**
   * Returns the stream to use now, if any. Opens a new one when that is due, without waiting for its greeting.
   * @param {number} now
   */
  current(now) {
    if (this.#successor?.isOpen) {
      this.#current?.retire();
      this.#current = this.#successor;
      this.#successor = undefined;
      this.#nextOpening = 0;
    }
    if (now >= this.#nextOpening && (this.#current?.needsSuccessor(now) ?? true)) {
      this.#successor?.retire();
      this.#successor = this.#open();
      this.#nextOpening = now + REOPEN_AFTER_MS;
      this.#all = [...this.#all.filter((stream) => !stream.hasEnded), this.#successor];
    }
    return this.#current;
  }

  flush() {
    for (const stream of this.#all) stream.flush();
  }

  cancel() {
    for (const stream of this.#all) stream.cancel("the connection is closed");
  }
}

module.exports = { Streams };
