const { NotApplied, tooOld } = require("./errors");
const { Session } = require("./session");
const { Failure, KeyValue, toLeaf } = require("./wire");
/** @import * as api from "./api" */
/** @import { Cluster, Plan } from "./cluster" */
/** @import { ScanRequest } from "../generated/kv/v1/ScanRequest" */
/** @import { ScanResponse__Output } from "../generated/kv/v1/ScanResponse" */

const MAX_KEY_BYTES = 4096;

/**
 * The first key after `key`; empty if there is none.
 * @param {Buffer} key
 */
function successor(key) {
  if (key.length < MAX_KEY_BYTES) return Buffer.concat([key, Buffer.of(0)]);
  let last = key.length - 1;
  while (key[last] === 0xff) last--;
  return last < 0 ? Buffer.alloc(0) : Buffer.concat([key.subarray(0, last), Buffer.of(key[last] + 1)]);
}

/** The pages of a scan, from one stream after another. Its reader keeps `request` at the position that it has reached. */
class Pages {
  #cluster;
  #request;
  #silenceMs;
  /** @type {import("./connection").Stream<ScanResponse__Output> | undefined} */
  #stream;
  #hasMoved = false;
  /** @type {Buffer | undefined} the session of the stream's last page, if the node uses one */
  #session;

  /** @param {Cluster} cluster @param {ScanRequest} request @param {number} silenceMs */
  constructor(cluster, request, silenceMs) {
    this.#cluster = cluster;
    this.#request = request;
    this.#silenceMs = silenceMs;
  }

  /** Returns undefined at the end. @param {import("./session").Turn} turn */
  async next({ plan, session, note }) {
    // The stream knows nothing of the session's calls since its last page, so its next page would erase them.
    if (this.#session?.length && this.#session !== session()) this.close();
    this.#request.session = session();
    const page = await this.#read(plan);
    if (!page) return undefined;
    if (this.#request.reverse && !page.reverse) throw new NotApplied("FAILED_PRECONDITION", tooOld("reverse scans"));
    this.#hasMoved ||= page.cursor.length > 0 || page.entries.length > 0;
    this.#session = page.session;
    note(page);
    return page;
  }

  close() {
    this.#stream?.close();
    this.#stream = undefined;
    this.#hasMoved = false;
  }

  /** @param {Plan} plan */
  async #read(plan) {
    try {
      if (this.#stream) return await this.#stream.next();
    } catch (failure) {
      if (!(failure instanceof Failure)) throw failure;
      if (!failure.isTransient || !this.#hasMoved)
        throw new NotApplied(failure.code, failure.message, failure.retryAfterMs);
      this.close();
      await plan.scope.sleep(Math.min(failure.retryAfterMs, plan.timeoutMs));
    }
    this.#stream = await this.#cluster.open(
      plan,
      (connection, deadline, scope) =>
        connection.stream(KeyValue.Scan, this.#request, scope, { deadline, silenceMs: this.#silenceMs }),
      { lane: "large", returnsValues: true },
    );
    return this.#stream.first;
  }
}

/**
 * Each page takes its own turn in the session, so the reader can use the session between entries.
 * @param {Cluster} cluster @param {ScanRequest & {limit: number}} request @param {Plan} plan @param {api.Session} [session]
 * @returns {ReturnType<api.Bucket["scan"]>}
 */
async function* scan(cluster, request, plan, session) {
  const pages = new Pages(cluster, request, plan.timeoutMs);
  const next = () => Session.run(session, plan, (turn) => pages.next(turn));
  try {
    for (let page = await next(); page; page = await next()) {
      request.cursor = page.cursor;
      for (const { key, values, token, leaf, expires_ms } of page.entries) {
        if (plan.scope.isEnded) throw new NotApplied("CANCELLED", "the scan was aborted, or its client is closed");
        let isLast = request.limit > 0 && --request.limit === 0;
        if (!request.reverse) {
          request.start = leaf ? key : successor(key);
          request.after = leaf;
          isLast ||= request.start.length === 0;
        }
        yield { key, values, token, leaf: toLeaf(leaf), expiresMs: values.map((_, i) => Number(expires_ms[i] ?? 0)) };
        if (isLast) return;
      }
      if (request.reverse && page.cursor.length === 0) return;
    }
  } finally {
    pages.close();
  }
}

module.exports = { scan };
