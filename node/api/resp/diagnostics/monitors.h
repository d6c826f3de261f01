// The clients of this node that have sent MONITOR. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <utility>

#include "node/api/resp/pubsub/mailbox.h"
#include "node/base/mutex.h"

namespace kv {

class Monitors {
 public:
  bool is_empty() const { return is_empty_; }  // without a lock

  void add(std::uint64_t client, PushMessage push) {
    const MutexLock lock(mutex_);
    clients_[client] = std::move(push);
    is_empty_ = false;
  }
  void remove(std::uint64_t client) {
    const MutexLock lock(mutex_);
    clients_.erase(client);
    is_empty_ = clients_.empty();
  }
  void show(const SharedMessage& line) const {
    const MutexLock lock(mutex_);
    for (const auto& [client, push] : clients_) push(line);
  }

 private:
  mutable Mutex mutex_;
  std::map<std::uint64_t, PushMessage> clients_ ABSL_GUARDED_BY(mutex_);
  std::atomic<bool> is_empty_{true};
};

}  // namespace kv
