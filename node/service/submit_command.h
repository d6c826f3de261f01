// Hands a command to the shard of its partition, or answers that the queue is full.
#pragma once

#include <utility>

#include "node/messages/redis_failure.h"
#include "node/runtime/shard/shards.h"

namespace kv {

// For a ClientCommand or a ClientControl. `done` is called once, on any thread. Thread-safe.
template <typename Request>
void submit_command(const Shards& shards, Request request, Shard::OnCommand done) {
  Shard& shard = shards.of(request.partition);
  if (!shard.submit(std::move(request), done))
    done({0, unavailable("the node's request queue is full")});
}

}  // namespace kv
