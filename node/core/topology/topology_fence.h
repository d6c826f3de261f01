// Holds back the events that belong to a later version of the topology than the shard has adopted.
//
// A shard adopts a version only at the start of a group of steps, and stamps every message with it. The
// receiver of a message with a later version fetches that version first. So no request counts an answer
// that was given at a later version than its own, except where that is safe for reads
// (docs/design/membership.md). Not thread-safe: one shard owns it.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "node/core/events.h"
#include "node/replica/replica.h"
#include "node/replica/step.h"
#include "node/ring/ring.h"

namespace kv {

class TopologyFence {
 public:
  // `ring` is the shard's current topology. Both arguments outlive the fence.
  TopologyFence(const Ring& ring, const Replicas& replicas) : ring_(ring), replicas_(replicas) {}

  // Reacts to a message with another version than the shard's: asks the sender for its later version,
  // or hints that it should ask for ours. Repetitions are rate-limited.
  void exchange_versions(Step& step, const FromPeer& event);

  // Takes the message and returns true if it must wait for a later version. If too many are waiting,
  // the message is dropped, as if the network had lost it.
  bool hold_message(FromPeer& event);
  // Takes the event and returns true if it is a request for a partition that the shard does not know
  // yet. The services learn of a version a moment before the shards adopt it.
  bool hold_request(Event& event);

  // Return and clear what is held, in order of arrival. The caller has adopted a new version, and
  // passes each event through the fence again.
  std::vector<FromPeer> take_messages() { return std::exchange(messages_, {}); }
  std::vector<Event> take_requests() { return std::exchange(requests_, {}); }

  // Drops the held messages of that peer.
  void on_peer_down(NodeIndex peer);

 private:
  // Returns true if this message of the next version belongs to a read that need not wait for it.
  bool is_safe_read(const Message& message) const;

  const Ring& ring_;
  const Replicas& replicas_;
  std::vector<FromPeer> messages_;
  std::vector<Event> requests_;
  std::map<NodeIndex, Instant> told_at_;     // When each peer was last told that it is behind.
  std::map<std::string, Instant> asked_at_;  // When each region was last asked for its version.
};

}  // namespace kv
