// The Redis keys of one replica (docs/design/keyspace.md).
//
// A replica stores independent objects. A Redis key consists of several of them, its *leaves*
// (key_layout.h). The keyspace observes every change of its replica, and keeps up to date whatever
// spans leaves: expiry, lazy deletes, flushes, segments, indexes and the key cache. To find
// out what a client may see of a key, use KeyView (key_view.h).
//
// Not thread-safe: the replica's shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/base/check.h"
#include "node/keyspace/cache/key_cache.h"
#include "node/keyspace/deletes/lazy_deletes.h"
#include "node/keyspace/deletes/sweeper.h"
#include "node/keyspace/expiry/expiry_queue.h"
#include "node/keyspace/expiry/field_expiry.h"
#include "node/keyspace/expiry/key_expiry.h"
#include "node/keyspace/format2/expired_keys.h"
#include "node/keyspace/format2/provisional_deletes.h"
#include "node/keyspace/index/index_limits.h"
#include "node/keyspace/keyspace_events.h"
#include "node/keyspace/leaf_reader.h"
#include "node/keyspace/segments.h"
#include "node/replica/replica.h"

namespace kv {

class StoredIndexes;

class Keyspace final : public ReplicaOwner {
 public:
  // Becomes the owner of `replica`. From then on the replica must not move, and neither of the two
  // may be used once the other is destroyed. `events` and `cache` are shared within a shard. If
  // `events` is null, nothing is reported. If `cache` is null, all reads go to the engine.
  explicit Keyspace(Replica& replica, KeyspaceEvents* events = nullptr, KeyCache* cache = nullptr,
                    const IndexLimits& index_limits = {});
  ~Keyspace() override;
  Keyspace(const Keyspace&) = delete;
  Keyspace& operator=(const Keyspace&) = delete;

  Replica& replica() { return replica_; }
  const Replica& replica() const { return replica_; }
  KeyCache& cache() const { return cache_; }
  // Like the cache, the stored indexes are derived data that readers may add to.
  StoredIndexes& indexes() const { return *indexes_; }
  const LeafReader& leaves() const { return leaves_; }
  LazyDeletes& lazy_deletes() { return lazy_deletes_; }
  const LazyDeletes& lazy_deletes() const { return lazy_deletes_; }
  format2::ProvisionalDeletes& provisional_deletes() { return provisional_deletes_; }
  const ExpiryQueue& expiry_queue() const { return expiry_queue_; }
  const KeyExpiry& key_expiry() const { return key_expiry_; }
  const FieldExpiry& field_expiry() const { return field_expiry_; }
  Segments& segments() { return segments_; }
  const Segments& segments() const { return segments_; }

  // The true time may be up to this many milliseconds before the time that commands are given. It is
  // 0 except in the scratch keyspace on which a command of a strict database runs.
  std::int64_t clock_uncertainty_ms() const { return clock_uncertainty_ms_; }
  void set_clock_uncertainty_ms(std::int64_t ms) { clock_uncertainty_ms_ = ms; }

  // Deletes expired keys and hash fields that no replica can have renewed. The arguments and the
  // result are those of ExpiryQueue::process().
  absl::StatusOr<std::size_t> delete_expired(Transaction& tx, HlcClock& hlc, WallMs wall,
                                             std::size_t limit,
                                             const std::optional<ExpiryGrace>& grace = {});

  // Returns and clears the deltas written by the garbage collection of lazy deletes and segments.
  // The caller replicates them.
  std::vector<Delta> take_gc_deltas() { return sweeper_.take_deltas(); }

  // Adds the changes of stored indexes to the batch. The replica calls this before each commit. It
  // must also be called before another keyspace reads through the batch.
  void flush(storage::WriteBatch& batch) override;

 private:
  // The replica calls these. node/replica/object_observer.h describes them.
  CopyHint before_store(Transaction& tx, const ObjectChange& change) override;
  void after_store(Transaction& tx, const ObjectChange& change) override;
  void on_discard() override;

  // The replica calls these too. node/replica/replica_owner.h describes them.
  absl::StatusOr<std::string_view> read_record(const storage::View& view,
                                               std::string_view key) override;
  WriteRules rules_for(std::string_view key, const KeyWrite& write, const Object& stored) override;
  bool can_conflict(std::string_view key, const Version& version) override;
  bool accepts_copy(std::string_view key, bool is_delete) override;
  bool may_hold_garbage(std::string_view key, const Policy& policy) override;
  bool is_transactional(std::string_view key) const override;
  void add_related(std::string_view key, AddToPage add) override;
  bool handle_due(Transaction& tx, const std::string& key, WallMs at) override;
  void on_rolled_back() override;
  void on_new_actor() override;
  void on_peer_removed(NodeIndex peer) override;

  Replica& replica_;
  KeyspaceEvents* const events_;
  std::optional<KeyCache> own_cache_;  // A cache without a budget, if the constructor got none.
  KeyCache& cache_;
  Sweeper sweeper_;
  LazyDeletes lazy_deletes_;
  const std::unique_ptr<StoredIndexes> indexes_;
  LeafReader leaves_;
  ExpiryQueue expiry_queue_;
  KeyExpiry key_expiry_;
  FieldExpiry field_expiry_;
  Segments segments_;
  format2::ProvisionalDeletes provisional_deletes_;
  format2::ExpiredKeys format2_expiry_;
  std::int64_t clock_uncertainty_ms_ = 0;
};

// The keyspaces of a shard, one for each of its replicas.
using Keyspaces = std::map<Partition, Keyspace>;

// Returns the keyspace of a replica in constant time. Precondition: its owner is a Keyspace.
inline Keyspace& keyspace_of(Replica& replica) {
  KV_CHECK(replica.owner() != nullptr, "the replica has a keyspace");
  return static_cast<Keyspace&>(*replica.owner());
}
inline const Keyspace& keyspace_of(const Replica& replica) {
  KV_CHECK(replica.owner() != nullptr, "the replica has a keyspace");
  return static_cast<const Keyspace&>(*replica.owner());
}

}  // namespace kv
