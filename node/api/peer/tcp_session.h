// A session with a peer over a TCP connection (proto/kv/v1/peer.proto says what travels on it).
#pragma once

#include <boost/asio/io_context.hpp>

#include "node/api/peer/session.h"

namespace kv {

// Handlers are called on the thread of `io`, which outlives the session, as `setup` does. If that has certificates, the session has TLS; it is
// plain only if the peer has none, and nothing is required.
PeerSession::Open open_over_tcp(boost::asio::io_context& io, tls::Setup* setup = nullptr);

}  // namespace kv
