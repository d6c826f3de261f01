// How the expiry of a hash field is stored, from format 2 on: in the register `h, field, t`, which
// follows the field's other leaves (key_layout.h).
//
// A version holds the time, and a *binding*: the dot of the value that its writer saw. It applies to
// that value alone, so it never undoes a concurrent HSET. Without a binding it applies to a field that
// only HINCRBY has written.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/resolution/object.h"
#include "proto/shared/policies.h"

namespace kv::layout {

constexpr char kFieldExpiry[] = "t";  // The last field of the path.

// True if the storage key, or the leaf name, is that of a field's expiry.
bool is_field_expiry(std::string_view storage_key);
bool is_field_expiry_name(std::string_view leaf);

// Convert between a field's value leaf and its expiry leaf. Both accept storage keys and leaf
// names. `policy` selects the leaf of the set value or that of the increments.
std::string field_expiry_beside(std::string_view value);
std::string field_value_beside(std::string_view expiry, PolicyKind policy);
// Returns the storage key of the expiry for any leaf of a hash field, and "" for other storage
// keys.
std::string field_expiry_key(std::string_view storage_key);

// Returns the text that follows the time in an expiry for the latest of `values`.
std::string binding_to(const Object& values);
// Returns the dot of the value that an expiry is bound to, if it has a binding.
std::optional<Dot> bound_value(const Version& expiry);
// Parses an expiry's value. Returns milliseconds since 1970, or 0 if it is malformed.
std::int64_t field_expiry_ms(std::string_view expiry);

// Returns the latest of the expiries that apply to the latest of `values`, or null.
const Version* effective_field_expiry(const Object& expiries, const Object& values);

}  // namespace kv::layout
