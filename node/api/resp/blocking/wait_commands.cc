// WAIT: until other replicas have what the client has written. WAITAOF: until it is on disks.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "node/api/resp/access.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/commands/handlers.h"
#include "node/messages/redis_failure.h"
#include "node/redis/table/arguments.h"
#include "node/runtime/shard/clock.h"
#include "node/service/task.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

// WAIT replicas ms, or WAITAOF local replicas ms.
struct WaitsFor {
  bool is_on_disk = false;
  std::int64_t local = 0;
  std::int64_t replicas = 0;
  std::int64_t ms = 0;

  bool is_met_by(const RedisReply& counts) const {
    if (!is_on_disk) return counts.number >= replicas;
    return counts.items.at(0).number >= local && counts.items.at(1).number >= replicas;
  }
  RedisReply nothing() const {
    const RedisReply zero = RedisReply::of(0);
    return is_on_disk ? RedisReply::list(RedisReply::Kind::kArray, {zero, zero}) : zero;
  }
};

// An error, or null.
RedisReply read_wanted(const redis::Args& args, WaitsFor& wanted) {
  wanted.is_on_disk = args[0] == "WAITAOF";
  const auto local = redis::to_number(wanted.is_on_disk ? args[1] : "0");
  const auto replicas = redis::to_number(args[args.size() - 2]);
  const auto ms = redis::to_number(args.back());
  if (!local.has_value() || !replicas.has_value()) return redis::not_a_number();
  if (*local < 0 || *local > 1)
    return RedisReply::error("ERR value is out of range, value must between 0 and 1");
  if (wanted.is_on_disk && *replicas < 0)
    return RedisReply::error("ERR value is out of range, must be positive");
  if (!ms.has_value()) return RedisReply::error("ERR timeout is not an integer or out of range");
  if (*ms < 0) return RedisReply::error("ERR timeout is negative");
  wanted = {wanted.is_on_disk, *local, *replicas, *ms};
  return {};
}

// Polls the replicas with exponential backoff until enough of them confirm, or `until` has passed.
Task<RedisReply> await_replicas(RedisClient& client, storage::Bucket database, WaitsFor wanted,
                                Instant until) {
  constexpr std::int64_t kAtLeastMs = 100;  // for the answer to travel
  constexpr std::int64_t kAtMostMs = 2000;
  constexpr int kSlowestPollMs = 50;
  const RedisAccess& access = client.access();
  const RedisCalls& calls = client.calls();
  for (int pause_ms = 1;; pause_ms = std::min(2 * pause_ms, kSlowestPollMs)) {
    // By then the replicas of this region have answered, and were not enough.
    const bool asks_far = pause_ms == kSlowestPollMs;
    const Instant now = monotonic_now();
    const Instant deadline = std::clamp(until, after_ms(now, kAtLeastMs), after_ms(now, kAtMostMs));
    Task<RedisReply> counting([&](const RedisCalls::Done& done) {
      wanted.is_on_disk ? calls.count_on_disk(database, deadline, done, asks_far)
                        : calls.count_confirmed(database, deadline, done, asks_far);
    });
    RedisReply found = co_await counting;
    if (found.is_error() && wanted.is_on_disk && failure_of(found) == RedisFailure::kTooFew)
      co_return found;
    if (found.is_error()) found = wanted.nothing();
    if (wanted.is_met_by(found) || monotonic_now() >= until || !client.is_connected() ||
        access.is_stopping)
      co_return found;
    co_await access.delay(std::chrono::milliseconds(pause_ms));
  }
}

}  // namespace

void handle_wait(RedisClient& client, const Args& args, const Done& done) {
  WaitsFor wanted;
  if (RedisReply error = read_wanted(args, wanted); error.is_error()) return done(std::move(error));
  constexpr std::int64_t kLongestMs = std::int64_t{1} << 40;
  const Instant until = client.transaction().is_executing() ? monotonic_now()
                        : wanted.ms == 0
                            ? kNever
                            : after_ms(monotonic_now(), std::min(wanted.ms, kLongestMs));
  await_replicas(client, client.database().bucket(), wanted, until).start(done);
}

}  // namespace kv
