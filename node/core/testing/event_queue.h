// EventQueue keeps the virtual time of a simulated cluster, and runs what is scheduled in it.
//
// Tasks run in the order of their times, and those of one instant in the order in which they were scheduled.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string_view>
#include <vector>

#include "node/base/time.h"

namespace kv::sim {

class EventQueue {
 public:
  using Task = std::function<void()>;

  Instant now() const { return now_; }
  void at(Instant when, Task task);
  // Moves the tasks that `which` selects to `latest`, if they are scheduled for a later time.
  void bring_forward(Instant latest, const std::function<bool(const Task&)>& which);

  void run_for(std::int64_t ms);
  // Returns false if the condition did not come true in time.
  bool run_until(const std::function<bool()>& condition, std::int64_t within_ms);
  // An assertion fails once more events than these have happened since the cluster began.
  void limit_events(std::uint64_t most) { events_limit_ = most; }

  // Adds `what` and the current time to the trace.
  void note(std::string_view what);
  // Returns a digest of all notes. Two runs that differ in any message have different traces.
  std::uint64_t trace() const { return trace_; }

 private:
  struct Happening {
    Instant at;
    std::uint64_t sequence;
    Task* task;  // A pointer, because the heap moves its entries often.
  };

  void step();

  Instant now_;
  std::uint64_t sequence_ = 0;
  std::uint64_t happened_ = 0;  // events
  std::uint64_t events_limit_ = UINT64_MAX;
  std::vector<Happening> events_;  // a heap: the next to happen in front
  std::deque<Task> tasks_;         // A running task keeps its address while it schedules others.
  std::vector<Task*> free_;        // places in tasks_
  std::uint64_t trace_ = 0;
};

}  // namespace kv::sim
