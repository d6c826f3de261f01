// Hands a command to the shard of its partition, or answers that the queue is full.
#pragma once

#include <functional>

#include "node/runtime/shard/shards.h"

namespace kv {

// `done` is called once, on any thread. Thread-safe.
void submit_command(const Shards& shards, ClientCommand command,
                    std::function<void(ClientCommandReply)> done);

}  // namespace kv
