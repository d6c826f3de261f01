// The patterns of KEYS and MATCH: * for any bytes, ? for one, [a-c] and [^a] for one of some, \ before one that stands for itself.
#pragma once

#include <string>
#include <string_view>

namespace kv::redis {

bool matches(std::string_view pattern, std::string_view text);

// What every key that matches begins with.
std::string literal_prefix(std::string_view pattern);

}  // namespace kv::redis
