// The gRPC methods and their messages.
const { status } = require("@grpc/grpc-js");
const loader = require("@grpc/proto-loader");
/** @import { ServiceError } from "@grpc/grpc-js" */
/** @import * as api from "./api" */

/** @type {Record<string, any>} */
const types = loader.fromJSON(/** @type {object} */ (require("./schema.json")), {
  longs: String,
  enums: String,
  defaults: true,
});

/** @type {import("../generated/kv/v1/KeyValue").KeyValueDefinition} */
const KeyValue = types["kv.v1.KeyValue"];
/** @type {import("../generated/kv/v1/Admin").AdminDefinition} */
const Admin = types["kv.v1.Admin"];

/**
 * @template Request, Response
 * @typedef {object} Method
 * @property {string} path
 * @property {(request: Request) => Buffer} requestSerialize
 * @property {(bytes: Buffer) => Response} responseDeserialize
 */

/** @param {ServiceError} error @returns {import("../generated/kv/v1/Failure").Failure__Output | undefined} */
function detailsOf(error) {
  try {
    const [packed] = error.metadata.get("grpc-status-details-bin");
    for (const { type_url, value } of types["kv.v1.RpcStatus"].deserialize(packed).details) {
      if (type_url.endsWith("/kv.v1.Failure")) return types["kv.v1.Failure"].deserialize(value);
    }
  } catch {
    // Missing or unreadable details promise nothing.
  }
  return undefined;
}

/** Why one attempt at one node failed. */
class Failure extends Error {
  /** The node said so itself. */
  isAnswer = false;
  mayBeApplied = false;
  retryAfterMs = 0;
  /** @type {Buffer | undefined} */
  session;

  /** @param {api.Code} code @param {string} message */
  constructor(code, message) {
    super(message);
    this.code = code;
  }

  /**
   * Of a request that was sent.
   * @param {ServiceError} error @param {string} address
   */
  static from(error, address) {
    const code = /** @type {api.Code} */ (status[error.code] ?? "UNKNOWN");
    const details = detailsOf(error);
    if (details) {
      return Object.assign(new Failure(code, details.message), {
        isAnswer: true,
        mayBeApplied: details.outcome !== "NOT_APPLIED",
        retryAfterMs: Number(details.retry_after_ms),
        session: details.session,
      });
    }
    if (code === "UNIMPLEMENTED" && !error.details) {
      return new Failure(code, `${address} does not offer this call: it is no node's client port, or an older version`);
    }
    const failure =
      code === "DEADLINE_EXCEEDED"
        ? new Failure(code, `${address} did not answer in time`)
        : new Failure("UNAVAILABLE", `the request to ${address} broke off: ${error.details}`);
    return Object.assign(failure, { mayBeApplied: true });
  }

  /** Another node, or a later attempt, may succeed. */
  get isTransient() {
    return !this.isAnswer || isTransient(this.code);
  }
}

/** @param {api.Code} code */
const isTransient = (code) => ["UNAVAILABLE", "RESOURCE_EXHAUSTED", "DEADLINE_EXCEEDED"].includes(code);

/** @param {import("../generated/kv/v1/Leaf").Leaf__Output | null} message */
const toLeaf = (message) => /** @type {api.Leaf | undefined} */ (message ?? undefined);

module.exports = { KeyValue, Admin, Failure, isTransient, toLeaf };
