// Who may speak to this node, and the stream on which each peer does now. A later stream of the same peer cuts the earlier one,
// so that nothing of an old incarnation arrives after the new one's. Thread-safe.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "node/api/peer/link.h"
#include "node/base/mutex.h"
#include "node/ring/ring.h"
#include "node/runtime/log/lasting.h"

namespace kv {

// What `self` says of itself while the ring is as it is now. `known`: the version that the other side has; if that is the latest, too, the
// topology is left out, which is large in a large cluster.
PeerIdentity introduced(const PeerIdentity& self, const Ring& ring, std::uint64_t known);

// Why `node`, which speaks `protocol`, cannot serve in this cluster; empty: it knows the format.
std::string why_too_old(const std::string& node, std::uint32_t protocol, const Ring& ring);

class PeerGate {
 public:
  // `ring`: as all shards show it; outlives it.
  PeerGate(PeerIdentity self, const Ring& ring) : self_(std::move(self)), ring_(ring) {}

  PeerIdentity self(std::uint64_t known = 0) const { return introduced(self_, ring_, known); }

  // FAILED_PRECONDITION with the reason for anybody but a member of the same cluster.
  absl::StatusOr<NodeIndex> check(const PeerIdentity& hello) const;

  // The ring has changed: ends the streams of those who are no members any more.
  void follow_ring();

  // Logs that `node` is not let in, and why: once, however often it tries. That it is let in later is logged, too.
  void log_refusal(const std::string& node, std::string_view reason);

  // `cut` is called at most once, before leave(peer, stream) returns; it does not block, and calls neither.
  void enter(NodeIndex peer, const void* stream, std::function<void()> cut);
  void leave(NodeIndex peer, const void* stream);

 private:
  struct Stream {
    const void* id;
    std::function<void()> cut;  // null: it has been
    void end();
  };

  std::string why_no_member(const std::string& node) const;
  std::string why_of_other_generation(const PeerIdentity& hello, const Ring& ring) const;

  const PeerIdentity self_;
  const Ring& ring_;
  log::Lasting refusals_;  // by node id
  Mutex mutex_;
  std::map<NodeIndex, Stream> streams_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
