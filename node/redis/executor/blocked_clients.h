// BlockedClients holds the clients that wait for a key to change, as in BLPOP and XREAD. It answers
// each ClientControl::AwaitKey once: when the key changes at this node, or at the deadline.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "node/base/deadline_map.h"
#include "node/keyspace/leaf_watch.h"
#include "node/redis/executor/runner/runner.h"

namespace kv {

class BlockedClients {
 public:
  // All arguments that are passed by reference must outlive this object.
  BlockedClients(const Replicas& replicas, LeafWatch& leaves, CommandRunner& runner,
                 std::size_t max_clients)
      : replicas_(replicas), leaves_(leaves), runner_(runner), max_clients_(max_clients) {}

  // Blocks the client of an AwaitKey. Answers 1 at once if the key exists, unless a stream is
  // awaited. Answers null if no replica here is in sync, or if `max_clients` are blocked already.
  void await(Step& step, const ClientControl& control);
  // Answers 1 to the clients whose keys have changed; for each key, the earliest deadline first.
  void wake(Step& step);
  // Answers 0 to the clients whose deadline has passed.
  void expire(Step& step);
  Instant next_deadline() const { return waits_.next_deadline(); }

 private:
  using WaitId = std::pair<Instant, std::uint64_t>;  // The deadline and the id of the request.
  struct Wait {
    std::string prefix;  // The storage keys of the awaited leaves begin with this.
    Instant deadline;
  };

  const Replicas& replicas_;
  LeafWatch& leaves_;
  CommandRunner& runner_;
  const std::size_t max_clients_;
  DeadlineMap<WaitId, Wait> waits_;
  std::map<std::string, std::set<WaitId>> by_prefix_;
};

}  // namespace kv
