#include "node/api/resp/blocking/client_blocking.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "node/api/resp/database/multi_key_commands.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/strict_commands.h"
#include "node/runtime/shard/clock.h"

namespace kv {

void ClientBlocking::run(const redis::Args& args, const RedisCalls::Done& done) {
  redis::Waiting waiting;
  if (RedisReply error = redis::read_waiting(args, waiting); error.is_error())
    return done(std::move(error));
  if (!waiting.waits) return read_streams(args, done);
  const Instant until =
      waiting.seconds == 0
          ? kNever
          : after_ms(monotonic_now(),
                     std::max<std::int64_t>(1, static_cast<std::int64_t>(waiting.seconds * 1000)));
  ++access_.blocked;
  const auto answer = [this, done](RedisReply reply) {
    --access_.blocked;
    const bool may_have_taken = reply.is_error() && is_unknown(reply);
    done(may_have_taken ? failed(RedisFailure::kLost, reply.text) : std::move(reply));
  };
  if (!waiting.again.empty())
    return redis::name_last_ids(
        calls_.runner(database_.bucket()), waiting,
        [this, answer, waiting, until](const redis::Args& again, RedisReply error) {
          if (error.is_error()) return answer(std::move(error));
          const auto read = [this, again](std::optional<std::size_t>,
                                          const RedisCalls::Done& tried) {
            read_streams(again, tried);
          };
          wait_to_read(blocked_on(waiting.keys, until, read), waiting, again != waiting.again,
                       answer);
        });
  const auto attempt = [this, args, waiting](std::optional<std::size_t> key,
                                             const RedisCalls::Done& tried) {
    pop(args, waiting, key, tried);
  };
  BlockedCommand blocked = blocked_on(waiting.keys, until, attempt);
  blocked.spans_partitions = !can_run_whole(calls_, blocked.database, args);
  wait_to_pop(std::move(blocked), args[0].starts_with("BZ"), !waiting.move.empty(), answer);
}

void ClientBlocking::read_streams(const redis::Args& args, const RedisCalls::Done& done) {
  if (args[0] != "XREAD" || database_.is_strict() || !access_.nodes.ring.has_regions())
    return run_multi_key_command(calls_, database_, args, done);
  run_multi_key_command(
      calls_, database_, stream_reader_.ask(database_.number(), args),
      [this, done](RedisReply reply) { done(stream_reader_.take(std::move(reply))); });
}

void ClientBlocking::pop(const redis::Args& args, const redis::Waiting& waiting,
                         std::optional<std::size_t> key, const RedisCalls::Done& done) const {
  if (!waiting.move.empty()) return run_multi_key_command(calls_, database_, waiting.move, done);
  const redis::Runner runner = calls_.runner(database_.bucket());
  if (!key.has_value() && waiting.takes.size() > 1 &&
      can_run_whole(calls_, database_.bucket(), args))
    return redis::take_any_atomically(runner, args, waiting, is_connected_, done);
  if (!key.has_value()) return redis::take_any(runner, waiting, is_connected_, done);
  const redis::Waiting one{.keys = {}, .takes = {waiting.takes[*key]}, .show = waiting.show};
  redis::take_any(runner, one, is_connected_, done);
}

BlockedCommand ClientBlocking::blocked_on(const std::vector<std::string>& keys, Instant until,
                                          const BlockedCommand::Attempt& attempt) {
  const auto in_database = [this, attempt](std::optional<std::size_t> key,
                                           const RedisCalls::Done& tried) {
    if (database_.is_open() && !database_.is_strict()) return attempt(key, tried);
    database_.open(tried, [this, attempt, key, tried] {
      database_.is_strict() ? tried(one_key_only()) : attempt(key, tried);
    });
  };
  return {access_, calls_, is_connected_, database_.bucket(), keys, until, in_database};
}

}  // namespace kv
