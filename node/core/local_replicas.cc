#include "node/core/local_replicas.h"

#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/keyspace/index/stored_indexes.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

void replay_log(Replica& replica, const storage::StoredJournal::Replay& replay) {
  if (!replay.sections.empty()) KV_MARK(kJournalReplayed);
  for (const storage::JournalSection& section : replay.sections)
    section.for_each_run([&](const storage::LogRun& run) { replica.log().replay(run); });
}

// Makes a replica that this node no longer holds independent of the journal. With `renewal`, it also
// gets a new actor, by which watchers tell that commits may have been lost.
void store_released(Partition partition, std::string_view record,
                    const storage::StoredJournal& journal, Rng* renewal,
                    storage::WriteBatch& batch) {
  auto state = storage::decode_replica(record);
  if (!state.ok()) return;
  const auto replay = journal.extend(partition, *state);
  Replica replica(partition, *std::move(state), {});
  replay_log(replica, replay);
  if (renewal != nullptr) replica.renew_actor(*renewal);
  replica.flush(batch);
  replica.checkpoint(batch);
}

// Returns true if other nodes are known to have the node's data of the partition, because the node
// was about to leave it or was never read from.
bool has_left_in_order(const Ring& before, Partition partition, NodeIndex node) {
  return partition.value >= before.all_partitions() || !before.is_replica(partition, node);
}

}  // namespace

absl::StatusOr<bool> LocalReplicas::load(const storage::StoredJournal& journal, bool keep_actors,
                                         bool is_same_disk, storage::WriteBatch& batch) {
  bool has_records = false;
  for (std::uint32_t p = options_.shard; p < ring_.all_partitions(); p += options_.shards) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    // A node that was given up as lost is still listed for the partitions that have not arrived
    // elsewhere.
    const bool holds = ring_.is_member(self_) && ring_.is_holder(partition, self_);
    const bool may_have_left = ring_.version() > 1;
    if (!holds && !may_have_left && !journal.mentions(partition)) continue;
    auto bytes = engine_.get(storage::Family::kMeta, storage::replica_key(partition));
    if (!bytes.ok()) return bytes.status();
    has_records |= bytes->has_value();
    if (!holds) {  // The partition has left, but the process may have died before erasing it.
      if (!bytes->has_value()) continue;
      if (may_have_left && ring_.is_member(self_))
        leftovers_.insert(partition);
      else
        store_released(partition, **bytes, journal, keep_actors ? nullptr : &rng_, batch);
      continue;
    }
    storage::ReplicaState state;
    if (bytes->has_value()) {
      auto decoded = storage::decode_replica(**bytes);
      if (!decoded.ok())
        return absl::DataLossError(
            absl::StrCat("partition ", p, ": replica record: ", decoded.status().message()));
      state = *std::move(decoded);
    }
    restore(partition, std::move(state), journal, keep_actors, is_same_disk, batch);
  }
  return has_records;
}

void LocalReplicas::restore(Partition partition, storage::ReplicaState state,
                            const storage::StoredJournal& journal, bool keep_actors,
                            bool is_same_disk, storage::WriteBatch& batch) {
  const std::uint64_t recorded_keys = state.live_keys;
  const auto replay = journal.extend(partition, state);
  if (KV_PLANTED(kJournalOmitsCounts)) state.live_keys = recorded_keys;
  const bool is_new = state.actor.id == 0;
  const bool was_whole = !is_new && !state.rebuilding;
  const std::vector<NodeIndex> others = other_holders(partition);
  // Peers may hold writes that a new replica lacks: the cluster grew, or this disk is a new one.
  bool may_lack_writes = is_new && !others.empty();
  // An earlier state of the disk may date from a time when other partitions were held here.
  may_lack_writes |= !is_same_disk && !has_first_members(ring_.topology()) && !others.empty();
  if (KV_PLANTED(kNewReplicaServes)) may_lack_writes = false;
  state.rebuilding |= may_lack_writes;
  Replica& replica = add(partition, std::move(state), others);
  replica.use_format(format(), ring_.format());
  replay_log(replica, replay);
  // After a change of the number of shards, another shard may erase the rows that were replayed.
  if (replay.journal != storage::journal_actor(options_.shard)) replica.checkpoint(batch);
  if (!options_.put_aside.empty() && !was_whole) replica.note_lost_data();
  bool lost = !is_new && !keep_actors;
  if (KV_PLANTED(kActorKeptAfterLoss)) lost = false;
  if (lost) KV_MARK(kFreshActorAfterLoss);
  if (is_new || lost) replica.renew_actor(rng_);
  if (is_new || !is_same_disk) forget_votes(replica);
  replica.flush(batch);
}

Replica& LocalReplicas::add(Partition partition, storage::ReplicaState state,
                            const std::vector<NodeIndex>& others) {
  Replica& replica =
      replicas_.try_emplace(partition, partition, std::move(state), others, &events_).first->second;
  replica.requests().share_budget(filter_budget_);
  keyspaces_.try_emplace(partition, replica, &keyspace_events_, &key_cache_,
                         IndexLimits{options_.orders.leaves_at_once});
  return replica;
}

std::set<Partition> LocalReplicas::prepare_for(const Ring& next) {
  const Member* const was = ring_.member(self_);
  const Member* const is = next.member(self_);
  // The node was removed and added again while its disk was elsewhere.
  const bool begins_anew = was != nullptr && is != nullptr && was->since != is->since;
  std::set<Partition> gone;
  for (std::uint32_t p = options_.shard; is != nullptr && p < next.all_partitions();
       p += options_.shards) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    if (!next.is_holder(partition, self_) && was != nullptr) continue;
    if (begins_anew && replicas_.contains(partition)) {
      release(partition);
      gone.insert(partition);
    }
    if (!replicas_.contains(partition) && has_record(partition)) leftovers_.insert(partition);
  }
  return gone;
}

LocalReplicas::Changes LocalReplicas::follow_ring(const Ring& before, storage::WriteBatch& batch) {
  Changes changes;
  const Member* const is = ring_.member(self_);
  for (std::uint32_t p = options_.shard; p < ring_.all_partitions(); p += options_.shards) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    const bool holds = is != nullptr && ring_.is_holder(partition, self_);
    if (replicas_.contains(partition) && !holds) {
      replicas_.at(partition).checkpoint(batch);
      release(partition);
      changes.released.insert(partition);
      // A node that was wrongly given up as lost keeps its data, which may be the only copy.
      if (is != nullptr || has_left_in_order(before, partition, self_))
        leftovers_.insert(partition);
    }
    if (!holds) continue;
    const std::vector<NodeIndex> others = other_holders(partition);
    if (const auto here = replicas_.find(partition); here != replicas_.end()) {
      here->second.set_others(others);
    } else {
      create(partition, others, batch);
      changes.created.insert(partition);
    }
    replicas_.at(partition).use_format(format(), ring_.format());
  }
  return changes;
}

void LocalReplicas::create(Partition partition, const std::vector<NodeIndex>& others,
                           storage::WriteBatch& batch) {
  KV_MARK(kReplicaAdded);
  Replica& replica = add(
      partition, {.actor = {}, .clock = {}, .pruned = {}, .rebuilding = !others.empty()}, others);
  replica.renew_actor(rng_);
  forget_votes(replica);
  replica.flush(batch);
}

void LocalReplicas::release(Partition partition) {
  KV_MARK(kReplicaLeft);
  keyspace_events_.leaves.note_all();
  key_cache_.clear();
  std::erase(events_.changed, partition);
  keyspaces_.erase(partition);
  replicas_.erase(partition);
}

void LocalReplicas::erase_leftovers(storage::WriteBatch& batch) {
  for (const Partition partition : std::exchange(leftovers_, {})) erase_partition(batch, partition);
}

void LocalReplicas::set_clock_uncertainty(TimeDoubt doubt) {
  clock_uncertainty_ms_ = std::abs(doubt.other_clock_ms);
  for (auto& [partition, keyspace] : keyspaces_)
    keyspace.set_clock_uncertainty_ms(clock_uncertainty_ms_);
}

void LocalReplicas::set_low_disk(bool is_low) {
  for (auto& [partition, keyspace] : keyspaces_) keyspace.indexes().set_low_disk(is_low);
}

void LocalReplicas::discard(Partition partition, storage::WriteBatch& batch) {
  Replica& replica = replicas_.at(partition);
  replica.discard(batch, rng_);
  forget_votes(replica);
}

void LocalReplicas::guard_actor(Step& step, Replica& replica, const Clock& claims) {
  if (KV_PLANTED(kActorNotGuarded)) return;
  if (!replica.is_behind_itself(claims)) return;
  KV_MARK(kActorGuarded);
  step.effects.warnings.push_back(
      absl::StrCat("partition ", replica.partition().value,
                   ": a peer holds writes of this node that are not on its disk; "
                   "the data directory has gone back in time. Taking a new actor"));
  replica.renew_actor(rng_);
  forget_votes(replica);
}

void LocalReplicas::forget_votes(Replica& replica) const {
  if (options_.recovers_votes && replica.partition() != ring_.catalog()) replica.set_forgot(true);
}

std::vector<NodeIndex> LocalReplicas::other_holders(Partition partition) const {
  std::vector<NodeIndex> others = ring_.holders(partition);
  std::erase_if(others, [&](NodeIndex node) { return node == self_ || !ring_.is_member(node); });
  return others;
}

bool LocalReplicas::has_record(Partition partition) const {
  const auto record = engine_.get(storage::Family::kMeta, storage::replica_key(partition));
  return !record.ok() || record->has_value();
}

}  // namespace kv
