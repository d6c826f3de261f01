// "dunlin/store": any unary call of kv.proto and admin.proto by its name, with failover and request ids.
// Messages have the field names of the .proto files. In answers, enums and 64-bit numbers are strings.
import { status } from "@grpc/grpc-js";

export { status as Code };

// biome-ignore lint/suspicious/noExplicitAny: the fields depend on the method's name
export type Message = Record<string, any>;

/** With `authority` it uses TLS. That, `certificate` and `key` are the bytes of PEM files. */
export interface StoreOptions {
  authority?: Buffer;
  certificate?: Buffer;
  key?: Buffer;
  user?: string;
  password?: string;
  /** Never opens a shared stream for Get, Put, Delete and Update. */
  unaryOnly?: boolean;
}

export class Store {
  constructor(endpoints: readonly string[], options?: StoreOptions);
  /** Tries for `patience` milliseconds. Sets `request_id` in a Put, Delete or Update. */
  call(method: string, request: Message, options?: { service?: "keys" | "admin"; patience?: number }): Promise<Message>;
  /** Yields each WatchResponse, resumes by itself, and keeps `request.token` current. */
  watch(request: Message): AsyncGenerator<Message, void>;
  createBucket(bucket: Message): Promise<Message>;
  close(): void;
}

/** Unless it is an OutcomeUnknown, no key was changed. */
export class Refused extends Error {
  constructor(code: status, message: string);
  code: status;
}
/** For 10 minutes you can call the same request object again. */
export class OutcomeUnknown extends Refused {}
