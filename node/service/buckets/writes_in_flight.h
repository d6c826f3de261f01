// Tells when all writes that this node had admitted at some moment have ended. Thread-safe.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "kv/v1/kv.pb.h"
#include "node/base/mutex.h"
#include "node/base/time.h"

namespace kv {

class WritesInFlight {
 public:
  // The writes that began before a call of mark().
  struct Mark {
    std::weak_ptr<const void> running;
    Instant unknown_until = kNever;  // Set once none of them is running.
  };

  // Counts a write as running until the returned callback, which calls `done`, is destroyed.
  template <typename Response>
  std::function<void(Response, v1::Failure)> track(
      Instant deadline, std::function<void(Response, v1::Failure)> done) {
    const MutexLock lock(mutex_);
    return [this, generation = current_, deadline, done = std::move(done)](Response&& response,
                                                                           v1::Failure&& failure) {
      if (failure.outcome() == v1::Failure::UNKNOWN) note_unknown(deadline);
      done(std::move(response), std::move(failure));
    };
  }

  // Notes a write with an unknown outcome, which another node may still make until its deadline.
  void note_unknown(Instant deadline) {
    const MutexLock lock(mutex_);
    unknown_until_ = std::max(unknown_until_, deadline);
  }

  Mark mark() {
    const MutexLock lock(mutex_);
    const std::shared_ptr<Generation> closed =
        std::exchange(current_, std::make_shared<Generation>());
    closed->next = current_;
    return {closed};
  }

  bool have_ended(Mark& mark, Instant now) const {
    if (!mark.running.expired()) return false;
    const MutexLock lock(mutex_);
    mark.unknown_until = std::min(mark.unknown_until, unknown_until_);
    return mark.unknown_until < now;
  }

 private:
  // Lives as long as one of its writes, or an earlier generation.
  struct Generation {
    std::shared_ptr<Generation> next;
  };

  mutable Mutex mutex_;
  std::shared_ptr<Generation> current_ ABSL_GUARDED_BY(mutex_) = std::make_shared<Generation>();
  Instant unknown_until_ ABSL_GUARDED_BY(mutex_){};
};

}  // namespace kv
