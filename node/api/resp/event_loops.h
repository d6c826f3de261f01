// The threads that serve Redis clients, each with an event loop of its own.
//
// The commands that one loop reads in a turn share a commit. Spread over many loops, a light load
// would make many small commits and wake many threads. So only as many loops are *active* as the
// load needs, and busy connections move to those.
#pragma once

#include <atomic>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <deque>
#include <span>
#include <thread>
#include <vector>

#include "node/api/resp/input_poller.h"
#include "node/base/time.h"

namespace kv {

// Only one thread runs a loop, so its handlers need no strand.
struct EventLoop {
  boost::asio::io_context io;
  const boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work{
      io.get_executor()};
  InputPoller poller;
  // Creating a timer also opens the loop's descriptors, which could fail when a connection moves here.
  boost::asio::steady_timer timer{io};
  // The wall time of its turns since the last rebalancing. It includes waiting for the disk.
  std::atomic<std::int64_t> busy_us = 0;
};

// Returns how many loops should be active from now on. `loads` has the share of the time that each loop
// has recently been busy, and the first `active` of them are active.
std::size_t active_loops_for(std::span<const double> loads, std::size_t active);

class EventLoops {
 public:
  // Begins with one loop, and no thread.
  EventLoops() : loops_(1) {}
  ~EventLoops();
  EventLoops(const EventLoops&) = delete;
  EventLoops& operator=(const EventLoops&) = delete;

  // Precondition: it has not been started.
  void grow_to(std::size_t count);
  void start();
  void stop();
  bool is_running() const { return !threads_.empty(); }

  // These three are thread-safe. The first loop also accepts connections and runs timers.
  EventLoop& first() { return loops_.front(); }
  // Returns the loop for a new connection, or for a subscriber, so that all threads send messages.
  EventLoop& initial_for(std::uint64_t client) { return loops_[client % loops_.size()]; }
  // Returns the loop for a connection that sends many commands.
  EventLoop& active_for(std::uint64_t client) { return loops_[client % active_]; }

 private:
  void serve(std::size_t index);
  // Adapts the number of active loops to their load, and schedules its next call.
  void rebalance();

  std::deque<EventLoop> loops_;
  std::vector<std::thread> threads_;
  std::atomic<std::size_t> active_ = 1;
  Instant measured_at_;  // The time of the last rebalance().
};

}  // namespace kv
