// Maps the values that commands name to leaves (node/keyspace/layout/key_layout.h), and combines the leaves
// of one value.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/keyspace/key_view.h"

namespace kv::redis {

// The location of one value: the key's string, a hash field, a member's score or a list element. It
// has up to two leaves, a register for the assigned value and a counter for increments.
struct Place {
  storage::Path path;
  // The full name of the field or member, if `path` holds a shortened one (names.h).
  std::optional<std::string> full_name{};
  bool operator==(const Place&) const = default;
};
Place string_place();
Place field_place(std::string field);
Place score_place(std::string member);
Place element_place(std::string position);

// Returns the top-level register of this kind, such as layout::kExpiryField.
storage::Leaf register_leaf(char field);
// Returns the leaf of a set's member.
storage::Leaf member_leaf(const std::string& member);
// Returns the leaf that holds the full name for a shortened one.
storage::Leaf name_leaf(const std::string& stored);

// Returns the storage key of the list element at this position.
std::string list_element_key(const KeyView& view, const std::string& position);
// Returns the storage keys of all leaves of the element with this stored name.
storage::KeyRange leaves_of_element(const KeyView& view, char kind, const std::string& name);

// Returns the value of a hash field or a score, with its increments, or nullopt if it has none or the
// key has expired. It ignores the expiry of a field.
std::optional<std::string> read_value(KeyView& view, const Place& place);

// Resolves concurrently assigned strings. Returns the union if they are HyperLogLogs, else `latest`.
std::string merged_string(std::string latest, const std::vector<Version>& concurrent);

}  // namespace kv::redis
