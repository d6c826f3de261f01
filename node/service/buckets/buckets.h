// The buckets of the cluster: their definitions live in the catalog, the partition that every node holds (ring.h), one key
// each, and only their TTL changes. The size limits of Redis databases are entries of their own (bucket_limits.cc).
//
// A definition is an object of policy siblings, so that nothing decides silently between two that are made at the same time:
// whoever makes one *proposes* it at QUORUM and reads at QUORUM. Of two at least one sees the other's. Who sees another takes its
// own back and is refused, even if that makes two; who sees none writes the definition, at QUORUM, in place of the proposal. So of
// any name at most one definition is ever made, and only those count: nobody uses a proposal. What a maker that died has proposed
// stays, and stands in the way of other definitions of that name, since it might have been made somewhere; who makes the same one
// finishes it.
//
// Dropping a bucket writes a *drop mark* in place of its definition. Nodes remember definitions, and a node looks again when its
// copy of the catalog has changed. So once every node has the mark, none uses the definition any more, and the mark is removed:
// the name is free. Until then it stands in the way of a new definition, whose maker first tries to bring the mark everywhere.
//
// A database that the configuration declares is used before its definition is made. No node with
// that configuration makes another, so both sides of a network partition mean the same.
//
// Each function calls back exactly once, on any thread, at the latest at its deadline. Thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kv/v1/admin.pb.h"
#include "kv/v1/kv.pb.h"
#include "node/base/mutex.h"
#include "node/ring/ring.h"
#include "node/runtime/shard/shard.h"
#include "node/service/buckets/bucket_catalog.h"
#include "node/service/merge/merging.h"
#include "node/service/task.h"
#include "node/storage/keys.h"

namespace kv {

// A failure with code 0 means that the rest is there.
using BucketDone = std::function<void(const storage::Bucket&, const v1::Failure&)>;
using DropDone = std::function<void(const v1::DropBucketResponse&, const v1::Failure&)>;
using BucketsDone = std::function<void(const std::vector<storage::Bucket>&, const v1::Failure&)>;

class Buckets {
 public:
  enum class Novelty { kRedis, kWhole, kStrict, kLimits, kRejectedCounters };
  // A connected node that runs an older version, which does not know this; empty: there is none.
  using OlderNode = std::function<std::string(Novelty)>;

  // What is given by reference outlives it.
  Buckets(const Shards& shards, const Ring& ring, const Merging& merging, OlderNode older_node)
      : shards_(shards),
        ring_(ring),
        catalog_(shards, ring),
        merging_(merging),
        older_node_(std::move(older_node)) {}

  // Names of single-partition Redis databases that exist unless the catalog says otherwise. Before
  // the first request.
  void declare(const std::vector<std::string>& names) const;
  // Names of Redis databases that get slots unless their creation asks for another layout. Must be
  // called before the first request.
  void declare_slots(const std::vector<std::string>& names) const;
  bool is_declared_with_slots(const std::string& name) const;

  // "" means the default one. NOT_FOUND, or why a quorum could not be asked.
  void find(const std::string& name, Instant deadline, BucketDone done) const;

  // Succeeds as well when the same bucket exists; ALREADY_EXISTS for another one of that name, ABORTED while another one is
  // proposed. A merge function is tried first (node/service/merge/laws.h). Whoever wants a bucket that this node is making waits for
  // that: a hundred proposals of one name are more siblings than a key may have.
  void create(const v1::Bucket& bucket, Instant deadline, BucketDone done) const;

  // What create() would make if the name were free, or why it would not. Asks nobody.
  absl::StatusOr<storage::Bucket> preview(const v1::Bucket& bucket) const;

  // Removes the definition; the keys are left. NOT_FOUND: there is none.
  void drop(const std::string& name, Instant deadline, DropDone done) const;
  // Returns why no bucket of that name may be dropped or deleted (bucket_deleter.h). Asks nobody.
  absl::Status check_droppable(const std::string& name) const;

  // Changes the TTL of later writes.
  Task<ValueOrFailure<v1::Bucket>> set_ttl(v1::SetBucketTtlRequest request, Instant deadline) const;

  // Ascending by name. At level ONE only this node's own copy of the catalog is read, which may lack the latest.
  void list(Instant deadline, BucketsDone done, Level level = Level::kQuorum) const;

  // The same, as clients see them.
  Task<ValueOrFailure<v1::ListBucketsResponse>> list_with_limits(Level level,
                                                                 Instant deadline) const;

  // This node's shards know the limit when it ends. Those of other nodes follow their catalogs.
  Task<ValueOrFailure<v1::Bucket>> set_limit(v1::SetBucketLimitRequest request,
                                             Instant deadline) const;
  Task<v1::Failure> remove_limit(std::string name, Instant deadline) const;
  // Why set_limit() would reject the request, if the bucket were created first. Asks nobody.
  absl::Status preview_limit(const v1::Bucket& bucket,
                             const v1::SetBucketLimitRequest& request) const;
  // As this node's shards know it. Its database may be without a name if it has none.
  redis::SizeLimit limit_of(const std::string& name) const;
  // Tells the shards the limits, if the catalog has changed or the last attempt has failed. Otherwise
  // it costs next to nothing.
  void follow_limits() const;

  // What find() has told stands as long as this number does.
  std::uint64_t catalog_changes() const;

 private:
  using BucketResult = ValueOrFailure<storage::Bucket>;

  // A definition that a quorum has confirmed, and Shard::catalog_changes() from before it was asked.
  struct Known {
    storage::Bucket bucket;
    std::uint64_t changes = 0;
    bool is_only_declared = false;  // the catalog lacks it
  };

  // A bucket that is being made.
  struct Making {
    storage::Bucket bucket;
    Instant deadline;
    std::vector<Task<BucketResult>::Done> waiting;
  };

  std::optional<Known> known(const std::string& name) const;
  void remember(const Known& found) const;
  std::vector<storage::Bucket> declared() const;
  std::optional<storage::Bucket> declared(const std::string& name) const;
  // Whether all connected nodes know single-partition databases (BucketLayout::kSingle).
  bool may_be_single_partition() const { return older_node_(Novelty::kWhole).empty(); }

  Task<BucketResult> look_up(const std::string& name, Instant deadline) const;  // find(), to await
  Task<BucketResult> read_definition(std::string name, std::optional<Known> before,
                                     std::uint64_t changes, Instant deadline) const;
  Task<BucketResult> find_or_make(v1::Bucket request, Instant deadline) const;
  Task<absl::Status> check_merge_function(const v1::Bucket& request) const;
  Task<BucketResult> make_or_join(const storage::Bucket& bucket, Instant deadline) const;
  Task<BucketResult> make(storage::Bucket bucket, Instant deadline) const;
  Task<ValueOrFailure<v1::DropBucketResponse>> mark_dropped(std::string name,
                                                            Instant deadline) const;
  // Sees to it that no node uses a dropped definition of that name; or why some may.
  Task<absl::Status> free_name(std::string name, Instant deadline) const;
  std::vector<storage::Bucket> buckets_in(const std::vector<CatalogEntry>& entries) const;

  Task<ClientReadReply> read_limits(Level level, Instant deadline) const;
  Task<bool> tell_limits() const;  // false: they could not be read
  // `changes`: of the catalog, before they were read.
  void post_limits(const redis::SizeLimits& limits, std::uint64_t changes) const;

  const Shards& shards_;
  const Ring& ring_;
  const BucketCatalog catalog_;
  const Merging& merging_;
  const OlderNode older_node_;
  mutable SharedMutex mutex_;
  mutable std::map<std::string, Known> known_ ABSL_GUARDED_BY(mutex_);
  mutable std::vector<storage::Bucket> declared_ ABSL_GUARDED_BY(mutex_);
  mutable std::vector<std::string> with_slots_ ABSL_GUARDED_BY(mutex_);
  mutable Mutex making_mutex_;
  mutable std::map<std::string, Making> making_ ABSL_GUARDED_BY(making_mutex_);  // by name
  mutable Mutex limits_mutex_;
  mutable redis::SizeLimits limits_ ABSL_GUARDED_BY(limits_mutex_);
  mutable std::uint64_t limits_changes_ ABSL_GUARDED_BY(limits_mutex_) = 0;
  mutable std::atomic<std::uint64_t> limits_asked_{0};  // catalog_changes() then, plus 1
};

std::string limit_change_in_words(const v1::SetBucketLimitRequest& request);  // for the audit log

}  // namespace kv
