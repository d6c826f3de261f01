// Clients of strict keys, over gRPC and as Redis clients. Whatever happens to the cluster, what they are told must have one order.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "jepsen-style-tests/checkers/strict/linearizable.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/violations.h"

namespace kv::sim {

class StrictClients {
 public:
  // Both outlive this.
  StrictClients(const Plan& plan, Cluster& cluster, Violate violate);

  // What was asked for, in words.
  std::string start(const Action& action);
  // Empty: it is for another client.
  std::string answered(const ClientReply& reply);

  // What is promised holds if disks are lost one after another: the next not before the last one's replicas vote again.
  bool may_lose_disk(std::size_t node);
  void disk_lost(std::size_t node) { forgetful_.insert(node); }
  void clocks_are_set() { clocks_set_us_ = cluster_.now().us; }

  // These nodes, one bit each, are well and reach only each other: they serve the keys of which they have a majority.
  void check_served(std::uint32_t nodes);
  void check_at_end();

 private:
  using Operation = check::StrictOperation;
  struct Asked {
    std::uint32_t key = 0;
    Operation operation{};
    WriteOptions options{};
    bool is_command = false;
    int open = 0;  // attempts that may have been applied, as far as is known
  };
  struct Seen {
    std::optional<std::string> value;
    std::uint64_t fence = 0;
  };
  struct Sent {
    std::size_t asked = 0;
    std::size_t node = 0;
    std::uint64_t incarnation = 0;
  };

  Asked make(const Action& action) const;
  void send(std::size_t node, std::size_t place);
  Operation::Outcome outcome_of(const ClientReply& reply, Operation& operation);
  bool is_served(std::uint32_t key, std::size_t node, Kind kind);
  void check_fences(const std::vector<Operation>& all);

  const Plan& plan_;
  Cluster& cluster_;
  const Violate violate_;
  const bool are_clocks_right_;
  const std::int64_t early_ms_;  // by how much a time to live may be cut short
  std::int64_t clocks_set_us_ = Operation::kNever;
  std::vector<Asked> asked_;
  std::map<std::uint64_t, Sent> under_way_;
  std::map<std::uint64_t, std::size_t> requests_;  // by Action::request
  std::vector<Seen> seen_;                         // by key, whoever saw it last
  std::set<std::size_t> forgetful_;
};

}  // namespace kv::sim
