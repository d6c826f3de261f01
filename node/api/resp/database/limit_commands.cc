#include "node/api/resp/database/limit_commands.h"

#include <chrono>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/api/resp/access.h"
#include "node/base/limits.h"
#include "node/messages/redis_failure.h"
#include "node/redis/table/commands.h"
#include "node/redis/table/grant.h"
#include "node/runtime/shard/clock.h"
#include "node/service/convert.h"
#include "node/service/gather.h"

namespace kv {
namespace {

// Clients send INFO to connect, so it does not wait long for a primary.
constexpr std::int64_t kUsageWithinMs = 1000;

RedisReply limit_not_set(const v1::Failure& failure) {
  const auto code = static_cast<absl::StatusCode>(failure.code());
  if (failure.outcome() == v1::Failure::UNKNOWN)
    return failed(RedisFailure::kUnknown, absl::StrCat("TIMEOUT ", failure.message()));
  if (code == absl::StatusCode::kInvalidArgument || code == absl::StatusCode::kFailedPrecondition)
    return RedisReply::error(absl::StrCat("ERR CONFIG SET failed - ", failure.message()));
  return failed(RedisFailure::kRefused, absl::StrCat("TRYAGAIN ", failure.message()));
}

Task<DatabaseUsage> usage_of(RedisClient& client, redis::SizeLimit limit) {
  return Task<DatabaseUsage>(
      [&client, limit = std::move(limit)](const Task<DatabaseUsage>::Done& done) {
        const storage::Bucket& database = limit.database;
        const std::uint32_t partitions = client.calls().partitions(database);
        const auto gather = std::make_shared<Gather<DatabaseUsage>>(
            partitions, [done](DatabaseUsage usage, const v1::Failure&) { done(usage); });
        const auto add = [gather, limit](const ClientCommandReply& answer) {
          const std::vector<RedisReply>& items = answer.reply.items;
          gather->add([&](DatabaseUsage& usage) {
            usage.is_complete &= items.size() >= 4;
            if (!usage.is_complete) return;
            usage.bytes += items[0].number;
            usage.evicted_keys += items[1].number;
            usage.is_enforced &=
                static_cast<std::uint64_t>(items[2].number) == limit.max_bytes &&
                (limit.max_bytes == 0 || items[3].text == redis::name_of(limit.eviction));
          });
        };
        for (std::uint32_t place = 0; place < partitions; ++place) {
          ClientCommand command{.partition = database.is_single_partition()
                                                 ? client.calls().partition_of(database, "")
                                                 : Partition{static_cast<std::uint16_t>(place)},
                                .database = database.name,
                                .args = {redis::kCountBytes, ""},
                                .deadline = after_ms(monotonic_now(), kUsageWithinMs),
                                .layout = database.layout,
                                .is_paced = true};
          submit_command(client.access().nodes.shards, std::move(command), add);
        }
      });
}

// A database that does not exist is created for its limit, as by a write, unless that is rejected.
Task<v1::Failure> create_for_limit(RedisClient& client, v1::SetBucketLimitRequest request) {
  return Task<v1::Failure>(
      [&client, request = std::move(request)](const Task<v1::Failure>::Done& done) {
        v1::Bucket wanted;
        wanted.set_name(request.name());
        const auto number = static_cast<std::size_t>(number_of_database(request.name()).value());
        wanted.set_policy(client.access().nodes.strict_databases.test(number) ? "strict" : "redis");
        const absl::Status fits = client.access().nodes.buckets.preview_limit(wanted, request);
        if (!fits.ok()) return done(not_applied(fits));
        client.access().nodes.buckets.create(
            wanted, after_ms(monotonic_now(), kDefaultDeadlineMs),
            [&client, done](const storage::Bucket& bucket, const v1::Failure& failure) {
              if (failure.code() == 0) client.login().note_made(bucket.name);
              done(failure);
            });
      });
}

}  // namespace

redis::SizeLimit selected_size_limit(RedisClient& client) {
  return client.access().nodes.buckets.limit_of(client.database().name());
}

Task<DatabaseUsage> usage_for_info(RedisClient& client, const redis::SizeLimit& limit) {
  if (limit.max_bytes > 0 && client.login().grant(limit.database.name) != redis::kGrantOfNothing)
    return usage_of(client, limit);
  return Task<DatabaseUsage>(
      [has_limit = limit.max_bytes > 0](const Task<DatabaseUsage>::Done& done) {
        done({.is_complete = !has_limit});
      });
}

Task<RedisReply> set_size_limit(RedisClient& client, v1::SetBucketLimitRequest request) {
  RedisAccess& access = client.access();
  const Buckets& buckets = access.nodes.buckets;
  request.set_name(client.database().name());
  const redis::SizeLimit before = selected_size_limit(client);
  // Setup scripts send the defaults, also where no majority can be reached.
  const bool changes_nothing =
      request.max_bytes() == 0 && before.max_bytes == 0 &&
      before.eviction == redis::Eviction::kNone &&
      (!request.has_eviction() || request.eviction() == redis::name_of(before.eviction));
  Instant deadline = after_ms(monotonic_now(), kDefaultDeadlineMs);
  ValueOrFailure<v1::Bucket> set = co_await buckets.set_limit(request, deadline);
  if (changes_nothing) co_return RedisReply::ok();
  if (set.failure.code() == static_cast<int>(absl::StatusCode::kNotFound)) {
    set.failure = co_await create_for_limit(client, request);
    deadline = after_ms(monotonic_now(), kDefaultDeadlineMs);
    if (set.failure.code() == 0) set = co_await buckets.set_limit(request, deadline);
  }
  client.login().note_changed(limit_change_in_words(request), set.failure);
  if (set.failure.code() != 0) co_return limit_not_set(set.failure);

  // The client's next write is to meet the limit, so the primaries get a moment to learn of it.
  constexpr int kMostLooks = 100;
  constexpr std::chrono::milliseconds kLookAgain{5};
  for (int look = 0; look < kMostLooks && !access.is_stopping; ++look) {
    const redis::SizeLimit limit = selected_size_limit(client);
    if (limit.database.name.empty()) break;
    const DatabaseUsage usage = co_await usage_of(client, limit);
    if (!usage.is_complete || usage.is_enforced) break;
    co_await access.delay(kLookAgain);
  }
  co_return RedisReply::ok();
}

}  // namespace kv
