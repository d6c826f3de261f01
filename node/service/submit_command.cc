#include "node/service/submit_command.h"

#include <utility>

#include "node/messages/redis_failure.h"

namespace kv {

void submit_command(const Shards& shards, ClientCommand command,
                    std::function<void(ClientCommandReply)> done) {
  Shard& shard = shards.of(command.partition);
  if (!shard.submit(std::move(command), done))
    done({0, failed(RedisFailure::kRefused,
                    "TRYAGAIN the node's request queue is full; nothing was changed")});
}

}  // namespace kv
