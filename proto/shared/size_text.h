// A number of bytes as Redis reads it. Nodes and the command line read it alike.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace kv {

// Far above any disk, and exact in JSON.
constexpr std::uint64_t kLargestSize = std::uint64_t{1} << 53;

// "1500", "100mb": k, m and g are powers of 1000; kb, mb and gb, or KiB, MiB and GiB, of 1024.
inline std::optional<std::uint64_t> size_in(std::string_view text) {
  std::uint64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, number);
  if (read.ec != std::errc()) return std::nullopt;
  std::string unit(read.ptr, end);
  for (char& letter : unit)
    if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
  constexpr std::pair<std::string_view, std::uint64_t> kUnits[] = {
      {"", 1},          {"b", 1},        {"k", 1'000},     {"kb", 1 << 10},      {"kib", 1 << 10},
      {"m", 1'000'000}, {"mb", 1 << 20}, {"mib", 1 << 20}, {"g", 1'000'000'000}, {"gb", 1 << 30},
      {"gib", 1 << 30}};
  for (const auto& [name, bytes] : kUnits)
    if (unit == name && number <= kLargestSize / bytes) return number * bytes;
  return std::nullopt;
}

}  // namespace kv
