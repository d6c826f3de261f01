#include "node/primary/failover/timelines.h"

#include <algorithm>
#include <string>
#include <variant>

#include "absl/strings/str_cat.h"
#include "node/base/hash.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// True for the messages by which writes of transactional keys reach another replica.
bool carries_timeline(const Message& message) {
  if (const auto* group = std::get_if<Group>(&message.body)) return group->predecessors.has_value();
  return std::holds_alternative<SyncPage>(message.body);
}

void store_timeline(storage::WriteBatch& batch, Partition partition,
                    const ReplicaTimeline& timeline) {
  batch.put(storage::Family::kMeta, storage::timeline_key(partition),
            storage::encode_timeline(timeline.record()));
}

}  // namespace

std::optional<Timelines::Seating> Timelines::seating_of(Partition partition) const {
  const Ring& ring = context_.peer_states.ring;
  const auto here = replicas_.find(partition);
  if (here == replicas_.end() || here->second.peers().size() != kSeats - 1 ||
      ring.format() < kOrderFormat || ring.has_regions() || ring.move_of(partition) != nullptr ||
      ring.replicas(partition).size() != kSeats)
    return std::nullopt;
  Seating seating{};
  std::ranges::copy(ring.replicas(partition), seating.nodes.begin());
  std::sort(seating.nodes.begin(), seating.nodes.end(),
            [&](NodeIndex a, NodeIndex b) { return ring.node_id(a) < ring.node_id(b); });
  std::string members;
  for (const NodeIndex node : seating.nodes)
    absl::StrAppend(&members, ring.node_id(node), " ", ring.member(node)->since, " ");
  seating.digest = stable_hash(members);
  return seating;
}

ReplicaTimeline& Timelines::add(Partition partition, const Seating& seating,
                                storage::TimelineRecord record) {
  const std::uint64_t sequence = (rng_.next() >> 1U) + 1;
  return by_partition_
      .try_emplace(partition, context_, replicas_.at(partition), seating.nodes, std::move(record),
                   sequence)
      .first->second;
}

ReplicaTimeline* Timelines::find_or_add(Partition partition) {
  if (const auto it = by_partition_.find(partition); it != by_partition_.end()) return &it->second;
  if (dormant_.contains(partition))
    return &by_partition_.insert(dormant_.extract(partition)).position->second;
  const std::optional<Seating> seating = seating_of(partition);
  return seating.has_value() ? &add(partition, *seating, {.members = seating->digest}) : nullptr;
}

absl::Status Timelines::load(const storage::Engine& engine, bool is_same_disk,
                             storage::WriteBatch& batch) {
  if (context_.peer_states.ring.format() < kOrderFormat) return absl::OkStatus();
  for (const auto& [partition, replica] : replicas_) {
    const std::string key = storage::timeline_key(partition);
    const auto bytes = engine.get(storage::Family::kMeta, key);
    if (!bytes.ok()) return bytes.status();
    if (!bytes->has_value()) continue;
    const auto record = storage::decode_timeline(**bytes);
    const std::optional<Seating> seating = seating_of(partition);
    if (!record.ok() || !seating.has_value() || record->members != seating->digest) {
      batch.erase(storage::Family::kMeta, key);
      continue;
    }
    ReplicaTimeline& timeline = add(partition, *seating, *record);
    if (!is_same_disk) timeline.note_loss(/*even_synced=*/true);
    if (timeline.record() != *record) store_timeline(batch, partition, timeline);
  }
  return absl::OkStatus();
}

void Timelines::prepare(const std::set<Partition>& partitions) {
  for (const Partition partition : partitions) find_or_add(partition);
}

void Timelines::prepare_sharded(Partition used) {
  if (by_partition_.contains(used) || dormant_.contains(used) || find_or_add(used) == nullptr)
    return;
  for (const auto& [partition, replica] : replicas_)
    if (partition.value < context_.peer_states.ring.partitions()) find_or_add(partition);
}

bool Timelines::may_serve(Partition partition) {
  ReplicaTimeline* const timeline = find_or_add(partition);
  return timeline == nullptr || timeline->may_serve();
}

Clock Timelines::withheld_by_peers(Partition partition) const {
  const auto it = by_partition_.find(partition);
  return it == by_partition_.end() ? Clock{} : it->second.withheld_by_peers();
}

void Timelines::note_command(Partition partition, bool may_be_rolled_back) {
  if (const auto it = by_partition_.find(partition); it != by_partition_.end())
    it->second.note_command(may_be_rolled_back);
}

bool Timelines::admits(NodeIndex from, const Message& message) {
  if (!carries_timeline(message)) return true;
  const auto it = by_partition_.find(message.partition);
  if (it == by_partition_.end() && message.timeline == 0) return true;
  ReplicaTimeline* const timeline =
      it != by_partition_.end() ? &it->second : find_or_add(message.partition);
  return timeline != nullptr &&
         timeline->admits(from, message.timeline, std::holds_alternative<SyncPage>(message.body));
}

// Under another topology, the seats may mean other nodes. The sender repeats its status.
void Timelines::on_status(NodeIndex from, Partition partition, TimelineStatus status,
                          std::uint64_t version) {
  if (version != context_.peer_states.ring.version()) return;
  if (ReplicaTimeline* const timeline = find_or_add(partition); timeline != nullptr)
    timeline->on_status(from, std::move(status));
}

void Timelines::on_connection_changed(NodeIndex peer) {
  by_partition_.merge(dormant_);
  for (auto& [partition, timeline] : by_partition_) timeline.on_connection_changed(peer);
}

void Timelines::set_disk(bool is_low, Instant full_until) {
  context_.is_low_on_disk = is_low;
  full_until_ = full_until;
  by_partition_.merge(dormant_);
}

void Timelines::on_new_ring(Step& step) {
  by_partition_.merge(dormant_);
  for (auto it = by_partition_.begin(); it != by_partition_.end();) {
    const Partition partition = it->first;
    const std::optional<Seating> seating = seating_of(partition);
    if (seating.has_value() && seating->digest == it->second.record().members) {
      (it++)->second.announce();
      continue;
    }
    it = by_partition_.erase(it);
    step.tx.batch.erase(storage::Family::kMeta, storage::timeline_key(partition));
    replicas_.at(partition).transactional().set_rollback(std::nullopt);
    context_.host.restart_replication(step, partition);
  }
}

void Timelines::advance(Step& step) {
  for (auto it = by_partition_.begin(); it != by_partition_.end();) {
    const auto each = it++;
    each->second.advance(step);
    if (each->second.is_dormant()) dormant_.insert(by_partition_.extract(each));
  }
}

Instant Timelines::next_wake() const {
  Instant next = kNever;
  for (const auto& [partition, timeline] : by_partition_)
    next = std::min(next, timeline.next_wake());
  return next;
}

bool Timelines::flush(Step& step) {
  if (by_partition_.empty()) return false;
  bool awaits_sync = false;
  // A batch that changes anything else must have the records, even if the disk seems to be full.
  if (full_until_ <= step.now.mono || !step.tx.batch.empty()) {
    for (auto& [partition, timeline] : by_partition_) {
      if (timeline.take_changed(step)) store_timeline(step.tx.batch, partition, timeline);
      awaits_sync |= timeline.awaits_sync();
    }
  }
  for (Envelope& envelope : step.effects.messages) {
    if (!carries_timeline(envelope.message)) continue;
    const auto it = by_partition_.find(envelope.message.partition);
    if (it != by_partition_.end()) envelope.message.timeline = it->second.stamp();
  }
  return awaits_sync;
}

void Timelines::on_sync_begun() {
  for (auto& [partition, timeline] : by_partition_) timeline.on_sync_begun();
}

void Timelines::on_synced() {
  for (auto& [partition, timeline] : by_partition_) timeline.on_synced();
}

}  // namespace kv
