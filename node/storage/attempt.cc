#include "node/storage/attempt.h"

#include <limits>

namespace kv {
namespace {

// The byte of flags holds the kind in bits 0 and 1, and the level minus one in bits 2 and 3.
constexpr unsigned kTwoBits = 3;
constexpr unsigned kLevelShift = 2;
constexpr unsigned kHasRegion = 16;
constexpr unsigned kHasCoordinator = 32;
constexpr unsigned kHasFollows = 64;
constexpr unsigned kUnused = 128;

}  // namespace

bool Attempt::overlaps(const Attempt& other) const {
  if (level == Level::kOne || other.level == Level::kOne) return false;
  return (level == Level::kLocal) == (other.level == Level::kLocal) && region == other.region;
}

void append_attempt(std::string& out, const Attempt& attempt) {
  out.push_back(static_cast<char>(static_cast<unsigned>(attempt.kind) |
                                  (static_cast<unsigned>(attempt.level) - 1) << kLevelShift |
                                  (attempt.region != 0 ? kHasRegion : 0) |
                                  (attempt.coordinator != 0 ? kHasCoordinator : 0) |
                                  (attempt.has_checked_order() ? kHasFollows : 0)));
  if (attempt.region != 0) append_varint(out, attempt.region);
  if (attempt.coordinator != 0) append_varint(out, attempt.coordinator);
  if (attempt.has_checked_order()) append_fixed64(out, attempt.follows.bits);
}

std::optional<Attempt> read_attempt(ByteReader& in) {
  const unsigned flags = in.byte();
  const auto kind = static_cast<Attempt::Kind>(flags & kTwoBits);
  const std::uint64_t region = (flags & kHasRegion) != 0 ? in.varint() : 0;
  const std::uint64_t coordinator = (flags & kHasCoordinator) != 0 ? in.varint() : 0;
  const Hlc follows{(flags & kHasFollows) != 0 ? in.fixed64() : 0};
  if (!in.ok() || (flags & kUnused) != 0 || follows >= kMaxHlc ||
      (kind != Attempt::Kind::kFirst && kind != Attempt::Kind::kRetry) ||
      (region | coordinator) > std::numeric_limits<std::uint32_t>::max())
    return std::nullopt;
  return Attempt{kind, static_cast<Level>((flags >> kLevelShift & kTwoBits) + 1),
                 static_cast<std::uint32_t>(region), static_cast<std::uint32_t>(coordinator),
                 follows};
}

std::string encode_attempt(const Attempt& attempt) {
  std::string bytes;
  if (attempt.is_described()) append_attempt(bytes, attempt);
  return bytes;
}

std::optional<Attempt> decode_attempt(std::string_view bytes) {
  if (bytes.empty()) return Attempt{};
  ByteReader in(bytes);
  const std::optional<Attempt> attempt = read_attempt(in);
  return in.at_end() ? attempt : std::nullopt;
}

}  // namespace kv
