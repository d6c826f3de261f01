// A small client for Dunlin: it takes several endpoints, and repeats what is safe to repeat.
//
// It reads the .proto files when it starts, so there is no code to generate. Their comments are the reference.
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import grpc from "@grpc/grpc-js";
import loader from "@grpc/proto-loader";
import protobuf from "protobufjs";

// Beside a copy of this file, or in Dunlin's repository.
const protos = ["proto/", "../../../proto/"]
  .map((path) => fileURLToPath(new URL(path, import.meta.url)))
  .find((path) => existsSync(`${path}kv/v1/kv.proto`));
if (!protos) throw new Error("kv.proto is missing: copy Dunlin's proto/ directory beside dunlin.js");
const definition = loader.loadSync(["kv/v1/kv.proto", "kv/v1/admin.proto"], {
  includeDirs: [protos],
  keepCase: true, // fields have the names of the .proto files
  longs: String, // a number holds no 64 bits
  enums: String,
  defaults: true,
});
const { KeyValue, Admin } = grpc.loadPackageDefinition(definition).kv.v1;

const root = new protobuf.Root();
root.resolvePath = (_, file) => (file.startsWith("kv/") ? protos + file : file);
root.loadSync(["kv/v1/kv.proto", "kv/v1/status.proto"]);
const Failure = root.lookupType("kv.v1.Failure");
const { UNKNOWN } = Failure.lookupEnum("Outcome").values;

export const Code = grpc.status;

// The request failed. If it was a write, it was certainly not applied.
export class Refused extends Error {
  constructor(code, message) {
    super(`${Code[code]}: ${message}`);
    this.code = code;
  }
}

// The write may have been stored, and may spread. For 10 minutes you can call the same request again.
export class OutcomeUnknown extends Refused {}

export class Store {
  #nodes;
  #metadata = new grpc.Metadata();

  // With `authority` it uses TLS. That, `certificate` and `key` are the bytes of PEM files.
  constructor(endpoints, { authority, certificate, key, user, password } = {}) {
    if ((user || certificate) && !authority) throw new Error("a login needs TLS: give the cluster's authority");
    if (user) this.#metadata.set("authorization", `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`);
    // By default gRPC receives 4 MiB, and a value alone may have that.
    const options = { "grpc.max_receive_message_length": 64 << 20 };
    const credentials = authority
      ? grpc.credentials.createSsl(authority, key, certificate)
      : grpc.credentials.createInsecure();
    this.#nodes = endpoints.map((endpoint) => ({
      keys: new KeyValue(endpoint, credentials, options),
      admin: new Admin(endpoint, credentials, options),
    }));
  }

  // Sends the request to one node after another until one answers it, for `patience` milliseconds.
  // Each write gets a request id. All attempts with one id count as one write.
  async call(method, request, { service = "keys", patience = 10_000 } = {}) {
    const isWrite = ["Put", "Delete", "Update"].includes(method);
    if (isWrite && !request.request_id) {
      request.request_id = randomBytes(16);
      request.first_attempt = true;
    }
    let mayBeStored = false;
    let error = new Refused(Code.UNAVAILABLE, "no node could be reached");
    const end = Date.now() + patience;
    for (; Date.now() < end; this.#nodes.push(this.#nodes.shift())) {
      const node = this.#nodes[0][service];
      if (!(await isConnected(node))) continue; // nothing was sent
      try {
        return await send(node, method, request, this.#metadata);
      } catch (failed) {
        const failure = failureIn(failed);
        const isUnknown = failure === null || failure.outcome === UNKNOWN;
        mayBeStored ||= isWrite && isUnknown;
        error = new (mayBeStored ? OutcomeUnknown : Refused)(failed.code, failure?.message ?? failed.details);
        if (!isUnknown && ![Code.UNAVAILABLE, Code.RESOURCE_EXHAUSTED].includes(failed.code)) {
          break; // another node would say the same
        }
        if (mayBeStored) request.first_attempt = false;
        const wait = 50 + Number(failure?.retryAfterMs ?? 0);
        if (Date.now() + wait >= end) break;
        await sleep(wait);
      }
    }
    throw error;
  }

  // Yields the updates of one node for as long as you read them. The first has no events: the watch has begun.
  // After a broken connection or a restart it resumes at the same node, because a token is valid only there.
  async *watch(request) {
    const node = this.#nodes[0].keys;
    for (; ; await sleep(500)) {
      const updates = node.Watch(request, this.#metadata);
      try {
        for await (const update of updates) {
          request.token = update.token;
          yield update;
        }
      } catch (failed) {
        const failure = failureIn(failed);
        const mayResume = [Code.UNAVAILABLE, Code.CANCELLED].includes(failed.code) && (failure === null || request.token);
        if (!mayResume) throw new Refused(failed.code, failure?.message ?? failed.details);
      } finally {
        updates.on("error", () => {}).cancel();
      }
    }
  }

  // Succeeds as well if the bucket exists.
  createBucket(bucket) {
    return this.call("CreateBucket", bucket, { service: "admin" });
  }

  close() {
    for (const node of this.#nodes) {
      node.keys.close();
      node.admin.close();
    }
  }
}

const isConnected = (node) =>
  new Promise((resolve) => node.waitForReady(Date.now() + 500, (failed) => resolve(!failed)));

const send = (node, method, request, metadata) =>
  new Promise((resolve, reject) =>
    node[method](request, metadata, { deadline: Date.now() + 2000 }, (failed, answer) =>
      failed ? reject(failed) : resolve(answer),
    ),
  );

// What the node says about a failed call. Null: the connection failed, and no node has answered.
function failureIn(error) {
  const [details] = error.metadata?.get("grpc-status-details-bin") ?? [];
  if (!details) return null;
  return Failure.decode(root.lookupType("kv.v1.RpcStatus").decode(details).details[0].value);
}
