// The snapshots that this node's replicas hold: each is one replica as it was at one moment, for a
// scan that takes many requests.
//
// Their number and their lifetime are bounded (node/base/limits.h), and none outlives the process.
// Each has a random number, so a snapshot that is gone is never mistaken for a later one: whoever
// reads it is told that it is lost.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "node/base/rng.h"
#include "node/keyspace/keyspace.h"
#include "node/replica/frozen_replica.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"

namespace kv {

class Snapshots {
 public:
  struct Source {
    const storage::Engine* engine = nullptr;  // without one, no snapshot is ever ready
    // Whether a command has written a part of what it writes, and goes on in a later turn.
    std::function<bool(Partition)> is_writing_parts{};
    // As in Commands.
    std::function<std::optional<NodeIndex>(Step&, Partition)> find_primary{};
    std::function<bool(Step&, Partition, NodeIndex asker)> is_settled_primary{};
  };

  Snapshots(const Replicas& replicas, Source source, std::uint64_t seed)
      : replicas_(replicas), source_(std::move(source)), rng_(seed) {}

  ScanChunkReply take(Step& step, NodeIndex from, Partition partition,
                      const ScanChunkRequest& request);
  ScanChunkReply read(Step& step, Partition partition, const ScanChunkRequest& request);
  void release(Partition partition, std::uint64_t number) { held_.erase({partition, number}); }
  const Source& source() const { return source_; }

  void expire(Instant now);
  Instant next_deadline() const { return held_.empty() ? kNever : next_expiry_; }

 private:
  struct Held {
    std::pair<NodeIndex, std::uint64_t> request;  // that it was taken for, which may come again
    Instant taken_at;
    Instant read_at;
    FrozenReplica frozen;
    std::unique_ptr<Keyspace> keyspace{};  // It has no cache, which would hold later writes.
  };
  using Name = std::pair<Partition, std::uint64_t>;

  bool make_room(Partition partition, Instant now);
  bool is_lost(const Held& held, Instant now) const;

  const Replicas& replicas_;
  const Source source_;
  Rng rng_;
  std::map<Name, Held> held_;
  Instant next_expiry_{};
};

}  // namespace kv
