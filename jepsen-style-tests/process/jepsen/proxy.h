// Cuts the links between nodes that share the loopback interface, by running scripts/cluster_proxy.py.
//
// Not thread-safe. The proxy ends with this object, and with the thread that made it. Errors are thrown.
#pragma once

#include <sys/types.h>

#include <filesystem>
#include <map>
#include <memory>
#include <string>

#include "jepsen-style-tests/faults/schedule.h"
#include "jepsen-style-tests/process/harness/process.h"

namespace kv::jepsen {

// Whether the nemesis does nothing but cut links between nodes, which the proxy can do.
bool is_partition(const fault::Nemesis& nemesis);
bool needs_root(const fault::Nemesis& nemesis);

class Proxy {
 public:
  // Listens on the peer address of each node. `folder` is that of the run.
  Proxy(std::filesystem::path folder, const std::map<std::string, std::string>& peer_addresses);

  // Where the node has to listen for its peers.
  const std::string& target(const std::string& node) const { return targets_.at(node); }
  // The proxy recognises the connections of a node by its process.
  void note_process(const std::string& node, pid_t pid) const;
  // Cuts these directions, and heals all others.
  void cut(const fault::Directions& directions) const;

 private:
  const std::filesystem::path folder_;
  std::map<std::string, std::string> targets_;
  std::unique_ptr<e2e::Process> process_;
};

}  // namespace kv::jepsen
