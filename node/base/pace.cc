#include "node/base/pace.h"

#include <algorithm>

namespace kv {
namespace {

constexpr double kLeastWindow = 32 << 10;
constexpr double kFirstWindow = 256 << 10;
constexpr std::int64_t kMostAllowedUs = 500'000;

}  // namespace

Pace::Pace(std::size_t max_bytes, std::int64_t queueing_ms)
    : least_(std::min(kLeastWindow, static_cast<double>(max_bytes))),
      most_(static_cast<double>(max_bytes)),
      window_(std::min(kFirstWindow, most_)),
      queueing_us_(queueing_ms * 1000) {}

void Pace::on_delivered(std::size_t bytes, std::int64_t round_trip_us, std::size_t under_way) {
  shortest_us_ = std::min(shortest_us_.value_or(round_trip_us), round_trip_us);
  allowed_us_ = std::min(allowed_us_, round_trip_us - *shortest_us_);
  const std::int64_t queued_us = round_trip_us - *shortest_us_ - allowed_us_;
  if (queued_us > queueing_us_ && window_ <= least_)
    allowed_us_ = std::min(allowed_us_ + queued_us / 64, kMostAllowedUs);
  // For each round trip: twice as much while nothing queues, else half of the way to the aim.
  double gain = 1;
  if (queued_us > queueing_us_ / 4)
    gain = static_cast<double>(queueing_us_ - queued_us) / static_cast<double>(2 * round_trip_us);
  if (gain > 0 && 2 * under_way < window()) return;
  window_ = std::clamp(window_ + std::min(gain, 1.0) * static_cast<double>(bytes), least_, most_);
}

void Pace::on_lost(std::size_t bytes) {
  window_ = std::max(window_ - static_cast<double>(bytes), least_);
}

}  // namespace kv
