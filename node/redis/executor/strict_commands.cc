#include "node/redis/executor/strict_commands.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/redis/database/all_keys.h"
#include "node/redis/executor/runner/scratch_replica.h"
#include "node/redis/executor/size_limiter.h"
#include "node/redis/key/names.h"
#include "node/redis/table/commands.h"

namespace kv {
namespace {

StrictResult answered(RedisReply reply) {
  StrictResult result = strict::applied();
  result.reply = std::move(reply);
  return result;
}

redis::Args copy_of(const strict::Draft& draft, const std::string& name) {
  return {redis::kFill, name, to_string(KeyType::kString), std::to_string(draft.expires().ms),
          *draft.value()};
}

std::optional<std::string> string_in(redis::Key& key) {
  return key.view().type() == KeyType::kString ? key.string().get() : std::nullopt;
}

// FENCE key value. As text, because Lua and JavaScript would round the number. `has_written`: the
// same script or transaction has, whose writes become the draft's next change.
RedisReply fence_if_held(redis::Key key, const std::string& value, const strict::Draft& draft,
                         bool has_written) {
  if (string_in(key) != value) return {};
  return RedisReply::of(std::to_string((has_written ? draft.next_fence() : draft.fence()).bits));
}

}  // namespace

RedisReply one_key_only() {
  return RedisReply::error(
      "CROSSSLOT in a strict database each key is decided by itself: a command, script or "
      "transaction may use only one. Nothing was changed");
}

absl::StatusOr<StrictOperation> StrictCommands::operation_of(ClientCommand command) const {
  const std::string name = redis::stored_key(command.args.at(1));
  if (name.size() > kMaxKeyBytes || bytes_of(command.args) > kMaxSentBytes)
    return absl::InvalidArgumentError(
        absl::StrCat("a key may have ", kMaxKeyBytes, " bytes, and a command ", kMaxSentBytes));
  return StrictOperation{
      StrictOperation::Kind::kCommand,
      {.key = storage::storage_key({PolicyKind::kStrict, command.database}, name)},
      true,
      std::move(command.args),
      std::move(command.grant),
      command.payer};
}

RedisReply StrictCommands::error_of(const WriteResult& result) const {
  if (result.outcome == Outcome::kUnknown)
    return failed(RedisFailure::kLost, absl::StrCat("TIMEOUT ", result.message));
  if (result.code == absl::StatusCode::kInvalidArgument)
    return RedisReply::error(absl::StrCat("ERR ", result.message));
  if (result.code != absl::StatusCode::kUnavailable) return unavailable(result.message);
  return failed(RedisFailure::kTooFew,
                absl::StrCat("NOREPLICAS ", result.message, "; nothing was changed"));
}

StrictResult StrictCommands::run(Instant mono, const StrictOperation& operation,
                                 strict::Draft& draft, strict::Publications& published) {
  if (operation.payer.id != 0 && is_compound(operation.args))
    if (RedisReply error = debts_.check(operation.payer, mono); error.is_error())
      return answered(std::move(error));
  std::uint32_t busy_us = 0;
  StrictResult result = debts_.timed(operation.payer, mono, busy_us, [&] {
    return run_on_copy(mono, operation, draft, published);
  });
  result.busy_us = busy_us;
  return result;
}

StrictResult StrictCommands::run_on_copy(Instant mono, const StrictOperation& operation,
                                         strict::Draft& draft, strict::Publications& published) {
  const std::string& name = operation.args.at(1);
  storage::Bucket database{PolicyKind::kRedis,
                           std::string(storage::bucket_of(operation.write.key))};
  database.layout = BucketLayout::kSingle;
  const Partition partition = peer_states_.ring.partition_of(
      storage::placement_of(storage::leaves_under(database, redis::stored_key(name), {}).from));
  Now now;
  now.mono = mono;
  now.wall = draft.now().latest;
  ScratchReplica scratch(partition, empty_, now, peer_states_.ring.format());
  scratch.keyspace().set_clock_uncertainty_ms(now.wall.ms - draft.now().earliest.ms);
  Step& step = scratch.step();
  HlcClock hlc(0);
  CommandRunner runner(peer_states_, scratch.replicas(), hlc, scratch.leaves(), Rng(rng_.next()),
                       run_script_, {}, wants_key_events_);
  const auto run_there = [&](const redis::Args& args) {
    CommandRunner::Progress progress;
    return runner.run(step, partition, database, args, progress, true).value_or(one_key_only());
  };
  const auto key_there = [&] {
    return redis::Key(scratch.keyspace(), step.tx.view, now.wall, database, name, nullptr);
  };
  if (draft.value().has_value()) run_there(copy_of(draft, name));
  runner.take_deltas();
  runner.take_published();

  runner.set_grant(operation.grant);
  bool uses_others = false;
  runner.intercept([&](const redis::Args& args) -> std::optional<RedisReply> {
    uses_others |= redis::is_about_all(args) || args.at(1) != name;
    if (uses_others) return one_key_only();
    if (args.front() == redis::kDigest) return RedisReply::of(std::to_string(draft.fence().bits));
    if (args.front() != "FENCE") return std::nullopt;
    return fence_if_held(key_there(), args.at(2), draft, runner.has_deltas());
  });
  const Partition of_key = peer_states_.ring.partition_of(operation.write.key);
  runner.set_full(size_limiter_.is_strict_full(database.name, of_key));
  RedisReply reply = run_there(operation.args);
  if (runner.take_rejected()) size_limiter_.note_rejected(database.name, of_key);
  if (uses_others) return answered(one_key_only());
  if (bytes_of(reply) > kMaxSentBytes)
    return answered(RedisReply::error(
        "ERR the answer is too large to be sent between nodes; nothing was changed"));
  if (!runner.take_deltas().empty()) {
    redis::Key key = key_there();
    if (key.view().is_other_than(KeyType::kString))
      return answered(
          RedisReply::error("ERR a strict database holds only strings; keep other types in another "
                            "database. Nothing was changed"));
    draft.change(string_in(key), WallMs{key.view().expires_ms()});
  }
  published = runner.take_published();
  return answered(std::move(reply));
}

// Nodes hand it on to their clients only if the bucket is a database.
void StrictCommands::tell_expired(const std::string& storage_key,
                                  strict::Publications& published) const {
  namespace events = redis::key_events;
  if (wants_key_events_ == nullptr || wants_key_events_() == events::Wanted::kNothing) return;
  const events::Event event{std::string(storage::bucket_of(storage_key)), events::kExpired,
                            redis::shown_key(std::string(storage::user_key_of(storage_key)))};
  published.insert(published.begin(), {events::kChannel, events::encode(event)});
}

}  // namespace kv
