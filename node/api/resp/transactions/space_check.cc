#include "node/api/resp/transactions/space_check.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "node/api/resp/database/selected_database.h"
#include "node/messages/redis_failure.h"
#include "node/redis/eviction/size_limit.h"
#include "node/redis/exec.h"
#include "node/redis/table/command_table.h"
#include "node/redis/table/disk_space.h"

namespace kv {
namespace {

using Args = redis::Args;

bool calls_script(const redis::Args& args) {
  return args[0].starts_with("EVAL") || args[0].starts_with("FCALL");
}

bool may_remove_without_space(const redis::Args& args) {
  return redis::has_flag(args, redis::kWrite) &&
         (calls_script(args) || !redis::needs_disk_space(args));
}

// A full disk rejects both kinds of probe. A size limit rejects only SETRANGE.
void add_probes(const redis::Args& args, std::vector<redis::Args>& probes) {
  if (!redis::needs_disk_space(args)) return;
  const bool adds_data = !calls_script(args) && redis::adds_data(args);
  const std::vector<std::string> keys = redis::keys_in(args);
  for (std::size_t i = 0; i < keys.size(); ++i)
    if (redis::writes_key(args, i))
      probes.push_back(adds_data ? redis::Args{"SETRANGE", keys[i], "0", ""}
                                 : redis::Args{"GETEX", keys[i]});
}

// Sends one probe of each kind to each partition, even if the database has not been created yet.
Task<std::vector<RedisReply>> send_probes(const RedisCalls& calls, int number,
                                          const std::vector<redis::Args>& probes) {
  return Task<std::vector<RedisReply>>([&calls, number, probes](const RedisCalls::AllDone& done) {
    calls.open(redis_database(number), [&calls, probes, done](const storage::Bucket& database, bool,
                                                              const RedisReply& error) {
      if (error.is_error()) return done({});
      std::set<std::pair<Partition, std::string>> asked;
      std::vector<redis::Args> distinct;
      for (const redis::Args& probe : probes)
        if (asked.emplace(calls.partition_of(database, probe[1]), probe[0]).second)
          distinct.push_back(probe);
      calls.run_all(database, std::move(distinct), done);
    });
  });
}

}  // namespace

Task<RedisReply> check_transaction_space(const RedisCalls& calls, int selected,
                                         const std::vector<Args>& queued) {
  if (std::ranges::none_of(queued, may_remove_without_space)) co_return RedisReply{};
  std::map<int, std::vector<Args>> by_database;
  for (const Args& args : queued) {
    selected = database_after(args, selected);
    add_probes(args, by_database[selected]);
  }
  for (const auto& probes : by_database) {
    if (probes.second.empty()) continue;
    const std::vector<RedisReply> replies =
        co_await send_probes(calls, probes.first, probes.second);
    // Any other error is left for the command itself to report.
    for (const RedisReply& reply : replies)
      if (reply.is_error() && failure_of(reply) == RedisFailure::kNoSpace)
        co_return failed(RedisFailure::kNoSpace, redis::kDiscardedBecause + reply.text);
  }
  co_return RedisReply{};
}

}  // namespace kv
