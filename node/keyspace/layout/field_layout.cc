#include "node/keyspace/layout/field_layout.h"

#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "node/base/simulation.h"
#include "node/keyspace/layout/key_layout.h"

namespace kv::layout {
namespace {

constexpr std::string_view kBeforeField("h\0\1", 3);
constexpr std::string_view kFieldExpirySuffix("\0\1t\0\0r", 6);
static_assert(kBeforeField.front() == kHashField && kFieldExpirySuffix[2] == kFieldExpiry[0] &&
              PolicyKind{kFieldExpirySuffix.back()} == PolicyKind::kRegister);

}  // namespace

bool is_field_expiry_name(std::string_view leaf) {
  return leaf.size() > kBeforeField.size() + kFieldExpirySuffix.size() &&
         leaf.ends_with(kFieldExpirySuffix) && leaf.starts_with(kBeforeField);
}

bool is_field_expiry(std::string_view storage_key) {
  return storage_key.ends_with(kFieldExpirySuffix) && is_redis(storage_key) &&
         is_field_expiry_name(storage_key.substr(storage::collection_prefix(storage_key).size()));
}

std::string field_expiry_beside(std::string_view value) {
  value.remove_suffix(3);  // the end of the path, and the policy
  return std::string(value).append(kFieldExpirySuffix);
}

std::string field_value_beside(std::string_view expiry, PolicyKind policy) {
  expiry.remove_suffix(kFieldExpirySuffix.size());
  return std::string(expiry).append({'\0', '\0', static_cast<char>(policy)});
}

std::string field_expiry_key(std::string_view storage_key) {
  if (!is_redis(storage_key)) return "";
  const std::string_view leaf = storage_key.substr(storage::collection_prefix(storage_key).size());
  if (is_field_expiry_name(leaf)) return std::string(storage_key);
  return leaf.starts_with(kBeforeField) ? field_expiry_beside(storage_key) : "";
}

std::string binding_to(const Object& values) {
  const Version* visible = latest_of(values.versions);
  return visible == nullptr ? ""
                            : absl::StrCat(" ", visible->dot.actor.id, " ", visible->dot.counter);
}

std::optional<Dot> bound_value(const Version& expiry) {
  if (!expiry.value.has_value()) return std::nullopt;
  const std::vector<absl::string_view> words = absl::StrSplit(*expiry.value, ' ');
  Dot dot;
  const bool has_dot = words.size() == 3 && absl::SimpleAtoi(words[1], &dot.actor.id) &&
                       absl::SimpleAtoi(words[2], &dot.counter);
  return has_dot ? std::optional(dot) : std::nullopt;
}

std::int64_t field_expiry_ms(std::string_view expiry) {
  return expiry_ms(expiry.substr(0, expiry.find(' ')));
}

const Version* effective_field_expiry(const Object& expiries, const Object& values) {
  if (KV_PLANTED(kFieldTimeOfAnyValue)) return latest_of(expiries.versions);
  const Version* visible = latest_of(values.versions);
  const Version* effective = nullptr;
  for (const Version& expiry : expiries.versions) {
    const std::optional<Dot> bound = bound_value(expiry);
    const bool applies = visible == nullptr ? !bound.has_value() : bound == visible->dot;
    if (applies && (effective == nullptr || is_earlier(*effective, expiry))) effective = &expiry;
  }
  return effective;
}

}  // namespace kv::layout
