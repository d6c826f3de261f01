#include "client/cli/commands/import/plan.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "proto/shared/policies.h"

namespace kv::cli {
namespace {

using client::LeafChange;
using client::Operation;

bool is_one_of(const std::string& policy, std::initializer_list<const char*> policies) {
  return std::find(policies.begin(), policies.end(), policy) != policies.end();
}

absl::Status check_leaf(const Record& record, const std::string& policy) {
  if (!is_one_of(policy, {"set", "map", "redis"}))
    return !record.leaf.has_value()
               ? absl::OkStatus()
               : absl::InvalidArgumentError(
                     absl::StrCat("an element or field, and the bucket's policy is ", policy));
  if (policy == "map" && (!record.leaf.has_value() || record.leaf->path.empty()))
    return absl::InvalidArgumentError(
        "the bucket holds maps, of which a line has one field: "
        R"({"key":"ada","path":["email"],"policy":"register","value":"ada@example.org"})");
  return absl::OkStatus();
}

absl::StatusOr<LeafChange> change_of(const std::string& policy, std::string value) {
  using Kind = LeafChange::Kind;
  if (policy == "set") return LeafChange{.kind = Kind::kPresent};
  if (policy == "flag") return LeafChange{.kind = value == "true" ? Kind::kPresent : Kind::kAbsent};
  if (policy != "counter") return LeafChange{.kind = Kind::kPut, .value = std::move(value)};
  LeafChange change{.kind = Kind::kAdd};
  if (absl::SimpleAtoi(value, &change.amount)) return change;
  return absl::InvalidArgumentError("the value is not a 64-bit integer, which a counter could add");
}

// The lines of one place must be written in their order, where that makes a difference.
std::string place_of(const Operation& operation, const PlanContext& context) {
  // A key's first value in a backup is merged with what is there, which must not be its siblings.
  const bool may_be_unmergeable = context.is_from_backup && context.policy == "custom";
  if (policy_named(context.policy).any_order && !may_be_unmergeable) return "";
  constexpr char kZero = '\0';
  std::string place = operation.bucket + kZero + operation.key;
  if (operation.leaf == client::Leaf{}) return place;
  return absl::StrCat(place, std::string(1, kZero), absl::StrJoin(operation.leaf.path, "\1"), "\1",
                      operation.leaf.policy, "\1", operation.leaf.element);
}

// The greatest amount that one write with a request id cannot add (node/coordinator/request_id.h) becomes two.
std::vector<PlannedWrite> split(PlannedWrite write) {
  constexpr std::int64_t kLeast = std::numeric_limits<std::int64_t>::min();
  if (write.operation.change.amount != kLeast) return {std::move(write)};
  write.operation.change.amount = kLeast / 2;
  PlannedWrite rest = write;
  rest.is_rest = true;
  rest.operation.request_id += "+";
  return {std::move(write), std::move(rest)};
}

}  // namespace

absl::StatusOr<std::vector<PlannedWrite>> plan(Record record, const PlanContext& context) {
  const std::string& policy = context.policy;
  if (absl::Status status = check_leaf(record, policy); !status.ok()) return status;
  PlannedWrite write{.line = context.line};
  Operation& operation = write.operation;
  operation.bucket = std::move(record.bucket);
  operation.key = std::move(record.key);
  if (record.expires_ms != 0) {
    operation.expires_ms = record.expires_ms;
    // For nodes of version 0.1.0, which know no other end.
    const std::int64_t left = std::max<std::int64_t>(1, record.expires_ms - context.now_ms);
    operation.ttl = std::chrono::milliseconds(left);
  } else {
    // The value may be older than its bucket's TTL.
    operation.lasting = record.lasting || context.is_from_backup;
  }
  if (is_one_of(policy, {"set", "map", "counter"}) || record.leaf.has_value()) {
    operation.kind = Operation::Kind::kUpdate;
    if (policy == "set" && !record.leaf.has_value())
      operation.leaf.element = std::exchange(record.value, "");
    if (record.leaf.has_value()) operation.leaf = *std::move(record.leaf);
    if (policy == "map" && operation.leaf.policy.empty())
      operation.leaf.policy = operation.leaf.element.empty() ? "register" : "set";
    // What older versions of kv export say of Redis keys names one, and is written as into a map.
    const bool has_policy = is_one_of(policy, {"map", "redis"});
    absl::StatusOr<LeafChange> change =
        change_of(has_policy ? operation.leaf.policy : policy, std::move(record.value));
    if (!change.ok()) return change.status();
    operation.change = *std::move(change);
  } else {
    operation.value = std::move(record.value);
    operation.restored = context.is_restored_sibling;
  }
  // An old value in place of a newer one would give out numbers again, or take a lock from its holder.
  const bool is_strict = policy == "strict";
  if (is_strict) operation.condition = client::Condition::kIfAbsent;
  // One write without an id keeps its whole batch from being repeated, so all writes to a map have one. What is put into a Redis key
  // may be put again.
  const PolicyEntry traits = policy_named(policy);
  if (traits.keeps_each || traits.adds || traits.first_wins || is_strict || operation.restored ||
      !operation.leaf.policy.empty()) {
    operation.request_id = absl::StrCat(context.run, ":", context.line);
    operation.first_attempt = true;
  }
  write.place = place_of(operation, context);
  return split(std::move(write));
}

}  // namespace kv::cli
