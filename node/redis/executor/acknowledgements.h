// CommandAcknowledgements holds back the replies of executed Redis commands until enough replicas
// have acknowledged their writes. If the deadline comes first, the reply is an error.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "node/base/deadline_map.h"
#include "node/redis/executor/replies.h"
#include "node/redis/executor/task.h"
#include "node/ring/quorum.h"

namespace kv {

class CommandAcknowledgements {
 public:
  // All arguments must outlive this object.
  CommandAcknowledgements(const PeerStates& peer_states, const Replicas& replicas,
                          CommandReplies& replies)
      : peer_states_(peer_states), replicas_(replicas), replies_(replies) {}

  // Returns the quorum that the command needs, with this node's commit already counted.
  Quorum own_quorum(const ClientCommand& command) const;
  // Sends `reply` once a quorum has `task.dots`. `awaits_earlier_writes` says that the command
  // wrote nothing, and that these are the dots of earlier writes.
  void await_quorum(Step& step, CommandTask task, RedisReply reply, bool awaits_earlier_writes);

  // Records that `node` has `dots`, on its disk if `durable`, and sends the replies that are ready.
  void on_confirmed(Step& step, NodeIndex node, Partition partition, const Clock& dots,
                    bool durable = false);
  // Sends the replies whose quorum suffices under the new topology.
  void on_new_ring(Step& step);
  // Limits the wait to the default deadline for commands whose quorum can no longer be reached.
  void shorten_unreachable(Instant now);

  // Answers the commands whose deadline has passed with an error.
  void expire(Step& step);
  Instant next_deadline() const { return unconfirmed_.next_deadline(); }
  // Returns the number of replies that are held back.
  std::size_t size() const { return unconfirmed_.size(); }

 private:
  struct Unconfirmed {
    CommandTask task;  // Its arguments have been freed.
    RedisReply reply;
    Quorum quorum;
    std::vector<std::pair<NodeIndex, Clock>> lacking;  // The dots that each replica may lack.
    Instant deadline;
    // The command wrote nothing; its reply waits until earlier writes are acknowledged.
    bool awaits_earlier_writes = false;
  };
  using UnconfirmedKey = std::pair<Partition, std::uint64_t>;  // The number ascends with time.
  using UnconfirmedIterator = DeadlineMap<UnconfirmedKey, Unconfirmed>::Iterator;

  // Counts an acknowledgement for the command `first`, and for all later ones of its partition.
  void acknowledge(Step& step, UnconfirmedKey first, NodeIndex node, const Clock& dots,
                   Durability reached);
  void answer_if_confirmed(Step& step, UnconfirmedIterator it);

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  CommandReplies& replies_;
  DeadlineMap<UnconfirmedKey, Unconfirmed> unconfirmed_;
  std::uint64_t next_unconfirmed_ = 0;
};

}  // namespace kv
