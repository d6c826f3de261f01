// Numbers in strings of bytes, as Protobuf writes them, for the few codecs that run for every write.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

namespace kv {

static_assert(std::endian::native == std::endian::little, "fixed numbers are copied as they are");

constexpr std::size_t varint_bytes(std::uint64_t value) {
  return (static_cast<std::size_t>(std::bit_width(value | 1U)) + 6) / 7;
}

inline void append_varint(std::string& out, std::uint64_t value) {
  for (; value >= 0x80; value >>= 7U) out.push_back(static_cast<char>(value | 0x80U));
  out.push_back(static_cast<char>(value));
}

inline void append_fixed64(std::string& out, std::uint64_t value) {
  const auto bytes = std::bit_cast<std::array<char, sizeof value>>(value);
  out.append(bytes.data(), bytes.size());
}

// Behind its length.
inline void append_sized(std::string& out, std::string_view bytes) {
  append_varint(out, bytes.size());
  out.append(bytes);
}

// Reads any bytes. What is cut short reads as zero or empty, and ok() is false from then on.
class ByteReader {
 public:
  explicit ByteReader(std::string_view bytes) : rest_(bytes) {}

  bool ok() const { return ok_; }
  bool at_end() const { return rest_.empty(); }
  std::size_t left() const { return rest_.size(); }

  [[gnu::always_inline]] std::string_view bytes(std::uint64_t count) {
    if (count > rest_.size()) return fail();
    const std::string_view taken(rest_.data(), count);
    rest_.remove_prefix(count);
    return taken;
  }
  [[gnu::always_inline]] std::string_view sized() { return bytes(varint()); }

  [[gnu::always_inline]] std::uint8_t byte() {
    if (rest_.empty()) return static_cast<std::uint8_t>(fail().size());
    const auto next = static_cast<std::uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    return next;
  }

  [[gnu::always_inline]] std::uint64_t fixed64() {
    std::uint64_t value = 0;
    if (const std::string_view all = bytes(sizeof value); !all.empty())
      std::memcpy(&value, all.data(), sizeof value);
    return value;
  }

  [[gnu::always_inline]] std::uint64_t varint() {
    std::uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
      const std::uint64_t next = byte();
      value |= (next & 0x7fU) << shift;
      if (next < 0x80) return value;
    }
    fail();
    return 0;
  }

 private:
  std::string_view fail() {
    ok_ = false;
    rest_ = {};
    return {};
  }

  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace kv
