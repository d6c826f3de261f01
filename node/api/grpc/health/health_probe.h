// Asks a node whether it serves clients, as a load balancer does.
#pragma once

#include <string>

#include "absl/status/status.h"

namespace kv {

// `address`: where it listens for clients. `authority`: the file of that name in [tls], to ask with TLS. Returns within two seconds.
absl::Status probe_health(const std::string& address, const std::string& authority = "");

}  // namespace kv
