// The reference of the package. tsc checks the implementation against it.
/// <reference types="node" />

/** A string is sent as UTF-8. */
export type Bytes = string | Uint8Array;
/** The fields that lead to a leaf of a map, the outermost first; or a single field. */
export type Path = Bytes | readonly Bytes[];
/** Keys with their values: a Map, an array of pairs, or a plain object. */
export type Entries = Iterable<readonly [Bytes, Bytes]> | Readonly<Record<string, Bytes>>;
export type Level = "one" | "local" | "quorum" | "all";
export type LeafPolicy = "register" | "counter" | "flag" | "set";
/** The name of a gRPC status code, such as "UNAVAILABLE". */
export type Code = keyof typeof import("@grpc/grpc-js").status;

export interface Credentials {
  /** The cluster's CA, in PEM. It turns TLS on. New connections read the three files again. */
  authorityFile?: string;
  certificateFile?: string;
  keyFile?: string;
  user?: string;
  password?: string;
  /** Allows sending the password to other machines without TLS. */
  plainPassword?: boolean;
}

/** Reads the variables that `kv` reads: KV_TLS_AUTHORITY, KV_USER, KV_PASSWORD_FILE and so on. */
export function credentialsFromEnvironment(): Credentials;

export interface ClientOptions extends Credentials {
  /** Of each call, with all its retries and its time in the client's queue. Default: 10,000. At most 60,000. */
  timeoutMs?: number;
  /** Default: the node's `default_level`. */
  level?: Level;
  /** Never opens a shared stream: for proxies that must see or balance each call. */
  unaryOnly?: boolean;
}

export interface CallOptions {
  timeoutMs?: number;
  /** Fails the call with CANCELLED. A write that was sent already fails with OutcomeUnknown. */
  signal?: AbortSignal;
}

export interface ReadOptions extends CallOptions {
  level?: Level;
}

export interface GetOptions extends ReadOptions {
  session?: Session;
}

export interface WriteOptions extends GetOptions {
  /** "disk": replicas fsync before they acknowledge. */
  durability?: "os" | "disk";
  /** For 10 minutes, all writes of a key with this id count as one. 1 to 64 bytes. Default: a random id. */
  requestId?: Bytes;
}

export interface ConditionalOptions extends WriteOptions {
  /** From a read of this key. The write replaces exactly what that read saw. */
  token?: Uint8Array;
  /**
   * "if_current" needs `token`.
   * Outside strict buckets, two writes can both meet their condition while a node fails or the network is partitioned.
   */
  condition?: "if_absent" | "if_current";
}

export interface Expiry {
  /** Default: the bucket's. */
  ttlMs?: number;
}

export interface InMap {
  /** The place within a map. */
  path?: Path;
}

/** JSON.stringify writes `fence` as a decimal string. */
export interface Read {
  /** None if the key is absent; several if it has siblings. */
  readonly values: Buffer[];
  /** The only value. Throws Siblings if there are several. */
  readonly value: Buffer | undefined;
  readonly token: Buffer;
  /** When each value expires, in milliseconds since 1970. 0: never. */
  readonly expiresMs: number[];
  /** Of a strict key; otherwise 0. */
  readonly fence: bigint;
}

/** JSON.stringify writes `fence` and `sum` as decimal strings. */
export interface Written {
  token: Buffer;
  /** Of a strict key; otherwise 0. */
  fence: bigint;
  /** The result of an addition to a strict key. */
  sum: bigint | undefined;
  acks: number;
  coordinator: string;
}

/** An element of a set, or a field of a map. */
export interface Leaf {
  path: Buffer[];
  /** Empty in a bucket of policy set. */
  policy: LeafPolicy | "";
  element: Buffer;
}

export interface Entry {
  key: Buffer;
  /** In a watch, none means deleted or expired. */
  values: Buffer[];
  /** In a bucket of sets or maps, each entry is one leaf. */
  leaf: Leaf | undefined;
}

export interface ScanOptions extends GetOptions {
  prefix?: Bytes;
  /** Inclusive. */
  start?: Bytes;
  /** Exclusive. */
  end?: Bytes;
  /** 0: no limit. */
  limit?: number;
  /** Returns the same range in descending order. */
  reverse?: boolean;
}

export interface WatchOptions {
  key?: Bytes;
  prefix?: Bytes;
  /** Of an earlier watch of the same keys. Default: from now on. */
  token?: Uint8Array;
  /**
   * True, the default: the latest state of each changed key, at least once, through any node.
   * False: each change at one node, exactly once; only that node can resume it.
   */
  cluster?: boolean;
  /** Until it has begun. */
  timeoutMs?: number;
  /** How long it tries to resume before it fails. Default: 60,000. */
  patienceMs?: number;
  /** Acts as close(). */
  signal?: AbortSignal;
}

/** Iterating throws TokenTooOld if changes were missed. Leaving the loop closes the watch. */
export interface Watch extends AsyncIterable<Entry> {
  /** Resumes without skipping any event that has not been returned yet. Store it after you have handled an event. */
  readonly token: Buffer;
  /** Ends the iteration, without an error. */
  close(): void;
}

export interface LockOptions {
  /** How long to wait if another has it. Default: 0. Infinity is allowed. */
  waitMs?: number;
  /** Waits in a queue. */
  fair?: boolean;
  /** What lockHolder() tells others, such as the leader's address. At most 64 KiB. */
  value?: Bytes;
  /** Nobody else gets the lock for this long after it was taken, even if it is released. */
  minHoldMs?: number;
  /** For people. Default: this machine and process. */
  holder?: string;
  /** Called once if the lock is lost before release(). */
  onLost?: (why: LockLost) => void;
  /** Of each request. */
  timeoutMs?: number;
  /** Ends the wait. */
  signal?: AbortSignal;
}

/** Timers renew it, so blocking the event loop for more than half of its TTL can lose it. */
export interface Lock {
  /** Greater than that of each earlier holder. What the lock protects must reject a smaller one than it has seen. */
  readonly fence: bigint;
  /** Aborted with a LockLost if the lock is lost before release(). */
  readonly signal: AbortSignal;
  /** Asks no node. Once false, it stays false. */
  isHeld(): boolean;
  /** Replaces the lock's value. Throws LockLost, or OutcomeUnknown: then the next renewal carries the value. */
  publish(value: Bytes): Promise<void>;
  /** Throws LockLost if it had been lost. After any other error the lock is free when its TTL ends. */
  release(): Promise<void>;
}

export interface LockHolder {
  holder: string;
  value: Buffer;
}

export type Change = (values: Buffer[]) => Bytes | null | Promise<Bytes | null>;

export interface Bucket {
  readonly name: string;
  get(key: Bytes, options?: GetOptions): Promise<Read>;
  put(key: Bytes, value: Bytes, options?: ConditionalOptions & Expiry): Promise<Written>;
  /**
   * Reads any number of keys, and returns them in the order given. It is no snapshot. Throws the first key's error.
   * The timeout applies to each group of 250 keys. In a session, the keys are read one at a time.
   */
  getMany(keys: Iterable<Bytes>, options?: GetOptions): Promise<Read[]>;
  /**
   * Writes any number of distinct keys, in groups like getMany(). It is not atomic.
   * If a put fails, it throws NotApplied if nothing can have been stored, and otherwise PartlyApplied.
   */
  putMany(entries: Entries, options?: WriteOptions & Expiry): Promise<Written[]>;
  /** Also deletes a whole set or map, not atomically and without a token or condition. If that was empty, `acks` is 0. */
  delete(key: Bytes, options?: ConditionalOptions): Promise<Written>;
  /**
   * Deletes a key, a set or a map, and returns whether it had a value. That answer is exact only in strict buckets.
   * Elsewhere, two calls can both return true while a node fails or the network is partitioned.
   * For a set or map, concurrent calls can too, and a retry after a lost answer can return false.
   */
  deleteIfExists(key: Bytes, options?: WriteOptions): Promise<boolean>;
  /**
   * Gives the key's value a new TTL. Returns false, and changes nothing, if there is no value.
   * It needs policy lww or strict. It never overwrites a concurrent put or undoes a delete.
   * Earlier tokens stay valid under lww. In a strict bucket they do not, because the key gets a new fence.
   */
  touch(key: Bytes, options?: WriteOptions & Expiry): Promise<boolean>;
  /**
   * Read-merge-write: replaces the key's values by the result of `change`; null deletes the key.
   * Starts over if another write came in between, so `change` may run several times; never after an unknown outcome.
   * Outside strict buckets, two calls can both succeed on the same values while a node fails or the network is partitioned.
   * Without `ttlMs` the key keeps its expiry time. In a bucket with a default TTL, that TTL starts again instead.
   */
  modify(key: Bytes, change: Change, options?: Omit<WriteOptions, "requestId"> & Expiry): Promise<Written>;

  /**
   * To a counter, or to the number of a strict key. A counter takes `ttlMs` only if its bucket has a TTL.
   * The key's first write begins its window, and later ones do not extend it.
   */
  add(key: Bytes, amount: bigint | number, options?: WriteOptions & Expiry): Promise<Written>;
  /** 0 if the key is absent. */
  counter(key: Bytes, options?: GetOptions): Promise<bigint>;

  setAdd(key: Bytes, element: Bytes, options?: WriteOptions & InMap & Expiry): Promise<Written>;
  setRemove(key: Bytes, element: Bytes, options?: WriteOptions & InMap): Promise<Written>;
  /** Reads only that element, however large the set is. */
  setHas(key: Bytes, element: Bytes, options?: GetOptions & InMap): Promise<boolean>;
  /** The number of elements of a set, or of all leaves of a map at or below `path`. The node counts them in linear time. */
  setSize(key: Bytes, options?: GetOptions & InMap): Promise<number>;
  setMembers(key: Bytes, options?: GetOptions & InMap): Promise<Buffer[]>;

  mapPut(key: Bytes, path: Path, value: Bytes, options?: WriteOptions & Expiry): Promise<Written>;
  mapAdd(key: Bytes, path: Path, amount: bigint | number, options?: WriteOptions): Promise<Written>;
  mapFlag(key: Bytes, path: Path, isOn: boolean, options?: WriteOptions & Expiry): Promise<Written>;
  /** Removes everything at and below `path`, not atomically. With `policy`, only the field of that type at `path`. */
  mapRemove(key: Bytes, path: Path, options?: WriteOptions & { policy?: Exclude<LeafPolicy, "set"> }): Promise<Written>;
  /** All that a set or map holds. A counter's value is its decimal number. */
  leaves(key: Bytes, options?: GetOptions & InMap): Promise<(Leaf & { value: Buffer })[]>;

  /** In byte order. If its node fails, it continues at another. The timeout is for each page. */
  scan(options?: ScanOptions): AsyncGenerator<Entry & { token: Buffer; expiresMs: number[] }, void>;
  /** Resolves when the watch has begun: it covers all later writes. */
  watch(options?: WatchOptions): Promise<Watch>;

  /** In a strict bucket. Throws LockHeld if another has it. If the program dies, it is free after `ttlMs`: 1 s to 24 h. */
  lock(name: Bytes, ttlMs: number, options?: LockOptions): Promise<Lock>;
  lockHolder(name: Bytes, options?: CallOptions): Promise<LockHolder | undefined>;
  /** The holder now, and then each change that it sees by asking four times per second. The signal ends it. */
  watchLock(name: Bytes, options?: CallOptions): AsyncGenerator<LockHolder | undefined, void>;
}

export interface BucketSettings {
  /** 0: values do not expire. Under the policies counter, max and min: a fixed window from a key's first write. */
  ttlMs: number;
  /** Of policy custom: Lua that defines merge(a, b). */
  merge: string;
  /** Replicas of each key. 0: as many as the cluster's. */
  n: number;
}

export interface BucketOptions extends CallOptions, Partial<BucketSettings> {
  /** Lets a map bucket with a TTL take counter fields, which never expire. */
  lastingCounters?: boolean;
  /** Of policy custom: values on which `merge` is tried before the bucket is created. */
  samples?: Iterable<Bytes>;
  /**
   * Of policy redis: divides the database among all partitions by the hash slots of Redis Cluster. Without this or
   * `sharded`, a new database is in one partition, and an existing one is accepted whatever its layout.
   */
  slots?: boolean;
  /** Of policy redis: divides the database among all partitions by whole keys. */
  sharded?: boolean;
  /** Keys that are equal up to their first separator form a key group. It is in one partition, so scanning it is cheap. */
  separator?: string;
}

export interface BucketInfo extends BucketSettings {
  name: string;
  policy: string;
  /** Empty: the bucket has no key groups. */
  separator: string;
  slots: boolean;
  sharded: boolean;
}

export interface ConnectOptions extends ClientOptions {
  /** Aborts connect(). It has no effect on the client afterwards. */
  signal?: AbortSignal;
}

/**
 * Finds the cluster's members, and returns a client that uses a random one until that fails. It chooses within the region
 * of the first endpoint that answers. The given endpoints, "host:port,host:port" or a list, always stay in use.
 * Throws NotApplied if no endpoint answers within the timeout, or if the login is rejected.
 */
export function connect(endpoints: string | readonly string[], options?: ConnectOptions): Promise<Client>;

/** Usually from connect(). */
export class Client {
  /** Uses only the given nodes: the one that answered last, then the others in order. Connects on the first call. */
  constructor(endpoints: string | readonly string[], options?: ClientOptions);
  /** Asks no node. The options are defaults for the bucket's calls. */
  bucket(name?: string, options?: { level?: Level; session?: Session }): Bucket;
  /** Also succeeds if the same bucket exists. */
  createBucket(name: string, policy: string, options?: BucketOptions): Promise<Bucket>;
  buckets(options?: ReadOptions): Promise<BucketInfo[]>;
  /** Changes the default TTL of later writes. 0 removes it, which the policies counter, max and min do not allow. */
  setBucketTtl(name: string, ttlMs: number, options?: CallOptions): Promise<void>;
  /**
   * Deletes a bucket with its keys, and returns true once its name is free. The timeout applies to each request, not to
   * that wait. It returns false if the rest must wait for an absent node. The bucket is then gone for clients, and the
   * nodes finish by themselves.
   */
  deleteBucket(name: string, options?: CallOptions): Promise<boolean>;
  /** @deprecated Use deleteBucket(). This removes only the definition, so the keys return with the next bucket of that name. */
  dropBucket(name: string, options?: CallOptions): Promise<void>;
  /** The user's name; empty without a login. */
  whoAmI(options?: CallOptions): Promise<string>;
  /** Cancels calls and ends watches. Locks that were not released are lost, and expire. */
  close(): void;
}

/**
 * Reads see what the session has read or written before, at any node and level. For scan(), that holds only if its
 * range lies within one key group. Concurrent calls of one session run one after another.
 */
export class Session {
  constructor(bytes?: Uint8Array);
  /** To continue the session in another process. */
  toBytes(): Buffer;
}

export class DunlinError extends Error {
  constructor(code: Code, message: string, retryAfterMs?: number);
  readonly code: Code;
  /** How long a rate-limited user should wait; otherwise 0. */
  readonly retryAfterMs: number;
}
/** The call has certainly changed nothing. Bad arguments have the code INVALID_ARGUMENT. */
export class NotApplied extends DunlinError {}
export class ConditionFailed extends NotApplied {}
export class LockHeld extends NotApplied {}
/** Start a watch without a token, then read the keys. */
export class TokenTooOld extends NotApplied {}
/** The write may have been stored. */
export class OutcomeUnknown extends DunlinError {
  /** Repeat the same write with this id within 10 minutes, and it counts once. */
  readonly requestId: Buffer | undefined;
}
/** Some puts of putMany() have failed. Repeat the whole call with `requestId`, and each put counts once. */
export class PartlyApplied extends OutcomeUnknown {
  /** The outcome for each key, in the order given. */
  readonly results: (Written | DunlinError)[];
}
export class Siblings extends DunlinError {}
export class LockLost extends DunlinError {}
