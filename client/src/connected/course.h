// One request that may be sent several times: whether it is sent again, and what its answer is in the end. Knows no clock and no network.
// Not thread-safe; one for each request.
#pragma once

#include <absl/types/span.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/src/backoff.h"
#include "client/src/failure.h"
#include "client/src/policies/retry_budget.h"

namespace kv::client {

class Course {
 public:
  using Time = std::chrono::steady_clock::time_point;

  Course(RequestKind kind, Time now, std::chrono::milliseconds timeout, std::uint64_t seed)
      : kind_(kind),
        deadline_(now + timeout),
        backoff_(seed, kFirstPause, Backoff::kMax, Backoff::Jitter::kFull) {}

  Time deadline() const { return deadline_; }
  // Nodes that it has been sent to, or could not be, since the last pause.
  absl::Span<const std::size_t> tried() const { return tried_; }

  // Until when one attempt may take: what can be sent again leaves half of the time to another node, should this one hang.
  Time attempt_until(Time now) const { return now + attempt_time(kind_, deadline_ - now); }
  static Time::duration attempt_time(RequestKind kind, Time::duration left) {
    return kind == RequestKind::kWrite ? left : left / 2;
  }

  // Nothing was sent there; another node may be asked at once.
  void could_not_connect(std::size_t node, std::string why);

  // Whether it may be sent now: again only as far as the budget allows.
  bool may_send(RetryBudget& budget);

  enum class Then : std::uint8_t { kEnd, kElsewhere, kPause };
  // An attempt has failed.
  Then after(std::size_t node, Verdict verdict, Time now);

  // Until when to pause, after which any node may be asked. None: there is no time for that.
  std::optional<Time> pause(Time now);

  Failure failure() const;

 private:
  static constexpr Backoff::Milliseconds kFirstPause{50};

  const RequestKind kind_;
  const Time deadline_;
  Backoff backoff_;
  std::vector<std::size_t> tried_;
  std::map<std::size_t, std::string> reasons_;  // why nothing could be sent, by node
  std::optional<Failure> latest_;               // of what was sent
  bool is_paid_ = false;                        // the next attempt has its part of the budget
  std::optional<Failure> unknown_;  // an attempt that may have been applied, with its dot if known
};

}  // namespace kv::client
