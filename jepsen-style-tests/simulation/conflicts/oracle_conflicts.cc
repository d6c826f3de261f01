// What the oracle knows of the journal of conflicts.
#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/storage/keys.h"

namespace kv::sim {

void Oracle::note_delta(std::size_t node, const Event& event) {
  if (const auto* write = std::get_if<ClientWrite>(&event)) conflicts_.requested(*write);
  const auto* from_peer = std::get_if<FromPeer>(&event);
  if (from_peer == nullptr || cluster_ == nullptr) return;
  const Message& message = from_peer->message;
  const auto arrives = [&](const Delta& delta) {
    if (!mirror(node, message.partition).clock.contains(delta.version.dot))
      conflicts_.delta_arrives(node, cluster_->now(), delta.version.dot);
  };
  if (const auto* delta = std::get_if<Delta>(&message.body)) arrives(*delta);
  if (const auto* group = std::get_if<Group>(&message.body))
    for (const Delta& delta : deltas_in(*group)) arrives(delta);
}

void Oracle::check_taken_back(std::size_t node) {
  // A delta that could not be taken for that comes again by an exchange, which says less of it.
  if (cluster_ == nullptr || !cluster_->disks().engine(node).faults().get.ok()) return;
  const std::string wrong =
      conflicts_.committed(node, cluster_->now(), [&](const std::string& key, Dot dot) {
        return mirror(node, partition_of(key)).clock.contains(dot);
      });
  if (!wrong.empty()) violate(Check::kConflictsNoted, absl::StrCat("n", node + 1, ": ", wrong));
}

void Oracle::take_conflict(std::size_t node, std::string_view key,
                           std::optional<std::string_view> bytes) {
  if (!bytes.has_value()) return conflicts_.dropped(node, storage::noted_at(key).lost);
  const auto conflict = storage::decode_conflict(*bytes);
  KV_CHECK(conflict.ok(), "what a core writes can be read");
  const std::string wrong = conflicts_.noted(node, *conflict);
  if (!wrong.empty())
    violate(Check::kConflictsNoted,
            absl::StrCat("n", node + 1, ": ", std::string(storage::user_key_of(conflict->key)),
                         ": ", wrong));
}

// Whoever loses what was not synced may have told others of an outcome that it alone had noted; and what is old is dropped.
void Oracle::check_conflicts() {
  note_walls();
  if (lost_something_ || lost_a_disk_) return;
  if (cluster_->nodes().has_reformed()) return;  // notes stay behind when their partition moves
  if (!has_true_timestamps() &&
      now_ms() + offsets_ms().second - least_wall_ms_ >= kMaxConflictAgeMs)
    return;
  std::map<Partition, std::map<std::string, std::vector<Version>>> held;
  for (const OfKey* stored : stored_keys()) {
    const std::string& key = *stored->name;
    if (!storage::policy_of(key).is_ordered() || storage::is_strict(key)) continue;
    const Partition partition = stored->partition;
    const std::size_t first = cluster_->ring().replicas(partition).front().value;
    if (!held.contains(partition)) held[partition] = cluster_->inspect().objects(first, partition);
    const auto& objects = held[partition];
    const auto left = objects.find(key);
    const std::string wrong = conflicts_.unnoted(
        key, [&](Dot dot) { return left != objects.end() && left->second.front().dot == dot; },
        [&](Dot dot) { return mirror(first, partition).clock.contains(dot); });
    if (!wrong.empty())
      violate(Check::kConflictsNoted,
              absl::StrCat(std::string(storage::user_key_of(key)), ": ", wrong));
  }
}

}  // namespace kv::sim
