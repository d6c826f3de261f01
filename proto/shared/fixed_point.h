// Exact decimal arithmetic for counters, and the value of a Redis number that has been incremented.
// Nodes and `kv export` share it, so that a backup holds the digits that a read returns. Thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/numeric/int128.h"

namespace kv {

// A decimal number with up to 36 digits on each side of the point. Addition never rounds, so a total
// does not depend on the order of its terms. A result that is too large stays at the end of the range.
class FixedPoint {
 public:
  static constexpr int kDigits = 36;

  FixedPoint() = default;
  explicit FixedPoint(std::int64_t integer) : floor_(integer) {}

  // Parses text such as "-12", "0.50" or "1e-5". Returns nullopt for any other text, and for a number
  // that would have to be rounded or has more than `whole_digits` (at most kDigits) before the point.
  static std::optional<FixedPoint> parse(std::string_view text, int whole_digits = kDigits);

  // Returns the shortest text without an exponent, such as "-12" or "0.5".
  std::string to_text() const;
  // Rounds down, and limits the result to the range of 64 bits.
  std::int64_t to_int64() const;
  bool is_int64() const { return *this == FixedPoint(to_int64()); }
  // True if the number is at an end of the range, where an addition may have been cut short.
  bool is_saturated() const;

  FixedPoint operator-() const;
  FixedPoint operator+(const FixedPoint& other) const;
  FixedPoint operator-(const FixedPoint& other) const { return *this + -other; }
  bool operator==(const FixedPoint&) const = default;

 private:
  absl::int128 floor_ = 0;     // The greatest integer that does not exceed the number.
  absl::int128 fraction_ = 0;  // The rest, in units of 10^-kDigits.
};

// Returns the assigned value `set` plus the increments `added`. If `set` is not a number, the
// increments are ignored, since their writers had not seen it. The sum of two 64-bit integers is limited
// to 64 bits. Any other sum is exact if FixedPoint can hold `set`.
std::optional<std::string> with_increments(std::optional<std::string> set,
                                           const std::optional<std::string>& added);

}  // namespace kv
