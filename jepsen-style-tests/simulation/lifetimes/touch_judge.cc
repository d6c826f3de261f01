#include "jepsen-style-tests/simulation/lifetimes/touch_judge.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace kv::sim {
namespace {

// True if `earlier` has no say in the key's lifetime wherever `later` is known.
bool gives_way(const IssuedWrite& earlier, const IssuedWrite& later) {
  if (earlier.version.hlc != later.version.hlc) return earlier.version.hlc < later.version.hlc;
  return later.is_touch() && earlier.version.value == later.version.value &&
         (earlier.is_put() || earlier.is_visible_to(later));
}

}  // namespace

bool TouchJudge::replaces(const IssuedWrite& write, const Version& version) const {
  return !write.is_touch() && std::ranges::none_of(history_, [&](const IssuedWrite& put) {
    return !put.is_touch() && put.version.value == version.value &&
           put.version.hlc >= write.version.hlc;
  });
}

void TouchJudge::check_issued(const IssuedWrite& write, const TrueTime& time) const {
  if (!write.is_touch()) return;
  const Version& renewal = write.version;
  const std::string touch = absl::StrCat("the touch ", to_string(renewal.dot));
  const WallMs began{renewal.expires.ms - write.request.value().ttl_ms};
  if (began < time.earliest() || began > time.latest())
    violate_(Check::kTouchKeeps, absl::StrCat(touch, " has another expiry than its TTL gives"));
  bool was_alive = false;
  for (const IssuedWrite& other : history_) {
    was_alive |=
        other.version.value == renewal.value && !is_expired(other.version, time.earliest());
    if (other.is_visible_to(write) && replaces(other, renewal))
      violate_(Check::kTouchKeeps, absl::StrCat(touch, " renews a value that ",
                                                to_string(other.version.dot), " had replaced"));
  }
  if (!was_alive || !renewal.value.has_value())
    violate_(Check::kTouchYields, absl::StrCat(touch, " renews a value that was nowhere alive"));
}

void TouchJudge::check_reading(const KeyReading& reading) const {
  if (reading.value.has_value() && is_expired(*reading.value, reading.earliest))
    violate_(Check::kExpiredIsGone, "a get returns a value after its expiry");
  const auto explains = [&](const IssuedWrite& write) {
    const Version& version = write.version;
    const bool matches =
        reading.value.has_value()
            ? version.value == reading.value->value && version.expires == reading.value->expires
            : !version.value.has_value() || is_expired(version, reading.latest);
    return matches && std::ranges::none_of(history_, [&](const IssuedWrite& later) {
             return reading.must_see(later) && gives_way(write, later);
           });
  };
  const bool may_be_unwritten =
      !reading.value.has_value() && std::ranges::none_of(history_, [&](const IssuedWrite& write) {
        return reading.must_see(write);
      });
  if (!may_be_unwritten && std::ranges::none_of(history_, explains))
    violate_(Check::kTouchKeeps,
             reading.value.has_value()
                 ? absl::StrCat("a get returns the outdated ", to_string(reading.value->dot))
                 : "the value is gone before its time");
}

void TouchJudge::check_stored(const Version& held, const Clock& processed) const {
  if (!held.value.has_value() || is_emptied(held)) return;
  for (const IssuedWrite& write : history_)
    if (processed.contains(write.version.dot) && replaces(write, held))
      violate_(Check::kTouchYields,
               absl::StrCat("a replica holds ", to_string(held.dot), " although ",
                            to_string(write.version.dot), " has replaced that value"));
}

void TouchJudge::check_conflict(const storage::Conflict& conflict) const {
  // A renewal can overtake its original, and does not say what that had seen (node/replica/conflicts.h).
  const bool is_winner_renewed = std::ranges::any_of(history_, [&](const IssuedWrite& write) {
    return write.is_touch() && write.version.hlc == conflict.winner_hlc;
  });
  const std::string entry = absl::StrCat(to_string(conflict.lost.dot), " is noted as lost to ",
                                         to_string(conflict.winner));
  for (const IssuedWrite& write : history_) {
    const bool has_won = write.version.dot == conflict.winner;
    if (write.is_touch() && (has_won || write.version.dot == conflict.lost.dot))
      violate_(Check::kConflictsNoted, absl::StrCat(entry, ", but one of them is a touch"));
    // A write that is ordered again supersedes what its client had not seen.
    const bool is_only_attempt =
        has_won && write.request.has_value() &&
        std::ranges::count_if(history_, [&](const IssuedWrite& other) {
          return other.request.has_value() && other.request->request == write.request->request;
        }) == 1;
    if (is_only_attempt && !is_winner_renewed && write.context.contains(conflict.lost.dot))
      violate_(Check::kConflictsNoted, absl::StrCat(entry, ", which had seen it"));
  }
}

}  // namespace kv::sim
