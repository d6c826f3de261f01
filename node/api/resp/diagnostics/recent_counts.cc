#include "node/api/resp/diagnostics/recent_counts.h"

#include <algorithm>
#include <utility>

#include "node/runtime/shard/clock.h"

namespace kv {

void RecentCounts::start(Count count, After after) {
  count_ = std::move(count);
  after_ = std::move(after);
}

Task<RecentCounts::Counts> RecentCounts::get() {
  return Task<Counts>([this](Done done) { ask(std::move(done)); });
}

void RecentCounts::ask(Done done) {
  constexpr std::int64_t kOutdatedMs = 120'000;
  const Instant now = monotonic_now();
  MutexLock lock(mutex_);
  if (waiting_.empty() && (is_counting_ || now < rests_until_)) {
    Counts last = last_;
    lock.unlock();
    return done(std::move(last));
  }
  waiting_.push_back(std::move(done));
  if (waiting_.size() > 1) return;
  is_counting_ = true;
  const bool is_outdated = begun_.us == 0 || after_ms(begun_, kOutdatedMs) < now;
  begun_ = now;
  lock.unlock();
  after_(std::chrono::milliseconds(is_outdated ? 1000 : 100), [this, now] { answer_waiting(now); });
  count_([this, now](Counts counts) { finish(now, std::move(counts)); });
}

void RecentCounts::finish(Instant begun, Counts counts) {
  constexpr std::int64_t kRestPerTime = 20;
  constexpr std::int64_t kLongestRestUs = 60'000'000;
  constexpr std::int64_t kCreditUs = 2'000'000;  // so that a few quick counts may follow each other
  const Instant now = monotonic_now();
  {
    const MutexLock lock(mutex_);
    if (counts.error.is_error()) counts.databases.merge(last_.databases);
    last_.databases = std::move(counts.databases);
    rests_until_.us = std::max(rests_until_.us, now.us - kCreditUs) +
                      std::min(kRestPerTime * elapsed_us(begun, now), kLongestRestUs);
    is_counting_ = false;
  }
  answer_waiting(begun);
}

void RecentCounts::answer_waiting(Instant begun) {
  MutexLock lock(mutex_);
  if (begun != begun_) return;
  const std::vector<Done> waiting = std::exchange(waiting_, {});
  const Counts last = last_;
  lock.unlock();
  for (const Done& done : waiting) done(last);
}

}  // namespace kv
