// A session with a peer of version 0.1.0, which speaks gRPC only: one stream, whose frames take all messages that wait while
// the one before is written.
#pragma once

#include "node/api/peer/link.h"

namespace kv {

// Handlers are called on gRPC's threads.
std::shared_ptr<PeerLink> open_over_grpc(const std::string& address, const std::string& peer_id,
                                         const PeerIdentity& self, std::int64_t silence_ms,
                                         PeerLink::Handlers handlers);

}  // namespace kv
