// The hash slots of Redis Cluster, which nodes and `kv` must compute as cluster clients do.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace kv {

inline constexpr std::uint32_t kHashSlots = 16384;

// Returns the text between the first "{" and the next "}", or the whole key if there is no such text.
constexpr std::string_view hash_tag(std::string_view key) {
  const std::size_t open = key.find('{');
  const std::size_t close = key.find('}', open);
  if (close == std::string_view::npos || close == open + 1) return key;
  return key.substr(open + 1, close - open - 1);
}

// Returns the key's slot: the CRC-16/XMODEM of its hash tag, modulo kHashSlots.
inline std::uint16_t hash_slot(std::string_view key) {
  static constexpr std::array<std::uint16_t, 256> kTable = [] {
    constexpr std::uint32_t kPolynomial = 0x1021;
    std::array<std::uint16_t, 256> table{};
    for (std::uint32_t byte = 0; byte < table.size(); ++byte) {
      std::uint32_t entry = byte << 8;
      for (int bit = 0; bit < 8; ++bit)
        entry = (entry << 1) ^ ((entry & 0x8000) != 0 ? kPolynomial : 0);
      table[byte] = static_cast<std::uint16_t>(entry);
    }
    return table;
  }();
  std::uint32_t crc = 0;
  for (const char c : hash_tag(key))
    crc = (crc << 8) ^ kTable[((crc >> 8) ^ static_cast<unsigned char>(c)) & 0xff];
  return static_cast<std::uint16_t>(crc % kHashSlots);
}

}  // namespace kv
