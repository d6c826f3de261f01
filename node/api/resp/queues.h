// Who waits for the same thing at this node: one at a time looks for it, the one that came first. Thread-safe.
#pragma once

#include <algorithm>
#include <functional>
#include <list>
#include <map>
#include <string>
#include <utility>

#include "node/base/mutex.h"

namespace kv {

class Queues {
 public:
  using Turn = std::function<void()>;

  // `turn`: called once, when nobody is before `who`; perhaps at once.
  void join(const std::string& queue, const void* who, const Turn& turn) {
    {
      const MutexLock lock(mutex_);
      std::list<Waiting>& waiting = queues_[queue];
      waiting.emplace_back(who, turn);
      if (waiting.size() > 1) return;
    }
    turn();
  }

  // Whether or not it has had its turn.
  void leave(const std::string& queue, const void* who) {
    Turn next;
    {
      const MutexLock lock(mutex_);
      const auto found = queues_.find(queue);
      if (found == queues_.end()) return;
      std::list<Waiting>& waiting = found->second;
      const auto at = std::find_if(waiting.begin(), waiting.end(),
                                   [&](const Waiting& each) { return each.first == who; });
      if (at == waiting.end()) return;
      const bool was_first = at == waiting.begin();
      waiting.erase(at);
      if (waiting.empty())
        queues_.erase(found);
      else if (was_first)
        next = waiting.front().second;
    }
    if (next) next();
  }

 private:
  using Waiting = std::pair<const void*, Turn>;
  Mutex mutex_;
  std::map<std::string, std::list<Waiting>> queues_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
