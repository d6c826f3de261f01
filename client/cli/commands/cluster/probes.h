// Checks by which a wait without a time limit notices that what it waits for no longer exists.
// Silence is never taken as evidence.
#pragma once

#include <string>

namespace kv::cli {

enum class NameLookup { kFound, kNoSuchName, kUnknown };

// Returns kUnknown if the DNS server fails or does not answer, or if `host` is empty.
NameLookup look_up(const std::string& host);

// Returns true if the machine at "host:port" refuses connections to that port. The port of a
// stalled process stays open.
bool is_port_closed(const std::string& address);

}  // namespace kv::cli
