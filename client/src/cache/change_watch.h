// Hears of every change in a bucket, at all of a cluster's nodes: one may be away, or hold a part of the keys only.
#pragma once

#include <functional>
#include <future>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "client/src/ordered_cluster.h"
#include "client/src/watch.h"
#include "kv/types.h"

namespace kv::client {

class ChangeWatch {
 public:
  struct Listener {
    // A key has changed; `dots`: of the writes that it shows since. Once for each node that tells of it.
    std::function<void(const std::string& key, const std::vector<Dot>& dots)> on_change;
    // Something may have been missed: a watch has begun, or has to begin anew.
    std::function<void()> on_gap;
  };

  // Returns once each watch has begun, or has failed to, within a second or so. Listeners are called from several threads. The cluster
  // outlives it; nodes that join or leave it are noticed.
  ChangeWatch(const Cluster& cluster, const std::string& bucket, const Listener& listener);
  ~ChangeWatch();

 private:
  struct OfNode {
    explicit OfNode(const Node& node)
        : cluster({.endpoints = {node.address()}}, node.identity(), 1) {}
    OrderedCluster cluster;
    std::promise<void> tried;  // to begin
    std::jthread thread;       // ends first
  };

  void watch_members();
  void follow(OfNode& node, const std::stop_token& stop) const;

  const Cluster& cluster_;
  const std::string bucket_;
  const Listener listener_;
  std::map<std::string, OfNode> nodes_;  // by address; of the thread, once it runs
  std::jthread looking_;                 // for new members
};

}  // namespace kv::client
