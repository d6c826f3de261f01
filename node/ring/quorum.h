// Who is enough: the one place that turns a consistency level into replicas, for writes, commands, reads and strict rounds.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "node/base/types.h"
#include "node/ring/ring.h"

namespace kv {

class NodeSet {
 public:
  void add(NodeIndex node);
  bool has(NodeIndex node) const {
    return std::find(nodes_.begin(), nodes_.end(), node) != nodes_.end();
  }
  std::size_t count() const { return nodes_.size(); }
  std::size_t count_of(const std::vector<NodeIndex>& list) const;  // that are in this set

 private:
  absl::InlinedVector<NodeIndex, 8> nodes_;
};

// The acknowledgements of one request. A replica counts once, however often it answers. Not thread-safe.
class Quorum {
 public:
  // `ring` outlives it. The acknowledgements are judged by the version that the ring shows when somebody asks.
  // `origin`: whose region counts at Level::kLocal, which needs it.
  Quorum(const Ring& ring, Partition partition, Level level,
         Durability durability = Durability::kOs, std::optional<NodeIndex> origin = {});
  // A read asks one set of replicas, and begins again when the ring shows another.
  static Quorum for_read(const Ring& ring, Partition partition, Level level,
                         std::optional<NodeIndex> origin = {});

  // `reached`: where the node has the write. The page cache does not count if the disk was asked for.
  void acknowledge(NodeIndex node, Durability reached = Durability::kOs);
  bool counts(Durability reached) const {
    return reached == Durability::kDisk || durability_ == Durability::kOs;
  }

  // Whether the level counts that node at all: LOCAL counts none of other regions.
  bool is_counted(NodeIndex node) const { return level_ != Level::kLocal || is_near(node); }

  bool suffices() const { return would_suffice(nodes_); }
  bool would_suffice(const NodeSet& nodes) const;
  // If those holders of the partition acknowledged for which `would` is true.
  bool would_suffice(absl::FunctionRef<bool(NodeIndex)> would) const;

  // For the client. While the partition moves, it is N only if every old and every new replica has acknowledged. LOCAL reports
  // those of its region.
  std::uint32_t acks() const { return acks_of(nodes_); }
  std::uint32_t acks_of(const NodeSet& nodes) const;

  bool has(NodeIndex node) const { return nodes_.has(node); }
  std::size_t count() const { return nodes_.count(); }
  std::size_t needed() const { return needed_; }  // of the replicas when the request began
  Partition partition() const { return partition_; }
  Level level() const { return level_; }

 private:
  bool is_near(NodeIndex node) const;
  std::size_t needed_of(const std::vector<NodeIndex>& list) const;

  const Ring* ring_;
  Partition partition_;
  Level level_;
  Durability durability_;
  NodeIndex origin_;
  bool is_read_ = false;
  std::size_t needed_;
  NodeSet nodes_;
};

// A majority of a partition's replicas in one region, according to one version of the topology. While
// writes need both the old and the new replicas of a move, it is a majority of each.
class RegionalMajority {
 public:
  // The region is that of `member`.
  RegionalMajority(const Ring& ring, Partition partition, NodeIndex member);
  bool operator==(const RegionalMajority&) const = default;

  // Returns true if the nodes that `counts` accepts are a majority. A region without replicas has none.
  bool is_met(absl::FunctionRef<bool(NodeIndex)> counts) const;
  // Returns all nodes that can be part of the majority.
  NearNodes voters() const;

 private:
  // Both are sorted. An empty one is ignored, so that a region can get its first replica.
  NearNodes old_;
  NearNodes new_;
};

}  // namespace kv
