// The names of a Redis key's leaves (key_layout.h). The *name* of a leaf is the part of its storage
// key that follows the prefix which all leaves of the key share.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "node/keyspace/layout/key_layout.h"

namespace kv::layout {

// The name of a leaf, and the policy that resolves its versions. It does not own the name's bytes.
struct LeafName {
  std::string_view name;
  PolicyKind policy;
};

// A leaf that describes the key as a whole. Its path has only one field.
template <char kField, PolicyKind kPolicy = PolicyKind::kRegister>
struct TopLevelLeaf {
  static constexpr std::array<char, 4> kBytes{kField, '\0', '\0', static_cast<char>(kPolicy)};
  static constexpr LeafName kName{{kBytes.data(), kBytes.size()}, kPolicy};
};

// The string that was assigned to the key, and the sum of the increments to it.
constexpr LeafName kStringLeaf = TopLevelLeaf<kStringField>::kName;
constexpr LeafName kIncrementLeaf = TopLevelLeaf<kStringField, PolicyKind::kCounter>::kName;
// The key's TTL records.
constexpr LeafName kTtlLeaf = TopLevelLeaf<kTtlField>::kName;
// Before format 3: the key's expiry, and the dot of the string that this expiry applies to.
constexpr LeafName kExpiryLeaf = TopLevelLeaf<kExpiryField>::kName;
constexpr LeafName kExpiryBindingLeaf = TopLevelLeaf<kExpiryBindingField>::kName;

// Returns the first field in the path of all leaves of one kind, such as kHashField.
inline std::string field_of(char kind) { return std::string(1, kind); }

// Returns the policy that a leaf's name encodes. Precondition: the name is that of a stored leaf.
inline PolicyKind policy_named(std::string_view leaf) {
  // The policy is the last byte, unless the member of a set follows it.
  return leaf.front() == kSetField ? storage::policy_of_name(leaf).value()
                                   : PolicyKind{leaf.back()};
}

// Returns the hash field, sorted-set member, list position or stream part whose value the leaf with
// this name holds. Returns nullopt for top-level leaves, field expiries, segments and set members.
std::optional<std::string> element_of(std::string_view leaf);

}  // namespace kv::layout
