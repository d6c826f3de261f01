// Pushes with regions. A command's writes go to all replicas of their own region, and to one in each
// other region, the relay, which passes them on as they are. Nobody makes up for a relay that dies:
// anti-entropy does, inside the region if the relay had them.
#include <algorithm>

#include "node/base/simulation.h"
#include "node/replication/replication.h"
#include "node/storage/plain_record.h"

namespace kv {

std::unique_ptr<Replication::Far> Replication::make_far(std::size_t region) {
  return std::make_unique<Far>(
      Far{region, RelayQueue(options_.max_in_flight_bytes),
          Fetches(options_.max_in_flight_bytes, options_.page, rng_.next()), rng_.below(1000)});
}

void Replication::follow_regions() {
  if (regions_.empty() && !ring_.has_regions()) return;
  std::vector<std::string> regions;
  if (ring_.has_regions()) regions = ring_.regions();
  const auto place_of = [&](NodeIndex node) {
    return static_cast<std::size_t>(std::ranges::find(regions, ring_.region_of(node)) -
                                    regions.begin());
  };
  if (regions != regions_ || place_of(self_) != own_region_) abroad_.clear();
  own_region_ = place_of(self_);
  for (auto& [node, peer] : peers_) {
    const std::size_t region = place_of(node);
    const bool is_far = region < regions.size() && region != own_region_ && !peer.shared.empty();
    if (is_far != (peer.far != nullptr)) {
      peer.sessions.reset();
      peer.far = is_far ? make_far(region) : nullptr;
    }
    if (is_far) peer.far->region = region;
  }
  regions_ = std::move(regions);
  std::erase_if(abroad_, [&](const auto& each) { return !replicas_.contains(each.first); });
  if (regions_.empty()) return;
  for (const auto& [partition, replica] : replicas_)
    abroad_.try_emplace(partition, Abroad{std::vector<Lag>(regions_.size())});
}

// The first in the ring's order that is connected and fit, as for a Redis primary; else one that is connected.
std::optional<NodeIndex> Replication::gateway(const Replica& replica, std::size_t region,
                                              std::optional<Instant> now) const {
  std::optional<NodeIndex> second_best;
  const Partition partition = replica.partition();
  for (const auto* nodes : {&ring_.replicas(partition), &ring_.holders(partition)}) {
    for (const NodeIndex node : *nodes) {
      bool is_in_sync = replica.is_in_sync();
      if (node == self_) {
        if (region != own_region_) continue;
      } else {
        const auto known = replica.peers().find(node);
        if (known == replica.peers().end()) continue;
        const Peer& peer = peers_.at(node);
        if (!peer.outbound.is_up() || region != (peer.far ? peer.far->region : own_region_))
          continue;
        is_in_sync =
            known->second.is_in_sync && !(now && peer.far && *now < peer.far->shunned_until);
      }
      if (is_in_sync) return node;
      if (!second_best.has_value()) second_best = node;
    }
  }
  return second_best;
}

void Replication::push_command(Step& step, std::span<const Push> command, std::size_t bytes) {
  const Partition partition = command.front().first;
  const Delta& last = command.back().second;
  const Replica& replica = replicas_.at(partition);
  const bool goes_to_all = last.goes_to_all || partition == catalog_;
  Envelope::Recipients in_group;
  Envelope::Recipients alone;
  for (const auto& [node, known] : replica.peers()) {
    Peer& peer = peers_.at(node);
    if (peer.far != nullptr && !goes_to_all) continue;
    if (peer.outbound.admit(partition, last.version.dot, bytes, step.now.mono, command.size()))
      (peer.takes_groups || peer.far != nullptr ? in_group : alone).push_back(node);
    else if (peer.outbound.is_paused())
      KV_MARK(kPushPaused);
  }
  if (!alone.empty())
    for (const Push& each : command)
      step.effects.send(alone, partition, each.second, last.answered);
  if (!in_group.empty()) {
    Group& group = group_for(step, partition, std::move(in_group),
                             {"", last.wants_durable, last.answered, last.is_bulk}, bytes);
    for (const Push& each : command) add_to(group, partition, each.second);
  }
  for (std::size_t region = 0; !goes_to_all && region < regions_.size(); ++region)
    if (region != own_region_)
      if (const auto node = gateway(replica, region, step.now.mono); node.has_value())
        relay(step, *node, command, bytes);
}

void Replication::relay(Step& step, NodeIndex node, std::span<const Push> command,
                        std::size_t bytes) {
  const Partition partition = command.front().first;
  const Dot last = command.back().second.version.dot;
  const auto add = [&](Group& group) {
    for (const Push& each : command) add_to(group, partition, each.second);
  };
  RelayQueue& queue = peers_.at(node).far->relayed;
  if (!queue.is_open(step.now.mono)) return queue.enqueue(partition, last, step.now.mono, add);
  Group& group = group_for(step, partition, {node}, RelayQueue::form(), bytes);
  const std::size_t before = group.writes.size();
  add(group);
  queue.note_sent(partition, last, group.writes.size() - before, step.now.mono);
}

// Whether or not the replica here can take it. Messages leave after the commit. A replica copies a
// write only if it is in the state that the writer was in, so it does not matter who brings it.
void Replication::pass_on(Step& step, NodeIndex from, Partition partition, const Group& group) {
  const auto here = replicas_.find(partition);
  if (here == replicas_.end() || !here->second.peers().contains(from) || group.writes.empty())
    return;
  std::size_t writes = 0;
  GroupWrite last;
  for (ByteReader all(group.writes); !all.at_end(); ++writes) last = next_write(all);
  const auto plain = storage::read_plain(last.record);
  const Dot dot = plain.has_value() ? plain->dot : to_delta(group, last).version.dot;
  Envelope::Recipients to;
  for (const auto& [node, known] : here->second.peers()) {
    Peer& peer = peers_.at(node);
    if (node != from && peer.far == nullptr &&
        peer.outbound.admit(partition, dot, group.writes.size(), step.now.mono, writes))
      to.push_back(node);
  }
  if (to.empty()) return;
  KV_MARK(kGroupPassedOn);
  Group passed = group;
  passed.to_pass_on = false;
  step.effects.send(std::move(to), partition, std::move(passed), false);
}

}  // namespace kv
