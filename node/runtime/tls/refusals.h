// Why a connection has not come about. The other side mostly hears no more than "handshake failed", so the node's log says it.
// Thread-safe.
#pragma once

#include <functional>
#include <string>

#include "node/runtime/tls/connections.h"

struct ssl_st;

namespace kv::tls {

// Right after it has, on the same thread. "It" is the other side.
std::string why_failed(const ssl_st* ssl);

// Once for each machine and reason, however often it tries; for a hundred at a time. `address`: "host:port".
void log_refusal(Port port, const std::string& address, const std::string& why);

// For gRPC, which shakes hands itself and tells nobody how that went: logs it if the handshake fails that `begin` sets up on this thread.
// And as at the other ports, the session cannot be resumed.
void oversee_handshake(const std::string& address, const std::function<void()>& begin);

}  // namespace kv::tls
