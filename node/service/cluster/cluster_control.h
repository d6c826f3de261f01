// What operators see and change of the cluster's members. The changes themselves: node/core/topology/membership.h. Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "kv/v1/admin.pb.h"
#include "node/runtime/shard/shard.h"
#include "node/service/buckets/buckets.h"
#include "node/service/cluster/inspection.h"

namespace kv {

class ClusterControl {
 public:
  // Disk formats of a node: the one that it writes, and the latest that it knows.
  struct Formats {
    std::uint32_t written = 1;
    std::uint32_t known = 1;
  };
  // What else is known here. All may be called on any thread.
  struct Node {
    std::string cluster{};
    v1::ClusterMember self{};
    std::function<std::string(const std::string& id)> client_address_of{};
    std::function<bool(const std::string& id)> is_reachable{};
    // Some member that runs a program which knows nothing of changes; empty: there is none.
    std::function<std::string()> older_member{};
    std::function<std::uint64_t()> disk_bytes{};
    // By id: of this node and of the members that are connected.
    std::function<std::map<std::string, Formats>()> formats = [] {
      return std::map<std::string, Formats>();
    };
    const Buckets* buckets = nullptr;  // outlives it
  };

  // `shards` and `ring` outlive it.
  ClusterControl(const Shards& shards, const Ring& ring, Node node)
      : shards_(shards), ring_(ring), node_(std::move(node)) {}

  v1::ClusterResponse look() const;
  void change(const v1::ClusterChange& request, Instant deadline,
              InspectionDone<v1::ClusterResponse> done) const;
  void safe_to_stop(const v1::SafeToStopRequest& request,
                    InspectionDone<v1::SafeToStopResponse> done) const;

 private:
  using Done = InspectionDone<v1::ClusterResponse>;

  void pin(ClientChange change, const Done& done) const;
  void preview_recovery(const ClientChange& change, const Done& done) const;
  void submit(ClientChange change, const Done& done) const;
  void add_members(const Ring& ring, v1::ClusterResponse& out) const;
  void add_plan(const Ring& ring, v1::ClusterResponse& out) const;
  void add_warnings(const Ring& ring, v1::ClusterResponse& out) const;

  const Shards& shards_;
  const Ring& ring_;
  const Node node_;
};

}  // namespace kv
