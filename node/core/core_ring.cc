// What a shard does when the topology has another version: which partitions it holds, and what it says to peers that know another one.
//
// A version is shown from the beginning of a group on, so all that a group says was said at one version. That is the fence of the
// moves: whoever hears of a later version than its own gets there first. So nothing counts that was asked for at one version and
// answered at a later one (docs/design/membership.md).
#include <algorithm>

#include "node/base/simulation.h"
#include "node/core/core.h"
#include "node/ring/topology_codec.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

constexpr std::size_t kMaxEarly = 1000;     // messages; others are as good as lost
constexpr std::int64_t kTellAgainMs = 100;  // a peer that is behind, or ahead

bool is_about_topology(const Message& message) {
  return std::holds_alternative<VoteRequest>(message.body) ||
         std::holds_alternative<VoteReply>(message.body) ||
         std::holds_alternative<TopologyNews>(message.body) ||
         std::holds_alternative<MoveReport>(message.body) ||
         std::holds_alternative<FormatReport>(message.body);
}

}  // namespace

bool Core::is_topology_message(Step& step, FromPeer& event) {
  if (event.message.version != ring_.version() && event.from != neighbours_.self)
    exchange_topology(step, event);
  if (!is_about_topology(event.message)) return false;
  if (membership_.has_value()) membership_->handle(step, event.from, event.message);
  return true;
}

// News without a document: to one that is ahead, a request for it; to one that is behind, the hint to ask. All that are ahead may give
// the hint, and one of each region is asked: a node that has voted to give a region up takes nothing from there.
void Core::exchange_topology(Step& step, const FromPeer& event) {
  const bool is_ahead = event.message.version < ring_.version();
  const auto* news = std::get_if<TopologyNews>(&event.message.body);
  if (is_ahead && news != nullptr && news->document.empty()) return;  // it is answered
  const auto send_if_due = [&](auto& times, const auto& whom) {
    const auto [last, is_first] = times.try_emplace(whom, step.now.mono);
    if (!is_first && elapsed_us(last->second, step.now.mono) < kTellAgainMs * 1000) return;
    last->second = step.now.mono;
    step.effects.send(event.from, Partition{0}, TopologyNews{""});
  };
  if (is_ahead) return send_if_due(told_at_, event.from);
  send_if_due(asked_at_, ring_.region_of(event.from));
}

// A version takes a moment to get to the disk, for which a read need not wait.
bool Core::is_enough_for_reads(const Message& message) const {
  if (message.partition.value >= ring_.all_partitions()) return false;
  // By the next version this replica is read from, and every write that has been confirmed by then is on enough of those that are.
  if (std::holds_alternative<ReadRequest>(message.body)) return is_fit(message.partition);
  // Enough of those that were asked are to take every write, until each of them has heard of a version later than the next one. Only
  // from joining on, two more versions may already do without them.
  if (!std::holds_alternative<ReadReply>(message.body)) return false;
  if (KV_PLANTED(kReadWhileJoining)) return true;
  const Move* const move = ring_.move_of(message.partition);
  return move == nullptr || move->phase != Phase::kJoining;
}

bool Core::is_early(FromPeer& event) {
  if (event.message.version <= ring_.version()) return false;
  if (event.message.version == ring_.version() + 1 && is_enough_for_reads(event.message))
    return false;
  if (KV_PLANTED(kFenceIgnored)) return false;
  KV_MARK(kMessageEarly);
  if (early_.size() < kMaxEarly) early_.push_back(std::move(event));
  return true;
}

// Those who serve clients know a version a moment before the shards show it, and send requests for the partitions that it brings.
bool Core::is_ahead(Event& event) {
  const bool is_known = std::visit(
      [&](const auto& it) {
        if constexpr (requires { it.partition; })
          return it.partition.value < ring_.all_partitions();
        else
          return true;
      },
      event);
  if (!is_known) ahead_.push_back(std::move(event));
  return !is_known;
}

void Core::handle(Step&, NewTopology& event) {
  if (next_ring_ == nullptr || next_ring_->version() < event.ring->version())
    next_ring_ = std::move(event.ring);
}

// At the beginning of a group.
void Core::show_next(Step& step) {
  const std::shared_ptr<const Ring> next = std::exchange(next_ring_, nullptr);
  if (next->version() <= ring_.version()) return;
  if (!is_ready_for(step, *next)) {
    next_ring_ = next;  // then again
    return;
  }
  const Ring before(ring_);
  ring_.take(*next);
  neighbours_.up.resize(ring_.nodes().size());
  neighbours_.acquit_if_too_few();
  std::set<Partition> changed = follow_ring(step, before);
  replication_->follow(step, neighbours_.up);
  for (std::uint32_t p = options_.shard; p < ring_.all_partitions(); p += options_.shards) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    if (p >= before.all_partitions() || before.replicas(partition) != ring_.replicas(partition))
      changed.insert(partition);
  }
  fetch_moving(step);
  writes_.on_new_ring(step, changed);
  reads_.on_new_ring(step, changed);
  commands_.on_new_ring(step);
  strict_.on_new_ring();
  if (membership_.has_value()) membership_->on_taken(step);
  for (FromPeer& event : std::exchange(early_, {})) handle(step, event);
  for (Event& event : std::exchange(ahead_, {}))
    if (!is_ahead(event)) std::visit([&](auto& e) { handle(step, e); }, event);
}

namespace {

// Whether what the node has of the partition is known to be with others: it was about to leave, or was never read from.
bool has_left_in_order(const Ring& before, Partition partition, NodeIndex node) {
  return partition.value >= before.all_partitions() || !before.is_replica(partition, node);
}

}  // namespace

// Partitions that are to be held anew begin empty. What is there of them is of an earlier time, and goes first: nobody reads in the
// group in which it does. So this node answers for nothing in that group.
bool Core::is_ready_for(Step& step, const Ring& next) {
  const Member* const was = ring_.member(neighbours_.self);
  const Member* const is = next.member(neighbours_.self);
  // Removed, and added again, while its disk was elsewhere.
  const bool begins_anew = was != nullptr && is != nullptr && was->since != is->since;
  std::set<Partition> gone;
  for (std::uint32_t p = options_.shard; is != nullptr && p < next.all_partitions();
       p += options_.shards) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    if (!next.is_holder(partition, neighbours_.self) && was != nullptr) continue;
    if (begins_anew && replicas_.contains(partition)) {
      release(partition);
      gone.insert(partition);
    }
    if (!replicas_.contains(partition) && has_record(partition)) released_.insert(partition);
  }
  neighbours_.up[neighbours_.self.value] = released_.empty();
  if (!gone.empty()) {
    replication_->follow(step, neighbours_.up);
    writes_.on_new_ring(step, gone);
  }
  return released_.empty();
}

// Who was given up as lost is not waited for.
std::vector<NodeIndex> Core::others_holding(Partition partition) const {
  std::vector<NodeIndex> others = ring_.holders(partition);
  std::erase_if(others,
                [&](NodeIndex node) { return node == neighbours_.self || !ring_.is_member(node); });
  return others;
}

// The partitions that are not held here any more.
std::set<Partition> Core::follow_ring(Step& step, const Ring& before) {
  std::set<Partition> gone;
  const Member* const is = ring_.member(neighbours_.self);
  for (std::uint32_t p = options_.shard; p < ring_.all_partitions(); p += options_.shards) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    const bool holds = is != nullptr && ring_.is_holder(partition, neighbours_.self);
    if (replicas_.contains(partition) && !holds) {
      release(partition);
      gone.insert(partition);
      // Of a node that was given up as lost, and is there all the same, nobody else may have this.
      if (is != nullptr || has_left_in_order(before, partition, neighbours_.self))
        released_.insert(partition);
    }
    if (!holds) continue;
    const std::vector<NodeIndex> others = others_holding(partition);
    if (const auto here = replicas_.find(partition); here != replicas_.end())
      here->second.set_others(others);
    else
      hold_anew(step, partition, others);
    replicas_.at(partition).use_format(format(), ring_.format());
  }
  return gone;
}

bool Core::has_record(Partition partition) const {
  const auto record = engine_.get(storage::Family::kMeta, storage::replica_key(partition));
  return !record.ok() || record->has_value();
}

void Core::hold_anew(Step& step, Partition partition, const std::vector<NodeIndex>& others) {
  KV_MARK(kReplicaAdded);
  Replica replica(partition,
                  {.actor = {}, .clock = {}, .pruned = {}, .rebuilding = !others.empty()}, others,
                  &news_, &residents_);
  replica.renew_actor(rng_);
  forget_votes(replica);
  replica.flush(step.effects.batch);
  unsynced_.insert(partition);
  replicas_.emplace(partition, std::move(replica));
}

void Core::release(Partition partition) {
  KV_MARK(kReplicaLeft);
  news_.leaves.note_all();
  residents_.clear();
  std::erase(news_.changed, partition);
  replicas_.erase(partition);
  unsynced_.erase(partition);
  syncing_.erase(partition);
  damaged_since_.erase(partition);
  scrub_.forget(partition);
}

void Core::erase_released(Step& step) {
  for (const Partition partition : std::exchange(released_, {}))
    erase_partition(step.effects.batch, partition);
}

// Each side of a move hears at once what the other has, now that it knows of this version.
void Core::fetch_moving(Step& step) {
  for (const Move& move : ring_.topology().moves) {
    const Partition partition{move.partition};
    const auto here = replicas_.find(partition);
    if (here == replicas_.end()) continue;
    for (const auto& [peer, known] : here->second.peers())
      if (known.covered_since < move.since) replication_->exchange(step, peer, partition);
  }
}

NodeIndex Core::driver() const {
  for (const NodeIndex voter : ring_.voters())
    if (neighbours_.is_up(voter)) return voter;
  return neighbours_.self;
}

void Core::report_moves(Step& step) {
  MoveReport report;
  const Topology& topology = ring_.topology();
  for (const Move& move : topology.moves) {
    const auto here = replicas_.find(Partition{move.partition});
    if (here == replicas_.end()) continue;
    // It cannot vote about strict keys while another holder is away, and the next phase would need its votes.
    const auto& peers = here->second.peers();
    const bool waits =
        here->second.forgot() && std::any_of(peers.begin(), peers.end(), [&](const auto& peer) {
          return !neighbours_.is_up(peer.first);
        });
    MoveReport::Entry entry{here->first, move.since, here->second.is_fit() && !waits};
    for (const std::uint16_t place : topology.replicas[move.partition])
      if (const auto peer = here->second.peers().find(ring_.node_at(place));
          peer != here->second.peers().end() && peer->second.covered_since >= move.since)
        entry.covered.push_back(place);
    report.entries.push_back(std::move(entry));
  }
  if (!report.entries.empty()) step.effects.send(driver(), Partition{0}, std::move(report));
}

}  // namespace kv
