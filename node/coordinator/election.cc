#include "node/coordinator/election.h"

#include <algorithm>
#include <utility>

#include "node/base/simulation.h"

namespace kv {
namespace {

using Reason = election::Resignation::Reason;

// After a start, all that are there have connected by then.
constexpr std::int64_t kMeetMs = 1000;
constexpr std::int64_t kAskAgainMs = 100;
constexpr std::int64_t kThroughMs = 200;
// A connection that broke while both nodes run is back by then.
constexpr std::int64_t kReconnectsMs = 600;
// Fewer writes are fetched as quickly as another node is asked to be the home.
constexpr std::uint64_t kFarBehind = 1000;

}  // namespace

void Homes::say(Step& step, const std::vector<NodeIndex>& to, Partition partition,
                election::Body body) {
  if (to.empty()) return;
  constexpr std::size_t kMostSent = 10'000;
  if (sent_.size() >= kMostSent) sent_.erase(sent_.begin());
  ElectionMessage message{router_.next_number(), std::move(body)};
  sent_.insert(message.request);
  // A damaged replica hands over what it can read. The wait for the rest ends when it is discarded, and answers with less.
  if (const auto here = replicas_.find(partition); here != replicas_.end())
    message.has = here->second.clock();
  step.outbox.messages.push_back({{to.begin(), to.end()}, {partition, std::move(message)}});
}

// ---- Who it is ------------------------------------------------------------------------------------------------------

std::optional<NodeIndex> Homes::of(Step& step, Partition partition, bool can_be_here,
                                   std::optional<NodeIndex> sender) {
  Place& place = places_[partition];
  // It would not have sent the command on.
  if (sender.has_value() && place.home == sender) place.home.reset();
  if (sender.has_value() && place.through == sender) place.through.reset();
  if (place.home == self()) {
    if (can_be_here) return self();
    hand_over(step, partition, place);
  }
  std::optional<NodeIndex> home;
  if (place.home.has_value() && neighbours_.is_up(*place.home))
    home = place.home;
  else if (place.through.has_value() && neighbours_.is_up(*place.through) &&
           step.now.mono < place.through_until)
    home = place.through;
  if (!home.has_value()) {
    home = next(step, partition, can_be_here, sender, false);
    if (!home.has_value()) home = next(step, partition, can_be_here, sender, true);
    if (home == self()) ask(step, partition, place);
  }
  // Or nodes that each take another for the home would do so for ever.
  if (sender.has_value() && home != self())
    say(step, {*sender}, partition, resignation(known(partition)));
  return home;
}

// The first replica that can take commands.
std::optional<NodeIndex> Homes::next(Step& step, Partition partition, bool can_be_here,
                                     std::optional<NodeIndex> sender, bool may_be_short) const {
  const auto here = replicas_.find(partition);
  for (const NodeIndex node : neighbours_.ring.replicas(partition)) {
    if (node == self()) {
      if (can_be_here && !has_left_ && (!is_short_ || may_be_short)) return node;
      continue;
    }
    const bool is_fit = here == replicas_.end() || (here->second.peers().contains(node) &&
                                                    here->second.peers().at(node).is_fit);
    if (neighbours_.is_up(node) && is_fit && node != sender && !leaving_.contains(node) &&
        (!short_.contains(node) || may_be_short) && !neighbours_.clocks.seems_off(node, step.now))
      return node;
  }
  return std::nullopt;
}

bool Homes::is_here(Partition partition) const {
  const auto it = places_.find(partition);
  return it != places_.end() && it->second.home == self();
}

std::size_t Homes::count_here() const {
  return static_cast<std::size_t>(std::count_if(
      places_.begin(), places_.end(), [&](const auto& each) { return is_here(each.first); }));
}

std::optional<NodeIndex> Homes::known(Partition partition) const {
  const auto it = places_.find(partition);
  if (it == places_.end()) return std::nullopt;
  const Place& place = it->second;
  return place.home.has_value() && place.has_begun && neighbours_.is_up(*place.home) ? place.home
                                                                                     : std::nullopt;
}

// What is short of disk space takes no writes of others, and has to take deletes to get some.
bool Homes::must_wait(Partition partition) {
  const auto it = places_.find(partition);
  if (it == places_.end()) return false;
  return it->second.is_asking || (lacks_some(partition, it->second) && !is_short_);
}

bool Homes::lacks_some(Partition partition, Place& place) const {
  if (KV_PLANTED(kHomeLacksNews)) place.needs.clear();
  if (place.needs.empty()) return false;
  const auto here = replicas_.find(partition);
  std::erase_if(place.needs, [&](const auto& need) {
    return here == replicas_.end() || !neighbours_.is_up(need.first) ||
           !here->second.peers().contains(need.first) || here->second.clock().covers(need.second);
  });
  return !place.needs.empty();
}

// ---- The next one -----------------------------------------------------------------------------------------------------

// `other`: another home, which this one has met. Then only that is asked.
void Homes::ask(Step& step, Partition partition, Place& place, std::optional<NodeIndex> other) {
  place.is_home = place.home == self() && place.has_begun;
  place.home = self();
  place.has_begun = place.is_home;
  place.is_named = false;
  place.able.clear();
  place.is_asking = true;
  place.question = ++last_question_;
  place.agreed = 1;
  place.unanswered.clear();
  for (const NodeIndex node : neighbours_.ring.replicas(partition))
    if (node != self() && neighbours_.is_up(node) && !older_.contains(node) &&
        (!other.has_value() || node == *other))
      place.unanswered.insert(node);
  asking_.insert(partition);
  repeat(step, partition, place);
  begin(step, partition, place);
}

// Those whose writes are waited for are asked, too: they may have lost them meanwhile.
void Homes::repeat(Step& step, Partition partition, Place& place) {
  place.asked_at = step.now.mono;
  std::set<NodeIndex> asked = place.unanswered;
  if (lacks_some(partition, place))
    for (const auto& [node, clock] : place.needs) asked.insert(node);
  say(step, {asked.begin(), asked.end()}, partition,
      election::Candidacy{place.question, place.rank, place.has_begun});
}

bool Homes::may_meet_more(Partition partition, Now now) const {
  if (meets_until_ <= now.mono) return false;
  const std::vector<NodeIndex>& replicas = neighbours_.ring.replicas(partition);
  return std::any_of(replicas.begin(), replicas.end(), [&](NodeIndex node) {
    return node != self() && !neighbours_.is_up(node) && !met_.contains(node);
  });
}

// The replica that has most, if this one would need long to get that.
std::optional<NodeIndex> Homes::far_ahead(Partition partition, const Place& place) const {
  const auto here = replicas_.find(partition);
  if (here == replicas_.end()) return std::nullopt;
  std::optional<NodeIndex> best;
  std::uint64_t most = here->second.clock().count() + kFarBehind;
  for (const auto& [node, has] : place.needs) {
    if (!place.able.contains(node) || !neighbours_.is_up(node) || has.count() <= most) continue;
    best = node;
    most = has.count();
  }
  return best;
}

// Once all have answered.
void Homes::begin(Step& step, Partition partition, Place& place) {
  const bool are_most = place.agreed > neighbours_.ring.replicas(partition).size() / 2;
  bool have_all_agreed = place.unanswered.empty() && !may_meet_more(partition, step.now) &&
                         (are_most || place.is_home || alone_from_ <= step.now.mono);
  if (KV_PLANTED(kHomeAsksNobody)) have_all_agreed = true;
  if (!place.is_asking || !have_all_agreed) return;
  if (!place.is_home) {
    if (const auto better = far_ahead(partition, place); better.has_value() && !place.is_named)
      return hand_over(step, partition, place, better);
    // One that fewer than most replicas have agreed to gives way to the one before.
    place.rank += are_most ? 2 : -1;
    KV_MARK(kHomeBegins);
  }
  place.is_asking = false;
  place.has_begun = true;
  place.unanswered.clear();
  say(step, neighbours_.connected_peers(), partition, election::Announcement{place.rank});
}

void Homes::follow(Partition partition, Place& place, NodeIndex home, std::int64_t rank,
                   bool has_begun) {
  place.home = home;
  place.has_begun = has_begun;
  place.rank = rank;
  place.through.reset();
  place.is_asking = false;
  asking_.erase(partition);
}

void Homes::hand_over(Step& step, Partition partition, Place& place, std::optional<NodeIndex> to) {
  KV_MARK(kHomeHandsOver);
  place.home.reset();
  place.is_asking = false;
  place.through = to;
  place.through_until = after_ms(step.now.mono, kThroughMs);
  asking_.erase(partition);
  say(step, neighbours_.connected_peers(), partition, resignation(to));
}

election::Resignation Homes::resignation(std::optional<NodeIndex> successor) const {
  return {has_left_   ? Reason::kStopping
          : is_short_ ? Reason::kLowDisk
                      : Reason::kNone,
          successor.has_value() ? neighbours_.ring.node_id(*successor) : ""};
}

void Homes::note_room(Step& step, bool is_short) {
  if (std::exchange(is_short_, is_short) == is_short || places_.empty()) return;
  say(step, neighbours_.connected_peers(), places_.begin()->first, resignation());
  if (is_short) give_room(step);
}

// To another node that has some, if there is one. What is short does not take the others' writes either, so it is no better than the last home.
void Homes::give_room(Step& step) {
  for (auto& [partition, place] : places_)
    if (place.home == self() && next(step, partition, false, {}, false).has_value())
      hand_over(step, partition, place);
}

// Those that seem to be connected may have given this node up, and connect again in a moment.
void Homes::ask_again(Step& step) {
  meets_until_ = after_ms(step.now.mono, kMeetMs);
  for (std::size_t i = 0; i < neighbours_.up.size(); ++i)
    if (!neighbours_.up[i]) met_.insert(NodeIndex{static_cast<std::uint16_t>(i)});
  for (auto& [partition, place] : places_)
    if (place.home == self()) ask(step, partition, place);
}

std::vector<Partition> Homes::leave(Step& step) {
  has_left_ = true;
  std::vector<Partition> left;
  for (auto& [partition, place] : places_) {
    if (place.home != self()) continue;
    hand_over(step, partition, place);
    left.push_back(partition);
  }
  return left;
}

// ---- What others say ----------------------------------------------------------------------------------------------------

// Of two homes: whether the one that is followed here gives way to the other.
bool Homes::gives_way(const Place& place, NodeIndex other, std::int64_t rank) const {
  if (place.home != self()) return rank >= place.rank;
  return rank > place.rank ||
         (rank == place.rank && neighbours_.ring.node_id(other) < neighbours_.ring.node_id(self()));
}

void Homes::on_message(Step& step, NodeIndex from, Partition partition,
                       const ElectionMessage& message, Here here) {
  Place& place = places_[partition];
  if (const auto* announcement = std::get_if<election::Announcement>(&message.body)) {
    on_announcement(step, from, partition, place, announcement->term);
  } else if (const auto* candidacy = std::get_if<election::Candidacy>(&message.body)) {
    on_candidacy(step, from, partition, place, *candidacy, here);
  } else if (const auto* consent = std::get_if<election::Consent>(&message.body)) {
    on_consent(step, from, partition, place, *consent, message.has);
  } else if (const auto* objection = std::get_if<election::Objection>(&message.body)) {
    on_objection(step, from, partition, place, *objection);
  } else if (const auto* resigned = std::get_if<election::Resignation>(&message.body)) {
    if (place.home == from) place.needs[from] = message.has;  // it may be no replica any more
    on_resignation(step, from, partition, place, *resigned, here);
  } else if (place.home != self()) {  // a Check
    say(step, {from}, partition, resignation());
  } else if (!place.is_asking) {
    say(step, {from}, partition, election::Announcement{place.rank});
  }
}

void Homes::on_objection(Step& step, NodeIndex from, Partition partition, Place& place,
                         const election::Objection& objection) {
  const auto home = neighbours_.ring.find(objection.primary);
  if (!place.is_asking || objection.round != place.question || !home.has_value() || *home == self())
    return;
  follow(partition, place, *home, objection.term);
  place.through = from;
  place.through_until = after_ms(step.now.mono, kThroughMs);
}

void Homes::on_consent(Step& step, NodeIndex from, Partition partition, Place& place,
                       const election::Consent& consent, const Clock& has) {
  const std::uint64_t question = consent.round;
  if (place.home != self() || (question != 0 && question != place.question)) return;
  if (question == 0) {
    place.needs[from].join(has);
    if (!place.is_asking) place.question = ++last_question_;  // earlier answers say less
    asking_.insert(partition);
  } else if (place.is_asking && place.unanswered.erase(from) > 0) {
    place.needs[from].join(has);
    ++place.agreed;
    if (consent.is_eligible) place.able.insert(from);
    begin(step, partition, place);
  } else if (const auto need = place.needs.find(from); need != place.needs.end()) {
    need->second = need->second.intersect(has);
  }
}

void Homes::on_resignation(Step& step, NodeIndex from, Partition partition, Place& place,
                           const election::Resignation& resigned, Here here) {
  if (resigned.reason == Reason::kStopping) leaving_.insert(from);
  short_.erase(from);
  if (resigned.reason == Reason::kLowDisk) short_.insert(from);
  if (place.home == from) place.home.reset();
  if (is_short_ && resigned.reason == Reason::kNone) give_room(step);
  const auto named = neighbours_.ring.find(resigned.successor);
  if (!named.has_value() || place.home.has_value() || !neighbours_.is_up(*named)) return;
  if (*named != self()) {
    say(step, {*named}, partition, election::Check{});
    place.through = named;
    place.through_until = after_ms(step.now.mono, kThroughMs);
  } else if (here.takes_writes && !has_left_) {
    ask(step, partition, place);
    place.is_named = true;
  }
}

void Homes::on_announcement(Step& step, NodeIndex from, Partition partition, Place& place,
                            std::int64_t rank) {
  const std::optional<NodeIndex> before = place.home;
  const bool is_another = before.has_value() && before != from && neighbours_.is_up(*before) &&
                          !(before == self() && place.is_asking && !place.is_home);
  if (is_another && !gives_way(place, from, rank)) {
    // Two homes have met. The other one has to say what it has before this one goes on.
    if (before == self() && !place.is_asking) ask(step, partition, place, from);
    return;
  }
  follow(partition, place, from, rank);
  if (!is_another) return;
  KV_MARK(kHomesMet);
  say(step, {from}, partition, election::Consent{});
}

void Homes::on_candidacy(Step& step, NodeIndex from, Partition partition, Place& place,
                         const election::Candidacy& candidacy, Here here) {
  const auto [question, rank, is_home] = candidacy;
  bool agrees = !place.home.has_value() || place.home == from || !neighbours_.is_up(*place.home) ||
                leaving_.contains(*place.home);
  if (!agrees && place.home == self() && place.is_asking && !place.is_home)
    agrees = is_home || neighbours_.ring.node_id(from) < neighbours_.ring.node_id(self());
  else if (!agrees && is_home)
    agrees = gives_way(place, from, rank);
  // Of two that ask at the same time everybody follows the same one.
  if (!agrees && !place.has_begun && place.home != self())
    agrees = neighbours_.ring.node_id(from) < neighbours_.ring.node_id(*place.home);
  if (agrees) {
    follow(partition, place, from, std::max(place.rank, rank), is_home);
    if (here.is_writing_parts) return;  // it asks again
    const bool is_able = here.takes_writes && !has_left_ && !is_short_;
    return say(step, {from}, partition, election::Consent{question, is_able});
  }
  say(step, {from}, partition,
      election::Objection{question, place.rank, neighbours_.ring.node_id(*place.home)});
  if (place.home != self()) say(step, {*place.home}, partition, election::Check{});
}

bool Homes::on_reply(Step& step, NodeIndex from, std::uint64_t request) {
  if (!sent_.contains(request)) return false;
  older_.insert(from);
  answer_for(step, from);
  return true;
}

// ---- What happens to them -----------------------------------------------------------------------------------------------

// Who is not there any more, or does not understand, is not waited for.
void Homes::answer_for(Step& step, NodeIndex peer) {
  for (const Partition partition : std::set<Partition>(asking_)) {
    Place& place = places_[partition];
    if (place.unanswered.erase(peer) > 0) begin(step, partition, place);
  }
}

void Homes::on_peer_up(Step& step, NodeIndex peer) {
  met_.insert(peer);
  leaving_.erase(peer);
  short_.erase(peer);
  older_.erase(peer);
  if (is_short_ && !places_.empty()) say(step, {peer}, places_.begin()->first, resignation());
  for (auto& [partition, place] : places_) {
    if (place.home != self()) continue;
    const std::vector<NodeIndex>& replicas = neighbours_.ring.replicas(partition);
    if (!place.is_asking) {
      say(step, {peer}, partition, election::Announcement{place.rank});
    } else if (std::find(replicas.begin(), replicas.end(), peer) != replicas.end()) {
      place.unanswered.insert(peer);
      repeat(step, partition, place);
    }
  }
  tick(step);
}

// If it has only lost this node, it says again that it is the home, or another node says so.
void Homes::on_peer_down(Step& step, NodeIndex peer) {
  if (!leaving_.contains(peer)) {
    alone_from_ = after_ms(step.now.mono, kReconnectsMs);
    if (step.now.mono < meets_until_) met_.erase(peer);
  }
  for (auto& [partition, place] : places_) {
    if (place.home == peer) place.home.reset();
    // The others may have got from it what this node was waiting for, since they have answered.
    const bool was_awaited =
        place.needs.erase(peer) > 0 || (place.is_asking && place.unanswered.contains(peer));
    if (was_awaited && place.home == self()) ask(step, partition, place);
  }
  answer_for(step, peer);
}

void Homes::on_new_ring(Step& step) {
  for (auto& [partition, place] : places_)
    if (place.home == self() && !neighbours_.ring.is_replica(partition, self()))
      hand_over(step, partition, place);
}

void Homes::tick(Step& step) {
  if (meets_until_ == kNever) meets_until_ = after_ms(step.now.mono, kMeetMs);
  for (const Partition partition : std::set<Partition>(asking_)) {
    Place& place = places_[partition];
    begin(step, partition, place);
    if (!place.is_asking && (place.home != self() || !lacks_some(partition, place)))
      asking_.erase(partition);
    else if (after_ms(place.asked_at, kAskAgainMs) <= step.now.mono)
      repeat(step, partition, place);
  }
}

Instant Homes::next_deadline() const {
  Instant next = kNever;
  for (const Partition partition : asking_)
    next = std::min(next, after_ms(places_.at(partition).asked_at, kAskAgainMs));
  return next;
}

}  // namespace kv
