// SlotOwners: the current SlotMap (slot_map.h) of a node in cluster mode, and when it applies.
//
// Clients see several masters only if database 0 has slots. The map then applies to every database
// with slots: a node redirects commands on other owners' keys, and commands such as SCAN cover only
// its own partitions. Nothing here asks another node. Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/base/limits.h"
#include "node/base/mutex.h"
#include "node/base/time.h"
#include "node/service/buckets/buckets.h"
#include "node/service/task.h"
#include "node/storage/keys.h"

namespace kv {

class SlotMap;

class SlotOwners {
 public:
  // For this long after a partition's owner has changed, its commands are forwarded instead of
  // redirected. The new owner may not know the new topology yet, and would send the client back.
  static constexpr std::int64_t kSettleMs = 2000;

  // `buckets` must outlive this object.
  explicit SlotOwners(const Buckets& buckets) : buckets_(buckets) {}

  // Replaces the map. Must be called periodically, and before any of the functions below.
  void update(SlotMap latest, Instant now);
  std::shared_ptr<const SlotMap> map() const;
  // Returns a number that grows whenever a partition changes its owner.
  std::uint64_t epoch() const { return epoch_; }

  // The result tells whether database 0 has slots, or will be created with them. The task reads this
  // node's copy of the catalog if that has changed, and must be run periodically too.
  Task<bool> read_catalog();

  // Returns true if the database is divided among the owners.
  bool divides(const storage::Bucket& database) const;
  // Returns the partitions that this node owns, in ascending order.
  std::vector<std::uint32_t> owned() const;
  // Returns the address ("host:port") that a command on the slot is redirected to, or nullopt if this
  // node serves it.
  std::optional<std::string> redirection(std::uint16_t slot) const;
  // Returns false if another node tells its subscribers of the key's keyspace events.
  bool announces(int database, std::string_view key) const;

 private:
  bool has_slots(int database) const { return (slot_databases_ >> database & 1U) != 0; }
  void note_catalog(const std::vector<storage::Bucket>& buckets, std::uint64_t changes);

  const Buckets& buckets_;
  mutable Mutex mutex_;
  std::shared_ptr<const SlotMap> map_ ABSL_GUARDED_BY(mutex_);
  std::vector<Instant> owned_since_ ABSL_GUARDED_BY(mutex_);  // By partition.
  // The following change under the mutex. Commands that are not redirected read them without it.
  std::atomic<std::uint32_t> partitions_{0};
  std::array<std::atomic<bool>, kMaxPartitions> is_redirected_{};
  std::atomic<std::uint64_t> epoch_{0};
  std::atomic<std::uint32_t> slot_databases_{0};  // One bit for each database.
  std::atomic<std::uint64_t> catalog_stamp_{0};  // Buckets::catalog_changes() + 1 at the last read.
};

}  // namespace kv
