// The gRPC methods and their messages.
const { status } = require("@grpc/grpc-js");
const loader = require("@grpc/proto-loader");
const { tooOld } = require("./errors");
const schema = require("./schema.json");
/** @import { ServiceError } from "@grpc/grpc-js" */
/** @import * as api from "./api" */

/** @type {Record<string, any>} */
const types = loader.fromJSON(/** @type {object} */ (schema), {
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

/** @type {Map<object, string>} */
const STREAM_FIELDS = new Map(["Get", "Put", "Delete", "Update"].map((name) => [KeyValue[name], name.toLowerCase()]));

/**
 * The field of MultiplexRequest.Operation for requests of `method`; undefined if the shared stream does not carry them.
 * @param {object} method
 */
const streamFieldOf = (method) => STREAM_FIELDS.get(method);

/**
 * A request is serialized early, because its size decides how it is sent. A message field and a bytes field have the
 * same encoding, so this variant of MultiplexRequest embeds the serialized requests.
 * @returns {(message: object) => Buffer}
 */
function multiplexSerializer() {
  const Request = JSON.parse(JSON.stringify(schema.nested.kv.nested.v1.nested.MultiplexRequest));
  for (const field of STREAM_FIELDS.values()) Request.nested.Operation.fields[field].type = "bytes";
  return /** @type {typeof types} */ (loader.fromJSON({ nested: { Request } })).Request.serialize;
}

const Multiplex = { ...KeyValue.Multiplex, requestSerialize: multiplexSerializer() };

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

/** @param {number} code */
const nameOf = (code) => /** @type {api.Code} */ (status[code] ?? "UNKNOWN");

// Nodes before 0.5.0 lack these. That is a final answer, and no reason to leave the node.
const NEWER_METHODS = [KeyValue.CountLeaves, KeyValue.DeleteLeaves, Admin.DeleteBucket, Admin.SetBucketTtl];
// They reject a new kind of update, and a TTL of a counter, with these words.
const OLD_REJECTIONS = /the update names no operation that is known here|where a write sums up others/;

/** Why one attempt at one node failed. */
class Failure extends Error {
  /** The node said so itself. */
  isAnswer = false;
  mayBeApplied = false;
  /** The value is too large for the shared stream. */
  isLeftOut = false;
  /** Too little of the timeout is left for another attempt. That is not the fault of the node. */
  isTooLate = false;
  /** A gRPC call reached its deadline without an answer. */
  isCutOff = false;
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
   * @param {ServiceError} error @param {string} address @param {string} path of its method
   */
  static from(error, address, path = "") {
    const code = nameOf(error.code);
    const details = detailsOf(error);
    if (details) return Failure.answered({ ...details, code: error.code });
    if (code === "UNIMPLEMENTED" && NEWER_METHODS.some((method) => method.path === path)) {
      return Object.assign(new Failure(code, tooOld(path.replace("/kv.v1.", ""))), { isAnswer: true });
    }
    if (code === "UNIMPLEMENTED" && !error.details) {
      return new Failure(code, `${address} does not offer this call: it is no node's client port, or an older version`);
    }
    if (code !== "DEADLINE_EXCEEDED") return Failure.brokenOff(address, error.details);
    return Object.assign(Failure.timedOut(address), { isCutOff: true });
  }

  /** @param {import("../generated/kv/v1/Failure").Failure__Output} details what the node has answered */
  static answered({ code, message, outcome, left_out, retry_after_ms, session }) {
    const isOld = code === status.INVALID_ARGUMENT && OLD_REJECTIONS.test(message);
    return Object.assign(new Failure(nameOf(code), isOld ? tooOld(`this request (${message})`) : message), {
      isAnswer: true,
      mayBeApplied: outcome !== "NOT_APPLIED",
      isLeftOut: left_out,
      retryAfterMs: Number(retry_after_ms),
      session,
    });
  }

  /** @param {string} address @param {string} reason */
  static unreachable(address, reason) {
    return new Failure("UNAVAILABLE", `cannot connect to ${address}: ${reason}`);
  }

  /** The request was sent. @param {string} address */
  static timedOut(address) {
    return Object.assign(new Failure("DEADLINE_EXCEEDED", `${address} did not answer in time`), { mayBeApplied: true });
  }

  /** The request was sent. @param {string} address @param {string} reason */
  static brokenOff(address, reason) {
    const failure = new Failure("UNAVAILABLE", `the request to ${address} broke off: ${reason}`);
    return Object.assign(failure, { mayBeApplied: true });
  }

  /** Another node, or a later attempt, may succeed. */
  get isTransient() {
    return this.isAnswer ? isTransient(this.code) : !this.isTooLate;
  }
}

/** @param {api.Code} code */
const isTransient = (code) => ["UNAVAILABLE", "RESOURCE_EXHAUSTED", "DEADLINE_EXCEEDED"].includes(code);

/** @param {import("../generated/kv/v1/Leaf").Leaf__Output | null} message */
const toLeaf = (message) => /** @type {api.Leaf | undefined} */ (message ?? undefined);

module.exports = { KeyValue, Admin, Multiplex, Failure, isTransient, streamFieldOf, toLeaf };
