#include "node/service/admission/request_meter.h"

#include <algorithm>

#include "node/runtime/shard/foreground_load.h"

namespace kv {
namespace {

constexpr std::int32_t kUnknownCode = 2;

std::size_t stripe_of_this_thread() {
  static std::atomic<std::size_t> threads{0};
  thread_local const std::size_t mine = threads++;
  return mine;
}

std::size_t place(RequestKind kind) { return static_cast<std::size_t>(kind); }
std::size_t place(Level level) { return static_cast<std::size_t>(level) - 1; }
std::size_t place(std::int32_t code) {
  return static_cast<std::size_t>(code >= 0 && code < RequestMeter::kCodes ? code : kUnknownCode);
}

void add_to(std::atomic<std::uint64_t>& to, std::uint64_t value) {
  to.fetch_add(value, std::memory_order_relaxed);
}

}  // namespace

std::size_t RequestMeter::class_of(std::int64_t took_us) {
  const auto bound = std::lower_bound(kBoundsUs.begin(), kBoundsUs.end(), took_us);
  return static_cast<std::size_t>(bound - kBoundsUs.begin());
}

void RequestMeter::count(RequestKind kind, Level level, std::int32_t code, std::int64_t took_us) {
  Stripe& stripe = stripes_[stripe_of_this_thread() % stripes_.size()];
  Times& times = stripe.times[place(kind)][place(level)];
  add_to(times.requests[class_of(took_us)], 1);
  add_to(times.sum_us, static_cast<std::uint64_t>(took_us));
  add_to(stripe.ended[place(kind)][place(code)], 1);
  if (kind != RequestKind::kBatch && kind != RequestKind::kScan)
    ForegroundLoad::of_process().count_requests(1);
}

RequestMeter::Latencies RequestMeter::latencies(RequestKind kind, Level level) const {
  Latencies sum;
  for (const Stripe& stripe : stripes_) {
    const Times& times = stripe.times[place(kind)][place(level)];
    for (std::size_t i = 0; i < sum.requests.size(); ++i)
      sum.requests[i] += times.requests[i].load(std::memory_order_relaxed);
    sum.sum_us += times.sum_us.load(std::memory_order_relaxed);
  }
  return sum;
}

RequestMeter::Latencies RequestMeter::latencies(RequestKind kind) const {
  Latencies sum;
  for (const Level level : {Level::kOne, Level::kQuorum, Level::kAll, Level::kLocal}) {
    const Latencies some = latencies(kind, level);
    for (std::size_t i = 0; i < sum.requests.size(); ++i) sum.requests[i] += some.requests[i];
    sum.sum_us += some.sum_us;
  }
  return sum;
}

std::uint64_t RequestMeter::ended(RequestKind kind, std::int32_t code) const {
  std::uint64_t sum = 0;
  for (const Stripe& stripe : stripes_)
    sum += stripe.ended[place(kind)][place(code)].load(std::memory_order_relaxed);
  return sum;
}

}  // namespace kv
