#include "node/runtime/shard/stop_limit.h"

#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <thread>

#include "node/base/mutex.h"
#include "node/runtime/log/log.h"

namespace kv {

StopLimit::StopLimit(std::chrono::milliseconds limit)
    : thread_([limit](const std::stop_token& in_time) {
        Mutex mutex;
        std::condition_variable_any waiting;
        MutexLock lock(mutex);
        waiting.wait_for(lock.native(), in_time, limit, [] { return false; });
        if (in_time.stop_requested()) return;
        // On a thread of its own, for it may be the log that hangs.
        std::thread([] {
          log::error(
              "the graceful shutdown takes too long: the node exits at once, as if it had been "
              "killed. The next start finds everything that was acknowledged");
        }).detach();
        std::this_thread::sleep_for(std::chrono::seconds(1));
        std::_Exit(EXIT_FAILURE);
      }) {}

}  // namespace kv
