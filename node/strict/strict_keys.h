// Operations on strict keys: which replica coordinates each, and its answer.
//
// The first replica that can coordinates all writes of a key, so that their ballots do not compete.
// Only speed depends on that. Any replica tries reads of its own clients first.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/strict/acceptor_recovery.h"
#include "node/strict/rounds.h"

namespace kv {

class StrictKeys {
 public:
  using Task = strict::Task;

  // What is given by reference outlives it.
  StrictKeys(const PeerStates& peer_states, Replicas& replicas, Router& router,
             strict::Commands& commands, Rng rng, std::size_t max_pending,
             RequestLimits request_limits);

  void start(Step& step, ClientWrite write);
  void start(Step& step, ClientGet get);
  void start(Step& step, ClientCommand command);

  void expire(Step& step, std::vector<ReplicaEvents::ToExpire> keys);
  bool can_expire_more() const;

  // False: the message is about something else.
  bool handle(Step& step, NodeIndex from, Message& message);
  void on_peer_up(NodeIndex peer);
  void on_peer_down(Step& step, NodeIndex peer);
  void on_new_ring();
  void set_low_disk(std::string why, Instant full_until);  // as in DiskSpaceChanged

  bool awaits_sync() const { return voter_.awaits_sync(); }
  void on_sync_begun() { voter_.on_sync_begun(); }
  void on_synced() { voter_.on_synced(); }

  void maintain(Instant now);  // from time to time
  void flush(Step& step);      // at the end of a group
  Instant next_wake() const { return rounds_.next_wake(); }

  std::size_t pending() const { return rounds_.pending() + router_.forwarded(kKind); }
  std::size_t pending_for_clients() const { return pending() - expiring_; }
  StrictCounters counters() const;

  // For the router (Routable).
  static constexpr RouteKind kKind = RouteKind::kStrict;
  Candidates candidates(const Step& step, const Task& task) const;
  void execute(Step& step, Task task);
  static StrictRequest message(const Task& task, const RequestHeader& header) {
    return {header, task.operation};
  }
  void retry(Step& step, Task task);
  void fail(Step& step, Task task, Outcome outcome);

 private:
  void admit(Step& step, Task task);
  bool only_reads(const StrictOperation& operation) const;
  bool needs_space(const StrictOperation& operation) const;
  bool is_coordinator(const Step& step, const Task& task) const;
  void on_request(Step& step, NodeIndex from, Partition partition, StrictRequest& request);
  void handle_for_replica(Step& step, NodeIndex from, Message& message);
  void on_result(Step& step, Task task, StrictResult result);
  void answer(Step& step, Task task, StrictResult result);
  ClientReply reply_to(Task task, StrictResult result) const;

  const PeerStates& peer_states_;
  Replicas& replicas_;
  Router& router_;
  strict::Commands& commands_;
  const std::size_t max_pending_;
  strict::Voter voter_;
  strict::AcceptorRecovery recovery_;
  strict::FollowUps follow_ups_;
  strict::Rounds rounds_;

  std::string low_disk_;
  std::size_t expiring_ = 0;
  std::size_t expiring_bytes_ = 0;
  std::uint64_t refused_ = 0;
  bool is_recovery_due_ = true;
};

}  // namespace kv
