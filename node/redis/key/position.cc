#include "node/redis/key/position.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <utility>

#include "node/base/simulation.h"

namespace kv::redis {
namespace {

using Pair = std::pair<std::uint64_t, std::uint64_t>;
constexpr std::size_t kPairBytes = 16;
// Left free at the ends, for what comes between later. Small enough for 2^50 elements at either end.
constexpr std::uint64_t kGap = 1 << 12;
constexpr std::uint64_t kMiddle = std::uint64_t{1} << 63;
// Each millisecond has room for 256 pushes. Further ones take the positions of later times.
constexpr std::uint64_t kPerMs = 256 * kGap;
constexpr std::int64_t kLatestPushMs = kMiddle / 2 / kPerMs;  // In the year 2109.

std::uint64_t number_at(const std::string& position, std::size_t at) {
  std::uint64_t number = 0;
  for (std::size_t i = at; i < at + 8; ++i)
    number = number << 8 | static_cast<unsigned char>(position[i]);
  return number;
}

void append(std::string& position, std::uint64_t number) {
  for (int shift = 56; shift >= 0; shift -= 8)
    position += static_cast<char>(static_cast<unsigned char>(number >> shift));
}

// Beyond a position's end there is nothing smaller.
Pair pair_at(const std::string& position, std::size_t at) {
  return at + kPairBytes > position.size()
             ? Pair{0, 0}
             : Pair{number_at(position, at), number_at(position, at + 8)};
}

}  // namespace

bool is_position(const std::string& text) {
  return !text.empty() && text.size() % kPairBytes == 0 &&
         number_at(text, text.size() - kPairBytes) != 0;
}

std::string position_between(const std::string& lower, const std::string& upper, Rng& rng) {
  constexpr std::uint64_t kEnd = std::numeric_limits<std::uint64_t>::max();
  std::string position;
  bool is_below = upper.empty();  // whatever follows
  for (std::size_t at = 0;; at += kPairBytes) {
    const bool is_above = at >= lower.size();
    const Pair low = pair_at(lower, at);
    const Pair high = is_below ? Pair{kEnd, kEnd} : pair_at(upper, at);
    if (high.first - low.first > 1) {
      const std::uint64_t half = (high.first - low.first) / 2;
      const std::uint64_t number = is_above && is_below ? kMiddle
                                   : is_below           ? low.first + std::min(kGap, half)
                                   : is_above           ? high.first - std::min(kGap, half)
                                                        : low.first + half;
      std::uint64_t chooser = rng.next();
      if (KV_PLANTED(kPositionsCollide)) chooser = 1;
      append(position, number);
      append(position, chooser);
      return position;
    }
    append(position, low.first);
    append(position, low.second);
    // The second is for a position that no node has made.
    is_below = is_below || low < high || at + kPairBytes >= upper.size();
  }
}

std::string position_of_push(const std::string& outermost, bool at_end, WallMs now, Rng& rng) {
  std::string next =
      at_end ? position_between(outermost, "", rng) : position_between("", outermost, rng);
  if (KV_PLANTED(kPushIgnoresTime)) return next;
  const std::uint64_t distance =
      static_cast<std::uint64_t>(std::clamp<std::int64_t>(now.ms, 0, kLatestPushMs)) * kPerMs;
  std::string timed;
  append(timed, at_end ? kMiddle + distance : kMiddle - distance);
  append(timed, pair_at(next, next.size() - kPairBytes).second);
  return at_end ? std::max(next, timed) : std::min(next, timed);
}

}  // namespace kv::redis
