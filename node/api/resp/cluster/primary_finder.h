// Where clients that look for "the master" are sent: to the primary of their database in this node's
// region, or to the pinned one. Tells the subscribers of +switch-master when that of database 0
// changes. Asks no other node, so it also works during a partition. Thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "node/api/resp/calls.h"
#include "node/api/resp/pubsub/pubsub.h"
#include "node/base/mutex.h"

namespace kv {

class PrimaryFinder {
 public:
  static constexpr char kUsualName[] = "mymaster";

  struct Options {
    std::string self{};
    std::string master_name{};  // besides the usual one
    // Where a node listens for Redis clients, "host:port"; of "": this one. Empty: it is not known.
    std::function<std::string(const std::string& node)> address_of{};
    std::function<bool(const std::string& node)> is_reachable{};  // of another one
  };
  struct Node {
    std::string name{};
    std::string host{};  // empty: it is not known
    std::int64_t port = 0;
    bool is_self = false;
    bool is_reachable = true;

    std::string id() const;  // 40 hexadecimal digits
  };

  // Both outlive it.
  PrimaryFinder(const Ring& ring, const PubSub& pubsub) : ring_(ring), pubsub_(pubsub) {}
  void start(Options options);

  // This node if there is no primary, or its address is not known: any node takes any command.
  void find(const RedisCalls& calls, int database, std::function<void(const Node&)> done);
  Node self() const { return node(options_.self); }
  std::vector<Node> near() const;  // the members of this region that have an address
  // Returns the nodes that can own slots (slot_map.h). At least one of them is reachable.
  std::vector<Node> masters() const;

  std::vector<std::string> listed_names() const;
  void note_name(const std::string& name);  // by which a client has asked
  // Whether find() should be called now and then, since a client waits for +switch-master.
  bool is_watched() const;

 private:
  Node node(const std::string& name) const;
  void announce(const Node& primary);

  const Ring& ring_;
  const PubSub& pubsub_;
  Options options_;
  std::atomic<bool> was_asked_{false};
  Mutex mutex_;
  std::set<std::string> names_ ABSL_GUARDED_BY(mutex_);
  Node last_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
