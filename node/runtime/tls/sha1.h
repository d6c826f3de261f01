// SHA-1, by which Redis clients name scripts. Not for anything that must resist an attacker.
#pragma once

#include <string>
#include <string_view>

namespace kv {

std::string sha1_of(std::string_view text);  // in hexadecimal

}  // namespace kv
