// Detects a process pause: somebody stopped this process, or its machine.
//
// Requests lay in its sockets meanwhile. Their clients may have given them up and gone to other
// nodes, which they say on the same connections; but that is read after the requests. So for a
// moment after a pause, a request that changes something has to wait until it is known whether
// its client still does.
//
// Thread-safe.
#pragma once

#include <atomic>
#include <condition_variable>
#include <thread>

#include "node/base/mutex.h"
#include "node/base/time.h"

namespace kv {

class PauseDetector {
 public:
  PauseDetector();
  ~PauseDetector();
  PauseDetector(const PauseDetector&) = delete;
  PauseDetector& operator=(const PauseDetector&) = delete;

  // Whether the process is paused, as far as anybody could tell by now, or was a moment ago.
  bool is_just_over(Instant now) const;

  // How long such a request waits.
  static constexpr std::int64_t kWaitMs = 100;

 private:
  void look();

  std::atomic<std::int64_t> looked_at_us_;
  std::atomic<std::int64_t> over_at_us_{0};
  Mutex mutex_;
  std::condition_variable ends_;
  bool is_ending_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace kv
