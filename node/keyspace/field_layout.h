// The TTL of a hash field: the register h, field, t, which follows the field's other leaves
// (database.h). From format 2 on.
//
// A version holds when the field expires, and the dot of the set value that its writer was shown. It
// is for that alone, so it never undoes a concurrent HSET. Without a dot it is for a field that only
// HINCRBY has made. Of several for the value that is shown, the latest counts.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/resolution/object.h"
#include "proto/shared/policies.h"

namespace kv::storage {

constexpr char kFieldTime[] = "t";

bool is_field_time(std::string_view storage_key);
bool is_field_time_name(std::string_view leaf);  // by what follows collection_prefix()

// From one leaf of a field to another, by their storage keys or their names.
std::string field_time_beside(std::string_view value);
std::string field_value_beside(std::string_view time, PolicyKind policy);
std::string field_time_key(std::string_view storage_key);  // empty: it is no leaf of a hash field

// What follows the milliseconds in a time for the one that is shown.
std::string binding_to(const Object& values);
std::optional<Dot> bound_value(const Version& time);
std::int64_t field_expiry_ms(std::string_view time);  // since 1970; 0: it cannot be read

// The one that counts, or null.
const Version* field_time_of(const Object& times, const Object& values);

}  // namespace kv::storage
