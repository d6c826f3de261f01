// CommandSteps executes a multi-key command that is too large for one step. The single-key commands
// that it is made of run one after another, over several turns. Its keys are held meanwhile
// (node/redis/executor/key_locks.h), so that nothing comes in between.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "node/redis/executor/runner/key_runner.h"
#include "node/redis/executor/runner/progress.h"
#include "node/redis/multi_key/multi_key.h"

namespace kv {

class CommandSteps {
 public:
  using Args = redis::Args;

  // Prepares the steps of a multi-key command or of redis::kFlush.
  explicit CommandSteps(const Args& args);
  CommandSteps(const CommandSteps&) = delete;
  CommandSteps& operator=(const CommandSteps&) = delete;

  // Takes the steps of one turn, and returns the reply after the last. `progress` is that of the
  // whole command.
  std::optional<RedisReply> take(KeyRunner& keys, const CommandSite& at, CommandProgress& progress);
  // Returns true if the command has written nothing and must start again, because what it has read
  // may be incomplete.
  bool must_restart() const { return must_restart_; }

 private:
  struct One {
    Args args;
    redis::Runner::Done done;
  };

  // Returns a runner that queues its commands as steps.
  redis::Runner runner();
  void add_all(std::vector<Args> all, redis::Runner::AllDone done);
  // Queues the deletion of all keys from the storage key `from` on.
  void flush(const std::string& from, bool has_deleted);
  // Returns true if a peer may have deleted an expired key that the command has partly read.
  bool may_have_lost_keys(KeyRunner& keys, const CommandSite& at, WallMs began);

  std::deque<One> left_;
  CommandProgress first_;  // The progress of left_.front().
  std::optional<RedisReply> reply_;
  const bool writes_;
  bool has_written_ = false;       // A write command has run, even if it only reserved an element.
  bool has_changed_keys_ = false;  // A step has produced a delta.
  bool must_restart_ = false;
  std::uint64_t of_others_ = 0;     // The number of peers' writes when the command began.
  WallMs first_expiry_{INT64_MAX};  // The earliest expiry of the collections read so far.
};

}  // namespace kv
