// An operator who upgrades a cluster while its clients work: restarts one node after another with the new program, and then starts the
// vote on the latest disk format.
//
// The history excuses a node from its stop until all hear it again. Not thread-safe; see Nodes. Errors are thrown.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "jepsen-style-tests/process/jepsen/nodes.h"
#include "jepsen-style-tests/process/jepsen/recorder.h"
#include "kv/client.h"

namespace kv::jepsen {

struct RollingUpgrade {
  Nodes& nodes;
  client::Client& admin;
  Recorder& recorder;
  std::function<void()> await_ready;  // returns when all nodes hear each other
  std::function<void()> look_after;   // is called while nothing is being changed

  // Clients get several seconds with each state of the cluster. Throws if the vote does not raise the disk format.
  // Returns the format that the cluster had before.
  std::uint32_t upgrade_to(const std::string& binary) const;

 private:
  void let_clients_work() const;
  std::uint32_t vote() const;
};

}  // namespace kv::jepsen
