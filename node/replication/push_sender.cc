#include "node/replication/push_sender.h"

#include <algorithm>

#include "node/base/simulation.h"
#include "node/messages/group_codec.h"
#include "node/replication/regions/gateway.h"

namespace kv {
namespace {

// A relay that has lost writes, as one with a full disk does, is avoided for this long.
constexpr std::int64_t kShunRelayMs = 30'000;
// A pause ends after this long, in case the receipt that ends it is lost.
constexpr std::int64_t kPauseLeaseMs = 2000;

std::size_t pushed_bytes(const Delta& delta) {
  return delta.key.size() + (delta.version.value ? delta.version.value->size() : 0) + 40 +
         delta.context.runs().size() * sizeof(Clock::Run);
}

}  // namespace

bool PushSender::Peer::is_paused(Partition partition, Actor actor, Instant now) const {
  const auto found = pauses.find(partition);
  return found != pauses.end() && now < found->second.until &&
         std::ranges::count(found->second.actors, actor) > 0;
}

void PushSender::follow(Instant now) {
  std::map<NodeIndex, std::vector<Partition>> shared;
  for (const auto& [partition, replica] : replicas_)
    for (const auto& [node, known] : replica.peers()) shared[node].push_back(partition);
  for (const auto& [node, partitions] : shared) {
    const auto [it, is_new] =
        peers_.try_emplace(node, Peer{Outbound(options_.max_in_flight_bytes, options_.overdue_ms)});
    if (is_new && peer_states_.up[node.value]) it->second.outbound.connect();
  }
  for (auto& [node, peer] : peers_) {
    for (const Partition partition : std::exchange(peer.shared, std::move(shared[node]))) {
      if (std::binary_search(peer.shared.begin(), peer.shared.end(), partition)) continue;
      peer.outbound.forget(partition);
      peer.pauses.erase(partition);
      if (peer.relayed != nullptr) peer.relayed->forget(partition);
    }
    const bool is_far = !peer.shared.empty() && !peer_states_.is_near(node);
    if (is_far == (peer.relayed != nullptr)) continue;
    peer.relayed = is_far ? std::make_unique<RelayQueue>(options_.max_in_flight_bytes) : nullptr;
    // A peer that was far until now may have pushes that have long been overdue.
    if (!is_far) peer.outbound.give_up_overdue(now);
  }
}

void PushSender::reset(Peer& peer) const {
  peer.pauses.clear();
  peer.shunned_until = {};
  if (peer.relayed != nullptr) *peer.relayed = RelayQueue(options_.max_in_flight_bytes);
}

void PushSender::on_peer_up(NodeIndex node) {
  const auto it = peers_.find(node);
  if (it == peers_.end()) return;
  it->second.outbound.connect();
  reset(it->second);
}

void PushSender::on_peer_down(NodeIndex node) {
  const auto it = peers_.find(node);
  if (it == peers_.end()) return;
  it->second.outbound.disconnect();
  it->second.takes_groups = false;
  reset(it->second);
}

void PushSender::set_takes_groups(NodeIndex node, bool takes_groups) {
  peers_.at(node).takes_groups = takes_groups && options_.has_groups;
}

// ---- Sending ----

PushSender::Command PushSender::first_command(std::span<const Push> pushes) {
  const auto& [partition, first] = pushes.front();
  Command command{partition, {}, first.version.dot, pushed_bytes(first), first.predecessors};
  std::size_t count = 1;
  // No other write comes between those of a command, so the first one names all predecessors.
  while (count < pushes.size() && pushes[count - 1].second.has_next &&
         pushes[count].first == partition) {
    const Delta& next = pushes[count++].second;
    command.last = next.version.dot;
    command.bytes += pushed_bytes(next);
  }
  command.writes = pushes.first(count);
  if (KV_PLANTED(kOwnPredecessorsOnly) && command.predecessors.has_value()) {
    Clock own;
    own.add_run({command.last.actor, 1, command.last.counter});
    command.predecessors = command.predecessors->intersect(own);
  }
  return command;
}

void PushSender::push(Step& step, std::span<const Push> pushes) {
  while (!pushes.empty()) {
    const Command command = first_command(pushes);
    push_command(step, command);
    pushes = pushes.subspan(command.writes.size());
  }
}

void PushSender::push_command(Step& step, const Command& command) {
  const Ring& ring = peer_states_.ring;
  const Instant now = step.now.mono;
  const Partition partition = command.partition;
  const Delta& last = command.writes.back().second;
  const Replica& replica = replicas_.at(partition);
  const bool uses_relays = !last.goes_to_all && ring.has_regions() && partition != ring.catalog();
  const bool is_transactional = command.predecessors.has_value();
  const bool is_too_large = command.writes.size() > 1 && command.bytes > options_.max_command_bytes;
  Envelope::Recipients in_group;
  Envelope::Recipients alone;
  for (const auto& [node, known] : replica.peers()) {
    Peer& peer = peers_.at(node);
    const bool is_far = peer.relayed != nullptr;
    if (is_far && uses_relays) continue;
    if (is_transactional && peer.is_paused(partition, command.last.actor, now)) continue;
    if (is_too_large)
      step.outbox.exchanges.emplace_back(partition, node);
    else if (peer.outbound.admit(partition, command.last, command.bytes, now,
                                 command.writes.size()))
      (peer.takes_groups || is_far || is_transactional ? in_group : alone).push_back(node);
    else if (peer.outbound.is_paused())
      KV_MARK(kPushPaused);
  }
  if (!alone.empty())
    for (const Push& each : command.writes)
      step.effects.send(alone, partition, each.second, last.answered);
  if (!in_group.empty())
    add_to(group_for(step, command, std::move(in_group),
                     {"", last.wants_durable, last.answered, last.is_bulk}),
           command);
  if (!uses_relays || is_too_large) return;
  const auto is_shunned = [&](NodeIndex node) { return now < peers_.at(node).shunned_until; };
  for (const std::string& region : ring.regions()) {
    if (region == ring.region_of(peer_states_.self)) continue;
    if (const auto relay = gateway_of(peer_states_, replica, region, is_shunned))
      send_to_relay(step, *relay, command);
  }
}

void PushSender::send_to_relay(Step& step, NodeIndex node, const Command& command) {
  const Instant now = step.now.mono;
  const Peer& peer = peers_.at(node);
  if (command.predecessors.has_value() &&
      peer.is_paused(command.partition, command.last.actor, now))
    return;
  RelayQueue& queue = *peer.relayed;
  if (!queue.is_open(now))
    return queue.enqueue(command.partition, command.last, command.predecessors, now,
                         [&](Group& group) { add_to(group, command); });
  Group& group = group_for(step, command, {node}, RelayQueue::form());
  const std::size_t before = group.writes.size();
  add_to(group, command);
  queue.note_sent(command.partition, command.last, group.writes.size() - before, now);
}

Group& PushSender::group_for(Step& step, const Command& command, Envelope::Recipients to,
                             Group form) {
  std::vector<Envelope>& messages = step.effects.messages;
  // A replica serves reads when its clock is the one that the primary has told it, so later writes
  // must stay behind that message.
  for (; messages_seen_ < messages.size(); ++messages_seen_) {
    const Message& sent = messages[messages_seen_].message;
    const auto* reply = std::get_if<CommandReply>(&sent.body);
    if (reply == nullptr || reply->has.empty()) continue;
    open_groups_.erase(open_groups_.lower_bound({sent.partition, NodeIndex{0}}),
                       open_groups_.upper_bound({sent.partition, NodeIndex{UINT16_MAX}}));
  }
  const std::pair name{command.partition, form.to_pass_on ? to.front() : peer_states_.self};
  if (const auto open = open_groups_.find(name); open != open_groups_.end()) {
    Envelope& envelope = messages[open->second.message];
    Group& group = std::get<Group>(envelope.message.body);
    if (envelope.to == to && group.wants_durable == form.wants_durable &&
        group.answered == form.answered && group.is_bulk == form.is_bulk &&
        can_append(group, open->second.last, command.predecessors)) {
      open->second.last = command.last;
      return group;
    }
  }
  open_groups_[name] = {messages.size(), command.last};
  form.writes.reserve(command.bytes + std::min(command.bytes, kGroupBytes));
  form.predecessors = command.predecessors;
  const bool can_wait = form.answered;
  step.effects.send(std::move(to), command.partition, std::move(form), can_wait);
  return std::get<Group>(messages.back().message.body);
}

void PushSender::add_to(Group& group, const Command& command) const {
  // During a full transfer the clock does not determine the objects, so nobody may copy the write.
  const bool may_copy = transfers_of_(command.partition).empty();
  for (const auto& [partition, delta] : command.writes) {
    if (may_copy || delta.replaces == Replaces::kUnknown) {
      add_write(group, delta);
      continue;
    }
    Delta to_join = delta;
    to_join.replaces = Replaces::kUnknown;
    add_write(group, to_join);
  }
}

// Every receiver checks the predecessors itself, and copies a write only if it is in the state that
// the writer was in. So it does not matter who brings a group.
void PushSender::pass_on(Step& step, NodeIndex from, Partition partition, const Group& group) {
  const auto here = replicas_.find(partition);
  if (here == replicas_.end() || !here->second.peers().contains(from) || group.writes.empty())
    return;
  std::size_t writes = 0;
  GroupWrite last;
  for (ByteReader all(group.writes); !all.at_end(); ++writes) last = next_write(all);
  const Dot dot = dot_of(last);
  const Instant now = step.now.mono;
  Envelope::Recipients to;
  for (const auto& [node, known] : here->second.peers()) {
    Peer& peer = peers_.at(node);
    if (node == from || peer.relayed != nullptr) continue;
    if (group.predecessors.has_value() && peer.is_paused(partition, dot.actor, now)) continue;
    if (peer.outbound.admit(partition, dot, group.writes.size(), now, writes)) to.push_back(node);
  }
  if (to.empty()) return;
  KV_MARK(kGroupPassedOn);
  Group passed = group;
  passed.to_pass_on = false;
  step.effects.send(std::move(to), partition, std::move(passed), false);
}

void PushSender::flush(Step& step) {
  for (auto& [node, peer] : peers_) {
    if (peer.relayed == nullptr) continue;
    while (auto next = peer.relayed->release(step.now.mono))
      step.effects.send(Envelope::Recipients{node}, next->first, std::move(next->second), true);
  }
  open_groups_.clear();
  messages_seen_ = 0;
}

// ---- Flow control ----

bool PushSender::acknowledge(NodeIndex node, Partition partition, const Clock& dots, Instant now,
                             bool is_prompt) {
  Peer& peer = peers_.at(node);
  if (peer.relayed != nullptr) peer.relayed->acknowledge(partition, dots, now, is_prompt);
  return peer.outbound.acknowledge(partition, dots);
}

void PushSender::pause(NodeIndex node, Partition partition, std::vector<Actor> actors,
                       Instant now) {
  Peer& peer = peers_.at(node);
  if (actors.empty())
    peer.pauses.erase(partition);
  else
    peer.pauses[partition] = {std::move(actors), after_ms(now, kPauseLeaseMs)};
}

Instant PushSender::next_overdue(NodeIndex node) const {
  const Peer& peer = peers_.at(node);
  if (peer.relayed == nullptr) return peer.outbound.next_overdue();
  return std::min(peer.outbound.next_overdue(),
                  after_ms(peer.relayed->oldest_sent(), options_.overdue_ms));
}

bool PushSender::give_up_overdue(NodeIndex node, Instant at) {
  Peer& peer = peers_.at(node);
  if (peer.relayed != nullptr && peer.relayed->give_up_until(after_ms(at, -options_.overdue_ms)))
    peer.shunned_until = after_ms(at, kShunRelayMs);
  if (!peer.outbound.give_up_overdue(at)) return false;
  KV_MARK(kPushGivenUp);
  return true;
}

std::size_t PushSender::max_window_bytes() const {
  std::size_t most = 0;
  for (const auto& [node, peer] : peers_) most = std::max(most, peer.outbound.counted_bytes());
  return most;
}

}  // namespace kv
