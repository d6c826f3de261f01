#include "client/cli/commands/cluster/probes.h"

#include <netdb.h>

#include <chrono>

#include "client/src/probe.h"

namespace kv::cli {

NameLookup look_up(const std::string& host) {
  if (host.empty()) return NameLookup::kUnknown;
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(host.c_str(), nullptr, nullptr, &found);
  if (error != 0) return error == EAI_NONAME ? NameLookup::kNoSuchName : NameLookup::kUnknown;
  ::freeaddrinfo(found);
  return NameLookup::kFound;
}

bool is_port_closed(const std::string& address) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(2);
  return client::Probe(address, deadline).was_refused();
}

}  // namespace kv::cli
