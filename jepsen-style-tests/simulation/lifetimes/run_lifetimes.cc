#include "jepsen-style-tests/simulation/lifetimes/run_lifetimes.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/drivers/network_faults.h"
#include "jepsen-style-tests/simulation/judges/patience.h"
#include "jepsen-style-tests/simulation/lifetimes/lifetime_clients.h"
#include "node/base/simulation.h"

namespace kv::sim {
namespace {

class LifetimesRun final : private Observer {
 public:
  LifetimesRun(const Plan& plan, bool with_transcript)
      : plan_(plan),
        cluster_(plan.cluster, this),
        log_(plan, cluster_, outcome_, with_transcript),
        time_(cluster_, plan.wrong_clock.value_or(0), plan.cluster.core.max_clock_skew_ms,
              [this](Check check, std::string text) { log_.violate(check, std::move(text)); }),
        network_(cluster_, log_),
        clients_(plan, cluster_, time_, log_) {}

  Outcome play() {
    is_playing_ = true;
    simulation::on_issued = [this](const Delta& delta) { clients_.on_issued(delta); };
    cluster_.run_for(3'000);  // The nodes connect and bootstrap.
    // The plan's time stands still during an audit.
    std::int64_t planned_ms = 0;
    for (const Action& action : plan_.actions) {
      cluster_.run_for(action.at_ms - std::exchange(planned_ms, action.at_ms));
      if (!apply(action)) continue;
      log_.say([&] { return to_string(action); });
      log_.count(action.kind);
    }
    mend_and_audit();
    clients_.check_conflicts();
    check_collected();
    simulation::on_issued = nullptr;
    outcome_.trace = cluster_.queue().trace();
    outcome_.simulated_us = cluster_.now().us;
    return std::move(outcome_);
  }

 private:
  // Returns false if the action does not apply to the cluster as it is.
  bool apply(const Action& action) {
    const bool is_up = cluster_.nodes().is_up(action.node);
    switch (action.kind) {
      case Kind::kPut:
      case Kind::kDelete:
      case Kind::kGet:
        clients_.check_replicas(action.key);
        if (is_up) clients_.send(action);
        last_deadline_ms_ = std::max(last_deadline_ms_, log_.now_ms() + action.amount);
        return is_up;
      case Kind::kCrash:
        if (is_up) cluster_.processes().crash(action.node, Disk::kKept);
        return is_up;
      case Kind::kStop:
        if (is_up) cluster_.processes().stop(action.node);
        return is_up;
      case Kind::kStart:
        return !is_up && cluster_.processes().start(action.node);
      case Kind::kStartAll:
        mend_and_audit();
        return true;
      case Kind::kClockJump:
        cluster_.clocks().set_wall_offset(action.node, action.amount);
        return true;
      default:
        return network_.apply_to_network(action);
    }
  }

  void mend_and_audit() {
    constexpr std::int64_t kAuditMs = 50;
    log_.say([] { return "all is mended"; });
    network_.apply_to_network({.kind = Kind::kHeal});
    cluster_.run_for(std::max<std::int64_t>(last_deadline_ms_ - log_.now_ms(), 0));
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      if (!cluster_.nodes().is_up(node)) cluster_.processes().start(node);
    const std::int64_t mended_ms = log_.now_ms();
    if (!eventually([&] { return all_know_time() && cluster_.inspect().difference().empty(); }))
      return log_.violate(Check::kConverges, cluster_.inspect().difference());
    outcome_.equal_after_ms = log_.now_ms() - mended_ms;
    for (std::uint32_t key = 0; key < plan_.keys; ++key) {
      clients_.check_replicas(key);
      const auto node = static_cast<std::uint32_t>(key % cluster_.size());
      clients_.send({.kind = Kind::kGet, .node = node, .key = key, .amount = kAuditMs}, true);
    }
    cluster_.run_for(kAuditMs + 1);
  }

  void check_collected() {
    if (!eventually([&] { return stored_objects() == 0; }))
      return log_.violate(Check::kAtRest,
                          absl::StrCat(stored_objects(), " objects are never collected"));
    // The inspector tells by each machine's own clock what is overdue.
    cluster_.clocks().set_wall_offset(plan_.wrong_clock.value_or(0), 0);
    if (!eventually([&] { return cluster_.inspect().is_quiet(); }))
      log_.violate(Check::kAtRest,
                   "all objects are collected, but the cluster does not come to rest");
  }

  bool eventually(const std::function<bool()>& condition) {
    for (std::int64_t ms = 0; ms < kRestWithinMs; ms += kLookEveryMs) {
      cluster_.run_for(kLookEveryMs);
      if (condition()) return true;
    }
    return false;
  }

  bool all_know_time() const {
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      if (!time_.knows_time(node)) return false;
    return true;
  }

  std::size_t stored_objects() const {
    std::size_t count = 0;
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      for (std::uint32_t p = 0; p < cluster_.ring().partitions(); ++p)
        count +=
            cluster_.inspect().whole_objects(node, Partition{static_cast<std::uint16_t>(p)}).size();
    return count;
  }

  void on_commit(std::size_t node, const storage::WriteBatch& batch) override {
    if (is_playing_ && log_.tracer() != nullptr) log_.tracer()->on_commit(node, batch);
  }
  void on_event(std::size_t node, std::size_t shard, const Event& event) override {
    if (!is_playing_) return;
    if (log_.tracer() != nullptr) log_.tracer()->on_event(node, event);
    time_.on_event(node, shard, event);
  }
  bool on_reply(const ClientReply& reply) override {
    clients_.on_reply(reply);
    return true;
  }

  const Plan& plan_;
  bool is_playing_ = false;  // The cluster's constructor already calls its observer.
  Outcome outcome_;
  Cluster cluster_;
  RunLog log_;
  TrueTime time_;
  NetworkFaults network_;
  LifetimeClients clients_;
  std::int64_t last_deadline_ms_ = 0;
};

}  // namespace

Outcome play_lifetimes(const Plan& plan, bool with_transcript) {
  return LifetimesRun(plan, with_transcript).play();
}

}  // namespace kv::sim
