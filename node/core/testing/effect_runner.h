// EffectRunner carries out the effects of a core's turn: it commits, syncs, sends and replies.
//
// It keeps the contract in node/messages/effects.h, and is as unkind as that contract allows. For example, a sync takes effect
// either at its start or at its end.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "node/core/testing/clients.h"
#include "node/core/testing/disks.h"
#include "node/core/testing/event_queue.h"
#include "node/core/testing/network.h"
#include "node/core/testing/nodes.h"
#include "node/core/testing/processes.h"

namespace kv::sim {

class EffectRunner {
 public:
  EffectRunner(EventQueue& queue, Disks& disks, Nodes& nodes, Network& network, Clients& clients,
               Processes& processes)
      : queue_(queue),
        disks_(disks),
        nodes_(nodes),
        network_(network),
        clients_(clients),
        processes_(processes) {}

  void carry_out(std::size_t node, std::size_t shard, Effects& effects);

  // The first node for whose effects `when` is true dies after their commit, before it has sent anything. Null: none does.
  void crash_after_commit(std::function<bool(std::size_t node, const Effects&)> when) {
    dies_after_commit_ = std::move(when);
  }
  // Returns the warnings of all cores so far, each with the id of its node.
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  bool commit(std::size_t node, const storage::WriteBatch& batch);
  bool commit_halves(std::size_t node, const storage::WriteBatch& batch);  // a planted bug
  void start_sync(std::size_t node, std::size_t shard);

  EventQueue& queue_;
  Disks& disks_;
  Nodes& nodes_;
  Network& network_;
  Clients& clients_;
  Processes& processes_;
  std::function<bool(std::size_t, const Effects&)> dies_after_commit_;
  std::vector<std::string> warnings_;
};

}  // namespace kv::sim
