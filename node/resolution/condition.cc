#include "node/resolution/condition.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"

namespace kv {
namespace {

absl::Status check_current(const Object& current, const Token& token) {
  std::optional<std::uint32_t> values_then = token.values;
  if (KV_PLANTED(kTokenForgetsValues)) values_then.reset();
  const std::uint32_t values_now = count_values(current.versions);
  // Tombstones are collected after a while, so the result must not depend on them.
  if (values_then == 0U && values_now == 0) return absl::OkStatus();
  for (const Version& version : current.versions)
    if (!token.context.contains(version.dot) && !token.context.contains(origin_of(version)))
      return absl::AbortedError(absl::StrCat("the key has changed since the token was read (",
                                             to_string(version.dot), "); read it again"));
  if (values_now >= values_then.value_or(0)) return absl::OkStatus();
  return absl::AbortedError(
      "the key has changed since the token was read (a value was deleted or has expired); read it "
      "again");
}

}  // namespace

std::uint32_t count_values(const std::vector<Version>& versions) {
  return static_cast<std::uint32_t>(std::count_if(versions.begin(), versions.end(), is_value));
}

absl::Status check_condition(const Object& current, Condition condition,
                             const std::optional<Token>& token) {
  if (KV_PLANTED(kConditionIgnored)) return absl::OkStatus();
  if (condition == Condition::kCurrent && token.has_value()) return check_current(current, *token);
  if (condition == Condition::kPresent && count_values(current.versions) == 0)
    return absl::NotFoundError("the key has no value");
  if (condition != Condition::kAbsent || count_values(current.versions) == 0)
    return absl::OkStatus();
  KV_MARK(kConditionNotMet);
  return absl::AlreadyExistsError("the key has a value");
}

}  // namespace kv
