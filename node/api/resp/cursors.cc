#include "node/api/resp/cursors.h"

#include <utility>

namespace kv {

std::uint64_t Cursors::keep(Position position) {
  // A client in JavaScript reads it as a double.
  constexpr std::uint64_t kGreatest = (1ULL << 53) - 1;
  const MutexLock lock(mutex_);
  std::uint64_t id = 0;
  while (id == 0 || positions_.contains(id)) id = random_() & kGreatest;
  positions_.emplace(id, std::move(position));
  order_.push_back(id);
  if (order_.size() > kMost) {
    positions_.erase(order_.front());
    order_.pop_front();
  }
  return id;
}

std::optional<Cursors::Position> Cursors::find(std::uint64_t id) const {
  const MutexLock lock(mutex_);
  const auto it = positions_.find(id);
  return it == positions_.end() ? std::nullopt : std::optional(it->second);
}

}  // namespace kv
