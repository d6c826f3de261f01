const { createSecureContext } = require("node:tls");
const { status: Code } = require("@grpc/grpc-js");
const { Cluster } = require("./cluster");
const { Identity } = require("./credentials");
const errors = require("./errors");
const { updates } = require("./watch");
const { Admin, KeyValue } = require("./wire");
/** @import * as api from "./store-api" */

class Refused extends Error {
  /** @param {Code} code @param {string} message */
  constructor(code, message) {
    super(`${Code[code]}: ${message}`);
    this.code = code;
  }
}

class OutcomeUnknown extends Refused {}

/** @param {unknown} error */
function translate(error) {
  if (!(error instanceof errors.DunlinError)) return error;
  return new (error instanceof errors.OutcomeUnknown ? OutcomeUnknown : Refused)(Code[error.code], error.message);
}

/** @param {api.Message} batch @returns {import("./cluster").Plan["write"]} */
function kindOf({ operations = [] }) {
  /** @type {api.Message[]} */
  const writes = operations.flatMap((/** @type {api.Message} */ one) => one.put ?? one.delete ?? one.update ?? []);
  if (writes.length === 0) return undefined;
  return writes.every((write) => write.request_id?.length && !write.first_attempt) ? "repeatable" : "once";
}

/** @implements {api.Store} */
class Store {
  #cluster;

  /** @param {readonly string[]} endpoints @param {api.StoreOptions} options */
  constructor(endpoints, { authority, certificate, key, user, password, unaryOnly } = {}) {
    if ((user || certificate) && !authority) throw new Error("a login needs TLS: give the cluster's authority");
    const context = authority && createSecureContext({ ca: authority, cert: certificate, key });
    // Any target of gRPC will do, such as dns:///host:port or unix:path.
    const targets = endpoints.map((address) => ({ address }));
    this.#cluster = new Cluster(targets, new Identity(() => context, { user, password }), { unaryOnly });
  }

  /** @type {api.Store["call"]} */
  async call(name, request, { service = "keys", patience = 10_000 } = {}) {
    const method = { keys: KeyValue, admin: Admin }[service]?.[name[0].toUpperCase() + name.slice(1)];
    if (!method || method.responseStream) throw new Refused(Code.INVALID_ARGUMENT, `${service} has no call ${name}`);
    const plan = { ...this.#cluster.plan({}), timeoutMs: patience, attemptMs: 2000 };
    try {
      if (/\/(Put|Delete|Update)$/.test(method.path)) return await this.#cluster.write(method, request, plan);
      return await this.#cluster.call(method, request, { ...plan, write: kindOf(request) });
    } catch (error) {
      throw translate(error);
    }
  }

  /** @type {api.Store["watch"]} */
  async *watch(request) {
    try {
      yield* updates(this.#cluster, request, this.#cluster.plan({ timeoutMs: 60_000 }), Infinity);
    } catch (error) {
      throw translate(error);
    }
  }

  /** @type {api.Store["createBucket"]} */
  createBucket(bucket) {
    return this.call("CreateBucket", bucket, { service: "admin" });
  }

  close() {
    this.#cluster.close();
  }
}

module.exports = { Code, Refused, OutcomeUnknown, Store };
