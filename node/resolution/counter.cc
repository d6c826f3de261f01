#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/numeric/int128.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/resolution/policy.h"
#include "node/resolution/sums.h"

namespace kv {
namespace {

// The sum of what was added since the last delete; a put adds its value, a whole number of 64 bits. How it is kept: sums.h.
class Counter final : public Policy {
 public:
  Counter() : Policy(PolicyKind::kCounter) {}

  absl::StatusOr<Change> admit_put(const Object& current, Dot next, std::string value,
                                   const Clock* /*token*/) const override {
    Sum sum;
    if (!absl::SimpleAtoi(value, &sum.number))
      return absl::InvalidArgumentError(
          "the value is not a 64-bit integer, so it cannot be added to a counter");
    sum.began = next.counter;
    const Version* latest = nullptr;  // of this actor's sums
    Clock stay;                       // resets, and sums of a key that had seemed to have expired
    for (const Version& version : current.versions) {
      if (KV_PLANTED(kCounterTakesAll) && !is_reset(version)) next.actor = version.dot.actor;
      if (version.dot.actor != next.actor) continue;
      const Version* staying = is_reset(version) ? &version : std::exchange(latest, &version);
      if (staying != nullptr) stay.add(staying->dot);
    }
    if (latest == nullptr) return Change{to_text(sum), {}};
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
    if (__builtin_add_overflow(sum.number, before.number, &sum.number))
      return absl::OutOfRangeError("the counter would leave the range of 64 bits");
    return Change{to_text(sum), own.minus(stay)};
  }

  Change admit_delete(const Object& current, Clock seen) const override {
    Object taken = current;
    std::erase_if(taken.versions,
                  [&](const Version& version) { return !seen.contains(version.dot); });
    Resets resets = resets_in(taken.versions, true);
    if (KV_PLANTED(kResetForgotten)) resets.clear();
    if (resets.empty()) return {std::nullopt, std::move(seen)};
    return {to_text(resets), std::move(seen), kResetTime};
  }

  // One version, named by the latest of them. A sum beyond 64 bits stays at their end.
  std::vector<Version> shown(std::vector<Version> versions) const override {
    const Resets resets = resets_in(versions);
    const Version* latest = nullptr;
    absl::int128 total = 0;
    for (const Version& version : versions) {
      if (!is_value(version)) continue;
      const bool is_less = takes_from(resets, version);
      const Taken taken = is_less ? resets.at(version.dot.actor) : Taken{};
      if (is_less && version.dot.counter <= taken.last) continue;  // all of it
      total += absl::int128(sum_in(version).number) - taken.number;
      if (latest == nullptr || is_earlier(*latest, version)) latest = &version;
    }
    if (latest == nullptr) return {};
    Version sum{latest->dot, latest->hlc, {}};
    total = std::clamp(total, absl::int128(INT64_MIN), absl::int128(INT64_MAX));
    sum.value = absl::StrCat(static_cast<std::int64_t>(total));
    return {std::move(sum)};
  }
};

}  // namespace

const Policy& counter_policy() {
  static const Counter policy;
  return policy;
}

}  // namespace kv
