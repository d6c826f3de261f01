// Decodes hexadecimal digits. Abseil has no function for it that both its old and its new versions accept.
#pragma once

#include <charconv>
#include <cstddef>
#include <string>
#include <string_view>

namespace kv {

// Returns one byte for each pair of digits. The caller has checked that `digits` holds nothing else.
inline std::string bytes_from_hex(std::string_view digits) {
  std::string bytes;
  for (std::size_t i = 0; i + 2 <= digits.size(); i += 2) {
    unsigned char byte = 0;
    std::from_chars(digits.data() + i, digits.data() + i + 2, byte, 16);
    bytes += static_cast<char>(byte);
  }
  return bytes;
}

}  // namespace kv
