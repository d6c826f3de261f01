// The rules for the keys that a command names in a database with hash slots.
//
// In every mode the keys must share a slot, or the command gets CROSSSLOT. Slots are compared rather
// than partitions, so that programs do not depend on the number of partitions. In cluster mode, a
// command on another node's slot gets MOVED (slot_owners.h).
//
// A client that watches keys is never redirected: its library would repeat the transaction at the
// other node, without the WATCH.
#pragma once

#include <vector>

#include "node/api/resp/client.h"
#include "node/api/resp/transactions/client_transaction.h"
#include "node/redis/table/arguments.h"
#include "node/redis/table/command_table.h"
#include "node/service/task.h"

namespace kv {

// Returns CROSSSLOT, MOVED, or a null reply if the command may run in the selected database, which
// must have been opened. Outside transactions, MGET, MSET, DEL, UNLINK, EXISTS and TOUCH may span
// slots, and any node serves them then.
RedisReply check_command_slot(RedisClient& client, const redis::Command& row,
                              const redis::Args& args);

// The same for all commands and watched keys of a transaction in `database`.
RedisReply check_transaction_slot(RedisClient& client, const storage::Bucket& database,
                                  const std::vector<redis::Args>& queued,
                                  const std::vector<WatchedKey>& watched);

// The result is true if the client sees every node as a master. `client` must outlive the task.
Task<bool> sees_slot_owners(RedisClient& client);

}  // namespace kv
