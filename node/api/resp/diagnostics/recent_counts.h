// The keys of all databases, for an INFO that does not ask for them by name. Libraries send it with
// every new connection, so it neither fails nor waits long, and counting takes a bounded share of
// the time. Thread-safe.
#pragma once

#include <chrono>
#include <functional>
#include <vector>

#include "node/api/resp/calls.h"
#include "node/base/mutex.h"

namespace kv {

class RecentCounts {
 public:
  using Counts = RedisCalls::Counts;
  using Done = std::function<void(Counts)>;
  using Count = std::function<void(Done)>;
  using After = std::function<void(std::chrono::milliseconds, std::function<void()>)>;

  void start(Count count, After after);
  // A new count if that is cheap and quick; else the last one.
  Task<Counts> get();

 private:
  void ask(Done done);
  void finish(Instant begun, Counts counts);
  void answer_waiting(Instant begun);

  Count count_;
  After after_;
  Mutex mutex_;
  Counts last_ ABSL_GUARDED_BY(mutex_);
  Instant begun_ ABSL_GUARDED_BY(mutex_);
  Instant rests_until_ ABSL_GUARDED_BY(mutex_);
  bool is_counting_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<Done> waiting_ ABSL_GUARDED_BY(mutex_);  // at most one for each client
};

}  // namespace kv
