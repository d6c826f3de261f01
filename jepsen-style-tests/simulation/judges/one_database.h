// Redis clients that pipeline commands of all data types on shared keys. Their answers must have an order that a single server could have
// given, however slow a node is.
//
// After some commands all clients move on to two new keys, so that each such stretch is judged by itself. Only two things end the judgement
// of a stretch early: a partition, and the crash of a node that alone had a write, or that may have written a part of a command.
//
// In some seeds the clients also send FLUSHDB, which belongs to every stretch that has begun by its end.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "jepsen-style-tests/checkers/redis/one_order.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/violations.h"
#include "jepsen-style-tests/workloads/commands.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

// Returns the reply in the notation of checkers/redis/one_server.h.
std::string as_one_server(const RedisReply& reply);

class OneDatabase {
 public:
  // Both outlive it.
  OneDatabase(const Plan& plan, Cluster& cluster, Violate violate);

  // What was asked for, in words.
  std::string start(const Action& action);
  // In words; empty: somebody else asked for it.
  std::string answered(const ClientCommandReply& reply);

  std::size_t primary() const { return primary_; }  // who has executed the last write
  bool has_only_copy(std::size_t node) const;       // of some write

  // What is about to happen to the cluster.
  void on_crash(std::size_t node);
  void on_stop_or_start();
  void on_partition();
  void on_heal();

  // An orderly stop: the node's clients go elsewhere, and it hands over.
  void leave(std::size_t node);
  bool is_leaving() const { return leaving_.has_value(); }
  std::optional<std::size_t> take_left();  // the node, once it may stop

  // Lets time pass until no client waits.
  void await_answers();
  // Once all replicas are equal. How much was judged, in words.
  std::string check_at_end();

 private:
  struct Stretch {
    workload::SharedKeys keys;
    Partition partition;     // In a sharded database, the keys of each stretch share a hash tag.
    std::size_t length = 0;  // in commands
    std::vector<check::Asked> asked{};
    Instant judged_until = kNever;
  };
  struct Connection {
    std::size_t node = 0;
    std::uint64_t incarnation = 0;
    Level level = Level::kOne;
    std::map<Partition, Clock> seen{};
    std::size_t under_way = 0;
    bool is_closed = false;
  };
  struct Place {
    std::size_t stretch = 0;
    std::size_t number = 0;
  };

  bool is_alive(const Connection& connection) const;
  std::uint64_t connected(const Action& action, Rng& rng);
  std::uint64_t connect(std::size_t node, Level level);
  void next_stretch();
  void end_judgement();
  std::string send(std::uint64_t connection, std::size_t stretch,
                   std::vector<workload::Command> commands);
  bool somebody_waits() const;
  std::string flush(std::uint64_t connection);
  void judge_no_further(std::size_t stretches);  // the first so many
  std::vector<check::Asked> with_flushes(std::size_t stretch) const;

  const Plan& plan_;
  Cluster& cluster_;
  const Violate violate_;
  Rng rng_;
  Rng flush_rng_;
  std::uint64_t flush_share_ = 0;  // one in so many commands; 0: none
  std::vector<Place> flushes_;
  std::size_t out_of_reach_ = 0;  // a flush may not see all writes of the first so many stretches
  std::map<std::uint64_t, Connection> connections_;  // by their numbers, from 1 on
  std::map<std::uint32_t, std::uint64_t> clients_;   // the connection of each
  std::map<std::uint64_t, Place> under_way_;         // by request
  std::vector<Stretch> stretches_;
  std::uint64_t values_ = 0;
  std::size_t primary_ = 0;
  std::map<Partition, std::size_t> primaries_;  // Like primary(), for each partition.
  Instant partitioned_until_;  // with the time that the sides need to agree on one primary
  Instant may_fail_until_;     // a command that is sent before
  std::optional<std::size_t> leaving_;
  std::uint64_t leave_request_ = 0;  // 0: it is answered
};

}  // namespace kv::sim
