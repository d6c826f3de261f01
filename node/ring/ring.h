// The ring: which nodes hold which part of the key space.
//
// The key space is cut into a fixed number of partitions. Who holds each is written in a document (topology.h) that all nodes agree
// on, so nobody has to be asked where a key lives. The first version comes from the list of nodes in the configuration, and is the
// same wherever it is computed; preference.h chooses the replicas. Equal digests mean equal rings.
//
// A Ring is a view of one version, until take() shows it a later one. Copying it is cheap, and the copy stays where it is: so each
// shard has its own, and goes on when it is told to. Thread-safe, take() included. References that it hands out live until it has
// taken many more versions. Passing a NodeIndex or Partition out of range is a bug and aborts.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/status/statusor.h"
#include "node/base/mutex.h"
#include "node/base/placement.h"
#include "node/base/types.h"
#include "node/ring/preference.h"
#include "node/ring/topology.h"

namespace kv {

using NearNodes = absl::InlinedVector<NodeIndex, 8>;

class Ring {
 public:
  // The first version. `nodes`: 1 to kMaxNodes, in any order, with unique ids that are not empty. `partitions`: a
  // power of two up to kMaxPartitions. `n`: replicas wished for, 1 to kMaxReplicas; with fewer
  // nodes than that, every node holds everything. `bucket_n`: other numbers of replicas, which buckets may ask for.
  // INVALID_ARGUMENT names the value that was refused and its limits.
  static absl::StatusOr<Ring> make(std::vector<RingNode> nodes, std::uint32_t partitions,
                                   std::uint32_t n, const std::set<std::uint32_t>& bucket_n = {});

  // `known`: ids that get the first indexes, whether or not they are members.
  explicit Ring(Topology topology, const std::vector<std::string>& known = {});
  Ring(const Ring& other);
  Ring& operator=(const Ring&) = delete;

  // From now on this is what it shows. Nodes keep their indexes.
  void take(const Topology& later);
  // The same for what `later` shows, whose nodes are those of this one, and maybe more behind them.
  void take(const Ring& later);

  const Topology& topology() const { return now().topology; }
  std::uint64_t version() const { return topology().version; }
  std::uint32_t format() const { return topology().format; }

  // All that were members of some version that this ring has shown; a NodeIndex is a place in this list, and means a node to this
  // process alone.
  const std::vector<RingNode>& nodes() const { return now().nodes; }
  const std::string& node_id(NodeIndex node) const;
  std::optional<NodeIndex> find(std::string_view id) const;
  // Of this version, and not given up as lost.
  bool is_member(NodeIndex node) const { return member(node) != nullptr; }
  const Member* member(NodeIndex node) const;  // null: it is none
  // Who votes about the next version.
  const std::vector<NodeIndex>& voters() const { return now().voters; }
  NodeIndex node_at(std::uint16_t place) const { return now().of_place.at(place); }

  // Sorted. Without regions there is one, whose name is empty. One that was given up counts until
  // its partitions have moved: its nodes are still among the replicas, and are near nobody.
  const std::vector<std::string>& regions() const { return now().regions; }
  bool has_regions() const { return regions().size() > 1; }
  const std::string& region_of(NodeIndex node) const { return nodes()[node.value].region; }
  // In the same region; always, without regions.
  bool is_near(NodeIndex a, NodeIndex b) const {
    return !has_regions() || region_of(a) == region_of(b);
  }
  // Those of `list` that are near `node`, in their order.
  NearNodes near(const std::vector<NodeIndex>& list, NodeIndex node) const;

  // Of the key space.
  std::uint32_t partitions() const { return topology().partitions; }

  // One more partition, behind those of the key space, is replicated on every node: it holds what all of them must know, the
  // definitions of buckets.
  Partition catalog() const { return Partition{static_cast<std::uint16_t>(partitions())}; }

  // Behind it lies a key space of as many partitions for each number of replicas from 1 on, for buckets that ask for it. Only
  // those that are offered have replicas: to list one more moves no key.
  std::uint32_t all_partitions() const {
    return static_cast<std::uint32_t>(topology().replicas.size());
  }

  // Of the key space of buckets with so many replicas. 0: n().
  Partition first_partition(std::uint32_t bucket_n = 0) const;

  // Whether a bucket may have so many; all numbers that it may have.
  bool offers(std::uint32_t bucket_n) const { return offered().contains(bucket_n); }
  const std::set<std::uint32_t>& offered() const { return now().offered; }

  // That some node holds.
  std::uint32_t held_partitions() const;

  // Replicas per partition of the key space: the number wished for, or all nodes if they are fewer; while it changes, the least that
  // a partition has.
  std::size_t n() const { return now().n; }

  // `storage_key`: the whole key as stored, bucket included; `bucket_n`: of its bucket, as above.
  Partition partition_of(std::string_view storage_key, std::uint32_t bucket_n = 0) const;
  // The same for a key that its bucket's layout places (storage::placement_of).
  Partition partition_of(KeyPlacement placement, std::uint32_t bucket_n = 0) const;

  // Who answers for the partition, the preferred first. Of a partition that nobody holds: none.
  const std::vector<NodeIndex>& replicas(Partition partition) const;
  bool is_replica(Partition partition, NodeIndex node) const;

  // While a partition moves: where it comes from and where it goes, and who holds it, which are all of these. Else: its replicas.
  const std::vector<NodeIndex>& sources(Partition partition) const;
  const std::vector<NodeIndex>& targets(Partition partition) const;
  const std::vector<NodeIndex>& holders(Partition partition) const;
  bool is_holder(Partition partition, NodeIndex node) const;
  // Who shares some partition with it, the catalog aside.
  std::set<NodeIndex> neighbours(NodeIndex node) const;
  const Move* move_of(Partition partition) const;  // null: it stays where it is

  // Of everything that nodes must agree on.
  std::uint64_t digest() const { return now().digest; }

 private:
  struct Moving {
    std::size_t move = 0;  // in the topology
    std::vector<NodeIndex> sources;
    std::vector<NodeIndex> targets;
    std::vector<NodeIndex> holders;
  };
  struct State {
    Topology topology;
    std::vector<RingNode> nodes;
    std::vector<NodeIndex> of_place;  // by place in Topology::members
    std::vector<int> places;          // by NodeIndex: its place there, or -1
    std::vector<NodeIndex> voters;
    std::vector<std::string> regions;
    std::size_t n = 0;
    std::set<std::uint32_t> offered;               // n among them
    std::vector<std::vector<NodeIndex>> replicas;  // by partition
    std::vector<std::uint16_t> moving_at;  // by partition: its place in `moving` and one more, or 0
    std::vector<Moving> moving;
    std::uint64_t digest = 0;
  };

  static std::shared_ptr<const State> make_state(Topology topology, std::vector<RingNode> nodes);
  std::shared_ptr<const State> latest() const;
  void show(std::shared_ptr<const State> state);
  const State& now() const { return *now_.load(std::memory_order_acquire); }
  const Moving* moving(Partition partition) const;

  mutable Mutex mutex_;
  std::deque<std::shared_ptr<const State>> kept_ ABSL_GUARDED_BY(mutex_);  // the latest last
  std::atomic<const State*> now_;
};

}  // namespace kv
