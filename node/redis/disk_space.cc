#include "node/redis/disk_space.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/messages/redis_failure.h"
#include "node/redis/commands.h"
#include "node/redis/exec.h"
#include "node/redis/scripts.h"

namespace kv::redis {

bool needs_disk_space(const Args& args) {
  const std::string& name = args.front();
  if (name == kExec) {
    const std::optional<Exec> exec = decode(args);
    return exec.has_value() && std::ranges::any_of(exec->commands, needs_disk_space);
  }
  if (name == "XGROUP" || name == kChangeGroup) {
    const std::size_t at = name == kChangeGroup ? 2 : 1;
    return at < args.size() && !is_word(args[at], "DESTROY") && !is_word(args[at], "DELCONSUMER") &&
           !is_word(args[at], "HELP");
  }
  return name != kEval && has_flag(args, kWrite) && !has_flag(args, kFreesSpace);
}

RedisReply out_of_disk_space(const Args& args, const std::string& why) {
  return failed(RedisFailure::kNoSpace, absl::StrCat(args.front() == kExec ? kDiscardedBecause : "",
                                                     "MISCONF the node could not write: ", why));
}

}  // namespace kv::redis
