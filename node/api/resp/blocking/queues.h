// Who waits for the same thing at this node, in the order in which they came. Only the first
// looks for it, so a change wakes one, however many wait. Thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "node/base/mutex.h"

namespace kv {

class Queues {
 public:
  struct Turn {
    bool is_first = false;    // from now on; this is said once
    bool is_invited = false;  // to try at once: somebody before it has found something
    std::size_t invited = 0;  // told to the last of those who are invited together: their number
  };
  using OnTurn = std::function<void(const Turn&)>;

  // `on_turn` is called on any thread, perhaps at once, and perhaps just after leave().
  // Who is in the queue already keeps its place.
  void join(const std::string& name, const void* who, const OnTurn& on_turn) {
    {
      const MutexLock lock(mutex_);
      Queue& queue = queues_[name];
      if (queue.places.contains(who)) return;
      queue.places.emplace(who, queue.waiting.insert(queue.waiting.end(), on_turn));
      if (queue.waiting.size() > 1) return;
    }
    on_turn({.is_first = true});
  }

  // Whether or not it has had its turn. `invites`: so many of those behind it.
  void leave(const std::string& name, const void* who, std::size_t invites = 0) {
    std::vector<std::pair<OnTurn, Turn>> turns;
    {
      const MutexLock lock(mutex_);
      const auto found = queues_.find(name);
      if (found == queues_.end()) return;
      Queue& queue = found->second;
      const auto place = queue.places.extract(who);
      if (place.empty()) return;
      const bool was_first = place.mapped() == queue.waiting.begin();
      auto next = queue.waiting.erase(place.mapped());
      for (; next != queue.waiting.end() && turns.size() < invites; ++next)
        turns.emplace_back(*next, Turn{.is_invited = true});
      if (!turns.empty()) turns.back().second.invited = turns.size();
      if (queue.waiting.empty()) {
        queues_.erase(found);
      } else if (was_first) {
        if (turns.empty()) turns.emplace_back(queue.waiting.front(), Turn{});
        turns.front().second.is_first = true;
      }
    }
    for (const auto& [on_turn, turn] : turns) on_turn(turn);
  }

 private:
  struct Queue {
    std::list<OnTurn> waiting;
    std::unordered_map<const void*, std::list<OnTurn>::iterator> places;
  };
  Mutex mutex_;
  std::map<std::string, Queue> queues_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
