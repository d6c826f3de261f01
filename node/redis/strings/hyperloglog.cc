#include "node/redis/strings/hyperloglog.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <limits>

namespace kv::redis {
namespace {

constexpr std::string_view kMagic = "HYLL";
constexpr std::size_t kHeadBytes =
    16;  // the magic, how it is written, 3 bytes, and the count that is kept
constexpr std::size_t kCountAt = 8;
constexpr char kLong = 0;
constexpr char kShort = 1;
constexpr int kRegisterBits = 6;
constexpr int kHashBits = 50;  // those that do not name the register

// Runs of registers, in the short text: 00 and a length of up to 64, or 01 and one of up to 16,384, are zeros; 1, a value of up to 32 and a
// length of up to 4.
constexpr std::size_t kMostFewZeros = 64;
constexpr std::uint8_t kMostInRun = 32;
constexpr std::size_t kMostInValues = 4;
constexpr std::size_t kMostShortBytes = 3000;

// MurmurHash2 for 64 bits, with the seed of Redis.
std::uint64_t murmur(std::string_view text) {
  constexpr std::uint64_t kFactor = 0xc6a4a7935bd1e995;
  constexpr int kShift = 47;
  std::uint64_t hash = 0xadc83b19 ^ (text.size() * kFactor);
  for (; text.size() >= 8; text.remove_prefix(8)) {
    std::uint64_t part = 0;
    std::memcpy(&part, text.data(), sizeof part);
    part *= kFactor;
    part ^= part >> kShift;
    hash = (hash ^ (part * kFactor)) * kFactor;
  }
  std::uint64_t rest = 0;
  for (std::size_t i = text.size(); i > 0; --i)
    rest = rest << 8 | static_cast<unsigned char>(text[i - 1]);
  if (!text.empty()) hash = (hash ^ rest) * kFactor;
  hash = (hash ^ hash >> kShift) * kFactor;
  return hash ^ hash >> kShift;
}

// The series of the estimator, for registers that are empty and for those that are full.
double sigma(double x) {
  if (x == 1) return std::numeric_limits<double>::infinity();
  double sum = x;
  double before = 0;
  for (double y = 1; before != sum; y += y) {
    x *= x;
    before = sum;
    sum += x * y;
  }
  return sum;
}
double tau(double x) {
  if (x == 0 || x == 1) return 0;
  double sum = 1 - x;
  double before = 0;
  for (double y = 0.5; before != sum; y *= 0.5) {
    x = std::sqrt(x);
    before = sum;
    sum -= (1 - x) * (1 - x) * y;
  }
  return sum / 3;
}

}  // namespace

bool HyperLogLog::raise(std::size_t at, std::uint8_t zeros) {
  const bool is_more = zeros > registers_[at];
  if (is_more) registers_[at] = zeros;
  return is_more;
}

bool HyperLogLog::add(std::string_view element) {
  const std::uint64_t hash = murmur(element);
  const std::uint64_t rest = hash / kRegisters | std::uint64_t{1} << kHashBits;
  return raise(hash % kRegisters, static_cast<std::uint8_t>(std::countr_zero(rest) + 1));
}

bool HyperLogLog::join(const HyperLogLog& other) {
  bool has_changed = false;
  for (std::size_t i = 0; i < kRegisters; ++i) has_changed |= raise(i, other.registers_[i]);
  is_long_ |= other.is_long_;
  return has_changed;
}

std::int64_t HyperLogLog::count() const {
  constexpr double kSize = kRegisters;
  constexpr double kAlpha = 0.721347520444481703680;  // 0.5 / ln 2
  std::array<int, 1 << kRegisterBits> with{};         // how many registers have each value
  for (const std::uint8_t zeros : registers_) ++with[zeros];
  double sum = kSize * tau((kSize - with[kHashBits + 1]) / kSize);
  for (std::size_t zeros = kHashBits; zeros >= 1; --zeros) sum = (sum + with[zeros]) * 0.5;
  sum += kSize * sigma(with[0] / kSize);
  return std::llround(kAlpha * kSize * kSize / sum);
}

// ---- How it is written ------------------------------------------------------------------------------------------------

bool HyperLogLog::may_be(std::string_view text) { return text.starts_with(kMagic); }

std::optional<HyperLogLog> HyperLogLog::of(std::string_view text, bool& is_sound) {
  constexpr std::size_t kLongBytes = kHeadBytes + kRegisters * kRegisterBits / 8;
  is_sound = true;
  const bool is_one = text.size() >= kHeadBytes && text.starts_with(kMagic) &&
                      (text[4] == kShort || (text[4] == kLong && text.size() == kLongBytes));
  if (!is_one) return std::nullopt;
  HyperLogLog all;
  all.is_long_ = text[4] == kLong;
  text.remove_prefix(kHeadBytes);
  if (all.is_long_)
    all.read_long(text);
  else
    is_sound = all.read_short(text);
  return is_sound ? std::optional(all) : std::nullopt;
}

void HyperLogLog::read_long(std::string_view registers) {
  unsigned bits = 0;
  int count = 0;
  auto byte = registers.begin();
  for (std::uint8_t& zeros : registers_) {
    if (count < kRegisterBits) {
      bits |= static_cast<unsigned>(static_cast<unsigned char>(*byte++)) << count;
      count += 8;
    }
    zeros = bits & ((1U << kRegisterBits) - 1);
    bits >>= kRegisterBits;
    count -= kRegisterBits;
  }
}

bool HyperLogLog::read_short(std::string_view runs) {
  std::size_t at = 0;
  for (std::size_t i = 0; i < runs.size(); ++i) {
    const auto run = static_cast<unsigned char>(runs[i]);
    std::size_t length = (run & 0x3fU) + 1;
    std::uint8_t zeros = 0;
    if ((run & 0x80U) != 0) {
      length = (run & 3U) + 1;
      zeros = static_cast<std::uint8_t>((run >> 2 & 0x1fU) + 1);
    } else if ((run & 0x40U) != 0) {
      if (++i == runs.size()) return false;
      length = ((run & 0x3fU) << 8 | static_cast<unsigned char>(runs[i])) + 1;
    }
    if (length > kRegisters - at) return false;
    std::fill_n(registers_.begin() + static_cast<std::ptrdiff_t>(at), length, zeros);
    at += length;
  }
  return at == kRegisters;
}

// None: it would be too long, or a value too great.
std::optional<std::string> HyperLogLog::short_text() const {
  std::string runs;
  for (std::size_t at = 0; at < kRegisters;) {
    const std::uint8_t zeros = registers_[at];
    std::size_t length = 1;
    const std::size_t most = std::min(zeros == 0 ? kRegisters : kMostInValues, kRegisters - at);
    while (length < most && registers_[at + length] == zeros) ++length;
    at += length--;
    if (zeros > kMostInRun) return std::nullopt;
    if (zeros > 0) {
      runs.push_back(static_cast<char>(0x80U | (zeros - 1U) << 2 | length));
    } else if (length < kMostFewZeros) {
      runs.push_back(static_cast<char>(length));
    } else {
      runs.push_back(static_cast<char>(0x40U | length >> 8));
      runs.push_back(static_cast<char>(length));
    }
    if (runs.size() > kMostShortBytes - kHeadBytes) return std::nullopt;
  }
  return runs;
}

std::string HyperLogLog::to_text() const {
  std::string text(kMagic);
  const std::optional<std::string> runs = is_long_ ? std::nullopt : short_text();
  text.push_back(runs.has_value() ? kShort : kLong);
  text.resize(kHeadBytes, '\0');
  text.back() = '\x80';  // no count is kept
  if (runs.has_value()) return text + *runs;
  unsigned bits = 0;
  int count = 0;
  for (const std::uint8_t zeros : registers_) {
    bits |= static_cast<unsigned>(zeros) << count;
    for (count += kRegisterBits; count >= 8; count -= 8) {
      text.push_back(static_cast<char>(bits));
      bits >>= 8;
    }
  }
  return text;
}

std::optional<std::int64_t> kept_count(std::string_view text) {
  if (text.size() < kHeadBytes) return std::nullopt;
  std::int64_t count = 0;
  std::memcpy(&count, text.data() + kCountAt, sizeof count);
  return count < 0 ? std::nullopt : std::optional(count);
}

}  // namespace kv::redis
