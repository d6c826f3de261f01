// Asks the addresses that it was given, in that order, from the one that answered last. The rules are in kv/client.h.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/src/cluster.h"

namespace kv::client {

class OrderedCluster final : public Cluster {
 public:
  // Precondition: `addresses` is not empty, and check_address() accepts each.
  OrderedCluster(const std::vector<std::string>& addresses,
                 const std::shared_ptr<Identity>& identity, std::uint64_t seed,
                 bool are_guesses = false);

  std::optional<Failure> run(const Call& call, Attempt attempt) override;
  std::vector<std::shared_ptr<Node>> nodes() const override { return nodes_; }
  std::size_t preferred() const override { return preferred_.load(std::memory_order_relaxed); }
  void leave(std::size_t index) override;

 private:
  class Request;

  std::vector<std::shared_ptr<Node>> nodes_;
  std::atomic<std::size_t> preferred_{0};  // index of the node to try first
};

}  // namespace kv::client
