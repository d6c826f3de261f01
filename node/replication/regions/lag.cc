#include "node/replication/regions/lag.h"

#include <utility>

namespace kv {
namespace {

constexpr std::size_t kMostSamples = 128;

}  // namespace

void Lag::sample(const Clock& here, const Clock& there, Instant now) {
  const std::uint64_t digest = here.digest();
  if (std::exchange(sampled_, digest) != digest) samples_.push_back({now, now, here});
  drop_covered(there);
  if (samples_.size() <= kMostSamples) return;
  // The two that span the least time become one, which can only overstate the lag.
  const auto span = [&](std::size_t i) {
    return elapsed_us(samples_[i].first, samples_[i + 1].last);
  };
  std::size_t least = 0;
  for (std::size_t i = 1; i + 1 < samples_.size(); ++i)
    if (span(i) < span(least)) least = i;
  samples_[least + 1].first = samples_[least].first;
  samples_.erase(samples_.begin() + static_cast<std::ptrdiff_t>(least));
}

void Lag::drop_covered(const Clock& there) {
  while (!samples_.empty() && there.covers(samples_.front().clock)) samples_.pop_front();
}

void Lag::measure(const Clock& there, Instant now) {
  drop_covered(there);
  measured_at_ = now;
  measured_ms_ = age_ms(now);
}

void Lag::hear(std::int64_t lag_ms, Instant now) {
  while (!samples_.empty() && elapsed_us(samples_.front().last, now) / 1000 > lag_ms)
    samples_.pop_front();
  measured_at_ = now;
  measured_ms_ = lag_ms;
}

std::int64_t Lag::age_ms(Instant now) const {
  return samples_.empty() ? 0 : elapsed_us(samples_.front().first, now) / 1000;
}

std::int64_t Lag::ms(Instant now, std::int64_t valid_ms) const {
  const bool is_valid = measured_at_.has_value() && now < after_ms(*measured_at_, valid_ms);
  return is_valid && !samples_.empty() ? measured_ms_ : age_ms(now);
}

}  // namespace kv
