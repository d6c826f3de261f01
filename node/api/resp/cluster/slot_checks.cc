#include "node/api/resp/cluster/slot_checks.h"

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "node/api/resp/cluster/slot_map.h"
#include "node/api/resp/cluster/slot_owners.h"
#include "node/runtime/shard/clock.h"
#include "proto/shared/hash_slot.h"

namespace kv {
namespace {

// Like SlotOwners::redirection(), but does not wait for the periodic update after a change of the
// topology. Until then, a removed node would reject commands, and the others would redirect to it.
std::optional<std::string> current_redirection(RedisAccess& access, std::uint16_t slot) {
  SlotOwners& owners = access.slot_owners;
  const bool is_member = access.is_member == nullptr || access.is_member();
  if (is_member && !owners.redirection(slot).has_value()) return std::nullopt;
  if (owners.map()->topology_version() != access.nodes.ring.version()) {
    const Ring ring(access.nodes.ring);  // one version
    owners.update(SlotMap(ring, access.primaries.masters()), monotonic_now());
  }
  return owners.redirection(slot);
}

// Finds the slot that several keys have in common.
class CommonSlot {
 public:
  void add_key(const std::string& key) {
    const std::uint16_t slot = hash_slot(key);
    is_crossed_ |= slot_.value_or(slot) != slot;
    slot_ = slot;
  }
  void add_command(const redis::Args& args) {
    for (const std::string& key : redis::keys_in(args)) add_key(key);
  }
  bool is_crossed() const { return is_crossed_; }

  // Returns MOVED if another node owns the slot, and otherwise a null reply.
  RedisReply redirection(RedisClient& client, const storage::Bucket& database) const {
    if (!slot_.has_value() || client.mode() != RedisMode::kCluster) return {};
    const std::optional<std::string> address = current_redirection(client.access(), *slot_);
    if (!address.has_value() || !client.access().slot_owners.divides(database)) return {};
    return RedisReply::error(absl::StrCat("MOVED ", *slot_, " ", *address));
  }

 private:
  std::optional<std::uint16_t> slot_;
  bool is_crossed_ = false;
};

// Clients compare the whole text.
RedisReply keys_in_several_slots() {
  return RedisReply::error("CROSSSLOT Keys in request don't hash to the same slot");
}

}  // namespace

RedisReply check_command_slot(RedisClient& client, const redis::Command& row,
                              const redis::Args& args) {
  if (client.database().layout() != BucketLayout::kSlots) return {};
  CommonSlot keys;
  if (row.is_single_key(args.size()))
    keys.add_key(args[1]);
  else
    keys.add_command(args);
  const ClientTransaction& transaction = client.transaction();
  if (keys.is_crossed()) {
    const bool may_span = row.has(redis::kPerKey) || row.name == "MSET";
    return may_span && !transaction.is_open() ? RedisReply{} : keys_in_several_slots();
  }
  if (transaction.is_watching() || transaction.is_executing()) return {};
  return keys.redirection(client, client.database().bucket());
}

RedisReply check_transaction_slot(RedisClient& client, const storage::Bucket& database,
                                  const std::vector<redis::Args>& queued,
                                  const std::vector<WatchedKey>& watched) {
  if (database.layout != BucketLayout::kSlots) return {};
  CommonSlot keys;
  for (const redis::Args& args : queued) keys.add_command(args);
  for (const WatchedKey& each : watched)
    if (each.database == database) keys.add_key(each.key);
  if (keys.is_crossed()) return keys_in_several_slots();
  return watched.empty() ? keys.redirection(client, database) : RedisReply{};
}

Task<bool> sees_slot_owners(RedisClient& client) {
  if (client.mode() == RedisMode::kCluster) return client.access().slot_owners.read_catalog();
  return Task<bool>([](const Task<bool>::Done& done) { done(false); });
}

}  // namespace kv
