// Gets or puts of many keys. They run in groups of concurrent calls, so each key has its own retries and outcome.
const { DunlinError, NotApplied, PartlyApplied } = require("./errors");
const { Scope } = require("./scope");
const { isTransient } = require("./wire");
/** @import * as api from "./api" */
/** @import { Turn } from "./session" */

/** @typedef {{key: api.Bytes, value?: api.Bytes}} Keyed */

const GROUP_KEYS = 250;
const GROUP_BYTES = 1 << 20;

/**
 * @template {Keyed} Request
 * @param {Request[]} requests @param {number} mostKeys
 */
function* groups(requests, mostKeys) {
  let first = 0;
  let bytes = 0;
  for (const [index, { key, value }] of requests.entries()) {
    bytes += key.length + (value?.length ?? 0);
    if (index + 1 - first < mostKeys && bytes < GROUP_BYTES && index + 1 < requests.length) continue;
    yield requests.slice(first, index + 1);
    first = index + 1;
    bytes = 0;
  }
}

/** @param {unknown} error */
function asResult(error) {
  if (error instanceof DunlinError) return error;
  throw error;
}

/**
 * Returns a result or an error for each request. After an error for which `stops` is true, later groups are not sent.
 * @template {Keyed} Request
 * @template Result
 * @param {Request[]} requests @param {Turn} turn @param {(request: Request, turn: Turn) => Promise<Result>} send
 * @param {(error: DunlinError) => boolean} stops
 */
async function sendAll(requests, turn, send, stops) {
  // The keys share one listener on the caller's signal, because Node.js warns about more than ten.
  const scope = new Scope();
  const forget = turn.plan.scope.onEnd(() => scope.cancel());
  if (turn.plan.scope.isEnded) scope.cancel();
  const shared = { ...turn, plan: { ...turn.plan, scope } };
  /** @type {(Result | DunlinError)[]} */
  const results = [];
  try {
    // In a session, each request needs the session from the previous answer.
    for (const group of groups(requests, turn.session() ? 1 : GROUP_KEYS)) {
      const ofGroup = await Promise.all(group.map((request) => send(request, shared).catch(asResult)));
      results.push(...ofGroup);
      const error = ofGroup.filter((result) => result instanceof DunlinError).find(stops);
      if (!error) continue;
      const unsent = new NotApplied(error.code, "it was not sent, because an earlier key failed", error.retryAfterMs);
      return requests.map((_, index) => results[index] ?? unsent);
    }
    return results;
  } finally {
    forget();
  }
}

/**
 * @template {Keyed} Request
 * @param {Request[]} requests @param {Turn} turn @param {(request: Request, turn: Turn) => Promise<api.Read>} get
 */
async function getAll(requests, turn, get) {
  return (await sendAll(requests, turn, get, () => true)).map((result) => {
    if (result instanceof DunlinError) throw result;
    return result;
  });
}

/** The remaining keys would fail in the same way. @param {DunlinError} error */
const affectsAllKeys = ({ code }) => isTransient(code) || ["CANCELLED", "UNAUTHENTICATED", "NOT_FOUND"].includes(code);

/**
 * @template {Keyed & {request_id: Buffer}} Request
 * @param {Request[]} requests all with the same id
 * @param {Turn} turn @param {(request: Request, turn: Turn) => Promise<api.Written>} put
 */
async function putAll(requests, turn, put) {
  const results = await sendAll(requests, turn, put, affectsAllKeys);
  const errors = results.filter((result) => result instanceof DunlinError);
  if (errors.length === 0) return /** @type {api.Written[]} */ (results);
  const [first] = errors;
  if (results.every((result) => result instanceof NotApplied)) throw first;
  const message = `${errors.length} of ${results.length} puts failed, as the error's results show. The first: ${first.message}`;
  const requestId = Buffer.from(requests[0].request_id);
  throw Object.assign(new PartlyApplied(first.code, message, first.retryAfterMs), { requestId, results });
}

module.exports = { getAll, putAll };
