// Decides when a pipeline that yields to other clients may start its next batch.
//
// While the cluster is busy, batches go in rounds, and each round is followed by a pause in proportion
// to its duration. So the pipeline keeps the same share of its full speed, whether CPU time, a disk or
// the network limits that speed. Not thread-safe.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>

namespace kv::client {

class DutyCycle {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // Other clients also run during a round, which makes it longer. With this factor they keep more than
  // half of their throughput, and the pipeline more than a third of its own (scripts/bench backup).
  static constexpr double kPausePerRound = 1.25;
  // A round that had to wait for a dead node says nothing about the load.
  static constexpr std::chrono::seconds kLongestPause{2};

  explicit DutyCycle(std::size_t batches_per_round) : batches_per_round_(batches_per_round) {}

  // Returns the earliest start of the next batch, or nullopt if the round's batches must end first.
  std::optional<Time> next_start() const {
    if (!is_yielding_) return Time{};
    return started_ < batches_per_round_ ? std::optional(paused_until_) : std::nullopt;
  }

  // Returns the sum of the pauses that further batches have followed.
  Time::duration paused() const { return paused_; }

  void on_started(Time now) {
    if (running_++ == 0) round_began_ = now;
    paused_ += std::exchange(next_pause_, {});
    ++started_;
  }

  void on_ended(Time now, bool is_cluster_busy) {
    if (!is_yielding_) round_began_ = now;
    is_yielding_ = is_cluster_busy;
    if (--running_ > 0) return;
    started_ = 0;
    const auto pause =
        std::chrono::duration_cast<Time::duration>((now - round_began_) * kPausePerRound);
    next_pause_ =
        std::min<Time::duration>(pause, is_yielding_ ? kLongestPause : std::chrono::seconds(0));
    paused_until_ = now + next_pause_;
  }

 private:
  const std::size_t batches_per_round_;
  bool is_yielding_ = false;
  std::size_t running_ = 0;
  std::size_t started_ = 0;  // Since none was running.
  Time round_began_{};
  Time paused_until_{};
  Time::duration next_pause_{};
  Time::duration paused_{};
};

}  // namespace kv::client
