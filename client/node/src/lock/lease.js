const os = require("node:os");

/** For how long a holder may believe in one put. Create it before sending: the node may start counting at once. */
class Lease {
  #sent = performance.now();
  #uptime = os.uptime();

  /** @param {number} ttlMs */
  constructor(ttlMs) {
    this.ttlMs = ttlMs;
    /** The key outlasts the lease by a second or more, because the clocks of nodes differ. */
    this.storedMs = ttlMs + Math.max(1000 - ttlMs / 10, 0);
  }

  leftMs() {
    return Math.max(0.9 * this.ttlMs - this.#ageMs(), 0);
  }

  untilRenewalMs() {
    return this.ttlMs / 3 - this.#ageMs();
  }

  #ageMs() {
    // Only the uptime counts while the machine sleeps, but it may tick in whole seconds.
    const awake = performance.now() - this.#sent;
    const total = 1000 * (os.uptime() - this.#uptime);
    return total > awake + 1000 ? total : awake;
  }
}

module.exports = { Lease };
