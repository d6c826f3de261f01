// What goes into and comes out of kv::client::Client.
//
// Plain values: copy and move them freely; no type here owns anything but its own memory. Nothing
// here talks to a node.
//
// Every answer is of one of three kinds, and Result<T> keeps them apart:
//   ok               result.ok(); the value says how many replicas have it
//   not applied      a Failure with Outcome::kNotApplied: the write was not stored, and never will
//                    be. Also every failed read
//   outcome unknown  a Failure with Outcome::kUnknown: the write may have been stored, and may
//                    spread. The Failure carries its dot if a replica is known to have issued one
#pragma once

#include <absl/status/status.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace kv::client {

inline constexpr std::chrono::milliseconds kDefaultTimeout{2'000};

// How many of a key's N replicas must answer a read or hold a write.
enum class Level {
  kOne,
  kQuorum,  // floor(N / 2) + 1
  kAll,
  kLocal,  // a majority of those in the region of the node that is asked; without regions, kQuorum
  kDefault,  // the node chooses: its setting default_level for plain reads and writes, else kQuorum
};

// What an acknowledged write survives at each replica counted: the death of the process, or power
// loss.
enum class Durability { kOs, kDisk };

// The name of one write: `actor` is one incarnation of one replica, `counter` (from 1) its n-th
// write.
struct Dot {
  std::uint64_t actor = 0;
  std::uint64_t counter = 0;

  friend bool operator==(const Dot&, const Dot&) = default;
};

// What became of a write that failed. A read changes nothing, so a failed read is always
// kNotApplied.
enum class Outcome { kNotApplied, kUnknown };

struct Failure {
  // kInvalidArgument     a field is malformed or over its limit
  // kNotFound            the bucket does not exist
  // kAlreadyExists       the first write won, or a bucket of that name has another policy
  // kFailedPrecondition  the key has too many siblings; or, with Outcome::kUnknown, a strict key may
  //                      have forgotten the request id, and a retry cannot help
  // kOutOfRange          a counter would leave its range; or a watch's token is too old
  // kUnavailable         too few replicas are alive, or their clocks are off; or (with `reached`
  //                      false) no endpoint could be reached
  // kResourceExhausted   overload, or the user's limit of requests, that outlasted the retries
  // kUnauthenticated     the login is missing or wrong
  // kPermissionDenied    the user lacks the right
  // kDeadlineExceeded    the time given is over
  // others               as gRPC defines them
  absl::StatusCode code = absl::StatusCode::kUnknown;
  std::string message{};  // for a person
  Outcome outcome = Outcome::kNotApplied;
  bool reached = true;       // false: no endpoint answered, and certainly nothing was applied
  std::optional<Dot> dot{};  // with kUnknown, when a replica is known to have issued it
  std::string token{};       // with `dot`: what success would have returned
  std::string session{};     // likewise; already noted in the Session that the request had
  std::chrono::milliseconds retry_after{};  // the node asks to wait so long; 0: it does not say
};

// It is about who asks: no repetition and no other node will help.
inline bool is_denial(const Failure& failure) {
  return failure.code == absl::StatusCode::kUnauthenticated ||
         failure.code == absl::StatusCode::kPermissionDenied;
}

// A value of type T or a Failure. Never empty.
// Precondition of value(): ok(); of failure(): !ok(). Breaking one ends the process.
template <typename T>
class [[nodiscard]] Result {
 public:
  // Implicit, so that functions can return either.
  Result(T value) : content_(std::in_place_index<0>, std::move(value)) {}            // NOLINT
  Result(Failure failure) : content_(std::in_place_index<1>, std::move(failure)) {}  // NOLINT

  bool ok() const { return content_.index() == 0; }
  const T& value() const& { return *checked<0>(); }
  T& value() & { return *checked<0>(); }
  T&& value() && { return std::move(*checked<0>()); }
  const T& operator*() const& { return value(); }
  T& operator*() & { return value(); }
  const T* operator->() const { return checked<0>(); }
  T* operator->() { return checked<0>(); }
  const Failure& failure() const { return *checked<1>(); }
  Failure& failure() { return *checked<1>(); }

 private:
  template <std::size_t index>
  auto* checked() const {
    if (content_.index() != index) std::abort();
    return std::get_if<index>(&content_);
  }
  template <std::size_t index>
  auto* checked() {
    if (content_.index() != index) std::abort();
    return std::get_if<index>(&content_);
  }

  std::variant<T, Failure> content_;
};

// A key that has no value is an ok() answer with `values` empty.
struct GetResult {
  // More than one only in a bucket that keeps siblings, or whose merge function fails.
  std::vector<std::string> values{};
  std::string token{};  // for a later put or del of this key: it then supersedes what this read saw
  std::vector<std::string> replicas{};  // ids of the nodes whose replicas this answer joins
  bool agreed = false;                  // whether those replicas held the same versions
  std::vector<Dot> dots{};  // of `values`, in the same order; a deleted key still names its delete
  // When each value is no longer shown, in milliseconds since 1970-01-01 UTC; 0: never. Empty: the node is of version 0.1.0.
  std::vector<std::int64_t> expires_ms{};
  std::uint64_t fence = 0;  // of a strict key with a value: that of the write that put it there
};

struct WriteResult {
  Dot dot{};
  // The token that was sent plus this write's dot; empty if others' values were merged in.
  std::string token{};
  std::uint32_t acks = 0;     // distinct replicas that had it when this was answered
  std::string coordinator{};  // id of the replica that issued the dot
  std::uint64_t fence = 0;    // of a strict key: greater than that of each earlier write of it
  // Of an addition to a strict key, or to a counter whose bucket has a TTL: the number that it made.
  std::optional<std::int64_t> sum{};
  // Of touch() and delete_if_exists(): the key had no value, so nothing was written or is set above.
  bool absent = false;
};

// None of it ever changes, except for the TTL and the size limit.
struct Bucket {
  std::string name{};
  std::string policy{};  // what becomes of concurrent writes to a key: a name of docs/policies.md
  std::chrono::milliseconds ttl{};  // of values that are put without one; 0: they do not expire
  // Of policy custom: Lua that defines the function that merges two values (client/README.md).
  std::string merge{};
  std::uint32_t n = 0;  // replicas of each of its keys; 0: as many as the cluster's
  // Of policy redis: its keys are spread over all partitions, for data larger than a machine. Otherwise they are together, and commands
  // about several of them are carried out as a whole.
  bool spread = false;
  // Of a Redis database, as Client::set_bucket_limit() has set them; create_bucket() ignores both.
  std::uint64_t max_bytes = 0;  // 0: no limit
  std::string eviction{};       // empty: noeviction
  // Of policy map with a TTL: it takes counter fields, which never expire. Otherwise it rejects them.
  bool lasting_counters = false;
  // Of policy redis: its keys are divided by the hash slots of Redis Cluster. Excludes `spread`.
  bool slots = false;
  // Keys that are equal up to their first separator form a key group, which is stored in one
  // partition. 1 to 8 bytes; empty: none. Not for policy redis.
  std::string separator{};
  // The TTL before its first change, which create_bucket() accepts as well. Backups keep it.
  std::optional<std::chrono::milliseconds> created_ttl{};

  friend bool operator==(const Bucket&, const Bucket&) = default;
};

struct BucketList {
  std::vector<Bucket> buckets{};
  std::vector<std::string> deleting{};  // The names of buckets whose deletion has not ended.
};

// What is not set stays as it is.
struct BucketLimit {
  std::optional<std::uint64_t> max_bytes{};  // of live keys; 0: no limit
  std::optional<std::string> eviction{};  // noeviction, allkeys-lru, volatile-lru or volatile-ttl
};

// A bucket that is gone. Its name is free once every node has confirmed.
struct BucketDrop {
  bool name_is_free = false;
  std::string waiting{};  // why it is not, for a person
  // Of delete_bucket(). It can be too low if the node that was asked has failed meanwhile.
  std::uint64_t keys_deleted = 0;
};

// A sequence of requests, one after another, at any levels and at whatever nodes: a read sees what the session has written,
// and never an older state of a key than the session has seen before. Start with an empty one and give it to each request:
// every answer changes it. It may be kept as bytes, and go on in another process; opaque, at most kMaxTokenBytes. Not for
// requests at the same time: each thread takes a session of its own.
//
// Failures that only requests with a session have: kUnavailable "stale", no replica that could be asked has what it has seen
// yet (try again later); kFailedPrecondition "stale", none has it any more, or the session has become too large (begin anew).
struct Session {
  std::string bytes{};
};

struct ReadOptions {
  std::string bucket{};  // empty: "default"
  Level level = Level::kDefault;
  std::chrono::milliseconds timeout = kDefaultTimeout;  // more than 0, at most a minute
  Session* session = nullptr;                           // outlives the request
  // With Balancing::kSticky (kv/connect.h): requests with the same text, such as a user's address, go to the same of a key's nodes.
  std::string sticky_to{};
  bool include_expired = false;  // for leaves(): as in ScanOptions
};

// What must hold of the key; otherwise the write is refused, with kAlreadyExists or kAborted. Of several writes at the same time
// one wins. Outside strict buckets, two can win while a node fails or returns, and one on each side of a network partition.
enum class Condition {
  kNone,
  kIfAbsent,   // it has no value
  kIfCurrent,  // it has not changed since `token` was read
};

struct WriteOptions {
  std::string bucket{};
  Level level = Level::kDefault;
  std::chrono::milliseconds timeout = kDefaultTimeout;
  // From a read of the same key. Empty: the bucket's policy decides what the write supersedes.
  std::string token{};
  Durability durability = Durability::kOs;
  Condition condition = Condition::kNone;  // not of an addition
  // How long the value is shown, by the clock of the node that coordinates it. 0: as the bucket says. Under the policies
  // counter, max and min it needs a bucket with a TTL, and counts only if this write begins the key's window.
  // add() ignores it: to give a window its own length, add with update() and an empty Leaf.
  std::chrono::milliseconds ttl{};
  // The same as a time since 1970-01-01 UTC; it goes before `ttl`. 0: none. If it has passed, the write is kOutOfRange and
  // changes nothing.
  std::int64_t expires_ms = 0;
  Session* session = nullptr;  // outlives the request
  // 1 to 64 bytes, new for each write of a key, e.g. random; empty: none. With an id this client
  // retries the write. For 10 minutes all attempts, at any node, count as one write, and each gets
  // the answer of the first. Its cost and limits: docs/design/request-ids.md.
  std::string request_id{};
  // Nobody has sent a request with this id before: that saves the node a question to the others.
  // A strict key that is written often needs it (docs/strict.md).
  bool first_attempt = false;
  std::string sticky_to{};  // as in ReadOptions
  // Of a put by an admin: the value is a sibling from a backup. Higher limits hold for the key's
  // siblings, and no merge function is called (docs/backup.md).
  bool restored = false;
  // The bucket's TTL does not apply. Nodes before version 0.5.0 ignore it.
  bool lasting = false;
};

// One piece of what a set or map holds.
struct Leaf {
  std::vector<std::string> path{};  // in a map: 1 to 8 fields, the outermost first
  std::string policy{};             // in a map: "register", "counter", "flag" or "set"
  std::string element{};            // of a set, or of a set in a map

  friend bool operator==(const Leaf&, const Leaf&) = default;
};

struct LeafEntry {
  Leaf leaf{};
  std::string value{};  // of a register; a counter's number; "true" of a flag; empty of an element
};

// What is done to a leaf, or with an empty Leaf to a counter.
struct LeafChange {
  enum class Kind {
    kAdd,      // `amount` to a counter
    kPut,      // `value` in a register
    kPresent,  // an element is added, a flag put on
    kAbsent,   // an element is removed, a flag put off
    kRemove    // a leaf of any policy
  };
  Kind kind = Kind::kPut;
  std::int64_t amount = 0;
  std::string value{};
};

// One operation of a batch. There is no atomicity across the operations of a batch.
struct Operation {
  enum class Kind { kGet, kPut, kDelete, kUpdate, kTouch, kDeleteIfExists };

  Kind kind = Kind::kPut;
  std::string key{};
  std::string value{};                     // of a put
  std::string token{};                     // of a put or a delete; as in WriteOptions
  Leaf leaf{};                             // of an update
  LeafChange change{};                     // of an update
  std::chrono::milliseconds ttl{};         // of a put, update or touch; as in WriteOptions
  std::string request_id{};                // of all but a get; as in WriteOptions
  std::string bucket{};                    // empty: that of the batch
  std::int64_t expires_ms = 0;             // of a put, update or touch; as in WriteOptions
  bool first_attempt = false;              // with a request_id; as in WriteOptions
  Condition condition = Condition::kNone;  // of a put or a delete
  bool restored = false;                   // of a put; as in WriteOptions
  bool lasting = false;                    // of a put or an update; as in WriteOptions
};

struct BatchOptions {
  std::string bucket{};
  Level level = Level::kDefault;
  std::chrono::milliseconds timeout = kDefaultTimeout;
  Durability durability = Durability::kOs;
  // The batch does not make the cluster count as busy. BatchPipelineOptions::yields sets it.
  bool background = false;
};

// The answer to one operation of a batch: to a get, or to a write.
using OperationAnswer = std::variant<GetResult, WriteResult>;
using OperationResult = Result<OperationAnswer>;

struct ScanOptions {
  std::string bucket{};
  Level level = Level::kDefault;
  // Of each request that the scan is made of: the longest wait without one more key arriving, not
  // the whole scan's.
  std::chrono::milliseconds timeout = kDefaultTimeout;
  std::string prefix{};     // only keys that begin with it
  std::string start{};      // first key, inclusive; empty: from the beginning
  std::string end{};        // exclusive; empty: to the end
  std::uint64_t limit = 0;  // 0: no limit
  std::string snapshot{};   // Snapshot::name: read that, whatever `level` says. Empty: the present
  // In a Redis database: also return what is stored although commands do not show it, such as
  // expired keys and hash fields. Set it to find what has to be deleted.
  bool include_expired = false;
  // Visits the same range in descending order. Not with a snapshot, and not in a Redis database.
  bool reverse = false;
  // Used only if the range lies within one key group (Bucket::separator). It outlives the scan.
  Session* session = nullptr;
};

// Each partition of a bucket as of one moment.
struct Snapshot {
  std::string name{};
  std::uint64_t fence_floor = 0;  // of a strict bucket: no key has had a greater fence
};

// A key with its values. In buckets of policy set and map: one leaf of a key, with its value as in LeafEntry.
struct ScanEntry {
  std::string key{};
  std::vector<std::string> values{};
  std::string token{};
  // Of each value, since 1970-01-01 UTC; 0: never. Empty: none expires.
  std::vector<std::int64_t> expires_ms{};
  std::optional<Leaf> leaf{};
};

struct WatchOptions {
  std::string bucket{};
  std::optional<std::string> key{};  // of a set or map: all that it holds. None: what `prefix` says
  std::string prefix{};              // keys that begin with it; empty: the whole bucket
  std::string token{};               // to go on after what it has seen; empty: from now on
  std::chrono::milliseconds timeout = kDefaultTimeout;  // until it has begun
  // Once begun: how long its node may be away; with `cluster`, how long no node may serve it.
  std::chrono::milliseconds patience{60'000};
  // Ends it from another thread, at once, even if its node is silent: std::stop_source::request_stop().
  std::stop_token stop{};
  // Covers all keys, and resumes at any node: the latest state of each key that changes or expires,
  // at least once. Otherwise: every change at one node, exactly once. See docs/watches.md.
  bool cluster = false;
};

// A key, or a leaf of a set or map, in one commit of the node that is watched.
struct WatchEvent {
  struct Version {
    std::string value{};
    Dot dot{};
    // Since 1970-01-01 UTC; 0: never. Expiry is an event only in a cluster-wide watch.
    std::int64_t expires_ms = 0;
  };
  std::string key{};
  std::optional<Leaf> leaf{};
  // The writes that the node processed with this change; kv/v1/kv.proto says more.
  std::vector<Dot> dots{};
  std::vector<Version> shown{};  // what it shows since; empty: it has no value any more
};

struct WatchUpdate {
  // None: nothing that is watched has changed up to `token`. The first is such a one, and more come every few seconds.
  std::optional<WatchEvent> event{};
  std::string token{};
  // The node tells of the keys of so many partitions.
  std::uint32_t partitions = 0;
  std::uint32_t partitions_total = 0;
};

// One node's own view of itself and its peers; units are in the names. See kv/v1/admin.proto for
// each field.
struct NodeReport {
  // Under its name in `kv status -o json`: "keys", "reads.hedges".
  struct Number {
    std::string name{};
    std::int64_t value = 0;
  };
  struct Peer {
    std::string id{};
    bool alive = false;
    std::uint64_t debt_dots = 0;
    std::uint64_t debt_age_ms = 0;
    std::uint64_t transfers_owed = 0;
    std::int64_t clock_skew_ms = 0;
    std::uint64_t unreachable_ms = 0;
    std::vector<Number> numbers{};  // all of them
    bool tls = false;
  };
  struct Member {
    std::string id{};
    std::string client_address{};
    std::string zone{};
    std::string region{};  // empty: the cluster has no regions
  };
  // Another region, as this node sees it.
  struct Region {
    std::string name{};
    std::uint64_t nodes = 0;
    std::uint64_t nodes_alive = 0;
    std::uint64_t lag_ms = 0;
    std::uint64_t round_trip_ms = 0;
    std::uint64_t bytes_sent = 0;
    std::uint64_t bytes_received = 0;
    std::optional<std::uint64_t> full_transfer_in_ms{};  // none: nothing is written
  };
  struct AntiEntropy {
    std::uint64_t pages_sent = 0;
    std::uint64_t pages_received = 0;
    std::uint64_t bytes_sent = 0;
    std::uint64_t bytes_received = 0;
    std::uint64_t objects_sent = 0;
    std::uint64_t full_transfers = 0;
  };
  struct Reads {
    std::uint64_t asked = 0;
    std::uint64_t hedges = 0;
    std::uint64_t spares = 0;
    std::uint64_t repairs = 0;
    std::uint64_t repairs_skipped = 0;
  };
  struct Scrub {
    std::uint64_t bytes = 0;
    std::uint64_t skipped = 0;
    std::uint64_t different = 0;
    std::uint64_t mended = 0;
    std::uint64_t passes = 0;
  };
  // Of clients, by how long they took: in each class those up to its bound, and one more class for the rest. Totals since the start.
  struct Requests {
    std::vector<std::uint64_t> bounds_us{};
    std::vector<std::uint64_t> reads{};
    std::vector<std::uint64_t> writes{};
    std::uint64_t redis = 0;    // commands of Redis clients, whatever they took
    std::uint64_t batches = 0;  // each is one of `writes`
    std::uint64_t batched_reads = 0;
    std::uint64_t batched_writes = 0;
  };
  struct Connections {
    std::string port{};  // "client", "peer", "redis" or "metrics"
    std::uint64_t plain = 0;
    std::uint64_t tls = 0;
  };
  // A Redis database that has a size limit.
  struct Database {
    std::string name{};
    std::uint64_t used_bytes = 0;    // in the partitions for which this node is the primary
    std::uint64_t evicted_keys = 0;  // by this node, since it started or the limit was set
  };
  struct Merges {
    std::uint64_t merged = 0;
    std::uint64_t refused = 0;
    std::uint64_t broken = 0;
  };

  std::string cluster{};
  std::string id{};
  std::uint64_t incarnation = 0;
  std::uint64_t uptime_ms = 0;
  std::uint64_t keys = 0;
  std::uint64_t partitions = 0;
  std::uint64_t partitions_total = 0;
  std::uint64_t n = 0;
  std::int64_t clock_skew_ms = 0;
  bool skewed = false;
  std::uint64_t disk_bytes = 0;
  std::uint64_t memory_bytes = 0;
  std::uint64_t dot_log_entries = 0;
  std::uint64_t max_dot_log_entries = 0;
  std::uint64_t markers = 0;
  std::uint64_t replicas_unfit = 0;
  std::uint64_t replicas_filling = 0;  // of those: such as began empty, or were discarded
  std::uint64_t replicas_discarded = 0;
  std::vector<Peer> peers{};
  std::vector<Member> members{};
  AntiEntropy anti_entropy{};
  Reads reads{};
  Merges merges{};
  Scrub scrub{};
  std::string version{};  // of the node's program; empty: too old to say
  Requests requests{};
  std::uint64_t cluster_version =
      0;  // of its nodes and of who holds what; 0: the node is too old to say
  std::uint64_t partitions_moving = 0;
  std::uint64_t disk_free_bytes = 0;
  // All numbers, also those that have no member here, which include any that is added later.
  std::vector<Number> numbers{};
  bool login_required = false;
  bool users_unknown = false;  // it cannot know the users yet, and refuses all clients
  std::string tls_required{};  // "nothing", "nodes" or "everything"; empty: it has no certificate
  std::optional<std::int64_t> certificate_expires_ms{};  // from now
  std::vector<Connections> connections{};
  std::string commit{};  // from which its program was built; empty: too old to say
  std::string region{};  // empty: the cluster has no regions
  std::vector<Region> regions{};
  std::string redis_address{};  // empty: it has no Redis port, or is too old to say
  std::vector<Database> databases{};
};

// Who has one write.
struct Receipt {
  struct Replica {
    std::string id{};
    bool applied = false;
    bool durable = false;  // on disk
    bool reached = false;  // it has answered; otherwise it may have the write
  };
  bool known = false;      // some node has it; otherwise the rest is empty
  bool satisfied = false;  // as many have it as was asked for
  std::uint32_t partition = 0;
  std::vector<Replica> replicas{};
  std::vector<std::string> unreachable{};  // ids, or addresses, of nodes that did not answer
};

// Whether all replicas have processed the same writes, by comparing their clocks.
struct Convergence {
  bool converged = false;
  // Those whose replicas differ, or of which one did not answer.
  std::vector<std::uint32_t> partitions_behind{};
  std::vector<std::string> unreachable{};  // ids, or addresses, of nodes that did not answer
};

// What each replica of a key holds.
struct Explanation {
  struct Version {
    Dot dot{};
    std::uint64_t hlc = 0;               // 48 bits of milliseconds, 16 of a counter
    std::optional<std::string> value{};  // none: a delete's marker
    std::int64_t expires_ms = 0;         // since 1970-01-01 UTC; 0: never
  };
  struct Replica {
    std::string node{};
    bool reached = false;
    std::string failure{};  // why not
    std::vector<Version> versions{};
    std::vector<Dot> shown{};       // what a reader of this replica alone would be shown
    std::vector<Dot> lacks{};       // versions elsewhere that it has not processed
    bool clock_covers_all = false;  // it lacks none
    std::uint64_t context_dots = 0;
  };
  std::string policy{};
  std::uint32_t partition = 0;
  std::vector<Replica> replicas{};  // by node
};

// A version that a policy discarded although no write had seen it.
struct Conflict {
  Dot dot{};  // that lost
  std::string bucket{};
  std::string key{};
  std::vector<std::string> path{};     // in a map: the fields that lead to the register
  std::uint64_t hlc = 0;               // 48 bits of milliseconds, 16 of a counter
  bool marker = false;                 // a delete
  std::optional<std::string> value{};  // if it was kept, and is short or was asked for by its dot
  std::uint64_t value_bytes = 0;
  bool value_kept = false;      // false: a delete, or it was too large
  std::int64_t expires_ms = 0;  // since 1970-01-01 UTC; 0: never
  Dot winner{};
  std::uint64_t winner_hlc = 0;
  std::int64_t noted_ms = 0;         // since 1970-01-01 UTC, when it was first noted
  std::vector<std::string> nodes{};  // ids of those that have noted it
};

struct ConflictOptions {
  std::string bucket{};      // empty: of every bucket
  std::string key{};         // of that bucket; empty: of every key
  std::optional<Dot> dot{};  // only the loss of this one, with its value
  std::uint64_t limit = 0;   // at most so many; 0: as many as the nodes tell
  std::chrono::milliseconds timeout = kDefaultTimeout;
};

struct ConflictList {
  std::vector<Conflict> conflicts{};       // one for each dot that lost, the latest first
  bool more = false;                       // some were left out
  std::vector<std::string> unreachable{};  // ids, or addresses, of nodes that did not answer
};

// One node of the cluster as the client found it: either it answered, or `failure` says why not.
struct NodeStatus {
  std::string id{};       // empty when nothing that answered names the node at this address
  std::string address{};  // "host:port"
  std::optional<NodeReport> report{};
  std::string failure{};
  std::optional<Failure> refusal{};  // if the node itself said so
};

// What the first of them said that has refused the user.
std::optional<Failure> denial_among(const std::vector<NodeStatus>& nodes);

}  // namespace kv::client
