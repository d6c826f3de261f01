#include "node/core/clock_skew_log.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace kv {

void ClockSkewLog::update(Step& step) {
  const Skew skew = skew_at(step.now);
  if (std::exchange(logged_, skew) == skew) return;
  if (skew == Skew::kNone)
    step.effects.warnings.emplace_back(
        "the wall clock agrees with the majority's again: writes are ordered here again");
  else
    step.effects.warnings.push_back(absl::StrCat(
        peer_states_.clock_off(step.now),
        skew == Skew::kOff ? ": it orders no writes until its clock is set, and uses their time"
                           : ": it uses their time until its clock is set"));
}

ClockSkewLog::Skew ClockSkewLog::skew_at(Now now) const {
  if (peer_states_.clocks.is_off(now)) return Skew::kOff;
  const bool is_corrected = peer_states_.clocks.verdict().correct(now).now.wall != now.machine;
  return is_corrected ? Skew::kCorrected : Skew::kNone;
}

}  // namespace kv
