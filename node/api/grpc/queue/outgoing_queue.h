// The completion queue for the gRPC calls that this process makes to other nodes.
#pragma once

#include <grpcpp/completion_queue.h>

namespace kv {

// Its tags are those of completion.h. One thread runs their handlers, which must not block. The
// queue and its thread exist from the first use until the process ends. Thread-safe.
grpc::CompletionQueue* outgoing_queue();

}  // namespace kv
