// Which leaves a key of a database is made of (node/storage/database.h).
#pragma once

#include <optional>
#include <string>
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

storage::Leaf register_leaf(char field);  // of the key itself
storage::Leaf member_leaf(const std::string& member);
storage::Leaf name_leaf(const std::string& stored);  // of a name that is stored by a shorter one
std::string field_of(char kind);                     // which the paths of such leaves begin with

// What is shown of strings that nodes have set concurrently: the latest, or the union of HyperLogLogs.
std::string merged_string(std::string latest, const std::vector<Version>& concurrent);

// What was set and what was added since, as one value. A text takes no additions: they were made by who had not seen it.
std::optional<std::string> joined(std::optional<std::string> set,
                                  const std::optional<std::string>& added);

}  // namespace kv::redis
