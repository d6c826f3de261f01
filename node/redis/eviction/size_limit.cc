#include "node/redis/eviction/size_limit.h"

#include <algorithm>
#include <array>

#include "absl/strings/str_cat.h"
#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"
#include "node/redis/scripts.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

constexpr std::array kNamesOfEvictions{"noeviction", "allkeys-lru", "volatile-lru", "volatile-ttl"};

}  // namespace

const char* name_of(Eviction eviction) {
  return kNamesOfEvictions.at(static_cast<std::size_t>(eviction));
}

std::optional<Eviction> eviction_named(std::string_view name) {
  for (std::size_t i = 0; i < kNamesOfEvictions.size(); ++i)
    if (name == kNamesOfEvictions.at(i)) return static_cast<Eviction>(i);
  return std::nullopt;
}

bool adds_data(const Args& args) {
  const std::string& name = args.front();
  if (name == kExec) {
    const std::optional<Exec> exec = decode(args);
    return exec.has_value() && std::ranges::any_of(exec->commands, adds_data);
  }
  if (name == "XGROUP" || name == kChangeGroup) {
    const std::size_t at = name == kChangeGroup ? 2 : 1;
    return at < args.size() && (is_word(args[at], "CREATE") || is_word(args[at], "CREATECONSUMER"));
  }
  const Flags flags = flags_of(args);
  return name != kEval && (flags & kWrite) != 0 && (flags & (kFreesSpace | kAddsNoData)) == 0;
}

bool has_argument_above(const Args& args, std::uint64_t bytes) {
  const auto any_from = [&](std::size_t first) {
    for (std::size_t i = first; i < args.size(); ++i)
      if (args[i].size() > bytes) return true;
    return false;
  };
  constexpr std::size_t kAfterSource = 3;
  if (args.front() != kExec) return any_from(args.front() == kEval ? kAfterSource : 1);
  const std::optional<Exec> exec = any_from(1) ? decode(args) : std::nullopt;
  return exec.has_value() && std::ranges::any_of(exec->commands, [&](const Args& each) {
           return has_argument_above(each, bytes);
         });
}

RedisReply out_of_memory(const Args& args) {
  const char* before = args.front() == kExec ? kDiscardedBecause : "";
  return failed(RedisFailure::kNoSpace, absl::StrCat(before, kOutOfMemory));
}

}  // namespace kv::redis
