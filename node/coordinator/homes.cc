#include "node/coordinator/homes.h"

#include <algorithm>
#include <utility>

#include "node/base/simulation.h"
#include "node/redis/arguments.h"

namespace kv {
namespace {

// Commands that only nodes send. "h" is a home's rank, "q" the number of a question.
constexpr char kHome[] = "home";  // h: the sender is the home
constexpr char kMayI[] =
    "home: may I";  // q, h, and whether the sender is one already: it wants to be the only one
constexpr char kYes[] =
    "home: yes";  // q, or 0: it follows the receiver now, and not another one; 1: it could be the home
constexpr char kNo[] = "home: no";  // q, h, and the id of the home
// 1: the sender is about to stop; 2: it is short of disk space; 0: neither. Then perhaps the id of who is to follow.
constexpr char kNoMore[] = "home: no more";
// Answered by kHome or kNoMore. What a node has only heard of a home, or of one that asked, may be wrong.
constexpr char kAreYou[] = "home: are you";

// After a start, all that are there have connected by then.
constexpr std::int64_t kMeetMs = 1000;
constexpr std::int64_t kAskAgainMs = 100;
constexpr std::int64_t kThroughMs = 200;
// A connection that broke while both nodes run is back by then.
constexpr std::int64_t kReconnectsMs = 600;
// Fewer writes are fetched as quickly as another node is asked to be the home.
constexpr std::uint64_t kFarBehind = 1000;

std::int64_t number_in(const std::vector<std::string>& args, std::size_t at) {
  return at < args.size() ? redis::to_number(args[at]).value_or(0) : 0;
}

}  // namespace

bool Homes::is_message(const std::vector<std::string>& args) {
  return args.front().starts_with(kHome);
}

void Homes::say(Step& step, const std::vector<NodeIndex>& to, Partition partition,
                std::vector<std::string> args) {
  if (to.empty()) return;
  constexpr std::size_t kMostSent = 10'000;
  if (sent_.size() >= kMostSent) sent_.erase(sent_.begin());
  CommandRequest request{peer_requests_.next(), "", std::move(args), 1};
  sent_.insert(request.request);
  // A damaged replica hands over what it can read. The wait for the rest ends when it is discarded, and answers with less.
  if (const auto here = replicas_.find(partition); here != replicas_.end())
    request.after = here->second.clock();
  step.outbox.messages.push_back({{to.begin(), to.end()}, {partition, std::move(request)}});
}

std::vector<NodeIndex> Homes::everyone() const {
  std::vector<NodeIndex> others;
  for (std::size_t i = 0; i < neighbours_.up.size(); ++i)
    if (const NodeIndex node{static_cast<std::uint16_t>(i)};
        node != self() && neighbours_.is_up(node))
      others.push_back(node);
  return others;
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
  if (sender.has_value() && home != self()) {
    std::vector<std::string> args{kNoMore, why_no_more()};
    if (const auto other = known(partition); other.has_value())
      args.push_back(neighbours_.ring.node_id(*other));
    say(step, {*sender}, partition, std::move(args));
  }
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
      {kMayI, std::to_string(place.question), std::to_string(place.rank),
       place.has_begun ? "1" : "0"});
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
  say(step, everyone(), partition, {kHome, std::to_string(place.rank)});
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
  std::vector<std::string> args{kNoMore, why_no_more()};
  if (to.has_value()) args.push_back(neighbours_.ring.node_id(*to));
  say(step, everyone(), partition, std::move(args));
}

std::string Homes::why_no_more() const { return has_left_ ? "1" : is_short_ ? "2" : "0"; }

void Homes::note_room(Step& step, bool is_short) {
  if (std::exchange(is_short_, is_short) == is_short || places_.empty()) return;
  say(step, everyone(), places_.begin()->first, {kNoMore, why_no_more()});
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
                       const std::vector<std::string>& args, const Clock& has, Here here) {
  Place& place = places_[partition];
  if (args.front() == kHome) return on_home(step, from, partition, place, number_in(args, 1));
  if (args.front() == kMayI) return on_question(step, from, partition, place, args, here);
  if (args.front() == kYes) return on_yes(step, from, partition, place, args, has);
  if (args.front() == kAreYou && place.home != self())
    return say(step, {from}, partition, {kNoMore, why_no_more()});
  if (args.front() == kAreYou && !place.is_asking)
    return say(step, {from}, partition, {kHome, std::to_string(place.rank)});
  if (args.front() == kNoMore) {
    if (place.home == from) place.needs[from] = has;  // it may be no replica any more
    return on_no_more(step, from, partition, place, args, here);
  }
  const auto question = static_cast<std::uint64_t>(number_in(args, 1));
  const auto home = args.size() > 3 ? neighbours_.ring.find(args[3]) : std::nullopt;
  if (args.front() != kNo || !place.is_asking || question != place.question || !home.has_value() ||
      *home == self())
    return;
  follow(partition, place, *home, number_in(args, 2));
  place.through = from;
  place.through_until = after_ms(step.now.mono, kThroughMs);
}

void Homes::on_yes(Step& step, NodeIndex from, Partition partition, Place& place,
                   const std::vector<std::string>& args, const Clock& has) {
  const auto question = static_cast<std::uint64_t>(number_in(args, 1));
  if (place.home != self() || (question != 0 && question != place.question)) return;
  if (question == 0) {
    place.needs[from].join(has);
    if (!place.is_asking) place.question = ++last_question_;  // earlier answers say less
    asking_.insert(partition);
  } else if (place.is_asking && place.unanswered.erase(from) > 0) {
    place.needs[from].join(has);
    ++place.agreed;
    if (number_in(args, 2) == 1) place.able.insert(from);
    begin(step, partition, place);
  } else if (const auto need = place.needs.find(from); need != place.needs.end()) {
    need->second = need->second.intersect(has);
  }
}

void Homes::on_no_more(Step& step, NodeIndex from, Partition partition, Place& place,
                       const std::vector<std::string>& args, Here here) {
  if (number_in(args, 1) == 1) leaving_.insert(from);
  short_.erase(from);
  if (number_in(args, 1) == 2) short_.insert(from);
  if (place.home == from) place.home.reset();
  if (is_short_ && number_in(args, 1) == 0) give_room(step);
  const auto named = args.size() > 2 ? neighbours_.ring.find(args[2]) : std::nullopt;
  if (!named.has_value() || place.home.has_value() || !neighbours_.is_up(*named)) return;
  if (*named != self()) {
    say(step, {*named}, partition, {kAreYou});
    place.through = named;
    place.through_until = after_ms(step.now.mono, kThroughMs);
  } else if (here.takes_writes && !has_left_) {
    ask(step, partition, place);
    place.is_named = true;
  }
}

void Homes::on_home(Step& step, NodeIndex from, Partition partition, Place& place,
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
  say(step, {from}, partition, {kYes, "0"});
}

void Homes::on_question(Step& step, NodeIndex from, Partition partition, Place& place,
                        const std::vector<std::string>& args, Here here) {
  if (args.size() < 2) return;
  const std::int64_t rank = number_in(args, 2);
  const bool is_home = number_in(args, 3) == 1;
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
    return say(step, {from}, partition, {kYes, args.at(1), is_able ? "1" : "0"});
  }
  say(step, {from}, partition,
      {kNo, args.at(1), std::to_string(place.rank), neighbours_.ring.node_id(*place.home)});
  if (place.home != self()) say(step, {*place.home}, partition, {kAreYou});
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
  if (is_short_ && !places_.empty())
    say(step, {peer}, places_.begin()->first, {kNoMore, why_no_more()});
  for (auto& [partition, place] : places_) {
    if (place.home != self()) continue;
    const std::vector<NodeIndex>& replicas = neighbours_.ring.replicas(partition);
    if (!place.is_asking) {
      say(step, {peer}, partition, {kHome, std::to_string(place.rank)});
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
