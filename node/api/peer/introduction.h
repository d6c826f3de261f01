// What the cluster is like, as its nodes tell one that has nothing yet.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "node/api/peer/link.h"

namespace kv {

// Who answers at that peer address, whether or not it would let `self` in. UNAVAILABLE: nobody does, or only a program that is too old
// to tell. Blocks until then. The topology is empty if the node lets `self` in and has no later one.
absl::StatusOr<PeerIdentity> ask_who_is_there(const std::string& address, const PeerIdentity& self,
                                              std::int64_t timeout_ms, tls::Setup& setup);

}  // namespace kv
