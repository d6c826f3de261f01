// The nodes as a client sees them: who is well, who is left alone, and who gets the next call. Knows no clock and no network: whoever
// asks says what time it is. Not thread-safe.
#pragma once

#include <absl/types/span.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/src/policies/balancer.h"
#include "client/src/policies/breaker.h"
#include "kv/connect.h"

namespace kv::client {

class Fleet {
 public:
  using Time = Breaker::Time;
  using Name = std::size_t;  // of a node, for as long as the fleet lives

  struct Node {
    std::string id{};  // empty: the address that the caller gave, where it is no member's
    std::string address{};
    std::uint32_t weight = 1;
    std::string region{};  // empty: not known, or the cluster has none
  };

  Fleet(const ConnectOptions& options, std::uint64_t seed)
      : breaker_(options.breaker),
        may_gather_(options.balancing == Balancing::kPowerOfTwo),
        balancer_(options.balancing, seed) {}

  // Nobody calls it before it has been found to be well, or is trusted.
  Name add(const Node& node);
  void trust(Name name) { places_[name].has_been_well = true; }
  void remove(Name name) { places_[name].is_gone = true; }
  const Node& node(Name name) const { return places_[name].node; }

  void set_region(Name name, std::string region) { places_[name].node.region = std::move(region); }
  void set_home(std::string region) { home_ = std::move(region); }
  const std::string& home() const { return home_; }  // the client's region; empty: none
  bool is_far(Name name) const { return is_far(places_[name]); }

  // Who gets the next call: one of `preferred`, else of the others, that is well, first in the client's region; then one that may be.
  // None: all have been tried or are left alone. end() must follow.
  // A call that `shares_stream` prefers a node that has calls in flight, to share messages with them.
  std::optional<Name> take(absl::Span<const Name> preferred, absl::Span<const Name> tried,
                           std::string_view sticky_to, Time now, bool shares_stream = false);

  enum class End : std::uint8_t {
    kAnswered,
    kSilent,  // no connection, or one that broke
    kLate,    // neither in the time that it was given
    kOutrun,  // another answered first
    kUnused,  // nothing was sent
  };
  void end(Name name, End how, std::chrono::microseconds took, Time now);

  // It cannot do what it is asked now: others are asked first for a while.
  void avoid(Name name, Time until) { places_[name].avoid_until = until; }

  // What the health service says, or that it says nothing.
  void note_health(Name name, bool is_well, Time now);
  bool is_well(Name name) const { return places_[name].is_well; }
  // Those that should be asked how they are: they are not well, or have answered nothing lately.
  std::vector<Name> in_question(Time now) const;

  std::vector<ClientCounters::Node> nodes(Time now) const;
  // Why no node takes a call.
  std::string why_none(Time now) const;

  // What has changed since the last call, a line each.
  std::vector<std::string> take_news() { return std::exchange(news_, {}); }

 private:
  struct Place {
    Node node;
    Balancer::Endpoint balance{};
    Breaker breaker;
    bool is_gone = false;
    bool is_well = false;        // as the health service or an answer said last
    bool has_been_well = false;  // until then, a member's address may be another machine's
    Time avoid_until{};
    Time heard{};            // an answer
    Time asked{};            // how it is
    std::uint32_t late = 0;  // calls in a row that were too short to tell whether it answers
    std::uint64_t answers = 0;
    std::uint64_t failures = 0;
  };
  // The first is the best. An avoided node of the region comes before other regions: it may lack only them.
  enum class Rank : std::uint8_t {
    kPreferred,
    kOther,
    kGiven,
    kAvoided,
    kFarPreferred,
    kFarOther,
    kIll,
    kNone
  };

  bool is_far(const Place& place) const;
  Rank rank(const Place& place, bool is_preferred, Time now) const;
  // The candidate with the most calls in flight, among those that answer promptly and have room.
  std::optional<Name> busiest_prompt_candidate(Time now) const;
  static std::string name_of(const Place& place);
  void set_well(Place& place, bool is_well);
  void note_silence(Place& place, Time now);
  void tell(const Place& place, std::string_view what);

  const BreakerOptions breaker_;
  const bool may_gather_;  // The other ways of balancing promise a particular distribution.
  Balancer balancer_;
  std::string home_;
  std::deque<Place> places_;  // by name
  Balancer::Endpoints candidates_;
  std::vector<Name> names_;  // of those
  std::vector<std::string> news_;
};

}  // namespace kv::client
