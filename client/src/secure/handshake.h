// Finds out what TLS has to do with a connection that failed, by a handshake of its own: gRPC keeps the reason to itself.
#pragma once

#include <string>

#include "client/src/probe.h"
#include "client/src/secure/tls_files.h"

namespace kv::client {

// For a person; empty: nothing that could be seen in time. `probe` is open, to `host`; `context` is of the files in `names`.
std::string tls_obstacle(Probe& probe, const std::string& host, const TlsContext& context,
                         const Credentials& names, Probe::Time until);

}  // namespace kv::client
