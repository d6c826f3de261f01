// How one attempt of a request ended, whether it was a unary call or an operation on a shared stream.
#pragma once

#include <grpcpp/support/status.h>

#include <string>

namespace kv::client {

struct Reply {
  grpc::Status status{};  // A node's own failure is packed into the details, as in a unary call.
  std::string region{};   // The region that the node has named, if any.

  // The remaining fields describe operations on a stream that got no result.
  bool is_unsent = false;      // It never left the client, or the node said that it ignored it.
  bool is_node_alive = false;  // It timed out while the node was answering other operations.
  // Another operation has reported the same broken or silent stream. The retry of this one is not
  // charged to the retry budget, and a broken stream counts as one failure of the node.
  bool is_shared_failure = false;
};

}  // namespace kv::client
