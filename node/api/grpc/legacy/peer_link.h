// The sending side of the peer transport of version 0.1.0 (peer_service.h). It uses one gRPC stream
// for each peer. Messages that are queued while a frame is being written share the next frame.
#pragma once

#include "node/api/peer/link.h"

namespace kv {

// Starts to connect to the node `peer_id` at `address`, and returns at once. This is the
// PeerLink::Open for peers of version 0.1.0. The handlers are called on another thread.
std::shared_ptr<PeerLink> open_over_grpc(const std::string& address, const std::string& peer_id,
                                         const PeerIdentity& self, std::int64_t silence_ms,
                                         PeerLink::Handlers handlers);

}  // namespace kv
