// A transaction that spans partitions or databases is executed command by command, so no replica can
// reject it as a whole. If space is short, its removals would succeed and its other writes fail.
// Therefore each partition that it needs space in is asked first, with a write that changes nothing.
#pragma once

#include <vector>

#include "node/api/resp/calls.h"
#include "node/redis/table/arguments.h"
#include "node/service/task.h"

namespace kv {

// The result is the error that rejects the transaction because a disk is full or a size limit is
// reached, or a null reply. `selected` is the number of the database in which the transaction starts.
// `calls` and `queued` must outlive the task.
Task<RedisReply> check_transaction_space(const RedisCalls& calls, int selected,
                                         const std::vector<redis::Args>& queued);

}  // namespace kv
