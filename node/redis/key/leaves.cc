#include "node/redis/key/leaves.h"

#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/redis/key/names.h"
#include "node/redis/strings/hyperloglog.h"
#include "node/redis/table/arguments.h"

namespace kv::redis {
namespace {

Place named_place(char kind, std::string name) {
  Place place;
  place.path.reserve(2);
  place.path.push_back(field_of(kind));
  place.path.push_back(stored_name(name));
  if (place.path.back() != name) place.whole = std::move(name);
  return place;
}

}  // namespace

std::string field_of(char field) { return std::string(1, field); }

storage::Leaf register_leaf(char field) { return {{field_of(field)}, PolicyKind::kRegister, ""}; }

storage::Leaf member_leaf(const std::string& member) {
  return {{field_of(storage::kSetField)}, PolicyKind::kSet, stored_name(member, kMaxKeyBytes)};
}

storage::Leaf name_leaf(const std::string& stored) {
  return {{field_of(storage::kNameField), stored}, PolicyKind::kRegister, ""};
}

Place string_place() { return {{field_of(storage::kStringField)}}; }
Place field_place(std::string field) { return named_place(storage::kHashField, std::move(field)); }
Place score_place(std::string member) {
  return named_place(storage::kSortedField, std::move(member));
}
Place element_place(std::string position) {
  return {{field_of(storage::kListField), std::move(position)}};
}

PolicyKind policy_named(std::string_view leaf) {
  // Only a member follows the policy.
  return leaf.front() == storage::kSetField ? storage::policy_of_name(leaf).value()
                                            : PolicyKind{leaf.back()};
}

std::optional<std::string> element_of(std::string_view leaf) {
  // Mostly the kind, a separator, a name that needs no escapes, the end of the path and the policy.
  constexpr std::size_t kBefore = 3;
  constexpr std::size_t kAfter = 3;
  if (leaf.size() > kBefore + kAfter && leaf[1] == '\0' && leaf[2] == '\1' &&
      leaf.find('\0', kBefore) == leaf.size() - kAfter)
    return std::string(leaf.substr(kBefore, leaf.size() - kBefore - kAfter));
  auto named = storage::leaf_named(leaf);
  if (!named.has_value() || named->path.size() != 2) return std::nullopt;
  return std::move(named->path[1]);
}

std::string merged_string(std::string latest, const std::vector<Version>& concurrent) {
  bool is_sound = true;
  auto all = HyperLogLog::of(latest, is_sound);
  if (!all.has_value()) return latest;
  for (const Version& version : concurrent)
    if (const auto other = HyperLogLog::of(version.value.value_or(""), is_sound); other.has_value())
      all->join(*other);
  return all->to_text();
}

std::optional<std::string> joined(std::optional<std::string> set,
                                  const std::optional<std::string>& added) {
  if (!added.has_value()) return set;
  if (!set.has_value()) return added;
  const std::int64_t by = to_number(*added).value_or(0);
  if (by == 0) return set;
  const std::optional<std::int64_t> from = to_number(*set);
  if (!from.has_value()) {
    const std::optional<long double> decimal = to_decimal(*set);
    return decimal.has_value() ? from_decimal(*decimal + static_cast<long double>(by)) : set;
  }
  std::int64_t sum = 0;
  if (__builtin_add_overflow(*from, by, &sum))
    sum = by > 0 ? std::numeric_limits<std::int64_t>::max()
                 : std::numeric_limits<std::int64_t>::min();
  return absl::StrCat(sum);
}

}  // namespace kv::redis
