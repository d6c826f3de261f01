// ClientSubscriptions: the channels, patterns and shard channels that one client subscribes to.
//
// It registers them in the node's PubSub, charges them to the client's memory account, and keeps the
// counts in CLIENT LIST up to date. Thread-safe, since a connection can end during a SUBSCRIBE.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "node/api/resp/auth/login.h"
#include "node/api/resp/client_list.h"
#include "node/api/resp/pubsub/pubsub.h"
#include "node/api/resp/pubsub/subscribers.h"
#include "node/base/mutex.h"
#include "node/redis/table/arguments.h"
#include "node/runtime/memory/budget.h"

namespace kv {

class ClientSubscriptions {
 public:
  // The arguments passed by reference must outlive this object.
  ClientSubscriptions(PubSub& pubsub, Subscribers& subscribers, MemoryAccount& memory,
                      std::shared_ptr<const RedisLogin> login,
                      std::shared_ptr<RedisClientInfo> info)
      : pubsub_(pubsub),
        subscribers_(subscribers),
        memory_(memory),
        login_(std::move(login)),
        info_(std::move(info)) {}

  // Executes SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE, and returns one confirmation for each name.
  // If the connection has ended, it subscribes to nothing and returns a null reply.
  //
  // The permission is checked again for each message, with `database` as the selected database.
  // A client that loses it is disconnected, so that it cannot mistake silence for an idle channel.
  RedisReply add(const redis::Args& args, int database);
  // Executes UNSUBSCRIBE, PUNSUBSCRIBE or SUNSUBSCRIBE, and returns the confirmations.
  RedisReply remove(const redis::Args& args);
  // Removes all subscriptions without confirmations.
  void clear();

  // Returns true if there is at least one subscription. Takes no lock, because every command asks.
  bool is_active() const { return is_active_; }

 private:
  // Registers one subscription. `command` consists of the command's name and one channel or pattern.
  void subscribe_while_permitted(PubSub::Space space, const redis::Args& command, int database);
  RedisReply confirmation(const std::string& command, RedisReply name) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Updates is_active(), the memory account and CLIENT LIST after `names_` has changed.
  void update_counts() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  PubSub& pubsub_;
  Subscribers& subscribers_;
  MemoryAccount& memory_;
  const std::shared_ptr<const RedisLogin> login_;
  const std::shared_ptr<RedisClientInfo> info_;
  std::atomic<bool> is_active_{false};
  Mutex mutex_;
  // The subscribed names, indexed by PubSub::Space, and an estimate of their memory.
  std::array<std::set<std::string>, PubSub::kSpaces.size()> names_ ABSL_GUARDED_BY(mutex_);
  std::size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace kv
