// The size limit of the selected database: CONFIG SET maxmemory, and what INFO shows of it.
#include <chrono>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/resp/client.h"
#include "node/base/limits.h"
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

}  // namespace

redis::SizeLimit RedisClient::size_limit() const {
  return access_.nodes.buckets.limit_of(redis_database(database_));
}

Task<RedisClient::Usage> RedisClient::usage_of(redis::SizeLimit limit) const {
  return Task<Usage>([this, limit = std::move(limit)](const Task<Usage>::Done& done) {
    const storage::Bucket& database = limit.database;
    const std::uint32_t partitions = calls_.partitions(database);
    const auto gather = std::make_shared<Gather<Usage>>(
        partitions, [done](Usage usage, const v1::Failure&) { done(usage); });
    const auto add = [gather, limit](const ClientCommandReply& answer) {
      const std::vector<RedisReply>& items = answer.reply.items;
      gather->add([&](Usage& usage) {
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
      ClientCommand command{.partition = database.is_single_partition
                                             ? calls_.partition_of(database, "")
                                             : Partition{static_cast<std::uint16_t>(place)},
                            .database = database.name,
                            .args = {redis::kCountBytes, ""},
                            .deadline = after_ms(monotonic_now(), kUsageWithinMs),
                            .is_single_partition = database.is_single_partition,
                            .is_paced = true};
      submit_command(access_.nodes.shards, std::move(command), add);
    }
  });
}

Task<RedisClient::Usage> RedisClient::usage_for_info(const redis::SizeLimit& limit) const {
  if (limit.max_bytes > 0 && login_->grant(limit.database.name) != redis::kGrantOfNothing)
    return usage_of(limit);
  return Task<Usage>([has_limit = limit.max_bytes > 0](const Task<Usage>::Done& done) {
    done({.is_complete = !has_limit});
  });
}

// A database that does not exist is created for its limit, as by a write, unless that is rejected.
Task<v1::Failure> RedisClient::create_for_limit(v1::SetBucketLimitRequest request) const {
  return Task<v1::Failure>(
      [this, request = std::move(request)](const Task<v1::Failure>::Done& done) {
        v1::Bucket wanted;
        wanted.set_name(request.name());
        const auto number = static_cast<std::size_t>(number_of_database(request.name()).value());
        wanted.set_policy(access_.nodes.strict_databases.test(number) ? "strict" : "redis");
        const absl::Status fits = access_.nodes.buckets.preview_limit(wanted, request);
        if (!fits.ok()) return done(not_applied(fits));
        access_.nodes.buckets.create(
            wanted, after_ms(monotonic_now(), kDefaultDeadlineMs),
            [this, done](const storage::Bucket& bucket, const v1::Failure& failure) {
              if (failure.code() == 0) login_->note_made(bucket.name);
              done(failure);
            });
      });
}

Task<RedisReply> RedisClient::set_size_limit(v1::SetBucketLimitRequest request) const {
  const Buckets& buckets = access_.nodes.buckets;
  request.set_name(redis_database(database_));
  const redis::SizeLimit before = size_limit();
  // Setup scripts send the defaults, also where no majority can be reached.
  const bool changes_nothing =
      request.max_bytes() == 0 && before.max_bytes == 0 &&
      before.eviction == redis::Eviction::kNone &&
      (!request.has_eviction() || request.eviction() == redis::name_of(before.eviction));
  Instant deadline = after_ms(monotonic_now(), kDefaultDeadlineMs);
  ValueOrFailure<v1::Bucket> set = co_await buckets.set_limit(request, deadline);
  if (changes_nothing) co_return RedisReply::ok();
  if (set.failure.code() == static_cast<int>(absl::StatusCode::kNotFound)) {
    set.failure = co_await create_for_limit(request);
    deadline = after_ms(monotonic_now(), kDefaultDeadlineMs);
    if (set.failure.code() == 0) set = co_await buckets.set_limit(request, deadline);
  }
  login_->note_changed(limit_change_in_words(request), set.failure);
  if (set.failure.code() != 0) co_return limit_not_set(set.failure);

  // The client's next write is to meet the limit, so the primaries get a moment to learn of it.
  constexpr int kMostLooks = 100;
  constexpr std::chrono::milliseconds kLookAgain{5};
  for (int look = 0; look < kMostLooks && !access_.is_stopping; ++look) {
    const redis::SizeLimit limit = size_limit();
    if (limit.database.name.empty()) break;
    const Usage usage = co_await usage_of(limit);
    if (!usage.is_complete || usage.is_enforced) break;
    co_await access_.delay(kLookAgain);
  }
  co_return RedisReply::ok();
}

}  // namespace kv
