// A client of a Dunlin cluster.
//
//   auto client = kv::client::Client::connect("127.0.0.1:7101,127.0.0.1:7102");
//   if (!client.ok()) return client.status();
//   auto written = (*client)->put("user:1", "Ada");
//   if (!written.ok() && written.failure().outcome == kv::client::Outcome::kUnknown) {
//     // It may have been stored.
//   }
//
// Thread-safety: every member function may be called from any thread at any time, except the
// destructor, which must not run while another call does. Calls block the thread that makes them,
// at most for the timeout given. For many batches at once see kv/batch_pipeline.h.
//
// The gets, puts, deletes and updates of all threads share one stream to each node, so share a client
// between threads. Each operation keeps its own timeout and outcome. Values above 64 KiB, and nodes
// or proxies without such streams, are served by unary calls.
//
// Endpoints are tried in the order given, from the one that answered last. What happens when one fails:
//   it cannot be connected to       nothing was sent: the next one is tried, with a share of the time that is left
//   the connection breaks after     a read is sent to the next one, and at last once more to this one on a new connection;
//     the request was sent          a write is *not* repeated, and is answered with Outcome::kUnknown, because it may have
//                                   been stored; with a request id it is repeated
//   a node says "unknown"           returned at once; with a request id it is repeated, as for RESOURCE_EXHAUSTED
//   a node says RESOURCE_EXHAUSTED  repeated with exponential backoff and jitter, on the next endpoint, while time is left;
//                                   never before the time that it names (Failure::retry_after)
//   a node says UNAVAILABLE         (it reaches too few replicas, or its clock is off) the next one is tried, each once
//   a node says anything else       returned at once
//   none can be reached             Failure with `reached` false
// With regions, those of the client's region come first. While it is elsewhere, it checks their health every 2 s, and returns.
// For watches see watch(). All this is so for create(); a client made by connect() does more by itself: kv/connect.h.
//
// Errors come as Failure (kv/types.h), never as an exception. Functions that you give to the library may throw:
//   visit                           the visit ends, and your exception reaches you
//   load, fallback of a cache       it has failed, as if it had returned a Failure
//   all others, such as `log`       they run on threads of the library: it writes the exception to standard error, and goes on
#pragma once

#include <absl/status/statusor.h>
#include <absl/strings/string_view.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kv/cluster.h"
#include "kv/connect.h"
#include "kv/types.h"
#include "kv/users.h"

namespace kv::client {

struct ClientOptions {
  // "host:port", where host is a name, an IPv4 address or an IPv6 address in brackets. At least
  // one.
  std::vector<std::string> endpoints{};
  // The endpoints are guesses: where status() and others ask all nodes, one that does not answer and that no member names is no node.
  bool are_guesses = false;
  Credentials credentials{};
  // Its nodes are tried first, also those that are not among `endpoints`. Empty: that of the first node that answers. Requests fail with
  // kInvalidArgument if the cluster has only other regions.
  std::string region{};
  // Never open a shared stream: for proxies that must see or balance each call.
  bool unary_only = false;
};

class Cluster;  // the library's own

class Client {
 public:
  // Checks the options; connects to nothing yet. kInvalidArgument names the endpoint that is
  // malformed, or what is wrong with the credentials.
  static absl::StatusOr<std::unique_ptr<Client>> create(const ClientOptions& options);

  // Finds the cluster through one node, "host:port" as above, or through a load balancer before it; then chooses among all nodes, and
  // deals with those that fail (kv/connect.h). Give several addresses, so that a program starts also while a node is down: in one text,
  // separated by commas, or as a list. The first that answers counts. kUnavailable: nobody answered there in time.
  // kUnauthenticated: the login is missing or wrong.
  static absl::StatusOr<std::unique_ptr<Client>> connect(const std::string& address,
                                                         const ConnectOptions& options = {});
  static absl::StatusOr<std::unique_ptr<Client>> connect(const std::vector<std::string>& addresses,
                                                         const ConnectOptions& options = {});
  // Without it, {"a:1", "b:2"} could also mean one text.
  static absl::StatusOr<std::unique_ptr<Client>> connect(
      std::initializer_list<std::string> addresses, const ConnectOptions& options = {}) {
    return connect(std::vector<std::string>(addresses), options);
  }

  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  Result<GetResult> get(absl::string_view key, const ReadOptions& options = {});
  Result<WriteResult> put(absl::string_view key, absl::string_view value,
                          const WriteOptions& options = {});
  Result<WriteResult> del(absl::string_view key, const WriteOptions& options = {});

  // The next two set WriteResult::absent if the key has no value. They take no token and no
  // condition, and need disk format 4.
  //
  // Gives the key's value the TTL of `options`, or else its bucket's; for the policies lww and strict.
  // It never overwrites a concurrent put or undoes a delete. It returns no token. Earlier tokens
  // stay valid, except those of a strict key, which gets a new fence.
  Result<WriteResult> touch(absl::string_view key, const WriteOptions& options = {});
  // It is decided like a Condition. For sets and maps, use remove().
  Result<WriteResult> delete_if_exists(absl::string_view key, const WriteOptions& options = {});

  // Adds to a counter, in a bucket of policy counter or strict; `options.token` is not used. Repeating one whose outcome is unknown may
  // count it twice.
  Result<WriteResult> add(absl::string_view key, std::int64_t amount,
                          const WriteOptions& options = {});

  // Changes what a set or map holds, in a bucket of that policy; `options.token` and `condition` are not used.
  Result<WriteResult> update(absl::string_view key, const Leaf& leaf, const LeafChange& change,
                             const WriteOptions& options = {});
  // Removes everything that a map holds at or below `path`; with an empty path, a whole set or map.
  // It spares what is added after it began. It is not atomic, and the timeout is for each request.
  // A failure midway has Outcome::kUnknown; call it again to remove the rest. Returns the last
  // removal, or nothing if there was nothing to remove. It takes no token and no condition.
  Result<std::optional<WriteResult>> remove(absl::string_view key,
                                            const std::vector<std::string>& path,
                                            const WriteOptions& options = {});
  // Visits what a set or map holds, by path and element, until `visit` returns false; in a map, what is at or below `path`.
  // Returns how many were visited. What is added or removed meanwhile may be seen or not.
  Result<std::uint64_t> leaves(absl::string_view key, const std::vector<std::string>& path,
                               const ReadOptions& options,
                               const std::function<bool(LeafEntry&&)>& visit);
  // Whether a set has an element, as in has("ada", {.element = "admin"}), or a map has a leaf.
  Result<bool> has(absl::string_view key, const Leaf& leaf, const ReadOptions& options = {});
  // Counts what leaves() would visit, without transferring it. The time is linear in the count, and
  // the timeout is for each request.
  Result<std::uint64_t> size(absl::string_view key, const std::vector<std::string>& path = {},
                             const ReadOptions& options = {});

  // Makes a bucket. The same one may exist; one of that name with another definition is kAlreadyExists, or kAborted while that
  // is being made. `samples`: values to try its merge function on, up to kMaxSamples; one that breaks a law is kInvalidArgument
  // and the message shows by which values.
  Result<Bucket> create_bucket(const Bucket& bucket,
                               std::chrono::milliseconds timeout = kDefaultTimeout,
                               const std::vector<std::string>& samples = {});
  // What create_bucket() would answer; makes nothing. Nodes of version 0.1.0 make it.
  Result<Bucket> try_bucket(const Bucket& bucket,
                            std::chrono::milliseconds timeout = kDefaultTimeout);
  // Sets the size limit or the eviction policy of a Redis database (docs/redis.md).
  Result<Bucket> set_bucket_limit(const std::string& name, const BucketLimit& limit,
                                  std::chrono::milliseconds timeout = kDefaultTimeout);
  // Changes the TTL for later writes; 0: none. Existing values keep their expiry. Needs disk format 4.
  Result<Bucket> set_bucket_ttl(const std::string& name, std::chrono::milliseconds ttl,
                                std::chrono::milliseconds timeout = kDefaultTimeout);
  // Removes a bucket with its keys, and waits until its name is free; the timeout is for each request.
  // If a node is absent it returns earlier, and the nodes finish by themselves. kNotFound: there is
  // none. kUnimplemented: the node is too old. kFailedPrecondition: the disk format is below 4.
  Result<BucketDrop> delete_bucket(const std::string& name,
                                   std::chrono::milliseconds timeout = kDefaultTimeout);
  // Deprecated: use delete_bucket(). Removes only the definition, so the keys return with the next
  // bucket of that name. Until the name is free, a further call asks the nodes again. kNotFound: there is none.
  Result<BucketDrop> drop_bucket(const std::string& name,
                                 std::chrono::milliseconds timeout = kDefaultTimeout);
  // All of them, by name. At level ONE one node tells of those that it knows, which may lack the latest.
  Result<std::vector<Bucket>> buckets(std::chrono::milliseconds timeout = kDefaultTimeout,
                                      Level level = Level::kQuorum);
  // The same, with the deletions that are under way.
  Result<BucketList> list_buckets(std::chrono::milliseconds timeout = kDefaultTimeout,
                                  Level level = Level::kQuorum);

  // Sends all operations in one request. ok(): one result per operation, in the same order. A
  // Failure means that the whole batch got no answer; with kUnknown any of its writes may have been
  // stored. Operations that fail at one node move on to the others as single requests would, for
  // one round of the nodes. Limits: kv/limits.h.
  Result<std::vector<OperationResult>> batch(const std::vector<Operation>& operations,
                                             const BatchOptions& options = {});

  // Calls `visit` with each key in byte order, or in reverse, until it returns false. When a node dies or
  // the time of one request ends midway, the scan goes on after the last key that was visited, so
  // every key that was there throughout is visited exactly once. Returns how many were visited;
  // after a Failure those that were visited stay valid.
  Result<std::uint64_t> scan(const ScanOptions& options,
                             const std::function<bool(ScanEntry&&)>& visit);

  // For scans of the bucket and prefix of `options`; it has every write that a read at their level would see. kv.proto says how long
  // it lasts; a scan of one that is gone fails. kUnimplemented: a node runs a version without snapshots.
  Result<Snapshot> take_snapshot(const ScanOptions& options);
  std::optional<Failure> release_snapshot(const Snapshot& snapshot,
                                          std::chrono::milliseconds timeout = kDefaultTimeout);

  // Every later write to the strict bucket gets a greater fence. For admins, when they restore a backup. kUnimplemented as above.
  std::optional<Failure> raise_fence_floor(const std::string& bucket, std::uint64_t floor,
                                           std::chrono::milliseconds timeout = kDefaultTimeout);

  // Tells the nodes that a backup has just been completed, for their metric. For users who may read
  // every bucket. kUnimplemented: the endpoints run an earlier version.
  std::optional<Failure> record_backup(std::chrono::milliseconds timeout = kDefaultTimeout);

  // Calls `visit` with each change of what is watched, as it becomes visible at one node, until it returns false: the first of
  // the endpoints that takes the watch, or the one that the token is of. When the connection breaks or the node restarts, the
  // watch goes on at the same node by itself, with nothing missing and nothing twice. Blocks for as long as it lasts; another thread
  // can end it by `options.stop`. Returns how many events were visited. Failures: kOutOfRange, the
  // token is too old, or `visit` was too slow: start a new watch, then read the current state; otherwise the token of the last
  // update is where to go on. With `options.cluster` it covers all keys, and moves to another node when its own fails.
  Result<std::uint64_t> watch(const WatchOptions& options,
                              const std::function<bool(WatchUpdate&&)>& visit);

  // Waits until as many replicas have the write as `level` says (kLocal: of this client's region); on their disks, with Durability::kDisk. After the timeout
  // the receipt says who has it, and is not satisfied.
  Result<Receipt> wait(const Dot& dot, Level level, Durability durability,
                       std::chrono::milliseconds timeout = kDefaultTimeout);

  // With `wait`, until it is so or the timeout has passed.
  Result<Convergence> converged(std::chrono::milliseconds timeout, bool wait);

  // `options.level` is not used: each replica gives its own account.
  Result<Explanation> explain(absl::string_view key, const ReadOptions& options = {});

  // What was lost without any write having seen it, as all nodes have noted it.
  Result<ConflictList> conflicts(const ConflictOptions& options = {});

  // The nodes of the cluster, as one of them knows them, and how far the last change of them is.
  Result<ClusterState> cluster(std::chrono::milliseconds timeout = kDefaultTimeout);
  // Stores a change, in place of an earlier one that was not begun; moves nothing. kFailedPrecondition: one is under way.
  Result<ClusterState> plan_change(const ClusterPlan& plan,
                                   std::chrono::milliseconds timeout = kDefaultTimeout);
  // Begins what has been planned as that version. kAborted: somebody else was faster. `lost`: ids of nodes that the plan removes and
  // that will not return.
  Result<ClusterState> commit_change(std::uint64_t version,
                                     const std::vector<std::string>& lost = {},
                                     std::chrono::milliseconds timeout = kDefaultTimeout);
  // The old replicas again. kFailedPrecondition: some new one has been read from.
  Result<ClusterState> abort_change(std::chrono::milliseconds timeout = kDefaultTimeout);
  // All nodes write the latest disk format from now on, and older releases are shut out; this
  // cannot be undone. Idempotent. kUnavailable: a member is not connected. kFailedPrecondition: one
  // runs an older release.
  Result<ClusterState> upgrade_format(std::chrono::milliseconds timeout = kDefaultTimeout);
  // Gives a Redis database one primary, in that region. An empty region removes the pin.
  Result<ClusterState> pin(const std::string& bucket, const std::string& region,
                           std::chrono::milliseconds timeout = kDefaultTimeout);
  // Gives up lost regions; this cannot be undone. kFailedPrecondition: one of their nodes is
  // reachable. kUnavailable: there is no majority, and another member is not connected.
  Result<ClusterState> recover(const std::vector<std::string>& without,
                               std::chrono::milliseconds timeout = kDefaultTimeout);
  // Changes nothing. The warnings say what recover() would do, and what may be lost.
  Result<ClusterState> preview_recovery(const std::vector<std::string>& without,
                                        std::chrono::milliseconds timeout = kDefaultTimeout);
  // Whether clients at that level would not miss the node if it stopped now, and all other nodes
  // that answer at first vote about the members. Waits for that until the timeout has passed.
  Result<StopAdvice> safe_to_stop(const std::string& id, Level level = Level::kQuorum,
                                  std::chrono::milliseconds timeout = kDefaultTimeout);

  // For admins. kAlreadyExists, kNotFound: there is a user of that name, or none. kFailedPrecondition: no admin would be left.
  // kUnimplemented: the nodes are of a version without users.
  Result<User> add_user(const UserChange& user, const UserOptions& options = {});
  Result<User> change_user(const UserChange& change, const UserOptions& options = {});
  [[nodiscard]] std::optional<Failure> remove_user(const std::string& name,
                                                   const UserOptions& options = {});
  Result<UserList> users(const UserOptions& options = {}, bool with_hashes = false);
  // While none is required, a client without a login may do everything. Only who is logged in as an admin can require one.
  [[nodiscard]] std::optional<Failure> require_login(bool is_required,
                                                     const UserOptions& options = {});
  // For everybody.
  Result<Login> who_am_i(std::chrono::milliseconds timeout = kDefaultTimeout);

  // Asks every endpoint, and every member that one of them names, at the same time. Ordered by id,
  // then by address.
  std::vector<NodeStatus> status(std::chrono::milliseconds timeout = kDefaultTimeout);

  // What a client that was made by connect() has done so far, and thinks of the nodes. One
  // that was made by create() counts only `streamed`.
  ClientCounters counters() const;

  // For the other classes of the library. The type is opaque to programs.
  Cluster& transport() const { return *cluster_; }

 private:
  explicit Client(std::unique_ptr<Cluster> cluster);

  std::unique_ptr<Cluster> cluster_;
};

}  // namespace kv::client
