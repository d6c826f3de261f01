// The Redis clients of a bank plan (plan.h), which test that commands arrive whole and in order.
//
// They send the transfers and audits of ledger.h, and the transfers and claims that tests of real
// nodes send (workloads/invariants.h). They also rotate a list with LMOVE, and run a rate limiter whose
// keys expire. If the run begins before disk format 3, judgement begins once all nodes know of the vote
// and all replicas have the earlier writes.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "jepsen-style-tests/history/history.h"
#include "jepsen-style-tests/simulation/bank/ledger.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/violations.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class BankClients {
 public:
  using Say = std::function<void(const std::string&)>;

  // `plan` and `cluster` outlive this object. `say` adds a line to the transcript, and may be null.
  BankClients(const Plan& plan, Cluster& cluster, Violate violate, Say say);

  // Sends one command. Action::key is its BankUse, and Action::value seeds its choices.
  void start(const Action& action);
  // Sends the command, and lets time pass until its reply is there.
  RedisReply ask(std::size_t node, redis::Args args, Level level);
  // Returns false if somebody else sent the command.
  bool on_reply(const ClientCommandReply& reply);
  // Runs one of these clients' scripts. They are C++ functions, since Lua is outside the core.
  RedisReply run_script(const std::string& source, const redis::Args& arguments,
                        const redis::RunCommand& call);
  // Audits the node's own replica, if the plan asks for that after every change.
  void on_objects_changed(std::size_t node);

  // While this is on, every new command at ONE or LOCAL must succeed in less than a round trip to
  // another region. It has no effect if the database is pinned.
  void expect_local_service(bool is_expected) { expects_local_service_ = is_expected; }

  Partition partition() const { return partition_; }
  // Returns the node that has answered the last write in the region of `node`.
  std::size_t primary_near(std::size_t node) const;
  // Returns the writes that any replica has.
  Clock all_writes() const;
  bool all_replicas_have(const Clock& writes) const;
  bool is_judging() const { return is_judging_; }

  // Lets time pass until no client waits.
  void await_answers();
  // Call this once all replicas are equal.
  void check_at_end(const OrderPromises& promises);

 private:
  using OnReply = std::function<void(const RedisReply&, const Ledger::Service&)>;
  struct Request {
    redis::Args args{};
    OnReply on_reply{};
    bool may_be_stale = false;
  };
  struct Pending {
    std::size_t node = 0;
    std::uint64_t incarnation = 0;
    Ledger::Service service{};
    bool needs_local_service = false;
    OnReply on_reply{};
    bool may_await_probe = false;  // If it changes nothing. See send().
  };
  using Operations = std::deque<history::Operation>;

  std::uint64_t send(std::size_t node, Request request, Level level, std::int64_t timeout_ms);
  bool is_waiting(std::uint64_t id) const;
  void begin_judging_if_due();
  // Returns the key for `name`. Commands that are not judged get other keys than those that are.
  std::string key_for(const std::string& name) const;

  Request choose(BankUse use, Level level, Rng& rng);
  Request transfer(std::size_t padding, Rng& rng);
  Request audit(bool may_be_stale);
  Request rotate_ring();
  Request audit_ring(bool may_be_stale);
  // Returns a request of workloads/invariants.h, whose outcome will be recorded in `operations`.
  static Request recorded(const std::string& text, Level level, Operations& operations);
  void check_histories(const OrderPromises& promises);

  const Plan& plan_;
  Cluster& cluster_;
  const Violate violate_;
  const Say say_;
  const Partition partition_;
  Ledger ledger_;
  std::map<std::uint64_t, Pending> pending_;      // By request id.
  std::vector<std::uint64_t> replica_audits_;     // The id of the last one at each node.
  std::map<std::string, std::size_t> primaries_;  // By region.
  std::optional<Clock> writes_before_vote_;
  bool is_judging_ = false;
  bool expects_local_service_ = false;
  std::uint64_t sent_ = 0;

  std::map<std::string, Operations> banks_;  // By name.
  std::size_t bank_requests_ = 0;
  Operations claims_;
  Operations unjudged_;
  std::string ring_with_duplicates_;  // The first that was read above ONE.
};

}  // namespace kv::sim
