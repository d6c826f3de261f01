#include "node/primary/primaries.h"

#include <utility>
#include <variant>

namespace kv {

Primaries::Primaries(const PeerStates& peer_states, Replicas& replicas, Router& router,
                     PrimaryHost& host, const std::set<Partition>& database_partitions,
                     std::size_t max_key_bytes, Rng rng)
    : host_(host),
      database_partitions_(database_partitions),
      election_(peer_states, replicas, router),
      balancer_(peer_states, replicas, router, election_),
      promises_(peer_states, replicas, router),
      epochs_(peer_states, replicas, router, election_, promises_),
      timelines_(peer_states, replicas, host, max_key_bytes, rng) {}

absl::Status Primaries::recover(const storage::Engine& engine, bool is_same_disk,
                                storage::WriteBatch& batch) {
  const absl::Status loaded = timelines_.load(engine, is_same_disk, batch);
  if (loaded.ok()) timelines_.prepare(database_partitions_);
  return loaded;
}

// ---- Messages of peers ----

bool Primaries::on_message(Step& step, NodeIndex from, Partition partition,
                           const ElectionMessage& message, bool takes_writes) {
  if (const auto* claim = std::get_if<election::Claim>(&message.body)) {
    // Two primaries whose announcements were lost meet in this way.
    if (election_.is_here(partition))
      election_.on_message(step, from, partition, {message.request, election::Check{}}, {});
    epochs_.on_claim(step, from, partition, *claim);
    return false;
  }
  if (const auto* promise = std::get_if<election::Promise>(&message.body)) {
    epochs_.on_promise(step, from, partition, *promise, message.has);
    return false;
  }
  if (const auto* offer = std::get_if<election::Offer>(&message.body)) {
    if (takes_writes) balancer_.on_offer(step, from, partition, *offer);
    return false;
  }
  const bool is_finishing =
      host_.is_writing_parts(partition) || epochs_.is_finishing(step.now.mono, partition);
  if (const auto* acceptance = std::get_if<election::Acceptance>(&message.body))
    return balancer_.on_acceptance(step, from, partition, *acceptance, message.has, is_finishing);
  election_.on_message(step, from, partition, message, {takes_writes, is_finishing});
  return true;
}

void Primaries::on_status(NodeIndex from, Partition partition, TimelineStatus status,
                          std::uint64_t version) {
  timelines_.on_status(from, partition, std::move(status), version);
}

// ---- Changes of the cluster and of this node ----

void Primaries::on_peer_up(Step& step, NodeIndex peer) {
  timelines_.on_connection_changed(peer);
  election_.on_peer_up(step, peer);
  epochs_.on_peer_up(step, peer);
}

void Primaries::on_peer_down(Step& step, NodeIndex peer) {
  election_.on_peer_down(step, peer);
  epochs_.on_peer_down();
}

void Primaries::on_new_replicas(Step& step) {
  timelines_.on_new_ring(step);
  timelines_.prepare(database_partitions_);
}

void Primaries::on_new_ring(Step& step) {
  election_.on_new_ring(step);
  epochs_.on_new_ring(step.now.mono);
}

void Primaries::set_disk(bool is_low, Instant full_until) {
  is_low_on_disk_ = is_low;
  timelines_.set_disk(is_low, full_until);
  promises_.set_disk_full_until(full_until);
}

// ---- The end of a group of events ----

void Primaries::elect(Step& step) {
  election_.note_disk_space(step, is_low_on_disk_);
  election_.tick(step);
  balancer_.tick(step);
}

bool Primaries::flush(Step& step) {
  const bool has_unsynced_timelines = timelines_.flush(step);
  promises_.stamp_acknowledgements(step);
  return has_unsynced_timelines || promises_.awaits_sync();
}

void Primaries::on_sync_begun() {
  timelines_.on_sync_begun();
  promises_.on_sync_begun();
}

void Primaries::on_synced(Step& step) {
  timelines_.on_synced();
  promises_.on_synced(step);
}

}  // namespace kv
