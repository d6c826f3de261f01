// All that a shard does for strict keys. This class finds each operation a coordinator, and brings its answer back.
//
// The first replica that can do so coordinates all writes of a key, so that they do not outdo each other. Nothing but speed depends on that.
// Any replica looks for its own clients. Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "node/strict/recall.h"
#include "node/strict/rounds.h"

namespace kv {

class StrictKeys {
 public:
  struct Options {
    std::size_t max_pending = 0;
    std::int64_t window_ms = 0;  // as in RequestLimits
    redis::RunScript run_script;
    redis::WantsKeyEvents wants_key_events;
    // To the Redis clients of all nodes.
    std::function<void(Step&, Partition, strict::Publications)> publish;
  };
  // What is given by reference outlives it.
  StrictKeys(const Neighbours& neighbours, Replicas& replicas, PeerRequests& peer_requests, Rng rng,
             Options options);

  void start(Step& step, ClientWrite write);
  void start(Step& step, ClientGet get);
  void start(Step& step, ClientCommand command);

  void expire(Step& step, std::vector<ReplicaNews::ToExpire> keys);
  bool can_expire_more() const;

  // False: the message is about something else.
  bool handle(Step& step, NodeIndex from, Message& message);
  void on_peer_up(NodeIndex peer);
  void on_peer_down(Step& step, NodeIndex peer);
  void on_new_ring();
  void set_shortage(std::string why, Instant full_until);  // as in RoomChanged

  bool awaits_sync() const { return voter_.awaits_sync(); }
  void on_sync_begun() { voter_.on_sync_begun(); }
  void on_synced() { voter_.on_synced(); }

  void maintain(Instant now);  // from time to time
  void flush(Step& step);      // at the end of a group
  Instant next_wake() const;

  std::size_t pending() const { return rounds_.pending() + forwards_.size(); }
  std::size_t pending_for_clients() const { return pending() - expiring_; }
  StrictCounters counters() const;

 private:
  using Task = strict::Task;

  void admit(Step& step, Task task);
  void route(Step& step, Task task);
  std::optional<NodeIndex> coordinator_of(const Task& task, Now now) const;
  void coordinate(Step& step, Task task);
  void forward(Step& step, NodeIndex to, Task task);
  Task take_forward(std::uint64_t request);
  void on_request(Step& step, NodeIndex from, Partition partition, StrictRequest& request);
  void handle_for_replica(Step& step, NodeIndex from, Message& message);
  void on_result(Step& step, Task task, StrictResult result);
  void on_silence(Step& step, Task task, const char* what);
  void answer(Step& step, Task task, StrictResult result);
  ClientReply reply_to(Task task, StrictResult result) const;

  const Neighbours& neighbours_;
  Replicas& replicas_;
  PeerRequests& peer_requests_;
  const Options options_;
  strict::Voter voter_;
  strict::Recall recall_;
  strict::Commands commands_;
  strict::Rounds rounds_;

  std::map<std::uint64_t, Task> forwards_;  // by request; to the last one that each has tried
  std::set<std::pair<Instant, std::uint64_t>> forward_deadlines_;
  std::string shortage_;
  std::size_t expiring_ = 0;
  std::size_t expiring_bytes_ = 0;
  std::uint64_t refused_ = 0;
  bool is_recall_due_ = true;
};

}  // namespace kv
