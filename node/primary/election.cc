#include "node/primary/election.h"

#include <algorithm>
#include <utility>

#include "node/base/simulation.h"
#include "node/replica/offered_clock.h"

namespace kv {
namespace {

using Reason = election::Resignation::Reason;

// After a start, all that are there have connected by then.
constexpr std::int64_t kMeetMs = 1000;
constexpr std::int64_t kAskAgainMs = 100;
constexpr std::int64_t kCheckRivalsMs = 500;
constexpr std::int64_t kThroughMs = 200;
// An owner that has not stood for election by then has declined after all.
constexpr std::int64_t kReturningMs = 1000;
// A connection that broke while both nodes run is back by then.
constexpr std::int64_t kReconnectsMs = 600;
// Fewer writes are fetched as quickly as another node is asked to be the primary.
constexpr std::uint64_t kFarBehind = 1000;

}  // namespace

void Election::say(Step& step, const std::vector<NodeIndex>& to, Partition partition,
                   election::Body body) {
  if (to.empty()) return;
  constexpr std::size_t kMostSent = 10'000;
  if (sent_.size() >= kMostSent) sent_.erase(sent_.begin());
  ElectionMessage message{router_.next_number(), std::move(body)};
  sent_.insert(message.request);
  // A damaged replica hands over what it can read. The wait for the rest ends when it is discarded,
  // and answers with less.
  if (const auto here = replicas_.find(partition); here != replicas_.end())
    message.has = offered_clock(here->second);
  step.outbox.messages.push_back({{to.begin(), to.end()}, {partition, std::move(message)}});
}

// ---- Who it is ----------------------------------------------------------------------------------

std::optional<NodeIndex> Election::of(Step& step, Partition partition, bool can_be_here,
                                      std::optional<NodeIndex> sender) {
  State& state = states_[partition];
  // It would not have sent the command on.
  if (sender.has_value() && state.primary == sender) state.primary.reset();
  if (sender.has_value() && state.through == sender && state.returning_until <= step.now.mono)
    state.through.reset();
  if (state.primary == self()) {
    if (can_be_here) return self();
    hand_over(step, partition, state);
  }
  std::optional<NodeIndex> primary;
  if (state.primary.has_value() && peer_states_.is_up(*state.primary))
    primary = state.primary;
  else if (state.through.has_value() && peer_states_.is_up(*state.through) &&
           step.now.mono < state.through_until)
    primary = state.through;
  if (!primary.has_value()) {
    primary = next(step, partition, can_be_here, sender, false);
    if (!primary.has_value()) primary = next(step, partition, can_be_here, sender, true);
    if (primary == self()) ask(step, partition, state);
  }
  // Or nodes that each take another for the primary would do so for ever.
  if (sender.has_value() && primary != self())
    say(step, {*sender}, partition, resignation(known(partition)));
  return primary;
}

NearNodes Election::near_replicas(Partition partition) const {
  return peer_states_.ring.near(peer_states_.ring.replicas(partition), self());
}

bool Election::is_able(Now now, Partition partition, NodeIndex peer, bool may_be_low) const {
  const auto here = replicas_.find(partition);
  const bool is_fit = here == replicas_.end() || (here->second.peers().contains(peer) &&
                                                  here->second.peers().at(peer).is_in_sync);
  return peer_states_.is_up(peer) && is_fit && !leaving_.contains(peer) &&
         (!low_on_disk_.contains(peer) || may_be_low) && !peer_states_.clocks.seems_off(peer, now);
}

// The first replica that can take commands.
std::optional<NodeIndex> Election::next(Step& step, Partition partition, bool can_be_here,
                                        std::optional<NodeIndex> sender, bool may_be_low) const {
  for (const NodeIndex node : near_replicas(partition)) {
    if (node == self()) {
      if (can_be_here && !has_left_ && (!is_low_on_disk_ || may_be_low)) return node;
      continue;
    }
    if (node != sender && is_able(step.now, partition, node, may_be_low)) return node;
  }
  return std::nullopt;
}

bool Election::reaches_majority(Partition partition, NodeIndex member) const {
  return RegionalMajority(peer_states_.ring, partition, member).is_met([&](NodeIndex node) {
    return peer_states_.is_up(node);
  });
}

bool Election::majority_has_space(Partition partition) const {
  return RegionalMajority(peer_states_.ring, partition, self()).is_met([&](NodeIndex node) {
    return peer_states_.is_up(node) &&
           !(node == self() ? is_low_on_disk_ : low_on_disk_.contains(node));
  });
}

std::optional<NodeIndex> Election::replica_with_space(Partition partition) const {
  std::optional<NodeIndex> far;
  for (const NodeIndex node : peer_states_.ring.replicas(partition)) {
    if (!peer_states_.is_up(node) ||
        (node == self() ? is_low_on_disk_ : low_on_disk_.contains(node)))
      continue;
    if (peer_states_.is_near(node)) return node;
    if (!far.has_value()) far = node;
  }
  return far;
}

bool Election::is_here(Partition partition) const {
  const auto it = states_.find(partition);
  return it != states_.end() && it->second.primary == self();
}

std::size_t Election::count_here() const {
  return static_cast<std::size_t>(std::count_if(
      states_.begin(), states_.end(), [&](const auto& each) { return is_here(each.first); }));
}

std::optional<NodeIndex> Election::known(Partition partition) const {
  const auto it = states_.find(partition);
  if (it == states_.end()) return std::nullopt;
  const State& state = it->second;
  return state.primary.has_value() && state.has_begun && peer_states_.is_up(*state.primary)
             ? state.primary
             : std::nullopt;
}

// What is short of disk space takes no writes of others, and has to take deletes to get some.
bool Election::must_wait(Partition partition, std::optional<NodeIndex> sender) {
  const auto it = states_.find(partition);
  if (it == states_.end()) return false;
  State& state = it->second;
  if (state.is_asking) return true;
  // lacks_some() comes first: it removes the needs that are met.
  const bool lacks_writes = lacks_some(partition, state) || lacks_former(partition, state) ||
                            (sender.has_value() && state.needs.contains(*sender));
  return lacks_writes && !is_low_on_disk_;
}

bool Election::lacks_some(Partition partition, State& state) const {
  if (KV_PLANTED(kPrimaryLacksNews)) state.needs.clear();
  if (state.needs.empty()) return false;
  const auto here = replicas_.find(partition);
  std::erase_if(state.needs, [&](const auto& need) {
    return here == replicas_.end() || !here->second.peers().contains(need.first) ||
           here->second.clock().covers(need.second);
  });
  // A peer's message can arrive before this node learns that they are connected. So the writes that
  // it has named are remembered, and awaited from then on.
  return std::ranges::any_of(state.needs,
                             [&](const auto& need) { return peer_states_.is_up(need.first); });
}

// ---- Other regions ------------------------------------------------------------------------------

std::optional<NodeIndex> Election::of_region(Now now, Partition partition,
                                             const std::string& region) const {
  const Ring& ring = peer_states_.ring;
  if (const auto it = states_.find(partition); it != states_.end())
    for (const NodeIndex node : it->second.far)
      if (ring.region_of(node) == region && peer_states_.is_up(node)) return node;
  for (const bool may_be_low : {false, true})
    for (const NodeIndex node : ring.replicas(partition))
      if (ring.region_of(node) == region && is_able(now, partition, node, may_be_low)) return node;
  return std::nullopt;
}

std::optional<NodeIndex> Election::of_other_region(Now now, Partition partition,
                                                   bool needs_majority) const {
  for (const NodeIndex node : peer_states_.ring.replicas(partition)) {
    if (peer_states_.is_near(node) || (needs_majority && !reaches_majority(partition, node)))
      continue;
    const auto primary = of_region(now, partition, peer_states_.ring.region_of(node));
    if (primary.has_value()) return primary;
  }
  return std::nullopt;
}

bool Election::is_known(Partition partition, NodeIndex node) const {
  const auto it = states_.find(partition);
  return known(partition) == node || (it != states_.end() && it->second.far.contains(node));
}

bool Election::is_first(Partition partition) const {
  const auto it = states_.find(partition);
  return it == states_.end() || std::ranges::none_of(it->second.far, [&](NodeIndex node) {
           return peer_states_.is_up(node) &&
                  peer_states_.ring.region_of(node) < peer_states_.ring.region_of(self());
         });
}

std::set<NodeIndex> Election::far_nodes() const {
  std::set<NodeIndex> far;
  for (std::size_t i = 0; i < peer_states_.ring.nodes().size(); ++i)
    if (const NodeIndex node{static_cast<std::uint16_t>(i)}; !peer_states_.is_near(node))
      far.insert(node);
  return far;
}

void Election::note_far(State& state, NodeIndex primary) const {
  std::erase_if(state.far,
                [&](NodeIndex node) { return peer_states_.ring.is_near(node, primary); });
  state.far.insert(primary);
}

// A candidate that takes this node for a near one asks again when it has the later topology.
void Election::on_far_message(Step& step, NodeIndex from, Partition partition, State& state,
                              const election::Body& body) {
  if (std::holds_alternative<election::Announcement>(body)) note_far(state, from);
  const auto* resigned = std::get_if<election::Resignation>(&body);
  if (resigned == nullptr) return;
  note_reason(from, *resigned);
  state.far.erase(from);
  const auto named = peer_states_.ring.find(resigned->successor);
  if (!named.has_value() || peer_states_.is_near(*named) || !peer_states_.is_up(*named) ||
      state.far.contains(*named))
    return;
  say(step, {*named}, partition, election::Check{});
}

// The clients of this region have seen what that primary wrote until then.
bool Election::lacks_former(Partition partition, State& state) const {
  if (!state.former.has_value()) return false;
  const auto [node, version] = *state.former;
  if (const auto here = replicas_.find(partition); here != replicas_.end()) {
    const auto peer = here->second.peers().find(node);
    if (peer != here->second.peers().end() && peer_states_.is_up(node) && peer->second.is_in_sync &&
        peer->second.covered_since < version)
      return true;
  }
  state.former.reset();
  return false;
}

// Some nodes have come into this region, or have left it. A primary may now have a rival.
void Election::regroup(Step& step, Partition partition, State& state) {
  std::erase_if(state.far, [&](NodeIndex node) { return !far_.contains(node); });
  std::erase_if(state.needs, [&](const auto& need) { return far_.contains(need.first); });
  if (state.through.has_value() && far_.contains(*state.through)) state.through.reset();
  if (state.primary == self()) return ask(step, partition, state);
  if (!state.primary.has_value() || !far_.contains(*state.primary)) return;
  state.former = {*state.primary, peer_states_.ring.version()};
  state.primary.reset();
}

// ---- The next one -------------------------------------------------------------------------------

// `other`: another primary, which this one has met. Then only that is asked.
void Election::ask(Step& step, Partition partition, State& state, std::optional<NodeIndex> other) {
  state.is_primary = state.primary == self() && state.has_begun;
  state.primary = self();
  state.has_begun = state.is_primary;
  state.is_named = false;
  state.able.clear();
  state.is_asking = true;
  state.round = ++last_round_;
  state.agreed = 1;
  state.unanswered.clear();
  for (const NodeIndex node : near_replicas(partition))
    if (node != self() && peer_states_.is_up(node) && !older_.contains(node) &&
        (!other.has_value() || node == *other))
      state.unanswered.insert(node);
  asking_.insert(partition);
  repeat(step, partition, state);
  begin(step, partition, state);
}

// Those whose writes are waited for are asked, too: they may have lost them meanwhile.
void Election::repeat(Step& step, Partition partition, State& state) {
  state.asked_at = step.now.mono;
  std::set<NodeIndex> asked = state.unanswered;
  if (lacks_some(partition, state))
    for (const auto& [node, clock] : state.needs) asked.insert(node);
  say(step, {asked.begin(), asked.end()}, partition,
      election::Candidacy{state.round, state.term, state.has_begun});
}

bool Election::may_meet_more(Partition partition, Now now) const {
  if (meets_until_ <= now.mono) return false;
  return std::ranges::any_of(near_replicas(partition), [&](NodeIndex node) {
    return node != self() && !peer_states_.is_up(node) && !met_.contains(node);
  });
}

bool Election::may_connect_soon(NodeIndex peer, Now now) const {
  if (peer_states_.is_up(peer) || !peer_states_.ring.is_member(peer)) return false;
  const auto lost = back_by_.find(peer);
  return (now.mono < meets_until_ && !met_.contains(peer)) ||
         (lost != back_by_.end() && now.mono < lost->second);
}

// The replica that has most, if this one would need long to get that.
std::optional<NodeIndex> Election::far_ahead(Partition partition, const State& state) const {
  const auto here = replicas_.find(partition);
  if (here == replicas_.end()) return std::nullopt;
  std::optional<NodeIndex> best;
  std::uint64_t most = here->second.clock().count() + kFarBehind;
  for (const auto& [node, has] : state.needs) {
    if (!state.able.contains(node) || !peer_states_.is_up(node) || has.count() <= most) continue;
    best = node;
    most = has.count();
  }
  return best;
}

// Once all have answered.
void Election::begin(Step& step, Partition partition, State& state) {
  const bool are_most = state.agreed > near_replicas(partition).size() / 2;
  bool have_all_agreed = state.unanswered.empty() && !may_meet_more(partition, step.now) &&
                         (are_most || state.is_primary || alone_from_ <= step.now.mono);
  if (KV_PLANTED(kPrimaryAsksNobody)) have_all_agreed = true;
  if (!state.is_asking || !have_all_agreed) return;
  if (!state.is_primary) {
    if (const auto better = far_ahead(partition, state); better.has_value() && !state.is_named)
      return hand_over(step, partition, state, better);
    // A message that crossed this node's resignation can make it a candidate despite its low disk.
    // As the primary, it would reject writes that another replica could take.
    if (is_low_on_disk_)
      for (const NodeIndex node : near_replicas(partition))
        if (state.able.contains(node) && is_able(step.now, partition, node, false))
          return return_to(step, partition, node);
    // One that fewer than most replicas have agreed to gives way to the one before.
    state.term += are_most ? 2 : -1;
    KV_MARK(kPrimaryBegins);
  }
  state.is_asking = false;
  state.has_begun = true;
  state.unanswered.clear();
  say(step, peer_states_.connected_peers(), partition, election::Announcement{state.term});
}

void Election::follow(Partition partition, State& state, NodeIndex primary, std::int64_t term,
                      bool has_begun) {
  state.primary = primary;
  state.has_begun = has_begun;
  state.term = term;
  state.through.reset();
  state.returning_until = {};
  state.is_asking = false;
  asking_.erase(partition);
}

void Election::hand_over(Step& step, Partition partition, State& state,
                         std::optional<NodeIndex> to) {
  KV_MARK(kPrimaryHandsOver);
  state.primary.reset();
  state.is_asking = false;
  state.through = to;
  state.through_until = after_ms(step.now.mono, kThroughMs);
  asking_.erase(partition);
  say(step, peer_states_.connected_peers(), partition, resignation(to));
}

election::Resignation Election::resignation(std::optional<NodeIndex> successor) const {
  return {has_left_         ? Reason::kStopping
          : is_low_on_disk_ ? Reason::kLowDisk
                            : Reason::kNone,
          successor.has_value() ? peer_states_.ring.node_id(*successor) : ""};
}

void Election::note_disk_space(Step& step, bool is_low) {
  if (std::exchange(is_low_on_disk_, is_low) == is_low || replicas_.empty()) return;
  const Partition any = states_.empty() ? replicas_.begin()->first : states_.begin()->first;
  say(step, peer_states_.connected_peers(), any, resignation());
  if (is_low) hand_over_for_space(step);
}

// To another node that has some, if there is one. What is short does not take the others' writes
// either, so it is no better than the last primary.
void Election::hand_over_for_space(Step& step) {
  for (auto& [partition, state] : states_)
    if (state.primary == self() && next(step, partition, false, {}, false).has_value())
      hand_over(step, partition, state);
}

// Those that seem to be connected may have given this node up, and connect again in a moment.
void Election::ask_again(Step& step) {
  meets_until_ = after_ms(step.now.mono, kMeetMs);
  for (std::size_t i = 0; i < peer_states_.up.size(); ++i)
    if (!peer_states_.up[i]) met_.insert(NodeIndex{static_cast<std::uint16_t>(i)});
  for (auto& [partition, state] : states_)
    if (state.primary == self()) ask(step, partition, state);
}

void Election::stand_again(Step& step, Partition partition) {
  State& state = states_[partition];
  if (state.primary != self() || state.is_asking) return;
  hand_over(step, partition, state);
  ask(step, partition, state);
}

// The stand-in must have more than this replica, or two of them could name each other.
std::optional<NodeIndex> Election::stand_in(Now now, Partition partition) const {
  const auto it = replicas_.find(partition);
  if (it == replicas_.end()) return std::nullopt;
  const Replica& here = it->second;
  if (!here.transactional().is_installing() && !here.transactional().is_incomplete())
    return std::nullopt;
  Clock wanted = here.transactional().skipped();
  if (here.transactional().is_installing()) {
    wanted.join(here.state().installation->clock);
    wanted.join(here.clock());  // It could not fetch anything from here before the end.
  }
  for (const NodeIndex node : near_replicas(partition)) {
    if (node == self() || !is_able(now, partition, node, is_low_on_disk_)) continue;
    const Clock& has = here.peers().at(node).applied;
    if (has.covers(wanted) && has.count() > here.clock().count()) return node;
  }
  // The peers' clocks may not have been reported since the writes were skipped.
  const std::optional<NodeIndex> primary = known(partition);
  if (!here.transactional().is_installing() && primary.has_value() && *primary != self() &&
      is_able(now, partition, *primary, is_low_on_disk_))
    return primary;
  return std::nullopt;
}

bool Election::yield_to_stand_in(Step& step, Partition partition) {
  const auto node = stand_in(step.now, partition);
  if (!node.has_value() || !is_here(partition)) return false;
  hand_over(step, partition, states_.at(partition), node);
  return true;
}

std::optional<NodeIndex> Election::owner_to_return_to(Step& step, Partition partition) {
  if (!is_here(partition) || !is_willing() || !replicas_.contains(partition) ||
      peer_states_.ring.move_of(partition) != nullptr || must_wait(partition))
    return std::nullopt;
  const std::optional<NodeIndex> owner = next(step, partition, true, {}, false);
  return owner == self() ? std::nullopt : owner;
}

// Commands that the owner has already forwarded must not make this node a candidate again.
void Election::return_to(Step& step, Partition partition, NodeIndex owner) {
  State& state = states_.at(partition);
  hand_over(step, partition, state, owner);
  state.through_until = state.returning_until = after_ms(step.now.mono, kReturningMs);
}

std::vector<Partition> Election::leave(Step& step) {
  has_left_ = true;
  std::vector<Partition> left;
  for (auto& [partition, state] : states_) {
    if (state.primary != self()) continue;
    hand_over(step, partition, state);
    left.push_back(partition);
  }
  return left;
}

// ---- What others say ----------------------------------------------------------------------------

// Of two primaries: whether the one that is followed here gives way to the other.
bool Election::gives_way(const State& state, NodeIndex other, std::int64_t term) const {
  if (state.primary != self()) return term >= state.term;
  return term > state.term || (term == state.term && peer_states_.ring.node_id(other) <
                                                         peer_states_.ring.node_id(self()));
}

void Election::on_message(Step& step, NodeIndex from, Partition partition,
                          const ElectionMessage& message, Here here) {
  State& state = states_[partition];
  if (std::holds_alternative<election::Resignation>(message.body))
    possible_rivals_.erase({partition, from});
  if (!peer_states_.is_near(from) && !std::holds_alternative<election::Check>(message.body)) {
    on_far_message(step, from, partition, state, message.body);
  } else if (const auto* announcement = std::get_if<election::Announcement>(&message.body)) {
    on_announcement(step, from, partition, state, announcement->term);
  } else if (const auto* candidacy = std::get_if<election::Candidacy>(&message.body)) {
    on_candidacy(step, from, partition, state, *candidacy, here);
  } else if (const auto* consent = std::get_if<election::Consent>(&message.body)) {
    on_consent(step, from, partition, state, *consent, message.has);
  } else if (const auto* objection = std::get_if<election::Objection>(&message.body)) {
    on_objection(step, from, partition, state, *objection);
  } else if (const auto* resigned = std::get_if<election::Resignation>(&message.body)) {
    if (state.primary == from) state.needs[from] = message.has;  // it may be no replica any more
    on_resignation(step, from, partition, state, *resigned, here);
  } else if (state.primary != self()) {  // a Check
    say(step, {from}, partition, resignation());
  } else if (!state.is_asking) {
    say(step, {from}, partition, election::Announcement{state.term});
  }
}

void Election::on_objection(Step& step, NodeIndex from, Partition partition, State& state,
                            const election::Objection& objection) {
  const auto primary = peer_states_.ring.find(objection.primary);
  if (!state.is_asking || objection.round != state.round || !primary.has_value() ||
      *primary == self() || !peer_states_.is_near(*primary))
    return;
  // A successor's candidacy can overtake the resignation that named it. The former primary answers
  // for itself, and the objector is asked again.
  if (state.is_named && *primary != from && peer_states_.is_up(*primary) &&
      (state.unanswered.contains(*primary) || state.able.contains(*primary)))
    return;
  follow(partition, state, *primary, objection.term);
  // This node may have been a primary until now, and its clients have seen its writes.
  if (peer_states_.is_up(*primary)) say(step, {*primary}, partition, election::Consent{});
  state.through = from;
  state.through_until = after_ms(step.now.mono, kThroughMs);
}

void Election::on_consent(Step& step, NodeIndex from, Partition partition, State& state,
                          const election::Consent& consent, const Clock& has) {
  const std::uint64_t round = consent.round;
  if (state.primary != self() || (round != 0 && round != state.round)) return;
  if (round == 0) {
    state.needs[from].join(has);
    if (!state.is_asking) state.round = ++last_round_;  // earlier answers say less
    asking_.insert(partition);
  } else if (state.is_asking && state.unanswered.erase(from) > 0) {
    state.needs[from].join(has);
    ++state.agreed;
    if (consent.is_eligible) state.able.insert(from);
    begin(step, partition, state);
  } else if (const auto need = state.needs.find(from); need != state.needs.end()) {
    need->second = need->second.intersect(has);
  }
}

void Election::note_reason(NodeIndex from, const election::Resignation& resigned) {
  if (resigned.reason == Reason::kStopping) leaving_.insert(from);
  low_on_disk_.erase(from);
  if (resigned.reason == Reason::kLowDisk) low_on_disk_.insert(from);
}

void Election::on_resignation(Step& step, NodeIndex from, Partition partition, State& state,
                              const election::Resignation& resigned, Here here) {
  note_reason(from, resigned);
  if (state.primary == from) state.primary.reset();
  if (is_low_on_disk_ && resigned.reason == Reason::kNone) hand_over_for_space(step);
  const auto named = peer_states_.ring.find(resigned.successor);
  if (!named.has_value() || state.primary.has_value() || !peer_states_.is_up(*named) ||
      !peer_states_.is_near(*named))
    return;
  if (*named != self()) {
    say(step, {*named}, partition, election::Check{});
    state.through = named;
    state.through_until = after_ms(step.now.mono, kThroughMs);
  } else if (here.takes_writes && !has_left_) {
    ask(step, partition, state);
    state.is_named = true;
  }
}

void Election::on_announcement(Step& step, NodeIndex from, Partition partition, State& state,
                               std::int64_t term) {
  const std::optional<NodeIndex> before = state.primary;
  const bool is_another = before.has_value() && before != from && peer_states_.is_up(*before) &&
                          !(before == self() && state.is_asking && !state.is_primary);
  if (is_another && !gives_way(state, from, term)) {
    // Two primaries have met. The other one has to say what it has before this one goes on.
    if (before == self() && !state.is_asking) ask(step, partition, state, from);
    return;
  }
  // A candidate, or one that was objected to, may have been a primary just before.
  const bool was_candidate = before == self() || (before == from && state.through.has_value());
  follow(partition, state, from, term);
  // The primary must know which of its voters are low on disk, also if either has just started.
  if (is_low_on_disk_) say(step, {from}, partition, resignation());
  if (!is_another && !was_candidate) return;
  if (is_another) KV_MARK(kPrimariesMet);
  say(step, {from}, partition, election::Consent{});
}

void Election::on_candidacy(Step& step, NodeIndex from, Partition partition, State& state,
                            const election::Candidacy& candidacy, Here here) {
  const auto [round, term, is_primary] = candidacy;
  bool agrees = !state.primary.has_value() || state.primary == from ||
                !peer_states_.is_up(*state.primary) || leaving_.contains(*state.primary);
  if (!agrees && state.primary == self() && state.is_asking && !state.is_primary)
    agrees = is_primary || peer_states_.ring.node_id(from) < peer_states_.ring.node_id(self());
  else if (!agrees && is_primary)
    agrees = gives_way(state, from, term);
  // Of two that ask at the same time everybody follows the same one.
  if (!agrees && !state.has_begun && state.primary != self())
    agrees = peer_states_.ring.node_id(from) < peer_states_.ring.node_id(*state.primary);
  if (agrees) {
    follow(partition, state, from, std::max(state.term, term), is_primary);
    if (here.is_finishing) return;  // it asks again
    if (is_low_on_disk_) say(step, {from}, partition, resignation());
    const bool is_eligible = here.takes_writes && is_willing();
    return say(step, {from}, partition, election::Consent{round, is_eligible});
  }
  say(step, {from}, partition,
      election::Objection{round, state.term, peer_states_.ring.node_id(*state.primary)});
  if (state.primary != self()) say(step, {*state.primary}, partition, election::Check{});
}

bool Election::on_reply(Step& step, NodeIndex from, std::uint64_t request) {
  if (!sent_.contains(request)) return false;
  older_.insert(from);
  answer_for(step, from);
  return true;
}

// ---- What happens to them -----------------------------------------------------------------------

// Who is not there any more, or does not understand, is not waited for.
void Election::answer_for(Step& step, NodeIndex peer) {
  for (const Partition partition : std::set<Partition>(asking_)) {
    State& state = states_[partition];
    if (state.unanswered.erase(peer) > 0) begin(step, partition, state);
  }
}

void Election::on_peer_up(Step& step, NodeIndex peer) {
  met_.insert(peer);
  leaving_.erase(peer);
  low_on_disk_.erase(peer);
  older_.erase(peer);
  if (is_low_on_disk_ && !states_.empty()) say(step, {peer}, states_.begin()->first, resignation());
  for (auto& [partition, state] : states_) {
    if (state.primary != self()) continue;
    if (!state.is_asking) {
      say(step, {peer}, partition, election::Announcement{state.term});
      possible_rivals_.emplace(partition, peer);
      check_rivals_at_ = std::min(check_rivals_at_, after_ms(step.now.mono, kCheckRivalsMs));
      if (state.needs.contains(peer)) asking_.insert(partition);  // It may have lost those writes.
      // If the answer says that the peer has disk space, this node hands over.
      if (is_low_on_disk_) say(step, {peer}, partition, election::Check{});
    } else if (peer_states_.ring.is_replica(partition, peer) && peer_states_.is_near(peer)) {
      state.unanswered.insert(peer);
      repeat(step, partition, state);
    }
  }
  tick(step);
}

// If it has only lost this node, it says again that it is the primary, or another node says so.
void Election::on_peer_down(Step& step, NodeIndex peer) {
  if (!leaving_.contains(peer)) {
    back_by_[peer] = after_ms(step.now.mono, kReconnectsMs);
    if (peer_states_.is_near(peer)) alone_from_ = back_by_[peer];
    if (step.now.mono < meets_until_) met_.erase(peer);
  }
  for (auto& [partition, state] : states_) {
    if (state.primary == peer) state.primary.reset();
    state.far.erase(peer);
    // The others may have got from it what this node was waiting for, since they have answered.
    const bool was_awaited =
        state.needs.erase(peer) > 0 || (state.is_asking && state.unanswered.contains(peer));
    if (was_awaited && state.primary == self()) ask(step, partition, state);
  }
  answer_for(step, peer);
}

void Election::on_new_ring(Step& step) {
  const std::set<NodeIndex> before = std::exchange(far_, far_nodes());
  for (auto& [partition, state] : states_) {
    if (state.primary == self() && !peer_states_.ring.is_replica(partition, self()))
      hand_over(step, partition, state);
    if (far_ != before) regroup(step, partition, state);
  }
}

// Two primaries announce themselves when they connect, but both messages can be lost. So a primary
// asks each such replica until it answers that it is no primary.
void Election::check_for_rivals(Step& step) {
  std::erase_if(possible_rivals_, [&](const auto& each) {
    const auto [partition, peer] = each;
    return !is_here(partition) || !peer_states_.is_up(peer) || older_.contains(peer) ||
           !peer_states_.is_near(peer) || !peer_states_.ring.is_replica(partition, peer);
  });
  for (const auto& [partition, peer] : possible_rivals_)
    say(step, {peer}, partition, election::Check{});
  check_rivals_at_ = possible_rivals_.empty() ? kNever : after_ms(step.now.mono, kCheckRivalsMs);
}

void Election::tick(Step& step) {
  if (check_rivals_at_ <= step.now.mono) check_for_rivals(step);
  if (meets_until_ == kNever) meets_until_ = after_ms(step.now.mono, kMeetMs);
  for (const Partition partition : std::set<Partition>(asking_)) {
    State& state = states_[partition];
    begin(step, partition, state);
    if (!state.is_asking && (state.primary != self() || !lacks_some(partition, state)))
      asking_.erase(partition);
    else if (after_ms(state.asked_at, kAskAgainMs) <= step.now.mono)
      repeat(step, partition, state);
  }
}

Instant Election::next_deadline() const {
  Instant next = check_rivals_at_;
  for (const Partition partition : asking_)
    next = std::min(next, after_ms(states_.at(partition).asked_at, kAskAgainMs));
  return next;
}

}  // namespace kv
