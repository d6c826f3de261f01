// The conditions of writes: --if-absent, --if-current and --if-exists. Pure; thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "node/causality/token_codec.h"
#include "node/resolution/policy.h"

namespace kv {

// What must be true of a key for a write to be made.
enum class Condition : std::uint8_t {
  kAlways = 1,
  kAbsent = 2,   // the key has no value
  kCurrent = 3,  // the key has the values that the write's token has seen, and no others
  kPresent = 4,  // the key has a value; from format 4 on
};

// The number of values among `versions`. Tombstones and the resets of counters do not count.
std::uint32_t count_values(const std::vector<Version>& versions);

// Returns ALREADY_EXISTS, ABORTED or NOT_FOUND if the condition is not met. `current` has no expired versions.
absl::Status check_condition(const Object& current, Condition condition,
                             const std::optional<Token>& token);

}  // namespace kv
