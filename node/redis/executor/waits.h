// Clients that wait for the next change of a key, each until its deadline. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/base/time.h"

namespace kv {

class Waits {
 public:
  void add(const std::string& key, Instant deadline, std::uint64_t client) {
    by_key_[key].emplace(deadline, client);
    by_deadline_.emplace(std::pair(deadline, client), key);
  }

  // Both take those that they return away, the earliest deadline first.
  std::vector<std::uint64_t> take(const std::string& key) {
    std::vector<std::uint64_t> clients;
    if (const auto waits = by_key_.extract(key); !waits.empty())
      for (const auto& wait : waits.mapped()) {
        by_deadline_.erase(wait);
        clients.push_back(wait.second);
      }
    return clients;
  }
  // `on_last`: called with each key that nobody waits for any more.
  std::vector<std::uint64_t> take_expired(
      Instant now, const std::function<void(const std::string& key)>& on_last) {
    std::vector<std::uint64_t> clients;
    while (!by_deadline_.empty() && next_deadline() <= now) {
      const std::pair<Wait, std::string> next = *by_deadline_.begin();
      const auto& [wait, key] = next;
      by_deadline_.erase(by_deadline_.begin());
      const auto others = by_key_.find(key);
      others->second.erase(wait);
      if (others->second.empty()) {
        on_last(key);
        by_key_.erase(others);
      }
      clients.push_back(wait.second);
    }
    return clients;
  }

  Instant next_deadline() const {
    return by_deadline_.empty() ? kNever : by_deadline_.begin()->first.first;
  }
  std::size_t size() const { return by_deadline_.size(); }

 private:
  using Wait = std::pair<Instant, std::uint64_t>;
  std::map<std::string, std::set<Wait>> by_key_;
  std::map<Wait, std::string> by_deadline_;
};

}  // namespace kv
