#include "client/src/connected/fleet.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <limits>

namespace kv::client {
namespace {

using std::chrono::duration_cast;
using std::chrono::milliseconds;

// How long an answer tells how fast a node is.
constexpr milliseconds kTellsFor{1000};
// A node that is well is asked how it is after so long without an answer, and sooner if it owes one; any other again and again.
constexpr milliseconds kAskWellAfter{5000};
constexpr milliseconds kAskIllAfter{400};
// A healthy node answers within this time. If a call has less, its failure proves nothing: the node may be waiting for another one.
constexpr milliseconds kAnswersWithin{500};

template <typename Names, typename Name>
bool contains(const Names& names, Name name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

const char* to_string(Breaker::State state) {
  return state == Breaker::State::kClosed ? "closed"
         : state == Breaker::State::kOpen ? "open"
                                          : "half-open";
}

}  // namespace

Fleet::Name Fleet::add(const Node& node) {
  places_.push_back({.node = node, .breaker = Breaker(breaker_)});
  places_.back().balance.name = node.id.empty() ? node.address : node.id;
  places_.back().balance.weight = node.weight;
  return places_.size() - 1;
}

bool Fleet::is_far(const Place& place) const {
  return !home_.empty() && !place.node.region.empty() && place.node.region != home_;
}

Fleet::Rank Fleet::rank(const Place& place, bool is_preferred, Time now) const {
  if (place.is_gone || !place.has_been_well || !place.breaker.would_take(now)) return Rank::kNone;
  if (!place.is_well) return Rank::kIll;
  if (now < place.avoid_until) return home_.empty() || is_far(place) ? Rank::kIll : Rank::kAvoided;
  if (is_far(place)) return is_preferred ? Rank::kFarPreferred : Rank::kFarOther;
  if (place.node.id.empty()) return Rank::kGiven;
  return is_preferred ? Rank::kPreferred : Rank::kOther;
}

std::optional<Fleet::Name> Fleet::take(absl::Span<const Name> preferred,
                                       absl::Span<const Name> tried, std::string_view sticky_to,
                                       Time now, bool shares_stream) {
  Rank best = Rank::kNone;
  const auto consider = [&](Name name, bool is_preferred) {
    if (contains(tried, name)) return;
    Place& place = places_[name];
    const Rank own = rank(place, is_preferred, now);
    if (own == Rank::kNone || own > best) return;
    // What was measured long ago is found out anew.
    if (now - place.heard > kTellsFor && place.balance.under_way == 0) place.balance.latency_us = 0;
    if (own < best) {
      candidates_.clear();
      names_.clear();
    }
    best = own;
    candidates_.push_back(&place.balance);
    names_.push_back(name);
  };
  candidates_.clear();
  names_.clear();
  for (const Name name : preferred) consider(name, true);
  if (best != Rank::kPreferred)
    for (Name name = 0; name < places_.size(); ++name)
      if (!contains(preferred, name)) consider(name, false);
  if (candidates_.empty()) return std::nullopt;
  const std::optional<Name> busiest =
      shares_stream && may_gather_ ? busiest_prompt_candidate(now) : std::nullopt;
  const Name chosen =
      busiest.has_value() ? *busiest : names_[balancer_.choose(candidates_, sticky_to)];
  places_[chosen].breaker.take(now);
  Balancer::begin(places_[chosen].balance);
  return chosen;
}

std::optional<Fleet::Name> Fleet::busiest_prompt_candidate(Time now) const {
  constexpr std::uint32_t kFullMessage = 128;
  constexpr milliseconds kHeardWithin{10};
  constexpr double kQueueingUs = 2000;  // What the calls may add to each other's latency.
  double fastest_us = std::numeric_limits<double>::infinity();
  for (const Balancer::Endpoint* candidate : candidates_) {
    if (candidate->latency_us > 0)
      fastest_us = std::min(fastest_us, candidate->latency_us);
    else if (candidate->under_way == 0)
      return std::nullopt;  // Let the balancer measure it.
  }
  std::optional<Name> busiest;
  std::uint32_t most = 0;
  for (const Name name : names_) {
    const Balancer::Endpoint& load = places_[name].balance;
    const bool is_prompt = now - places_[name].heard <= kHeardWithin &&
                           load.latency_us <= 2 * fastest_us + kQueueingUs;
    if (!is_prompt || load.under_way <= most || load.under_way >= kFullMessage) continue;
    busiest = name;
    most = load.under_way;
  }
  return busiest;
}

void Fleet::end(Name name, End how, std::chrono::microseconds took, Time now) {
  Place& place = places_[name];
  const auto took_us = static_cast<double>(std::max<std::int64_t>(took.count(), 1));
  Balancer::end(place.balance, how == End::kUnused ? place.balance.latency_us : took_us);
  if (how == End::kOutrun || how == End::kUnused) return place.breaker.given_up();
  if (how == End::kSilent || how == End::kLate) ++place.failures;
  if (how == End::kSilent || (how == End::kLate && took >= kAnswersWithin))
    return note_silence(place, now);
  if (how == End::kLate) {
    // Until the health check has answered, the other nodes get the calls.
    if (++place.late >= breaker_.failures_to_open) place.avoid_until = now + kTellsFor;
    return place.breaker.given_up();
  }
  ++place.answers;
  place.late = 0;
  place.heard = now;
  set_well(place, true);
  const bool was_closed = place.breaker.state(now) == Breaker::State::kClosed;
  place.breaker.succeeded();
  if (!was_closed && place.breaker.state(now) == Breaker::State::kClosed) tell(place, "is back");
}

void Fleet::set_well(Place& place, bool is_well) {
  if (std::exchange(place.is_well, is_well) != is_well)
    tell(place, is_well ? "is well" : "does not say that it is well");
}

void Fleet::note_silence(Place& place, Time now) {
  if (place.breaker.failed(now))
    tell(place, absl::StrCat("is left alone: ", breaker_.failures_to_open,
                             " requests in a row got no answer"));
}

void Fleet::note_health(Name name, bool is_well, Time now) {
  Place& place = places_[name];
  const std::uint32_t late = std::min(std::exchange(place.late, 0), breaker_.failures_to_open);
  for (std::uint32_t i = 0; i < late && !is_well; ++i) note_silence(place, now);
  set_well(place, is_well);
  place.has_been_well |= is_well;
  place.asked = now;
  if (!is_well || place.breaker.state(now) != Breaker::State::kOpen) return;
  place.breaker.try_soon();
  place.balance.latency_us = 0;
}

std::vector<Fleet::Name> Fleet::in_question(Time now) const {
  std::vector<Name> names;
  for (Name name = 0; name < places_.size(); ++name) {
    const Place& place = places_[name];
    const bool is_well = place.is_well && place.breaker.state(now) == Breaker::State::kClosed;
    const bool owes_answer =
        place.late > 0 || (place.balance.under_way > 0 && now - place.heard > kTellsFor);
    const milliseconds after = is_well && !owes_answer ? kAskWellAfter : kAskIllAfter;
    const Time heard = is_well ? std::max(place.heard, place.asked) : place.asked;
    if (!place.is_gone && now - heard >= after) names.push_back(name);
  }
  return names;
}

std::vector<ClientCounters::Node> Fleet::nodes(Time now) const {
  std::vector<ClientCounters::Node> nodes;
  for (const Place& place : places_) {
    if (place.is_gone) continue;
    nodes.push_back(
        {.id = place.node.id,
         .address = place.node.address,
         .is_well = place.is_well && now >= place.avoid_until,
         .breaker = to_string(place.breaker.state(now)),
         .under_way = place.balance.under_way,
         .took = std::chrono::microseconds(static_cast<std::int64_t>(place.balance.latency_us)),
         .answers = place.answers,
         .failures = place.failures});
  }
  return nodes;
}

std::string Fleet::why_none(Time now) const {
  std::vector<std::string> reasons;
  for (const Place& place : places_)
    if (!place.is_gone)
      reasons.push_back(absl::StrCat(name_of(place), ": ",
                                     !place.has_been_well ? "has not been reached yet"
                                     : place.breaker.state(now) == Breaker::State::kClosed
                                         ? "has just been tried"
                                         : "got no answer lately, and is left alone"));
  return absl::StrJoin(reasons, "; ");
}

std::string Fleet::name_of(const Place& place) {
  return place.node.id.empty() ? place.node.address
                               : absl::StrCat(place.node.id, " (", place.node.address, ")");
}

void Fleet::tell(const Place& place, std::string_view what) {
  news_.push_back(absl::StrCat(name_of(place), " ", absl::string_view(what.data(), what.size())));
}

}  // namespace kv::client
