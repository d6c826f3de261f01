// A cluster-wide watch of a simulated cluster, with its client. The client keeps a model of all keys:
// their state when the watch began, and every event since. After "too old" it begins anew.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/core/testing/cluster.h"
#include "node/feed/change_read.h"
#include "node/feed/cluster_watch.h"

namespace kv::sim {

class ClusterWatcher {
 public:
  ClusterWatcher(Cluster& cluster, std::uint64_t seed, const FeedLimits& limits);

  // Resumes at that node, which does not reach those in `unreachable`.
  void move_to(std::size_t node, std::set<std::size_t> unreachable = {});
  void begin_anew();

  // Some steps, in which requests wait or fail, and the client may move or stay away.
  void wander();
  struct Report {
    std::vector<std::string> events{};  // "KEY=VALUE", or "KEY is gone"
    absl::Status error{};               // the last
  };
  // Without faults, until nothing is left to read and every timeout of the watch has passed.
  Report catch_up();

  std::string difference() const;  // between the model and the replicas; empty: none

 private:
  struct Source {  // for one life of a node
    std::uint64_t incarnation;
    Feed feed;
    Checkpoints checkpoints;
  };
  struct Read {
    std::uint64_t ask;
    std::size_t node;
    std::shared_ptr<Source> source;
    ChangeRead read;
  };
  using Model = std::map<std::string, std::vector<Dot>>;  // by storage key

  std::shared_ptr<Source> source_at(std::size_t node);
  std::vector<Partition> partitions() const;
  Model state_of(std::size_t node, Partition partition) const;
  void take_checkpoints();
  bool step(bool with_faults);
  void send(ClusterWatch::Ask ask);
  bool answer(bool with_faults);
  Instant now() const { return after_ms(cluster_.now(), waited_ms_); }

  Cluster& cluster_;
  Rng rng_;
  const FeedLimits limits_;
  std::vector<std::shared_ptr<Source>> sources_;
  std::list<Read> reads_;
  std::optional<ClusterWatch> watch_;
  std::size_t node_ = 0;
  std::set<std::size_t> unreachable_;
  std::int64_t waited_ms_ = 0;  // by the watch alone: the cluster's history stays as it is

  std::string token_;
  std::map<Partition, Model> model_;
  std::size_t away_for_ = 0;  // calls of wander()
  Report report_;
};

}  // namespace kv::sim
