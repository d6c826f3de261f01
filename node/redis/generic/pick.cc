#include "node/redis/generic/pick.h"

#include <algorithm>
#include <map>

namespace kv::redis {
namespace {

constexpr std::int64_t kMostPicked = 1'000'000;

}  // namespace

std::optional<std::vector<std::size_t>> pick(std::int64_t count, std::size_t size, Rng& rng) {
  if (count < -kMostPicked) return std::nullopt;
  std::vector<std::size_t> places;
  if (size == 0) return places;
  for (; count < 0; ++count) places.push_back(rng.below(size));
  if (count == 0) return places;
  // The first steps of a shuffle, which remembers only what it has moved.
  const std::size_t wanted = std::min(size, static_cast<std::size_t>(count));
  places.reserve(wanted);
  std::map<std::size_t, std::size_t> moved;
  const auto at = [&](std::size_t place) {
    const auto it = moved.find(place);
    return it == moved.end() ? place : it->second;
  };
  for (std::size_t i = 0; i < wanted; ++i) {
    const std::size_t chosen = i + rng.below(size - i);
    places.push_back(at(chosen));
    moved[chosen] = at(i);
  }
  return places;
}

RedisReply out_of_range() { return RedisReply::error("ERR value is out of range"); }

}  // namespace kv::redis
