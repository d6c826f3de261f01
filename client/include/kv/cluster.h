// The nodes of a cluster, and changes of them: what Client::cluster() and the functions behind it take and return. Plain data.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace kv::client {

// What a node says of the cluster.
struct ClusterState {
  struct Member {
    std::string id{};
    std::string client_address{};
    std::string zone{};
    std::string state{};               // "member", "joins", "leaves" or "lost"
    std::uint64_t replicas = 0;        // of partitions that it holds
    std::uint64_t replicas_after = 0;  // once the plan is done
    bool is_reachable = false;         // from the node that answers
    std::string region{};              // empty: the cluster has no regions
    std::string region_after{};        // once the plan is done
  };

  std::string cluster{};
  std::string id{};        // of the node that answers
  bool is_member = false;  // whether it is one
  std::uint64_t version = 0;
  std::uint64_t partitions = 0;
  std::uint64_t replicas = 0;  // of each partition, as wished for
  std::vector<Member> members{};

  // The last change.
  std::string plan{};  // "none", "planned", "running", "done" or "aborted"
  std::vector<std::string> adds{};
  std::vector<std::string> removes{};
  std::uint64_t copies = 0;  // replicas that it brings to other nodes
  std::uint64_t copies_done = 0;
  std::uint64_t copy_bytes = 0;  // of one of them, about; 0: not known
  std::int64_t began_ms = 0;     // since 1970-01-01 UTC, like the next; 0: not yet
  std::int64_t ended_ms = 0;
  std::chrono::milliseconds left{};  // until it ends, about; 0: not known
  std::vector<std::string>
      waits_for{};                      // ids of nodes that have a part in it and cannot be reached
  std::vector<std::string> warnings{};  // for people

  // Disk formats: the oldest that a connected member writes, and the one that all must know.
  std::uint32_t format = 1;
  std::uint32_t voted_format = 1;

  std::uint64_t generation = 0;               // how often regions were given up
  std::map<std::string, std::string> pins{};  // by Redis database: the region of its only primary
};

struct ClusterPlan {
  struct Add {
    std::string id{};
    std::string address{};  // "host:port" for clients; the node runs, and says the rest itself
  };
  std::vector<Add> add{};
  std::vector<std::string> remove{};             // ids
  std::uint32_t replicas = 0;                    // of each partition from then on; 0: as before
  std::map<std::string, std::string> regions{};  // by id, of members and of nodes that are added
};

struct StopAdvice {
  bool is_safe = false;
  std::uint64_t partitions = 0;                   // that clients would miss
  std::vector<std::string> membership_waiting{};  // other nodes that do not vote on members yet
};

}  // namespace kv::client
