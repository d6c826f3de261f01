#include "proto/shared/rdb/reader.h"

#include <limits>

namespace kv::rdb {
namespace {

// The two highest bits of the first byte say how a length is written.
enum LengthKind : std::uint8_t { k6Bits = 0, k14Bits = 1, kWide = 2, kEncoding = 3 };
constexpr std::uint8_t k32Bits = 0x80;
constexpr std::uint8_t k64Bits = 0x81;
constexpr std::uint64_t kCompressed = 3;  // the encodings before it are numbers of 1, 2 and 4 bytes

// LZF: texts as they are, and places before in what there is so far. None: it is no such text.
std::optional<std::string> from_lzf(std::string_view packed, std::size_t size) {
  constexpr std::size_t kBestRatio = 88;  // three bytes repeat at most 264
  if (size / kBestRatio > packed.size()) return std::nullopt;
  std::string text;
  text.reserve(size);
  std::size_t at = 0;
  while (at < packed.size()) {
    const auto control = static_cast<unsigned char>(packed[at++]);
    if (control < 32) {
      const std::size_t plain = control + std::size_t{1};
      if (plain > packed.size() - at || plain > size - text.size()) return std::nullopt;
      text.append(packed.substr(at, plain));
      at += plain;
      continue;
    }
    std::size_t length = (control >> 5) + std::size_t{2};
    if (control >> 5 == 7) {
      if (at == packed.size()) return std::nullopt;
      length += static_cast<unsigned char>(packed[at++]);
    }
    if (at == packed.size()) return std::nullopt;
    const std::size_t back =
        (std::size_t{control & 31U} << 8 | static_cast<unsigned char>(packed[at++])) + 1;
    if (back > text.size() || length > size - text.size()) return std::nullopt;
    // It may go on with what it has just written.
    const std::size_t from = text.size() - back;
    for (std::size_t end = text.size() + length; text.size() < end;)
      text.append(text, from, end - text.size());
  }
  return text.size() == size ? std::optional(std::move(text)) : std::nullopt;
}

}  // namespace

bool Room::take(std::size_t bytes) {
  constexpr std::size_t kEach = 64;  // about what it costs to keep an empty text
  is_full_ = is_full_ || bytes > left_ || kEach > left_ - bytes;
  if (!is_full_) left_ -= bytes + kEach;
  return !is_full_;
}

void Reader::give_up() {
  is_broken_ = true;
  bytes_ = {};
}

bool Reader::keep(std::size_t size) {
  if (!room_->take(size)) give_up();
  return !is_broken_;
}

std::string_view Reader::take(std::uint64_t size) {
  if (input_ != nullptr && !is_broken_) bytes_ = input_->take(size);
  if (size > bytes_.size()) give_up();
  if (is_broken_) return {};
  const std::string_view taken = bytes_.substr(0, size);
  bytes_.remove_prefix(size);
  return taken;
}

std::uint8_t Reader::byte() { return static_cast<std::uint8_t>(little(1)); }

std::uint64_t Reader::little(int bytes) {
  const std::string_view taken = take(static_cast<std::uint64_t>(bytes));
  std::uint64_t number = 0;
  for (auto it = taken.rbegin(); it != taken.rend(); ++it)
    number = number << 8 | static_cast<unsigned char>(*it);
  return number;
}

std::uint64_t Reader::big(int bytes) {
  std::uint64_t number = 0;
  for (const char each : take(static_cast<std::uint64_t>(bytes)))
    number = number << 8 | static_cast<unsigned char>(each);
  return number;
}

Reader::Length Reader::read_length() {
  const std::uint8_t first = byte();
  const std::uint64_t low = first & 0x3fU;
  switch (first >> 6) {
    case k6Bits:
      return {low};
    case k14Bits:
      return {low << 8 | byte()};
    case kEncoding:
      return {low, true};
    default:
      if (first == k32Bits) return {big(4)};
      if (first == k64Bits) return {big(8)};
      give_up();
      return {};
  }
}

std::uint64_t Reader::length() {
  const Length length = read_length();
  if (length.is_encoding) give_up();
  return is_broken_ ? 0 : length.value;
}

std::int64_t Reader::count() {
  constexpr std::int64_t kMost = std::numeric_limits<std::int64_t>::max() / 2;  // so it can grow
  const std::uint64_t count = length();
  if (count > static_cast<std::uint64_t>(kMost)) give_up();
  return is_broken_ ? 0 : static_cast<std::int64_t>(count);
}

std::string Reader::text() {
  const Length length = read_length();
  if (!length.is_encoding) {
    const std::string_view plain = take(length.value);
    return keep(plain.size()) ? std::string(plain) : "";
  }
  if (length.value == kCompressed) return decompressed();
  if (length.value > kCompressed) give_up();
  if (!keep(0)) return {};
  switch (length.value) {
    case 0:
      return std::to_string(static_cast<std::int8_t>(little(1)));
    case 1:
      return std::to_string(static_cast<std::int16_t>(little(2)));
    default:
      return std::to_string(static_cast<std::int32_t>(little(4)));
  }
}

std::string Reader::decompressed() {
  const std::uint64_t packed = length();
  const std::uint64_t size = length();
  const std::string_view bytes = take(packed);
  if (is_broken_ || !keep(size)) return {};
  std::optional<std::string> text = from_lzf(bytes, size);
  if (!text.has_value()) give_up();
  return std::move(text).value_or("");
}

// ---- Writing --------------------------------------------------------------------------------------------------------

void add_little(std::string& bytes, std::uint64_t number, int size) {
  for (int i = 0; i < size; ++i) bytes.push_back(static_cast<char>(number >> (8 * i)));
}

void add_big(std::string& bytes, std::uint64_t number, int size) {
  for (int i = size - 1; i >= 0; --i) bytes.push_back(static_cast<char>(number >> (8 * i)));
}

void add_length(std::string& bytes, std::uint64_t length) {
  if (length < 1 << 6) return add_little(bytes, length, 1);
  if (length < 1 << 14) return add_big(bytes, length | std::uint64_t{k14Bits} << 14, 2);
  const bool is_short = length <= std::numeric_limits<std::uint32_t>::max();
  add_little(bytes, is_short ? k32Bits : k64Bits, 1);
  add_big(bytes, length, is_short ? 4 : 8);
}

void add_text(std::string& bytes, std::string_view text) {
  add_length(bytes, text.size());
  bytes.append(text);
}

}  // namespace kv::rdb
