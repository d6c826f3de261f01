// Operators who remove nodes from the cluster and add them again, by the commands that `kv cluster` has.
//
// Each works on a thread of its own, because a change may wait for nodes that are down, and asks another node where it can. Nodes that are
// to leave and others that are to come back meanwhile are one change: a replacement. Each operator wants all nodes to be members but its own,
// so two of them undo each other's changes. Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kv/client.h"

namespace kv::jepsen {

class MembershipNemesis {
 public:
  // `addresses`: for clients, by the names of all nodes; at first all are members.
  MembershipNemesis(const std::map<std::string, std::string>& addresses,
                    const client::Credentials& credentials, std::uint64_t seed);
  ~MembershipNemesis();

  void remove(const std::string& node, std::size_t number);  // by the operator of that number
  void add(const std::string& node);                         // nobody wants it to leave any more

  // Is a member, and to remain one, and nothing moves.
  bool is_settled(const std::string& node) const;

 private:
  class Operator;
  std::vector<std::unique_ptr<Operator>> operators_;
};

// How what the nodes know of the cluster differs; empty: it does not. By the names of all nodes, which all are to be members.
std::string disagreement(const std::map<std::string, client::ClusterState>& states);

}  // namespace kv::jepsen
