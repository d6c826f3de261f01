#include "node/core/testing/effect_runner.h"

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"

namespace kv::sim {

void EffectRunner::carry_out(std::size_t node, std::size_t shard, Effects& effects) {
  for (std::string& warning : effects.warnings)
    warnings_.push_back(absl::StrCat(nodes_.ring().node_id(index_of(node)), ": ", warning));
  const auto speak = [&] {
    for (const Envelope& envelope : effects.messages) network_.transmit(node, envelope);
    for (ClientReply& reply : effects.replies) clients_.answer(std::move(reply));
  };
  if (KV_PLANTED(kAckBeforeCommit)) {
    speak();
    effects.messages.clear();
    effects.replies.clear();
  }
  if (!commit(node, effects.batch)) return processes_.crash(node, Disk::kKept);
  if (dies_after_commit_ && dies_after_commit_(node, effects)) {
    dies_after_commit_ = nullptr;
    return processes_.crash(node, Disk::kKept);
  }
  if (effects.sync) start_sync(node, shard);
  if (!nodes_.is_up(node)) return;  // the disk failed: nobody hears of what may not have been done
  speak();
  if (!effects.topology.empty()) nodes_.show(node, effects.topology);
  nodes_.wake_later(node, shard, effects.wake_at);
}

bool EffectRunner::commit(std::size_t node, const storage::WriteBatch& batch) {
  if (KV_PLANTED(kAckBeforeCommit) && nodes_.rng(node).below(500) == 0) return false;
  if (KV_PLANTED(kCommitInHalves) && batch.changes().size() > 8) return commit_halves(node, batch);
  return disks_.commit(node, batch);
}

bool EffectRunner::commit_halves(std::size_t node, const storage::WriteBatch& batch) {
  storage::WriteBatch clocks;
  storage::WriteBatch objects;
  for (const auto& range : batch.ranges())
    (range.family == storage::Family::kMeta ? clocks : objects)
        .erase_range(range.family, range.from, range.to);
  for (const auto& [key, change] : batch.changes()) {
    const auto& value = change.value;
    const bool is_clock =
        key.first == storage::Family::kMeta || storage::is_journal_key(key.first, key.second);
    storage::WriteBatch& half = is_clock ? clocks : objects;
    value.has_value() ? half.put(key.first, key.second, *value) : half.erase(key.first, key.second);
  }
  return disks_.commit(node, clocks) && disks_.commit(node, objects);
}

void EffectRunner::start_sync(std::size_t node, std::size_t shard) {
  // The contract promises that what was committed before the start is durable at the end. Half of the syncs do it at once
  // (what is committed later is not covered), half at the end (before it, nothing is).
  const bool at_once = disks_.draw_sync_at_once();
  const auto sync = [this, node] {
    if (disks_.sync(node)) return true;
    processes_.crash(node, Disk::kUnsyncedLost);  // what the kernel failed to write it may drop
    return false;
  };
  if (at_once && !sync()) return;
  queue_.at(after_us(queue_.now(), disks_.draw_sync_us(node)),
            [this, node, shard, at_once, sync, incarnation = nodes_.incarnation(node)] {
              if (nodes_.incarnation(node) != incarnation) return;
              if (at_once || sync()) nodes_.deliver(node, shard, Synced{});
            });
}

}  // namespace kv::sim
