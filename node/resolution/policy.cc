#include "node/resolution/policy.h"

#include <algorithm>

#include "node/base/check.h"

namespace kv {

// Each is the last function in its policy's file, or one of them.
const Policy& lww_policy();
const Policy& siblings_policy();
const Policy& fww_policy();
const Policy& max_policy();
const Policy& min_policy();
const Policy& counter_policy();
const Policy& register_policy();
const Policy& flag_policy();
const Policy& set_policy();
const Policy& map_policy();
const Policy& custom_policy();
const Policy& redis_policy();
const Policy& strict_policy();

const Policy& policy(PolicyKind kind) {
  switch (kind) {
    case PolicyKind::kLww:
      return lww_policy();
    case PolicyKind::kSiblings:
      return siblings_policy();
    case PolicyKind::kFww:
      return fww_policy();
    case PolicyKind::kMax:
      return max_policy();
    case PolicyKind::kMin:
      return min_policy();
    case PolicyKind::kCounter:
      return counter_policy();
    case PolicyKind::kRegister:
      return register_policy();
    case PolicyKind::kFlag:
      return flag_policy();
    case PolicyKind::kSet:
      return set_policy();
    case PolicyKind::kMap:
      return map_policy();
    case PolicyKind::kCustom:
      return custom_policy();
    case PolicyKind::kRedis:
      return redis_policy();
    case PolicyKind::kStrict:
      return strict_policy();
  }
  KV_CHECK(false, "kinds are checked where they enter");
}

namespace {

const PolicyEntry& entry_of(PolicyKind kind) {
  const auto found = std::find_if(kPolicies.begin(), kPolicies.end(),
                                  [&](const PolicyEntry& entry) { return entry.kind == kind; });
  KV_CHECK(found != kPolicies.end(), "proto/shared/policies.h lists every policy");
  return *found;
}

}  // namespace

Policy::Policy(PolicyKind kind) : entry_(entry_of(kind)) {}

absl::StatusOr<Change> Policy::admit(const Object& current, Dot next,
                                     std::optional<std::string> value, const Clock* token,
                                     SiblingLimits limits) const {
  if (!value.has_value())
    return admit_delete(current, token != nullptr ? *token : dots_of(current));
  absl::StatusOr<Change> put = admit_put(current, next, *std::move(value), token);
  if (put.ok())
    if (absl::Status room = check_room(current, *put, limits); !room.ok()) put = std::move(room);
  return put;
}

bool is_policy(char kind) {
  return std::any_of(kPolicies.begin(), kPolicies.end(), [&](const PolicyEntry& entry) {
    return static_cast<char>(entry.kind) == kind;
  });
}

std::optional<PolicyKind> find_policy(std::string_view name) {
  const PolicyEntry* entry = find_policy_entry(name);
  return entry == nullptr ? std::nullopt : std::optional(entry->kind);
}

bool is_refusal(absl::StatusCode code) {
  return code == absl::StatusCode::kAlreadyExists || code == absl::StatusCode::kAborted ||
         code == absl::StatusCode::kFailedPrecondition || code == absl::StatusCode::kNotFound ||
         code == absl::StatusCode::kInvalidArgument || code == absl::StatusCode::kOutOfRange;
}

}  // namespace kv
