#include "node/resolution/sums.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "node/resolution/undo_marks.h"

namespace kv {
namespace {

// Digits, the lowest first.
constexpr std::string_view kSpaces = " \t\n\v\f\r";

}  // namespace

std::string decimal_amount(const FixedPoint& amount) {
  std::string text = amount.to_text();
  if (text.find('.') == std::string::npos) text += ".0";
  return text;
}

std::string to_text(const Sum& sum) {
  std::string text = sum.is_decimal ? decimal_amount(sum.number) : sum.number.to_text();
  for (std::uint64_t left = sum.began; left > 0; left /= kSpaces.size())
    text.push_back(kSpaces[left % kSpaces.size()]);
  return text;
}

Sum sum_in(const Version& version) {
  Sum sum;
  std::string_view text = version.value.has_value() ? *version.value : std::string_view();
  for (; !text.empty(); text.remove_suffix(1)) {
    const std::size_t digit = kSpaces.find(text.back());
    if (digit == std::string_view::npos) break;
    sum.began = sum.began * kSpaces.size() + digit;
  }
  const std::optional<FixedPoint> number = FixedPoint::parse(text);
  if (!number.has_value()) return {};
  sum.number = *number;
  sum.is_decimal = text.find('.') != std::string_view::npos;
  return sum;
}

std::string to_text(const Resets& resets) {
  std::string text;
  for (const auto& [actor, taken] : resets)
    absl::StrAppend(&text, text.empty() ? "" : " ", actor.id, ":", taken.last, ":",
                    taken.number.to_text());
  return text;
}

Resets resets_in(const std::vector<Version>& versions, bool sums) {
  Resets resets;
  const auto take = [&](Actor actor, const Taken& taken) {
    Taken& known = resets[actor];
    if (taken.last > known.last) known = taken;
  };
  for (const Version& version : versions) {
    if (!is_reset(version)) {
      if (sums) take(version.dot.actor, {version.dot.counter, sum_in(version).number});
      continue;
    }
    const std::string text = version.value.value_or("");
    for (const absl::string_view each : absl::StrSplit(text, ' ')) {
      const std::vector<absl::string_view> parts = absl::StrSplit(each, ':');
      if (parts.size() != 3) continue;
      Actor actor;
      std::uint64_t last = 0;
      const auto number = FixedPoint::parse({parts[2].data(), parts[2].size()});
      if (absl::SimpleAtoi(parts[0], &actor.id) && absl::SimpleAtoi(parts[1], &last) &&
          number.has_value())
        take(actor, {last, *number});
    }
  }
  return resets;
}

Version as_told(Version version) {
  if (is_reset(version)) return {version.dot, version.hlc, std::nullopt};
  version.value = sum_in(version).number.to_text();
  return version;
}

bool takes_from(const Resets& resets, const Version& version) {
  const auto taken = resets.find(version.dot.actor);
  if (taken == resets.end() || is_reset(version)) return false;
  const std::uint64_t began = sum_in(version).began;
  return began > 0 && began <= taken->second.last;
}

bool counts(const std::vector<Version>& versions, Dot addition) {
  const Resets resets = resets_in(versions);
  return std::any_of(versions.begin(), versions.end(), [&](const Version& version) {
    if (!is_value(version) || version.dot.actor != addition.actor) return false;
    const bool is_in = sum_in(version).began <= addition.counter;
    return is_in &&
           !(takes_from(resets, version) && addition.counter <= resets.at(addition.actor).last);
  });
}

bool is_seen_in_part(const std::vector<Version>& versions, const Clock& seen) {
  const Resets resets = resets_in(versions);
  return std::any_of(versions.begin(), versions.end(), [&](const Version& version) {
    if (!is_value(version) || seen.contains(version.dot)) return false;
    const Actor actor = version.dot.actor;
    const std::uint64_t first =
        takes_from(resets, version) ? resets.at(actor).last + 1 : sum_in(version).began;
    return std::any_of(seen.runs().begin(), seen.runs().end(), [&](const Clock::Run& run) {
      return run.actor == actor &&
             std::max(run.first, first) <= std::min(run.last, version.dot.counter);
    });
  });
}

bool is_needed(const Version& version, const std::vector<Version>& beside) {
  if (!is_reset(version)) return false;
  for (const auto& [addition, amount] : undone_in({version}))
    if (counts(beside, addition)) return true;
  const Resets resets = resets_in({version});
  return std::any_of(beside.begin(), beside.end(),
                     [&](const Version& sum) { return takes_from(resets, sum); });
}

}  // namespace kv
