// TransactionPlan divides the queued commands of a transaction between a replica and the connection.
//
// All commands that use data become one internal command (node/redis/exec.h), which one replica
// executes in one step, together with the check of the watched keys. The connection runs the others,
// such as SELECT, PING or WAIT, once that has succeeded.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/api/resp/client.h"
#include "node/api/resp/database/cursors.h"
#include "node/api/resp/scripting/function_store.h"
#include "node/api/resp/transactions/client_transaction.h"
#include "node/redis/exec.h"
#include "node/service/task.h"

namespace kv {

// Returns the numbers of the databases whose data the commands use, if `selected` is selected at the start.
std::set<int> databases_of(const std::vector<redis::Args>& queued, int selected);

class TransactionPlan {
 public:
  using Args = redis::Args;

  // `database` is the only one that the transaction uses. `functions` is null if the libraries are
  // unknown. All arguments must outlive the plan.
  TransactionPlan(RedisClient& client, const storage::Bucket& database,
                  const FunctionStore::Snapshot* functions)
      : client_(client), database_(database), functions_(functions) {}

  // Plans the commands, and the check of those keys that are watched in the database. Returns false
  // if no single replica can execute them. The replica's part may turn out to be empty.
  bool build(const std::vector<Args>& queued, const std::vector<WatchedKey>& watched);

  // Looks up the cursors of the transaction's SCANs, which must precede exec() if it has any. The
  // result is an error or a null reply.
  bool has_scans() const { return !scans_.empty(); }
  Task<RedisReply> resolve_cursors();

  // Returns the replica's part.
  const redis::Exec& exec() const { return exec_; }
  // Returns that part as one internal command. Precondition: it is not empty.
  Args encode() const;

  // A command that the replica does not execute.
  struct Local {
    std::size_t position = 0;  // Its position in the queue.
    RedisReply error{};        // Its reply. If this is null, the connection has to run the command.
  };
  const std::vector<Local>& local_commands() const { return local_; }

  // Converts the replica's replies to those that the client expects, and inserts Local::error for
  // each local command.
  void complete(std::vector<RedisReply>& replies) const;

 private:
  // Each plans the next command. They return false if the transaction cannot be atomic.
  bool add(const Args& args);
  bool add_script(const Args& args);
  bool add_copy(const Args& args);
  bool add_extended(const Args& args);
  bool add_remote(Args command);
  bool add_local(RedisReply error = {});
  // These note the keys that the transaction uses. They return false for a key that is in another
  // partition than the first one, or in another hash slot if the database has slots.
  bool place_keys_of(const Args& command);
  bool place(const std::string& key);

  RedisClient& client_;
  const storage::Bucket& database_;
  const FunctionStore::Snapshot* const functions_;
  redis::Exec exec_;
  std::optional<std::string> first_key_;  // Not set in an unsharded database.
  std::vector<Local> local_;
  std::map<std::size_t, Cursors::Scan> scans_;  // By their positions in `exec_.commands`.
  std::map<std::string, std::string> loaded_;   // The sources of queued SCRIPT LOADs, by SHA-1.
};

}  // namespace kv
