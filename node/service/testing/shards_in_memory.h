// The operations of one node on real shards over an in-memory engine: for tests. The node's peers exist only as far as the
// test says that they are up.
//
// Threads: as its parts; made and destroyed by one.
#pragma once

#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "node/base/check.h"
#include "node/runtime/shard/outgoing_frames.h"
#include "node/runtime/shard/testing/gated_engine.h"
#include "node/service/operations/operations.h"
#include "node/service/watch/watch_hub.h"

namespace kv {

class ShardsInMemory {
 public:
  // Two shards and four partitions, of which each of up to three nodes holds every one. With `regions`, one for each node, all
  // nodes hold everything.
  explicit ShardsInMemory(std::size_t nodes = 1, const Shard::Options& options = {},
                          const WatchHub::Options& watch = {},
                          const std::vector<std::string>& regions = {},
                          Level default_level = Level::kQuorum)
      : ring_(make_ring(nodes, regions)),
        watch_hub_(engine_, ring_.catalog(), watch),
        shards_(make_shards(options)),
        operations_(shards_, ring_, [](Buckets::Novelty) { return std::string(); },
                    {.default_level = default_level}) {
    for (const auto& shard : shards_.all())
      KV_CHECK(shard->recover(true).ok(), "a disk without faults");
    watch_hub_.start();
    for (const auto& shard : shards_.all()) shard->start();
  }
  ~ShardsInMemory() { stop(); }
  void stop() {
    operations_.deleter().stop();
    engine_.commits().open();
    engine_.syncs().open();
    for (const auto& shard : shards_.all()) shard->stop();
  }
  ShardsInMemory(const ShardsInMemory&) = delete;
  ShardsInMemory& operator=(const ShardsInMemory&) = delete;

  const Operations& operations() const { return operations_; }
  const Watching& watching() const { return watching_; }
  WatchHub& watch_hub() { return watch_hub_; }
  const Shards& shards() const { return shards_; }
  const Ring& ring() const { return ring_; }
  storage::GatedEngine& engine() { return engine_; }

  // They say that they are as empty as this node, and nothing else ever. Returns when this node knows it, and so writes by itself.
  void set_all_peers_up() {
    for (std::size_t i = 1; i < ring_.nodes().size(); ++i) {
      const NodeIndex peer{static_cast<std::uint16_t>(i)};
      for (const auto& shard : shards_.all()) shard->post(PeerUp{peer});
      for (std::uint32_t p = 0; p < ring_.all_partitions(); ++p)
        shards_.all()[p % shards_.all().size()]->post(
            FromPeer{peer,
                     {Partition{static_cast<std::uint16_t>(p)},
                      Probe{Clock{}.digest(), Clock{}.digest()}}},
            1);
    }
    for (const auto& shard : shards_.all())
      while (is_catching_up(*shard)) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }

 private:
  bool is_catching_up(Shard& shard) const {
    std::promise<bool> answer;
    shard.look([&](const Core& core) {
      bool some = false;
      for (std::uint32_t p = 0; p < ring_.all_partitions(); ++p)
        some |= core.inspect().is_catching_up(Partition{static_cast<std::uint16_t>(p)});
      answer.set_value(some);
    });
    return answer.get_future().get();
  }

  static Ring make_ring(std::size_t nodes, const std::vector<std::string>& regions) {
    std::vector<RingNode> named;
    for (std::size_t i = 1; i <= nodes; ++i)
      named.push_back({"n" + std::to_string(i), "", regions.empty() ? "" : regions[i - 1]});
    return Ring::make(std::move(named), 4, regions.empty() ? 3 : static_cast<std::uint32_t>(nodes))
        .value();
  }

  std::vector<std::unique_ptr<Shard>> make_shards(Shard::Options options) {
    std::vector<std::unique_ptr<Shard>> shards;
    options.on_commit = [this] { watch_hub_.committed(); };
    for (options.core.shard = 0; options.core.shard < 2; ++options.core.shard) {
      options.core.shards = 2;
      ++options.seed;  // as in a node, no two replicas have the same actor
      shards.push_back(std::make_unique<Shard>(options, ring_, NodeIndex{0}, engine_, outgoing_));
    }
    return shards;
  }

  storage::GatedEngine engine_;
  const Ring ring_;
  WatchHub watch_hub_;
  OutgoingFrames outgoing_{[](NodeIndex, const std::string&) {}};
  const Shards shards_;
  const Operations operations_;
  const Watching watching_{
      operations_, ring_, NodeIndex{0}, watch_hub_, {[] { return std::set{NodeIndex{0}}; }, {}}};
};

}  // namespace kv
