#include "node/storage/field_times.h"

#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "node/base/simulation.h"
#include "node/storage/database.h"

namespace kv::storage {
namespace {

constexpr std::string_view kBeforeField("h\0\1", 3);
constexpr std::string_view kAfterTimedField("\0\1t\0\0r", 6);
static_assert(kBeforeField.front() == kHashField && kAfterTimedField[2] == kFieldTime[0] &&
              PolicyKind{kAfterTimedField.back()} == PolicyKind::kRegister);

}  // namespace

bool is_field_time_name(std::string_view leaf) {
  return leaf.size() > kBeforeField.size() + kAfterTimedField.size() &&
         leaf.ends_with(kAfterTimedField) && leaf.starts_with(kBeforeField);
}

bool is_field_time(std::string_view storage_key) {
  return storage_key.ends_with(kAfterTimedField) &&
         PolicyKind{storage_key.front()} == PolicyKind::kRedis &&
         is_field_time_name(storage_key.substr(collection_prefix(storage_key).size()));
}

std::string field_time_beside(std::string_view value) {
  value.remove_suffix(3);  // the end of the path, and the policy
  return std::string(value).append(kAfterTimedField);
}

std::string field_value_beside(std::string_view time, PolicyKind policy) {
  time.remove_suffix(kAfterTimedField.size());
  return std::string(time).append({'\0', '\0', static_cast<char>(policy)});
}

std::string field_time_key(std::string_view storage_key) {
  if (PolicyKind{storage_key.front()} != PolicyKind::kRedis) return "";
  const std::string_view leaf = storage_key.substr(collection_prefix(storage_key).size());
  if (is_field_time_name(leaf)) return std::string(storage_key);
  return leaf.starts_with(kBeforeField) ? field_time_beside(storage_key) : "";
}

std::string binding_to(const Object& values) {
  const Version* shown = latest_of(values.versions);
  return shown == nullptr ? "" : absl::StrCat(" ", shown->dot.actor.id, " ", shown->dot.counter);
}

std::optional<Dot> bound_value(const Version& time) {
  if (!time.value.has_value()) return std::nullopt;
  const std::vector<absl::string_view> words = absl::StrSplit(*time.value, ' ');
  Dot dot;
  const bool has_dot = words.size() == 3 && absl::SimpleAtoi(words[1], &dot.actor.id) &&
                       absl::SimpleAtoi(words[2], &dot.counter);
  return has_dot ? std::optional(dot) : std::nullopt;
}

std::int64_t field_expiry_ms(std::string_view time) {
  return expiry_ms(time.substr(0, time.find(' ')));
}

const Version* field_time_of(const Object& times, const Object& values) {
  if (KV_PLANTED(kFieldTimeOfAnyValue)) return latest_of(times.versions);
  const Version* shown = latest_of(values.versions);
  const Version* counts = nullptr;
  for (const Version& time : times.versions) {
    const std::optional<Dot> bound = bound_value(time);
    const bool is_for_shown = shown == nullptr ? !bound.has_value() : bound == shown->dot;
    if (is_for_shown && (counts == nullptr || is_earlier(*counts, time))) counts = &time;
  }
  return counts;
}

}  // namespace kv::storage
