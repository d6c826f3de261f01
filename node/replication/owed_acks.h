// What a peer is still to be told about the writes of one partition that came from it. Not thread-safe.
#pragma once

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "node/messages/message.h"

namespace kv {

class OwedAcks {
 public:
  // A delta that was new here. `lost`: if another version outdid it.
  void add(Dot dot, const std::optional<Ack::Lost>& lost) {
    first_.add(dot);
    if (lost.has_value()) lost_.push_back(*lost);
  }
  // Dots that had come before, or by an exchange.
  void add_repeated(const Clock& dots) { repeated_.join(dots); }
  // Reports what a delta has replaced here without having seen it. Its dot must have been added.
  void add_overwrite(Ack::Overwrite overwrite) { overwrites_.push_back(std::move(overwrite)); }

  bool empty() const { return first_.empty() && repeated_.empty(); }

  // Everything up to now.
  std::vector<Ack> take_all() { return make(std::exchange(*this, {}), false); }

  // What of it is on the disk.
  std::vector<Ack> take_durable(const Clock& durable) {
    OwedAcks ready;
    ready.first_ = first_.intersect(durable);
    ready.repeated_ = repeated_.intersect(durable);
    const auto waits = std::partition(lost_.begin(), lost_.end(), [&](const Ack::Lost& lost) {
      return !ready.first_.contains(lost.dot);
    });
    ready.lost_.assign(waits, lost_.end());
    lost_.erase(waits, lost_.end());
    first_ = first_.minus(ready.first_);
    repeated_ = repeated_.minus(ready.repeated_);
    return make(std::move(ready), true);
  }

 private:
  static std::vector<Ack> make(OwedAcks owed, bool durable) {
    std::vector<Ack> acks;
    if (!owed.first_.empty())
      acks.push_back({std::move(owed.first_), durable, std::move(owed.lost_)});
    if (!owed.repeated_.empty()) acks.push_back({std::move(owed.repeated_), durable, {}, true});
    if (!acks.empty()) acks.front().overwrites = std::move(owed.overwrites_);
    return acks;
  }

  Clock first_;
  Clock repeated_;
  std::vector<Ack::Lost> lost_;
  std::vector<Ack::Overwrite> overwrites_;
};

}  // namespace kv
