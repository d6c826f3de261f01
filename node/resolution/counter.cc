#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/resolution/policy.h"
#include "node/resolution/sums.h"
#include "node/resolution/undo_marks.h"

namespace kv {
namespace {

// Parses the value of a put: an integer of 64 bits, or a decimal_amount().
std::optional<Sum> amount_in(const std::string& value) {
  if (std::int64_t integer = 0; absl::SimpleAtoi(value, &integer)) return Sum{FixedPoint(integer)};
  const std::optional<FixedPoint> decimal = FixedPoint::parse(value);
  if (!decimal.has_value() || value.find('.') == std::string::npos) return std::nullopt;
  return Sum{.number = *decimal, .is_decimal = true};
}

// The sum of what was added since the last delete. A put adds its value. sums.h says how it is stored.
// A sum never changes its expiry. A new one takes that of the others, so that they expire together.
class Counter final : public Policy {
 public:
  Counter() : Policy(PolicyKind::kCounter) {}

  absl::StatusOr<Change> admit_put(const Object& current, Dot next, std::string value,
                                   const Clock* /*token*/) const override {
    const std::optional<Sum> amount = amount_in(value);
    if (!amount.has_value())
      return absl::InvalidArgumentError(
          "the value is not a 64-bit integer, so it cannot be added to a counter");
    Sum sum = *amount;
    sum.began = next.counter;
    const Version* latest = nullptr;  // of this actor's sums
    Clock stay;                       // resets, and sums of a key that had seemed to have expired
    for (const Version& version : current.versions) {
      if (KV_PLANTED(kCounterTakesAll) && !is_reset(version)) next.actor = version.dot.actor;
      if (version.dot.actor != next.actor) continue;
      const Version* staying = is_reset(version) ? &version : std::exchange(latest, &version);
      if (staying != nullptr) stay.add(staying->dot);
    }
    if (latest == nullptr) {
      const std::optional<WallMs> window = end_of_window(current.versions);
      if (window > WallMs{}) KV_MARK(kWindowJoined);
      return Change{to_text(sum), {}, window};
    }
    // The sum holds all that its actor added before. A replica may have missed some of those versions and hold an earlier
    // one, which must not be added to this.
    const Sum before = sum_in(*latest);
    std::uint64_t first = 1;
    // But it may also hold an earlier reset of this actor, and lack the one that has replaced that.
    if (std::ranges::any_of(current.versions, is_reset)) first = std::max(first, before.began);
    if (KV_PLANTED(kCounterLeavesGaps)) first = latest->dot.counter;
    Clock own;
    own.add_run({latest->dot.actor, first, latest->dot.counter});
    sum.began = before.began;
    sum.number = sum.number + before.number;
    sum.is_decimal |= before.is_decimal;
    if (sum.number.is_saturated())
      return absl::OutOfRangeError(
          "this node's increments would exceed 36 digits; assign the number instead");
    if (!sum.is_decimal && !sum.number.is_int64())
      return absl::OutOfRangeError("the counter would leave the range of 64 bits");
    return Change{to_text(sum), own.minus(stay), latest->expires};
  }

  Change admit_delete(const Object& current, Clock seen) const override {
    Object taken = current;
    std::erase_if(taken.versions,
                  [&](const Version& version) { return !seen.contains(version.dot); });
    Resets resets = resets_in(taken.versions, true);
    if (KV_PLANTED(kResetForgotten)) resets.clear();
    if (KV_PLANTED(kResetDropsFraction))
      for (auto& [actor, part] : resets) part.number = FixedPoint(part.number.to_int64());
    if (resets.empty()) return {std::nullopt, std::move(seen)};
    return {to_text(resets), std::move(seen), kResetTime};
  }

  // One version, named by the latest of them. A total of integers is limited to 64 bits.
  std::vector<Version> shown(std::vector<Version> versions) const override {
    const Resets resets = resets_in(versions);
    const auto undone = undone_in(versions);
    const Version* latest = nullptr;
    FixedPoint total;
    bool is_decimal = false;
    for (const Version& version : versions) {
      if (!is_value(version)) continue;
      const bool is_less = takes_from(resets, version);
      const Taken taken = is_less ? resets.at(version.dot.actor) : Taken{};
      if (is_less && version.dot.counter <= taken.last) continue;  // all of it
      const Sum part = sum_in(version);
      total = total + (part.number - taken.number);
      const Dot first{version.dot.actor, std::max(part.began, taken.last + 1)};
      for (const auto& [addition, amount] : undone)
        if (first <= addition && addition <= version.dot) total = total - FixedPoint(amount);
      is_decimal |= part.is_decimal;
      if (latest == nullptr || is_earlier(*latest, version)) latest = &version;
    }
    if (latest == nullptr) return {};
    Version sum{latest->dot, latest->hlc, {}, end_of_window(versions).value()};
    sum.value = is_decimal ? total.to_text() : absl::StrCat(total.to_int64());
    return {std::move(sum)};
  }
};

}  // namespace

const Policy& counter_policy() {
  static const Counter policy;
  return policy;
}

}  // namespace kv
