#include "node/api/resp/cluster/slot_owners.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/cluster/slot_map.h"
#include "node/base/placement.h"
#include "node/runtime/shard/clock.h"
#include "proto/shared/hash_slot.h"

namespace kv {

void SlotOwners::update(SlotMap latest, Instant now) {
  const MutexLock lock(mutex_);
  if (map_ != nullptr && latest.topology_version() < map_->topology_version()) return;
  // A node outside the cluster cannot forward, so it redirects at once.
  const bool can_forward = std::ranges::any_of(latest.nodes(), &SlotMap::Node::is_self);
  partitions_ = latest.partitions();
  owned_since_.resize(latest.partitions());
  bool has_changed = false;
  for (std::uint32_t partition = 0; partition < latest.partitions(); ++partition) {
    const SlotMap::Node& owner = latest.owner(partition);
    if (map_ == nullptr || map_->owner(partition).name != owner.name) {
      owned_since_[partition] = now;
      has_changed = true;
    }
    is_redirected_.at(partition) =
        !owner.is_self && latest.is_at_replica(partition) &&
        (!can_forward || after_ms(owned_since_[partition], kSettleMs) <= now);
  }
  if (has_changed) ++epoch_;
  map_ = std::make_shared<const SlotMap>(std::move(latest));
}

std::shared_ptr<const SlotMap> SlotOwners::map() const {
  const MutexLock lock(mutex_);
  return map_;
}

Task<bool> SlotOwners::read_catalog() {
  return Task<bool>([this](const Task<bool>::Done& done) {
    const std::uint64_t changes = buckets_.catalog_changes();
    if (catalog_stamp_ > changes) return done(has_slots(0));
    const auto note = [this, changes, done](const std::vector<storage::Bucket>& buckets,
                                            const v1::Failure& failure) {
      if (failure.code() == 0) note_catalog(buckets, changes);
      done(has_slots(0));
    };
    buckets_.list(after_ms(monotonic_now(), kDefaultDeadlineMs), note, Level::kOne);
  });
}

void SlotOwners::note_catalog(const std::vector<storage::Bucket>& buckets, std::uint64_t changes) {
  std::uint32_t with_slots = 0;
  for (int number = 0; number < kRedisDatabases; ++number) {
    const std::string name = redis_database(number);
    const auto found = std::ranges::find(buckets, name, &storage::Bucket::name);
    if (found == buckets.end() ? buckets_.is_declared_with_slots(name)
                               : found->layout == BucketLayout::kSlots)
      with_slots |= 1U << number;
  }
  const MutexLock lock(mutex_);
  if (catalog_stamp_ > changes) return;  // A later read has finished first.
  slot_databases_ = with_slots;
  catalog_stamp_ = changes + 1;
}

// The caller may know a new database 0 before this node's copy of the catalog has it.
bool SlotOwners::divides(const storage::Bucket& database) const {
  return database.layout == BucketLayout::kSlots &&
         (has_slots(0) || number_of_database(database.name) == 0);
}

std::vector<std::uint32_t> SlotOwners::owned() const {
  const std::shared_ptr<const SlotMap> current = map();
  std::vector<std::uint32_t> own;
  for (std::uint32_t partition = 0; partition < current->partitions(); ++partition)
    if (current->owner(partition).is_self) own.push_back(partition);
  return own;
}

std::optional<std::string> SlotOwners::redirection(std::uint16_t slot) const {
  const std::uint32_t partition = KeyPlacement{slot, true}.among(partitions_);
  if (!is_redirected_.at(partition)) return std::nullopt;
  const MutexLock lock(mutex_);
  if (!is_redirected_.at(partition)) return std::nullopt;  // The map has just changed.
  const SlotMap::Node& owner = map_->owner(partition);
  return absl::StrCat(owner.host, ":", owner.port);
}

bool SlotOwners::announces(int database, std::string_view key) const {
  if (!has_slots(0) || !has_slots(database)) return true;
  return map()->owner(KeyPlacement{hash_slot(key), true}.among(partitions_)).is_self;
}

}  // namespace kv
