const grpc = require("@grpc/grpc-js");
const { Dispatcher } = require("./dispatch/dispatcher");
const { LONGEST_CALL_MS, afterReading } = require("./dispatch/operation");
const { Transfers } = require("./transfers");
const { Admin, Failure, Multiplex } = require("./wire");
/** @import { Identity } from "./credentials" */
/** @import { Scope } from "./scope" */
/** @import { Method } from "./wire" */

const { READY, TRANSIENT_FAILURE } = grpc.connectivityState;
const HEALTH_CHECK = "/grpc.health.v1.Health/Check";
const NO_ANSWER = [grpc.status.UNAVAILABLE, grpc.status.DEADLINE_EXCEEDED, grpc.status.CANCELLED];

// A proxy would take these targets of gRPC for its own machine.
const LOOPBACK_TARGET = /^((dns|ipv4|ipv6):(.*\/)?)?(localhost|127(\.\d+){3}|\[::1\])(:|$)/;

const CHANNEL_OPTIONS = {
  // A value alone may have the default of 4 MiB.
  "grpc.max_receive_message_length": 64 << 20,
  // With the default of 64 KiB, a value of 4 MiB would need at least 64 round trips.
  "grpc-node.flow_control_window": 4 << 20,
  "grpc.enable_retries": 0,
  // With a buffer, gRPC would report a stream's message as written while it still waits for flow control.
  "grpc.per_rpc_retry_buffer_size": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.enable_channelz": 0,
  "grpc.service_config_disable_resolution": 1,
  // A new channel connects at once, instead of inheriting the backoff of the last.
  "grpc.use_local_subchannel_pool": 1,
};

/** @typedef {{address: string, host?: string}} Endpoint Without `host`, gRPC interprets `address`. */

/**
 * gRPC keeps the process alive while any call is open, even an idle shared stream, and has no option against that.
 * The credentials are the only place where it hands out its sockets, so this makes them ignore gRPC's ref().
 * @param {grpc.ChannelCredentials} credentials
 */
function unrefSockets(credentials) {
  const createConnector = credentials._createSecureConnector;
  credentials._createSecureConnector = (...parameters) => {
    const connector = createConnector.apply(credentials, parameters);
    const { connect } = connector;
    connector.connect = async (socket) => {
      const connected = await connect.call(connector, socket);
      connected.socket.ref = () => connected.socket;
      return connected;
    };
    return connector;
  };
}

/** A channel to one node. After a failure it takes no new calls, and closes when its last call ends. */
class Connection {
  isRetired = false;
  #users = 0;
  #client;
  #identity;
  /** @type {NodeJS.Timeout | undefined} keeps the process alive while the connection has users */
  #keepAlive;

  /** @param {Endpoint} endpoint @param {Identity} identity @param {import("./dispatch/dispatcher").DispatchOptions} dispatch */
  constructor({ address, host }, identity, dispatch) {
    const [credentials, options] = identity.forChannel(host);
    unrefSockets(credentials);
    this.address = address;
    /** @type {Dispatcher} */
    this.dispatcher = new Dispatcher(this, dispatch);
    /** @type {Transfers} */
    this.transfers = new Transfers(this, () => new Connection({ address, host }, identity, dispatch));
    this.#identity = identity;
    this.#client = host
      ? new grpc.Client(`dns:${address}`, credentials, { ...CHANNEL_OPTIONS, ...options })
      : new grpc.Client(address, credentials, {
          ...CHANNEL_OPTIONS,
          "grpc.enable_http_proxy": LOOPBACK_TARGET.test(address) ? 0 : 1,
        });
  }

  get isReady() {
    return this.#client.getChannel().getConnectivityState(false) === READY;
  }

  acquire() {
    if (this.#users++ === 0) this.#keepAlive = setInterval(() => {}, LONGEST_CALL_MS);
  }

  release() {
    if (--this.#users > 0) return;
    clearInterval(this.#keepAlive);
    if (this.isRetired) this.#close();
  }

  /** Requests that have not been sent fail, so that their calls try another connection. */
  retire() {
    if (this.isRetired) return;
    this.isRetired = true;
    if (this.#users === 0) this.#close();
    else this.dispatcher.schedule();
  }

  #close() {
    this.dispatcher.close();
    this.transfers.close();
    this.#client.close();
  }

  /**
   * Connecting first separates "never sent" from "outcome unknown".
   * @param {Scope} scope @param {number} deadline
   */
  async connect(scope, deadline) {
    const channel = this.#client.getChannel();
    for (;;) {
      const state = channel.getConnectivityState(true);
      const left = deadline - performance.now();
      if (scope.isEnded) throw new Failure("CANCELLED", "cancelled");
      if (state === READY) return;
      if (state === TRANSIENT_FAILURE || left <= 0) {
        this.retire();
        const reason = left > 0 ? await this.#obstacle(scope, deadline) : "no answer in time";
        throw Failure.unreachable(this.address, reason);
      }
      await scope.sleep(left, new Promise((changed) => channel.watchConnectivityState(state, Infinity, changed)));
    }
  }

  /**
   * gRPC tells only a call why a channel has failed.
   * @param {Scope} scope @param {number} deadline
   */
  #obstacle(scope, deadline) {
    return this.call(Admin.WhoAmI, Buffer.alloc(0), scope, deadline).then(
      () => "it was not ready",
      ({ message }) => message.replace(/^.*(Last error|broke off): (Error: )?|\.? Resolution note.*/gs, ""),
    );
  }

  /**
   * Whether a health check gets any answer within `ms`. If not, the connection is retired.
   * @param {Scope} scope @param {number} ms @returns {Promise<boolean>}
   */
  answers(scope, ms) {
    return new Promise((resolve) => {
      const empty = () => Buffer.alloc(0);
      const call = this.#client.makeUnaryRequest(HEALTH_CHECK, empty, empty, {}, (error) => {
        forget();
        cancelTimer();
        const hasAnswered = !error || !NO_ANSWER.includes(error.code);
        if (!hasAnswered && !scope.isEnded) this.retire();
        resolve(hasAnswered);
      });
      const forget = scope.onEnd(() => call.cancel());
      const cancelTimer = afterReading(ms, () => call.cancel());
    });
  }

  /** Opens the call of a shared stream. It does not count as a user of the connection. */
  multiplex() {
    const { path, requestSerialize, responseDeserialize } = Multiplex;
    return this.#client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, this.#identity.metadata());
  }

  /**
   * Sends a serialized request as a unary call, without waiting in the dispatcher's queue.
   * @template Response
   * @param {Method<never, Response>} method @param {Buffer} request @param {Scope} scope @param {number} deadline
   * @returns {Promise<Response>}
   */
  call({ path, responseDeserialize }, request, scope, deadline) {
    const metadata = this.#identity.metadata();
    // Lets a failure carry a long session. Node.js takes 64 KiB of headers.
    metadata.set("kv-max-metadata-bytes", "45000");
    const options = { deadline: Date.now() + Math.min(Math.ceil(deadline - performance.now()), LONGEST_CALL_MS) };
    return new Promise((resolve, reject) => {
      /** @type {grpc.requestCallback<Response>} */
      const done = (error, response) => {
        forget();
        if (error) reject(this.#failure(error, scope, path));
        else resolve(/** @type {Response} */ (response));
      };
      const forget = scope.onEnd(() => call.cancel());
      const call = this.#client.makeUnaryRequest(
        path,
        (bytes) => bytes,
        responseDeserialize,
        request,
        metadata,
        options,
        done,
      );
    });
  }

  /**
   * Resolves when the first message has come, or the stream has ended without one.
   * @template Request, Response
   * @param {Method<Request, Response>} method @param {Request} request @param {Scope} scope
   * @param {{deadline: number, silenceMs: number, isEndless?: boolean}} limits `deadline` is for the first message
   * @returns {Promise<Stream<Response>>}
   */
  async stream({ path, requestSerialize, responseDeserialize }, request, scope, { deadline, silenceMs, isEndless }) {
    const options = isEndless ? {} : { deadline: Date.now() + LONGEST_CALL_MS };
    const metadata = this.#identity.metadata();
    const call = this.#client.makeServerStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      metadata,
      options,
    );
    const close = () => call.cancel();
    const forget = scope.onEnd(close);
    this.acquire();
    /** @type {grpc.ServiceError | undefined} */
    let error;
    call.on("error", (emitted) => {
      error ??= /** @type {grpc.ServiceError} */ (emitted);
    });
    call.once("status", () => {
      forget();
      this.release();
    });
    const messages = call[Symbol.asyncIterator]();

    // Silence counts only while somebody waits, so a slow reader does not break the stream.
    const next = async (ms = silenceMs) => {
      const timer = setTimeout(() => {
        error ??= /** @type {grpc.ServiceError} */ ({ code: grpc.status.DEADLINE_EXCEEDED });
        close();
      }, ms);
      const { value } = await messages.next().catch(() => ({ value: undefined }));
      clearTimeout(timer);
      if (value === undefined && error) throw this.#failure(error, scope);
      return value;
    };
    return { first: await next(Math.max(deadline - performance.now(), 1)), next, close };
  }

  /** @param {grpc.ServiceError} error @param {Scope} scope @param {string} [path] of the method */
  #failure(error, scope, path) {
    const failure = Failure.from(error, this.address, path);
    if (!failure.isAnswer && !scope.isEnded) this.retire();
    return failure;
  }
}

/**
 * @template Message
 * @typedef {object} Stream
 * @property {Message | undefined} first
 * @property {(silenceMs?: number) => Promise<Message | undefined>} next undefined at the end
 * @property {() => void} close
 */

module.exports = { Connection };
