// Redis clients of a run: what they ask for, and whether they are answered what they must be.
//
// Each key is used in one way, which decides what can be said of it:
//   own     one client's, at one node and at ONE: it reads what it has written
//   set     a string that is set and read at QUORUM: no read is older than what had been acknowledged before it began
//   patch   a large string that is set, changed in place, deleted and given a time: it never has bytes of two SETs, and no segment outlives its base
//   count   a string, a field of a hash and the score of a member, which are only added to: every addition counts once
//   gather  the members of a set, a hash and a sorted set, and the elements of a list, each unlike any other: all stay that nobody removes
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/violations.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class RedisClients {
 public:
  // Both outlive it.
  RedisClients(Cluster& cluster, Oracle& oracle, Violate violate)
      : cluster_(cluster), oracle_(oracle), violate_(std::move(violate)) {}

  // What was asked for, in words.
  std::string start(const Action& action);
  // In words; empty: it was asked for by somebody else.
  std::string answered(const ClientCommandReply& reply);

  // Once all replicas are equal.
  void check_at_end(bool lost_something);

 private:
  using Args = std::vector<std::string>;

  struct Asked {
    Args args;
    Level level = Level::kOne;
    Instant at;
    std::uint32_t client = 0;
    std::int64_t amount = 0;
  };
  struct Set {  // a value that was set at QUORUM
    Instant begun;
    Instant ended = kNever;
    bool is_acknowledged = false;
  };
  struct Gathered {
    bool is_acknowledged = false;
    bool is_refused = false;
    bool may_be_removed = false;
  };
  struct Sum {
    std::int64_t sent = 0;
    std::int64_t acknowledged = 0;
  };
  // A client's connection to one node, and the key that only it uses. It asks for one thing after another.
  struct Own {
    std::size_t node = 0;
    std::uint64_t incarnation = 0;
    std::string key;
    std::optional<std::int64_t> value;  // that it must read
    bool is_busy = false;
    std::map<Partition, Clock> seen;
    // Every other connection has a set instead of a number.
    bool has_set = false;
    bool is_readonly = false;  // it reads its node's replica, as after READONLY
    std::set<std::string> members{};
  };

  std::string ask(std::size_t node, Args args, const Action& action, Level level,
                  std::int64_t amount = 0);
  std::string use_own(const Action& action);
  std::string use_own_set(const Action& action, Own& own);
  std::string patch(const Action& action);
  void check_unmixed(const std::string& key, const RedisReply& shown);
  std::string find_orphan() const;  // in words; empty: there is none
  void answered_own_set(const Asked& asked, Own& own, const RedisReply& reply);
  void answered_own(const Asked& asked, const ClientCommandReply& reply);
  void answered_set(const Asked& asked, const RedisReply& reply);
  void answered_gather(const Asked& asked, const RedisReply& reply);
  // The same from every node.
  RedisReply read_everywhere(const Args& args);
  void check_sum(const std::string& what, const Sum& sum, const RedisReply& shown,
                 bool lost_something);
  void check_gathered(const std::string& key, const std::vector<std::string>& shown,
                      bool lost_something);

  Cluster& cluster_;
  Oracle& oracle_;
  const Violate violate_;
  std::map<std::uint64_t, Asked> under_way_;
  std::map<std::uint32_t, Own> own_;                            // by client
  std::uint64_t connections_ = 0;                               // made so far
  std::map<std::string, std::map<std::string, Set>> set_;       // by key and value
  std::map<std::string, Sum> sums_;                             // by key
  std::map<std::string, std::map<std::string, Gathered>> all_;  // by key and member
  std::map<std::string, std::size_t> lost_pops_;                // by key: whose answer did not come
  std::set<std::string> patched_;                               // keys
  std::vector<std::string> stale_;  // reads, which are wrong unless something was lost
};

}  // namespace kv::sim
