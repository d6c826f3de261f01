// What a coordinator works on, for tests: one node's replica of partition 0 (if it holds one), its
// disk and its view of the others, who exist only as far as the test speaks for them.
// Not thread-safe.
#pragma once

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "node/base/check.h"
#include "node/keyspace/keyspace.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"
#include "node/storage/keys.h"
#include "node/storage/memory_engine.h"

namespace kv::sim {

// What a step has left comes to what earlier ones had.
inline void append(Outbox&& outbox, Outbox& to) {
  const auto move_all = [](auto& from, auto& into) {
    std::move(from.begin(), from.end(), std::back_inserter(into));
  };
  move_all(outbox.pushes, to.pushes);
  move_all(outbox.messages, to.messages);
  move_all(outbox.repairs, to.repairs);
  move_all(outbox.exchanges, to.exchanges);
  to.wants_sync |= outbox.wants_sync;
}

class NodeAlone {
 public:
  // A ring of `nodes` nodes and one partition with 3 replicas. This node is the `place`th of them:
  // from 3 on it holds no replica.
  explicit NodeAlone(std::size_t nodes = 3, std::size_t place = 0)
      : ring_(make_ring(nodes)), order_(order_of(ring_)), peer_states_(ring_, order_[place], 500) {
    for (const NodeIndex node : order_) peer_states_.up[node.value] = true;
    if (!ring_.is_replica(Partition{0}, peer_states_.self)) return;
    std::vector<NodeIndex> others = ring_.replicas(Partition{0});
    std::erase(others, peer_states_.self);
    replicas_.try_emplace(Partition{0}, Partition{0}, storage::ReplicaState{Actor{0xa}, {}, {}, 0},
                          others);
    keyspace_.emplace(replica());
  }

  // Runs `what`(step), commits, and returns the effects.
  template <typename What>
  Effects step(What what) {
    Effects effects;
    Step step{{now_, wall_now()},
              {storage::View(engine_, effects.batch), effects.batch, wall_now()},
              effects};
    what(step);
    append(std::move(step.outbox), left_);
    for (auto& [partition, replica] : replicas_) replica.flush(effects.batch);
    KV_CHECK(engine_.commit(effects.batch).ok(), "a disk without faults");
    return effects;
  }

  // What the steps since the last call have left to other parts of the core.
  std::vector<std::pair<Partition, Delta>> take_pushes() { return std::exchange(left_.pushes, {}); }
  std::vector<std::pair<Partition, Repair>> take_repairs() {
    return std::exchange(left_.repairs, {});
  }
  std::vector<std::pair<Partition, NodeIndex>> take_exchanges() {
    return std::exchange(left_.exchanges, {});
  }
  bool take_wants_sync() { return std::exchange(left_.wants_sync, false); }

  void pass_ms(std::int64_t ms) { now_ = after_ms(now_, ms); }
  void pass_us(std::int64_t us) { now_ = after_us(now_, us); }
  Instant in_ms(std::int64_t ms) const { return after_ms(now_, ms); }

  // The `place`th node, and its id.
  NodeIndex node(std::size_t place) const { return order_[place]; }
  std::string id(std::size_t place) const { return ring_.node_id(node(place)); }
  void set_up(std::size_t place, bool up) { peer_states_.up[node(place).value] = up; }

  // Its wall clock is that far ahead, as those of the nodes at these places tell, whose own agree.
  void hear_ahead(std::int64_t ms, const std::vector<std::size_t>& places) {
    const WallBounds wall{(1'000'000 - ms) * 1000, (1'000'000 - ms) * 1000};
    for (const std::size_t place : places)
      peer_states_.clocks.hear(node(place), wall, {now_, wall_now()});
  }

  Replica& replica() { return replicas_.at(Partition{0}); }
  Replicas& replicas() { return replicas_; }
  const PeerStates& peer_states() const { return peer_states_; }
  HlcClock& hlc() { return hlc_; }
  storage::MemoryEngine& engine() { return engine_; }

  void damage(const std::string& key) {
    storage::WriteBatch batch;
    batch.put(storage::Family::kObjects, storage::object_key(Partition{0}, key), "rubbish");
    KV_CHECK(engine_.commit(batch).ok(), "a disk without faults");
  }

 private:
  WallMs wall_now() const { return WallMs{1'000'000 + now_.us / 1000}; }

  static Ring make_ring(std::size_t nodes) {
    std::vector<RingNode> named;
    for (std::size_t i = 1; i <= nodes; ++i) named.push_back({"n" + std::to_string(i), ""});
    return Ring::make(std::move(named), 1, 3).value();
  }

  // The replicas, the preferred first; then all others.
  static std::vector<NodeIndex> order_of(const Ring& ring) {
    std::vector<NodeIndex> order = ring.replicas(Partition{0});
    for (std::size_t i = 0; i < ring.nodes().size(); ++i)
      if (const NodeIndex node{static_cast<std::uint16_t>(i)}; !ring.is_replica(Partition{0}, node))
        order.push_back(node);
    return order;
  }

  Ring ring_;
  const std::vector<NodeIndex> order_;
  PeerStates peer_states_;
  Replicas replicas_;
  std::optional<Keyspace> keyspace_;  // Empty if this node holds no replica.
  HlcClock hlc_{500};
  storage::MemoryEngine engine_;
  Instant now_;
  Outbox left_;
};

// The only message in `effects`, which is a T to `to`.
template <typename T>
T only_message(const Effects& effects, NodeIndex to) {
  KV_CHECK(effects.messages.size() == 1 && effects.messages[0].to == Envelope::Recipients{to},
           "one message, to the node that was named");
  return std::get<T>(effects.messages[0].message.body);
}

}  // namespace kv::sim
