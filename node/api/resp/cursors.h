// Where the scans of Redis clients go on: a client holds a number, and the node what it stands for. The latest are kept. Thread-safe.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <random>
#include <string>

#include "node/base/mutex.h"

namespace kv {

class Cursors {
 public:
  struct Position {
    std::uint32_t partition = 0;  // among those of the database
    std::string after;            // a key there; "": the first comes next
  };

  std::uint64_t keep(Position position);                 // never 0
  std::optional<Position> find(std::uint64_t id) const;  // none: forgotten, or of another node

 private:
  static constexpr std::size_t kMost = 10'000;

  mutable Mutex mutex_;
  std::mt19937_64 random_ ABSL_GUARDED_BY(mutex_){std::random_device{}()};
  std::map<std::uint64_t, Position> positions_ ABSL_GUARDED_BY(mutex_);
  std::deque<std::uint64_t> order_ ABSL_GUARDED_BY(mutex_);  // the oldest first
};

}  // namespace kv
