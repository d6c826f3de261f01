// Asks the addresses that it was given, in that order, from the one that answered last. The rules are in kv/client.h.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/src/cluster.h"
#include "client/src/endpoints.h"
#include "kv/client.h"

namespace kv::client {

class OrderedCluster final : public Cluster {
 public:
  // Precondition: there are endpoints, and check_address() accepts each.
  OrderedCluster(const ClientOptions& options, const std::shared_ptr<Identity>& identity,
                 std::uint64_t seed);

  std::optional<Route> begin_attempt(const Call& call) override;
  std::optional<Verdict> end_attempt(const Call& call, const Route& route,
                                     const Reply& reply) override;
  std::vector<std::shared_ptr<Node>> nodes() const override { return endpoints_.list()->nodes; }
  absl::Status find_region(std::chrono::milliseconds timeout) override {
    return endpoints_.prepare(Clock::now() + timeout);
  }
  std::string region() const override { return endpoints_.region(); }
  std::size_t preferred() const override { return endpoints_.preferred(); }
  void leave(std::size_t index) override { endpoints_.leave(index); }

 private:
  class Request;

  std::optional<Failure> run_attempts(const Call& call, Send send) override;

  Endpoints endpoints_;
};

}  // namespace kv::client
