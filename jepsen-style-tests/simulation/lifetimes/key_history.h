// What the judges of the workload "lifetimes" know about one key.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "jepsen-style-tests/simulation/plan.h"

namespace kv::sim {

// Each increment of a counter adds another power of this base. So the digits of a sum tell how often
// each increment counts.
constexpr std::int64_t kIncrementBase = 8;
constexpr std::uint32_t kIncrementsPerKey = 20;

// A version that a replica has issued: an attempt of a request, or a correction.
struct IssuedWrite {
  Version version;
  Clock context;
  std::optional<Action> request{};  // A correction has none.
  Instant sent{};                   // The request's first attempt.
  std::optional<Instant> acknowledged{};

  bool is_touch() const { return request.has_value() && request->is_touch; }
  bool is_delete() const { return request.has_value() && request->kind == Kind::kDelete; }
  bool is_put() const { return request.has_value() && !is_touch() && !is_delete(); }
  // True if a request at `level` that was sent at `time` must see this write.
  bool is_visible_to(Level level, Instant time) const;
  bool is_visible_to(const IssuedWrite& later) const;
};

using KeyHistory = std::vector<IssuedWrite>;  // In the order of issue.

// What a get has found, or a touch that found no value.
struct KeyReading {
  Level level = Level::kOne;
  Instant sent{};
  WallMs earliest{};  // The nodes have acted on a time between these two.
  WallMs latest{};
  bool is_settled = false;  // All replicas were equal, and no write was in progress.
  std::optional<Version> value{};

  bool must_see(const IssuedWrite& write) const {
    return is_settled || write.is_visible_to(level, sent);
  }
};

}  // namespace kv::sim
