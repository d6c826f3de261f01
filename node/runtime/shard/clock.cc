#include "node/runtime/shard/clock.h"

#include <chrono>

#include "node/base/mutex.h"

namespace kv {
namespace {

struct PublishedVerdict {
  Mutex mutex;
  ClockVerdict verdict ABSL_GUARDED_BY(mutex);
};

PublishedVerdict& published_verdict() {
  static PublishedVerdict published;
  return published;
}

}  // namespace

Instant monotonic_now() {
  const auto since_start = std::chrono::steady_clock::now().time_since_epoch();
  return Instant{std::chrono::duration_cast<std::chrono::microseconds>(since_start).count()};
}

WallMs machine_wall() {
  const auto since_epoch = std::chrono::system_clock::now().time_since_epoch();
  return WallMs{std::chrono::duration_cast<std::chrono::milliseconds>(since_epoch).count()};
}

CorrectedTime corrected_now() {
  const Now now = machine_now();
  PublishedVerdict& published = published_verdict();
  const MutexLock lock(published.mutex);
  return published.verdict.correct(now);
}

void publish_clock_verdict(const ClockVerdict& verdict) {
  PublishedVerdict& published = published_verdict();
  const MutexLock lock(published.mutex);
  published.verdict = verdict;
}

}  // namespace kv
