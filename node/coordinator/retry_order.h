// Decides whether a retry may be answered for an earlier attempt, where the latest write wins.
//
// A first attempt takes its timestamp from one clock, and learns from the acknowledgements whether it
// has lost to an earlier write (pending_writes.cc). If its coordinator stalls or dies, nobody finishes that
// check. The retry must then write the value again, but only if the attempt has lost to a write that
// came before the request. It must not undo a write that came after it.
//
// Each replica remembers the key's timestamp at the moment when it first heard of the request. Every
// write that was acknowledged before the request began had reached a quorum by then. So the greatest of
// those timestamps in any quorum is a *bound* for all such writes, and whatever is above it is in order.
//
// See docs/design/request-ids.md#the-order-of-a-retry. Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "node/messages/request.h"
#include "node/replica/peer_states.h"

namespace kv {

// Returns the description of an attempt that this node makes now, without what depends on its order.
// It is undescribed until the cluster has voted for kAttemptsFormat.
Attempt describe_attempt(const PeerStates& peer_states, const ClientWrite& write);

// Returns the value of Attempt::coordinator for a node.
std::uint32_t coordinator_hash(const Ring& ring, NodeIndex node);

// Returns the attempt that a retry is answered for: the latest of those whose order was checked, or
// else the latest. Precondition: there is one.
const storage::RequestRecord& leading_attempt(const std::vector<StoredRequest>& attempts);

// True if the retry has to check the order of these attempts. It need not if one of them has checked
// it, and it cannot if one was made at a level that may have been acknowledged without its quorum.
bool needs_order_check(const std::vector<StoredRequest>& attempts, const Attempt& retry);

// Returns what a replica that holds `object` and these attempts knows about their order.
AttemptOrder report_order(const Replica& replica, const Object& object,
                          const std::vector<StoredRequest>& attempts, const OrderQuestion& asked);

// Judges the answers of a partition's replicas, this node's own among them.
class RetryOrder {
 public:
  enum class Verdict : std::uint8_t {
    kInOrder,     // The retry is answered for the leading attempt.
    kWriteAgain,  // The attempts have lost to an earlier write, and nothing has been written since.
    kExchange,    // The replicas must first exchange their writes.
    kUndecided,   // The answers so far allow both.
  };

  // Precondition: the answer has an `order`.
  void on_answer(NodeIndex from, WriteAnswer answer) { answers_[from] = std::move(answer); }

  // `attempts` are those that this node knows, and need a check. `quorum` is empty.
  Verdict verdict(const PeerStates& peer_states, const Quorum& quorum, const Policy& policy,
                  const std::vector<StoredRequest>& attempts) const;

  // Returns the greatest timestamp in the answers, and the dots of all versions in them.
  Hlc latest() const;
  Clock versions() const;

 private:
  // The bound lies between these two, depending on what the replicas without an answer would say.
  struct Bound {
    Hlc least;
    Hlc greatest;
  };
  Bound bound(const Ring& ring, const Quorum& quorum,
              const std::vector<StoredRequest>& attempts) const;

  std::map<NodeIndex, WriteAnswer> answers_;
};

}  // namespace kv
