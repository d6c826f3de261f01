// The client's side of one Multiplex call. The comment on that method in kv.proto is the protocol.
const { Failure, streamFieldOf } = require("../wire");
/** @import { ClientDuplexStream } from "@grpc/grpc-js" */
/** @import { MultiplexResponse__Output as Response } from "../../generated/kv/v1/MultiplexResponse" */
/** @import { Operation } from "./operation" */

/** @typedef {ClientDuplexStream<object, Response>} Call */

/**
 * @typedef {object} StreamEvents
 * @property {() => void} onChange the stream may have room now, or has ended
 * @property {() => void} onNodeLost the node is silent or shuts down, or the stream broke with operations on it
 */

const OPERATIONS_PER_MESSAGE = 128;
const BYTES_PER_MESSAGE = 128 << 10;
// An upper bound for the framing, tag, timeout and cancellation of one operation.
const OVERHEAD_BYTES = 32;
const LARGEST_REQUEST_BYTES = (64 << 10) - OVERHEAD_BYTES;
const RENEW_AFTER_BYTES = 512 << 10;
const LIFETIME_BYTES = 960 << 10;
const RENEW_AFTER_MS = 30_000;
const LIFETIME_MS = 50_000;
const SILENCE_MS = 1000;
// A shorter timeout may be below the round-trip time, so its expiry says nothing about the connection.
const CONCLUSIVE_TIMEOUT_MS = 200;

class SharedStream {
  #call;
  #address;
  #events;
  #openedAt = performance.now();
  #heardAt = this.#openedAt;
  #lifetime = setTimeout(() => this.retire(), LIFETIME_MS).unref();
  /** @type {"opening" | "open" | "retired" | "ended"} */
  #state = "opening";
  #window = 0;
  #lastTag = 0;
  #sentBytes = 0;
  #flushedBytes = 0;
  #unwrittenMessages = 0;
  /** @type {Map<number, Operation>} by tag; an abandoned operation keeps its place in the window until its result */
  #unanswered = new Map();
  /** @type {object[]} for the next message */
  #operations = [];
  /** @type {number[]} for the next message */
  #cancellations = [];

  /** @param {Call} call @param {string} address @param {StreamEvents} events */
  constructor(call, address, events) {
    this.#call = call;
    this.#address = address;
    this.#events = events;
    call.on("data", (message) => this.#receive(message));
    call.on("error", () => {}); // "status" follows
    // Messages that arrived before the status may still be in the call's buffer.
    call.on("status", ({ details }) => setImmediate(() => this.cancel(details || "the stream has ended")));
  }

  /** The greeting has arrived, and the stream is not retired. */
  get isOpen() {
    return this.#state === "open";
  }

  get hasEnded() {
    return this.#state === "ended";
  }

  /** Also while a message is being written: in gRPC's buffer, an operation could expire and still be sent. */
  get isFull() {
    return this.#unwrittenMessages > 0 || this.#unanswered.size >= this.#window;
  }

  /** @param {number} now */
  needsSuccessor(now) {
    return !this.isOpen || this.#sentBytes >= RENEW_AFTER_BYTES || now - this.#openedAt >= RENEW_AFTER_MS;
  }

  /**
   * Whether the operation may be sent here, as soon as the stream is not full.
   * @param {Operation} operation @param {number} now
   */
  accepts({ request }, now) {
    const fits = this.#sentBytes + request.length + OVERHEAD_BYTES <= LIFETIME_BYTES;
    return this.isOpen && fits && now - this.#openedAt < LIFETIME_MS;
  }

  /**
   * The operation counts as sent, so call flush() before returning to the event loop.
   * @param {Operation} operation @param {number} now
   */
  add(operation, now) {
    const tag = ++this.#lastTag;
    const timeout_ms = operation.timeoutMs(now);
    this.#unanswered.set(tag, operation);
    this.#sentBytes += operation.request.length + OVERHEAD_BYTES;
    this.#operations.push({ tag, timeout_ms, [`${streamFieldOf(operation.method)}`]: operation.request });
    operation.wait(timeout_ms, () => this.#abandon(tag, operation, now));
    const isLong = this.#sentBytes - this.#flushedBytes >= BYTES_PER_MESSAGE;
    if (isLong || this.#operations.length === OPERATIONS_PER_MESSAGE) this.flush();
  }

  flush() {
    if (this.#operations.length + this.#cancellations.length === 0) return;
    const message = { operations: this.#operations.splice(0), cancel: this.#cancellations.splice(0) };
    if (this.hasEnded || this.#call.writableEnded) return;
    this.#flushedBytes = this.#sentBytes;
    this.#unwrittenMessages++;
    this.#call.write(message, () => {
      this.#unwrittenMessages--;
      this.#events.onChange();
    });
  }

  /** The stream accepts no more operations, and is half-closed when it has all results. */
  retire() {
    if (this.#state === "opening") this.cancel("the node sent no greeting");
    if (this.hasEnded) return;
    this.#state = "retired";
    if (this.#unanswered.size > 0 || this.#call.writableEnded) return;
    this.#call.end();
    clearTimeout(this.#lifetime);
    this.#lifetime = setTimeout(() => this.cancel("the node did not end the stream"), LIFETIME_MS).unref();
  }

  /**
   * Resets the call. The operations without a result have an unknown outcome.
   * @param {string} reason
   */
  cancel(reason) {
    if (this.hasEnded) return;
    this.#state = "ended";
    clearTimeout(this.#lifetime);
    this.#call.cancel();
    if (this.#unanswered.size > 0) {
      this.#failAbove(0, Failure.brokenOff(this.#address, reason));
      this.#events.onNodeLost();
    }
    this.#events.onChange();
  }

  /** @param {Response} message */
  #receive({ greeting, results, drain }) {
    this.#heardAt = performance.now();
    if (greeting && this.#state === "opening") {
      this.#state = "open";
      this.#window = greeting.window;
    }
    for (const result of results) this.#complete(result);
    if (drain) {
      this.#failAbove(drain.last_tag, new Failure("UNAVAILABLE", `${this.#address} is shutting down`));
      this.#events.onNodeLost();
    }
    if (drain || this.#state === "retired") this.retire();
    this.#events.onChange();
  }

  /** @param {Response["results"][number]} result */
  #complete({ tag, get, write, failure }) {
    const operation = this.#unanswered.get(tag);
    if (!operation) return;
    this.#unanswered.delete(tag);
    const response = streamFieldOf(operation.method) === "get" ? get : write;
    if (!response) {
      operation.fail(failure ? Failure.answered(failure) : Failure.brokenOff(this.#address, "its result is empty"));
      return;
    }
    // Without these copies, a value that the program keeps would keep the whole message in memory.
    response.token = Buffer.from(response.token);
    if (get) get.values = get.values.map((value) => Buffer.from(value));
    operation.succeed(response);
  }

  /** @param {number} lastTag @param {Failure} failure */
  #failAbove(lastTag, failure) {
    for (const [tag, operation] of this.#unanswered) {
      if (tag <= lastTag) continue;
      this.#unanswered.delete(tag);
      operation.fail(failure);
    }
  }

  /**
   * The caller was aborted or has timed out. The cancellation is written before the caller can send a newer write.
   * @param {number} tag @param {Operation} operation @param {number} sentAt
   */
  #abandon(tag, operation, sentAt) {
    if (this.#cancellations.push(tag) === 1) queueMicrotask(() => this.flush());
    operation.fail(Failure.timedOut(this.#address));
    const timeoutMs = operation.timeoutMs(sentAt);
    this.#resetIfSilent(tag, sentAt + timeoutMs);
    const hasWaited = !operation.scope.isEnded && timeoutMs >= CONCLUSIVE_TIMEOUT_MS;
    if (hasWaited && this.#heardAt < sentAt) this.#events.onNodeLost();
  }

  /**
   * Cancels the call once the result for `tag` is overdue and the node sends nothing else either.
   * @param {number} tag @param {number} dueAt
   */
  #resetIfSilent(tag, dueAt) {
    if (!this.#unanswered.has(tag)) return;
    const left = Math.max(dueAt, this.#heardAt) + SILENCE_MS - performance.now();
    if (left <= 0) this.cancel("the node has stopped answering");
    else setTimeout(() => setImmediate(() => this.#resetIfSilent(tag, dueAt)), Math.min(left, SILENCE_MS)).unref();
  }
}

module.exports = { LARGEST_REQUEST_BYTES, SharedStream };
