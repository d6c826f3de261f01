// A write of a single key on its way through a coordinator, and the replies to whoever sent it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "node/coordinator/router.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"

namespace kv {

struct WriteTask : ClientWrite {
  Route route{};
  std::optional<NodeIndex> known_at{};  // the replica that knows its request id
  Dot dot{};                            // once its coordinator has told; else counter 0
  Hlc hlc{};
};

// Who gets the answer: a client of this node, or the peer that has forwarded the write.
struct WriteAsker {
  explicit WriteAsker(const WriteTask& write)
      : id(write.id), partition(write.partition), peer(write.route.from) {}
  std::uint64_t id;
  Partition partition;
  std::optional<NodeIndex> peer;
};

// Returns the replica here if it may coordinate, or null. One that the partition is coming to, or has
// left, only confirms.
const Replica* coordinator_here(const PeerStates& peer_states, const Replicas& replicas,
                                Partition partition);

// Returns true if this node's clock is too far off to write this key.
bool is_skewed_for(const PeerStates& peer_states, Now now, const std::string& key);

class WriteReplies {
 public:
  explicit WriteReplies(const PeerStates& peer_states) : peer_states_(peer_states) {}

  // A client gets only the final result. A peer also gets the dot as soon as it is issued.
  void answer(Step& step, const WriteAsker& asker, const WriteResult& result, bool final,
              std::optional<NodeIndex> coordinator = {}) const;

  // These three answer that the write was not applied.
  void reject(Step& step, const WriteTask& write, absl::StatusCode code,
              const std::string& why) const;
  void reject_corrupt(Step& step, const WriteTask& write) const;
  // `why` is from the replica: it has refused the write, or could not read its data.
  void reject_failed(Step& step, const WriteTask& write, const absl::Status& why) const;

 private:
  const PeerStates& peer_states_;
};

}  // namespace kv
