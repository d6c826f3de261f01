// Integers that are stored or sent as text.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string_view>

namespace kv {

// Accepts only the shortest decimal form: no "+", no leading zeros, no "-0".
inline std::optional<std::int64_t> to_number(std::string_view text) {
  std::int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  if (text[text.front() == '-' ? 1 : 0] == '0' && text.size() > 1) return std::nullopt;
  return number;
}

}  // namespace kv
