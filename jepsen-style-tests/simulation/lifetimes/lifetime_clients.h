// Sends the requests of the workload "lifetimes", and keeps each key's history for the judges.
#pragma once

#include <map>
#include <vector>

#include "jepsen-style-tests/simulation/judges/true_time.h"
#include "jepsen-style-tests/simulation/lifetimes/key_history.h"
#include "jepsen-style-tests/simulation/run_log.h"

namespace kv::sim {

class LifetimeClients {
 public:
  LifetimeClients(const Plan& plan, Cluster& cluster, const TrueTime& time, RunLog& log);

  // `is_settled` is as in KeyReading.
  void send(const Action& action, bool is_settled = false);
  void on_issued(const Delta& delta);
  void on_reply(const ClientReply& reply);

  void check_replicas(std::uint32_t key) const;
  void check_conflicts() const;

 private:
  struct Key {
    Place place;
    KeyHistory history{};
    bool is_touched() const { return storage::policy_of(place.key).is_ordered(); }
  };
  struct Sent {
    Action action;
    KeyReading reading;
  };

  void on_written(const Sent& sent, const WriteResult& result);
  void check_reading(Sent sent) const;
  Violate violate_for(std::uint32_t key) const;

  Cluster& cluster_;
  const TrueTime& time_;
  RunLog& log_;
  std::vector<Key> keys_;
  std::map<std::string, std::uint32_t> numbers_;  // Of the keys, by storage key.
  std::map<std::uint64_t, Sent> sent_;            // By the id of the reply.
  std::map<std::uint64_t, Sent> first_attempts_;  // By RequestId::name.
};

}  // namespace kv::sim
