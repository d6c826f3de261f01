// The name of a script: the SHA-1 of its text, in hexadecimal.
#pragma once

#include <string>
#include <string_view>

namespace kv::scripts {

std::string sha1_of(std::string_view text);

}  // namespace kv::scripts
