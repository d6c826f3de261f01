// CommandAcknowledgements holds back the replies of executed Redis commands until enough replicas
// have acknowledged their writes. If the deadline comes first, the reply is an error.
//
// A fenced command (CommandTask::epoch) also needs its result confirmed in its epoch. If it has
// written nothing, that applies to the writes that it may have read.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/base/deadline_map.h"
#include "node/primary/election.h"
#include "node/primary/epochs.h"
#include "node/redis/executor/replies.h"
#include "node/redis/executor/task.h"
#include "node/ring/quorum.h"

namespace kv {

class CommandAcknowledgements {
 public:
  // All arguments must outlive this object.
  CommandAcknowledgements(const PeerStates& peer_states, const Replicas& replicas,
                          const Election& election, Epochs& epochs, CommandReplies& replies)
      : peer_states_(peer_states),
        replicas_(replicas),
        election_(election),
        epochs_(epochs),
        replies_(replies) {}

  // Returns the quorum that the command needs, with this node's commit already counted.
  Quorum own_quorum(const ClientCommand& command) const;
  // Returns what has yet to be confirmed in the epoch of a command that has just been executed.
  std::optional<Epochs::Result> to_confirm(const CommandTask& task, const RedisReply& reply) const;
  // Sends `reply` once a quorum has `task.dots`, and `result` is confirmed. `awaits_earlier_writes`
  // says that the command wrote nothing, and that these are the dots of earlier writes.
  void await_quorum(Step& step, CommandTask task, RedisReply reply, bool awaits_earlier_writes,
                    std::optional<Epochs::Result> result);

  // Records that `node` has `dots`, on its disk if `durable`, and sends the replies that are ready.
  void on_confirmed(Step& step, NodeIndex node, Partition partition, const Clock& dots,
                    bool durable = false);
  // Sends the replies that a change of the topology or of an epoch has decided.
  void review(Step& step);
  // Answers all of the partition's commands with an error, because their writes may be rolled back.
  void abandon(Step& step, Partition partition);
  // Limits the wait to the default deadline for commands whose quorum can no longer be reached.
  void shorten_unreachable(Instant now);

  // Answers the commands whose deadline has passed with an error.
  void expire(Step& step);
  Instant next_deadline() const { return unconfirmed_.next_deadline(); }
  // Returns the number of replies that are held back.
  std::size_t size() const { return unconfirmed_.size(); }
  // Returns true if those replies take so much memory that no further fenced command should begin.
  bool is_full() const { return reply_bytes_ > kMaxReplyBytes; }

 private:
  static constexpr std::size_t kMaxReplyBytes = 8 << 20;

  struct Unconfirmed {
    CommandTask task;  // Its arguments have been freed.
    RedisReply reply;
    Quorum quorum;
    std::vector<std::pair<NodeIndex, Clock>> lacking;  // The dots that each replica may lack.
    Instant deadline;
    bool has_written = false;                // Otherwise the reply waits for earlier writes.
    std::optional<Epochs::Result> result{};  // It is reset once it is confirmed.
  };
  using UnconfirmedKey = std::pair<Partition, std::uint64_t>;  // The number ascends with time.
  using UnconfirmedIterator = DeadlineMap<UnconfirmedKey, Unconfirmed>::Iterator;

  // Counts an acknowledgement for the command `first`, and for all later ones of its partition.
  void acknowledge(Step& step, UnconfirmedKey first, NodeIndex node, const Clock& dots,
                   Durability reached);
  void answer_if_confirmed(Step& step, UnconfirmedIterator it);
  Unconfirmed take(Instant now, UnconfirmedIterator it);
  // Answers with an error. `why` completes the sentence "the command was executed, but".
  void fail(Step& step, UnconfirmedIterator it, const std::string& why);

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  const Election& election_;
  Epochs& epochs_;
  CommandReplies& replies_;
  DeadlineMap<UnconfirmedKey, Unconfirmed> unconfirmed_;
  std::uint64_t next_unconfirmed_ = 0;
  std::size_t reply_bytes_ = 0;
};

}  // namespace kv
