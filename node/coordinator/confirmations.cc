#include "node/coordinator/confirmations.h"

#include <algorithm>

namespace kv {

void Confirmations::add(std::uint64_t command, Partition partition, const Clock& dots,
                        NodeIndex self, const std::vector<NodeIndex>& others, Level level,
                        Instant deadline, Durability durability) {
  Waiting waiting{{}, Tally(0), level, deadline, durability};
  if (durability == Durability::kOs)
    waiting.confirmed.add(self);
  else
    waiting.lacking.emplace_back(self, dots);
  for (const NodeIndex node : others) waiting.lacking.emplace_back(node, dots);
  const Key key{partition, command};
  deadlines_.emplace(deadline, key);
  waiting_.emplace(key, std::move(waiting));
}

Confirmations::Iterator Confirmations::settle(Iterator it, std::vector<Confirmed>& enough) {
  const auto& [partition, command] = it->first;
  if (!ring_.are_enough(it->second.level, partition, it->second.confirmed)) return std::next(it);
  enough.push_back({command, static_cast<std::uint32_t>(it->second.confirmed.count())});
  deadlines_.erase({it->second.deadline, it->first});
  return waiting_.erase(it);
}

std::vector<Confirmations::Confirmed> Confirmations::confirm(NodeIndex node, Partition partition,
                                                             const Clock& dots, bool durable,
                                                             std::uint64_t first) {
  std::vector<Confirmed> enough;
  auto it = waiting_.lower_bound({partition, first});
  while (it != waiting_.end() && it->first.first == partition) {
    Waiting& waiting = it->second;
    const auto lacking = std::find_if(waiting.lacking.begin(), waiting.lacking.end(),
                                      [&](const auto& each) { return each.first == node; });
    if (lacking != waiting.lacking.end() && (durable || waiting.durability == Durability::kOs)) {
      lacking->second = lacking->second.minus(dots);
      if (lacking->second.empty()) {
        waiting.lacking.erase(lacking);
        waiting.confirmed.add(node);
      }
    }
    it = settle(it, enough);
  }
  return enough;
}

void Confirmations::shorten(Instant until,
                            const std::function<bool(Level, Partition)>& is_out_of_reach) {
  for (auto& [key, waiting] : waiting_) {
    if (waiting.deadline <= until || !is_out_of_reach(waiting.level, key.first)) continue;
    deadlines_.erase({std::exchange(waiting.deadline, until), key});
    deadlines_.emplace(until, key);
  }
}

std::vector<Confirmations::Confirmed> Confirmations::look_again() {
  std::vector<Confirmed> enough;
  for (auto it = waiting_.begin(); it != waiting_.end();) it = settle(it, enough);
  return enough;
}

std::vector<std::uint64_t> Confirmations::take_expired(Instant now) {
  std::vector<std::uint64_t> expired;
  while (next_deadline() <= now) {
    const Key key = deadlines_.begin()->second;
    deadlines_.erase(deadlines_.begin());
    waiting_.erase(key);
    expired.push_back(key.second);
  }
  return expired;
}

}  // namespace kv
