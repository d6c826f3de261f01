// Which leaves a key of a database is made of (node/storage/database.h).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/storage/database.h"

namespace kv::redis {

// Where a value is: the string that a key holds, a field of a hash, the score of a member, an element of a list.
struct Place {
  storage::Path path;
  // The field or member, if the path has a shorter name for it (names.h).
  std::optional<std::string> whole{};
  bool operator==(const Place&) const = default;
};
Place string_place();
Place field_place(std::string field);
Place score_place(std::string member);
Place element_place(std::string position);

// A leaf of one key, by what follows the key's prefix in its storage key.
struct LeafName {
  std::string_view name;
  PolicyKind policy;
};
PolicyKind policy_named(std::string_view leaf);  // precondition: it is stored

storage::Leaf register_leaf(char field);  // of the key itself
storage::Leaf member_leaf(const std::string& member);
storage::Leaf name_leaf(const std::string& stored);  // of a name that is stored by a shorter one
std::string field_of(char kind);                     // which the paths of such leaves begin with

// The field, member, position or part that a leaf is about, by its name. None: it is about the
// key itself, or a member of a set.
std::optional<std::string> element_of(std::string_view leaf);

// What is shown of strings that nodes have set concurrently: the latest, or the union of HyperLogLogs.
std::string merged_string(std::string latest, const std::vector<Version>& concurrent);

// What was set and what was added since, as one value. A text takes no additions: they were made by who had not seen it.
std::optional<std::string> joined(std::optional<std::string> set,
                                  const std::optional<std::string>& added);

}  // namespace kv::redis
