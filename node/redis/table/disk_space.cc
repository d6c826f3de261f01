#include "node/redis/table/disk_space.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"
#include "node/redis/scripts.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

// An expiry time of zero or less has passed whatever the clock says, so the command only deletes.
bool expires_immediately(const Args& args) {
  constexpr std::string_view kTimeFollowsKey[] = {"EXPIRE",  "PEXPIRE",  "EXPIREAT",  "PEXPIREAT",
                                                  "HEXPIRE", "HPEXPIRE", "HEXPIREAT", "HPEXPIREAT"};
  const auto has_passed = [&](std::size_t at) {
    return at < args.size() && to_number(args[at]).value_or(1) <= 0;
  };
  const std::string_view name = args.front();
  if (name == "HGETEX") return has_passed(3);
  return std::ranges::count(kTimeFollowsKey, name) != 0 && has_passed(2);
}

}  // namespace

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
  return name != kEval && has_flag(args, kWrite) && !has_flag(args, kFreesSpace) &&
         !expires_immediately(args);
}

RedisReply out_of_disk_space(const Args& args, const std::string& why) {
  return failed(RedisFailure::kNoSpace, absl::StrCat(args.front() == kExec ? kDiscardedBecause : "",
                                                     "MISCONF the node could not write: ", why));
}

}  // namespace kv::redis
