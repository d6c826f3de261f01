// Asks nodes how they are and who holds what. Thread-safety: as that of Node.
#pragma once

#include <absl/status/statusor.h>

#include <chrono>
#include <memory>
#include <thread>
#include <vector>

#include "client/src/node.h"
#include "kv/v1/admin.pb.h"

namespace kv::client {

// Which of them say by the standard health service that they serve. All at the same time; who does not answer in time does not.
std::vector<bool> ask_health(const std::vector<std::shared_ptr<Node>>& nodes,
                             std::chrono::milliseconds timeout);

// With the members alone from a node that is too old to tell who holds what. `known`: a version, as in LayoutRequest.
// Fails with kUnavailable, unless the login is the reason.
absl::StatusOr<v1::LayoutResponse> ask_layout(Node& node, std::uint64_t known,
                                              std::chrono::milliseconds timeout);

// Tells a slow transfer from a frozen node. Halfway to `until` it sends a health check on another
// connection, and cancels `call` if that gets no answer by then. Destroying the thread ends it at once.
std::jthread cancel_if_silent(const Node& node, grpc::ClientContext& call, Clock::time_point until);

}  // namespace kv::client
