// The clients that are connected to this node, as CLIENT LIST shows them, and whether they are to wait (CLIENT PAUSE). Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/api/resp/pubsub/mailbox.h"
#include "node/base/mutex.h"
#include "node/base/time.h"

namespace kv {

struct RedisClientInfo {
  RedisClientInfo(std::uint64_t its_id, std::string from, std::string to, Instant now,
                  std::function<void()> closing, PushMessage pushing, int its_socket)
      : id(its_id),
        address(std::move(from)),
        local_address(std::move(to)),
        since(now),
        close(std::move(closing)),
        push(std::move(pushing)),
        socket(its_socket),
        active(now) {}

  const std::uint64_t id;
  const std::string address;        // of the client
  const std::string local_address;  // where it has connected
  const Instant since;
  const std::function<void()> close;  // from any thread
  const PushMessage push;             // sends what is no answer; from any thread
  const int socket;
  std::function<std::string()> user{};  // from any thread; set before it is listed

  std::atomic<bool> has_ended{false};
  std::atomic<bool> is_monitor{false};
  std::atomic<bool> is_read_only{false};
  std::atomic<bool> is_blocked{false};
  std::atomic<std::int64_t> redirect{-1};  // of invalidations; 0: to itself; -1: it tracks nothing
  const MemoryAccount* memory ABSL_GUARDED_BY(mutex) = nullptr;  // until it ends

  mutable Mutex mutex;
  std::string name ABSL_GUARDED_BY(mutex){};
  std::string library ABSL_GUARDED_BY(mutex){};
  std::string library_version ABSL_GUARDED_BY(mutex){};
  std::string command ABSL_GUARDED_BY(mutex){};  // the last one, in capital letters
  Instant active ABSL_GUARDED_BY(mutex);         // when that command came
  int database ABSL_GUARDED_BY(mutex) = 0;
  int protocol ABSL_GUARDED_BY(mutex) = 2;
  std::size_t channels ABSL_GUARDED_BY(mutex) = 0;
  std::size_t patterns ABSL_GUARDED_BY(mutex) = 0;
  std::size_t shard_channels ABSL_GUARDED_BY(mutex) = 0;
  std::int64_t queued ABSL_GUARDED_BY(mutex) = -1;  // commands since MULTI

  bool is_subscribed() const;
  bool speaks_resp3() const;
  std::string line(Instant now, const std::string& node) const;
  std::string description() const;  // for the log
};

class RedisClientList {
 public:
  using Clients = std::vector<std::shared_ptr<RedisClientInfo>>;

  void add(const std::shared_ptr<RedisClientInfo>& client);
  void remove(std::uint64_t id);
  std::shared_ptr<RedisClientInfo> find(std::uint64_t id) const;  // or null
  Clients all() const;                                            // ascending
  std::uint64_t connections() const { return connections_; }      // since the start

  // Until then nobody's commands are executed, or only reads.
  void pause(Instant until, bool only_writes);
  bool is_paused() const;
  bool pauses_only_writes() const { return only_writes_; }

 private:
  mutable Mutex mutex_;
  std::map<std::uint64_t, std::shared_ptr<RedisClientInfo>> clients_ ABSL_GUARDED_BY(mutex_);
  std::atomic<std::uint64_t> connections_{0};
  std::atomic<Instant> paused_until_{Instant{}};
  std::atomic<bool> only_writes_{false};
};

}  // namespace kv
