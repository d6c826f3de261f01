#include "node/coordinator/read_window.h"

#include <algorithm>

namespace kv {

std::size_t ReadWindow::unasked_bytes(std::size_t reads) const {
  return std::max(small_bytes(), bytes_ / 8 / std::max<std::size_t>(reads, 1));
}

bool ReadWindow::is_slowed(Instant now) const {
  return now < slowed_until_ && is_full_ != nullptr && is_full_(false, 0);
}

bool ReadWindow::try_enter(const Read& read, Instant now) {
  const Lane& lane = lane_of(read.level);
  if (!lane.waiting.empty() || !lane.budget.has_room_for(read.bytes) || is_slowed(now))
    return false;
  enter(read, now);
  return true;
}

void ReadWindow::enter(const Read& read, Instant now) {
  Lane& lane = lane_of(read.level);
  lane.running.emplace(read.request, read.bytes);
  lane.budget.acquire(read.bytes);
  slowed_until_ = after_us(now, slow_transfer_us(read.bytes));
}

void ReadWindow::enqueue(const Read& read) {
  lane_of(read.level).waiting.emplace(read.request, read.bytes);
}

std::optional<ReadWindow::Read> ReadWindow::next(Instant now) const {
  std::optional<Read> oldest;
  for (const auto& [level, lane] : lanes_) {
    if (lane.waiting.empty()) continue;
    const auto [request, bytes] = *lane.waiting.begin();
    if (lane.budget.has_room_for(bytes) && (!oldest.has_value() || request < oldest->request))
      oldest = Read{request, level, bytes};
  }
  if (oldest.has_value() && is_slowed(now)) return std::nullopt;
  return oldest;
}

void ReadWindow::leave(std::uint64_t request, Level level) {
  const auto found = lanes_.find(level);
  if (found == lanes_.end()) return;
  Lane& lane = found->second;
  lane.waiting.erase(request);
  if (const auto ran = lane.running.extract(request)) lane.budget.release_after_turn(ran.mapped());
}

void ReadWindow::end_group(Instant now) {
  constexpr std::int64_t kLookAtBuffersUs = 1000;
  for (auto& [level, lane] : lanes_) lane.budget.end_turn();
  std::erase_if(lanes_, [](const auto& each) {
    return each.second.waiting.empty() && each.second.running.empty();
  });
  const bool has_room = next(slowed_until_).has_value();
  wake_at_ = has_room ? after_us(now, is_slowed(now) ? kLookAtBuffersUs : 1) : kNever;
}

std::size_t ReadWindow::held_bytes() const {
  std::size_t bytes = 0;
  for (const auto& [level, lane] : lanes_) bytes += lane.budget.used();
  return bytes;
}

}  // namespace kv
