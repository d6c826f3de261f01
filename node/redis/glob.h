// The patterns of KEYS and MATCH: * for any bytes, ? for one, [a-c] and [^a] for one of some, \ before one that stands for itself.
#pragma once

#include <string>
#include <string_view>

namespace kv::redis {

bool matches(std::string_view pattern, std::string_view text);

// What every key that matches begins with.
std::string literal_prefix(std::string_view pattern);

// True only if `pattern` matches all that `other` does. It knows three cases: they are the same,
// `other` has no wildcard, or `pattern` is a text and a star and `other` begins with that text.
bool covers(std::string_view pattern, std::string_view other);

}  // namespace kv::redis
