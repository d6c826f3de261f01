#include "node/redis/executor/runner/runner.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/messages/redis_failure.h"
#include "node/redis/channels.h"
#include "node/redis/database/all_keys.h"
#include "node/redis/database/key_listing.h"
#include "node/redis/exec.h"
#include "node/redis/executor/runner/may_call.h"
#include "node/redis/executor/runner/scratch_replica.h"
#include "node/redis/executor/traits.h"
#include "node/redis/key/key_writer.h"
#include "node/redis/key/names.h"
#include "node/redis/key_events.h"
#include "node/redis/parts.h"
#include "node/redis/streams/stream_id.h"
#include "node/redis/table/commands.h"
#include "node/redis/table/disk_space.h"
#include "node/redis/table/grant.h"
#include "node/storage/memory_engine.h"

namespace kv {
namespace {

using KeyEvents = redis::key_events::Wanted;

constexpr char kUnknownInScript[] = "ERR Unknown Redis command called from script";

// Scripts and transactions are always executed in one step.
bool can_take_steps(const redis::Args& args) {
  return args.front() != redis::kExec && args.front() != redis::kEval;
}

}  // namespace

// Commands that are executed in one step. If one of them has to be put off, so are all.
class CommandRunner::Together {
 public:
  struct Where {
    Step& step;
    Partition partition;
    const storage::Bucket& database;
  };
  // `may_take_steps`: it is put off if it is too large for one step.
  Together(CommandRunner& runner, const Where& where, bool at_once, bool may_take_steps)
      : at(where),
        runner_(runner),
        attempt_(runner.orders_),
        written_(runner.deltas_.size()),
        at_once_(at_once),
        may_take_steps_(may_take_steps) {}

  RedisReply run(const Args& args) {
    if (args.front() != redis::kFreeReserved) {  // which lets go what an earlier one holds
      if (is_put_off_) return put_off();
      if (may_take_steps_ && !has_written() && reads_very_much(args)) return put_off();
    }
    const bool at_once = has_written() || (at_once_ && !may_take_steps_);
    auto reply = runner_.run_one(at.step, at.partition, at.database, args, at_once);
    return reply.has_value() ? *std::move(reply) : put_off();
  }

  RedisReply put_off() {
    is_put_off_ = true;
    return failed(RedisFailure::kRefused, "TRYAGAIN the command is run again later");
  }
  bool is_put_off() const { return is_put_off_; }
  bool has_written() const { return runner_.deltas_.size() > written_; }

  const Where at;

 private:
  bool reads_very_much(const Args& args) {
    const std::size_t most = runner_.orders_.leaves_at_once();
    redis::Key key(runner_.keyspace_at(at.partition), at.step.tx.view, at.step.now.wall,
                   at.database, args.at(1), &runner_.orders_, false);
    if (!redis::has_flag(args, redis::kReadsWholeKey))
      return redis::may_take_many(key, args, most) || key.orders().is_deferred();
    read_ += key.orders().element_count();
    return read_ > most || key.orders().is_deferred();
  }

  CommandRunner& runner_;
  const redis::Orders::Attempt attempt_;
  const std::size_t written_;  // before them
  const bool at_once_;
  const bool may_take_steps_;
  bool is_put_off_ = false;  // whatever a script makes of that
  std::size_t read_ = 0;     // elements of whole keys
};

std::optional<RedisReply> CommandRunner::run(Step& step, Partition partition,
                                             const storage::Bucket& database, const Args& args,
                                             Progress& progress, bool at_once) {
  KV_CHECK(replicas_.contains(partition), "only a replica of the partition carries a command out");
  client_command_ = &args;
  if (is_full_ && redis::adds_data(args)) {
    has_rejected_ = true;
    return redis::out_of_memory(args);
  }
  // A command that has begun is completed from the disk's reserve, so that it is not left half done.
  if (is_low_on_disk() && !progress.has_begun() && redis::needs_disk_space(args))
    return redis::out_of_disk_space(args, low_disk_);
  if (progress.steps != nullptr) return take_steps(step, partition, database, progress);
  if (progress.has_begun()) return resume(step, partition, database, args, progress);
  if (args.front() == kListKeys)
    return redis::list_keys(args, database_view(step, partition, database));
  if (args.front() == kCountKeys)
    return redis::count_keys(args, database_view(step, partition, database), key_counts_, rng_);
  if (!redis::is_multi_key(args, database.is_single_partition)) {
    if (at_once && !progress.has_part()) return run_one(step, partition, database, args, true);
    return run_one(step, partition, database, args, false, &progress);
  }
  if (args.front() == redis::kFlush)
    if (auto reply = flush_at_once(step, partition, database); reply.has_value()) return reply;
  const bool may_take_steps = can_take_steps(args);
  if (!may_take_steps ||
      (args.front() != redis::kFlush && args.size() <= orders_.leaves_at_once())) {
    auto reply = is_low_on_disk() ? run_on_low_disk(step, partition, database, args, at_once)
                                  : run_together(step, partition, database, args, at_once);
    if (reply.has_value()) return reply;
  }
  if (!may_take_steps || at_once) return std::nullopt;
  if (!grant_.empty() && args.front() != redis::kFlush)
    if (RedisReply error = redis::check_grant_of_named(grant_, args); error.is_error())
      return error;
  begin_steps(args, progress);
  return take_steps(step, partition, database, progress);
}

std::optional<RedisReply> CommandRunner::run_together(Step& step, Partition partition,
                                                      const storage::Bucket& database,
                                                      const Args& args, bool at_once) {
  Together together(*this, {step, partition, database}, at_once, can_take_steps(args));
  RedisReply reply = args.front() == redis::kExec ? execute(together, args) : call(together, args);
  if (!together.is_put_off()) return reply;
  published_.clear();
  return std::nullopt;
}

std::optional<RedisReply> CommandRunner::flush_at_once(Step& step, Partition partition,
                                                       const storage::Bucket& database) {
  if (RedisReply error = redis::check_grant(grant_, "", true); error.is_error()) return error;
  std::optional<RedisReply> reply = redis::flush_at_once(
      keyspace_at(partition), step.tx, hlc_, database, orders_,
      [this](std::string_view key) { return partition_of(key); }, deltas_);
  if (reply.has_value() && !reply->is_error() && wants_key_events() == KeyEvents::kEverything)
    published_.push_back(
        {redis::key_events::kChannel,
         redis::key_events::encode({database.name, redis::key_events::kFlushed, ""})});
  return reply;
}

std::pair<RedisReply, Dot> CommandRunner::try_in_empty(Now now, const std::string& name,
                                                       const Args& args) {
  storage::Bucket database{PolicyKind::kRedis, name};
  database.is_single_partition = true;
  const Partition partition = peer_states_.ring.partition_of(
      storage::placement_of(storage::leaves_under(database, "any", {}).from), 0);
  const storage::MemoryEngine empty;
  ScratchReplica scratch(partition, empty, now, peer_states_.ring.format());
  HlcClock hlc(0);
  CommandRunner there(peer_states_, scratch.replicas(), hlc, scratch.leaves(), Rng(rng_.next()),
                      run_script_, {}, nullptr);
  there.set_grant(grant_);
  for (Progress progress;; there.begin_turn()) {
    std::optional<RedisReply> reply =
        there.run(scratch.step(), partition, database, args, progress);
    if (!there.deltas_.empty()) return {{}, there.deltas_.front().version.dot};
    if (!reply.has_value()) continue;
    published_ = there.take_published();
    return {*std::move(reply), {}};
  }
}

std::optional<RedisReply> CommandRunner::run_one(Step& step, Partition partition,
                                                 const storage::Bucket& database, const Args& args,
                                                 bool at_once, Progress* progress) {
  const redis::Command* command = redis::find_command(args.front());
  if (command == nullptr || command->run == nullptr)
    return RedisReply::error(absl::StrCat("ERR unknown command '", args.front(), "'"));
  if (!redis::fits(command->single_key_arity(), args.size()))
    return redis::wrong_number_of_arguments(command->name);
  if (!grant_.empty()) {
    RedisReply error = redis::check_grant(grant_, args.at(1), command->has(redis::kWrite));
    if (error.is_error()) return error;
  }
  if (auto instead = intercepted(args); instead.has_value()) return instead;
  // Or it would be stored as a key of a single-partition database is, and found as another one.
  if (!database.is_single_partition && args.at(1).starts_with(storage::kWhole))
    return RedisReply::error("ERR a key of a sharded database cannot begin with {\\x01}");

  const std::size_t written = deltas_.size();
  Keyspace& keyspace = keyspace_at(partition);
  redis::Key key(keyspace, step.tx.view, step.now.wall, database, args.at(1), &orders_, at_once);
  if (const Ring& ring = peer_states_.ring; ring.has_regions())
    key.set_region(redis::region_number(ring.regions(), ring.region_of(peer_states_.self)));
  if (progress != nullptr) key.elements().continue_from(progress->gathered);
  redis::Call call{args, key, rng_, cursors_};
  RedisReply reply = command->run(call);
  if (key.orders().is_deferred()) return std::nullopt;
  if (reply.is_error()) return reply;
  // What takes its place hides that it has expired.
  const KeyEvents wanted = wants_key_events();
  const std::string expired = wanted == KeyEvents::kNothing ? "" : key.view().newly_expired();
  const absl::Status applied =
      redis::KeyWriter(key, keyspace, step.tx, hlc_, deltas_).apply(progress != nullptr);
  if (key.orders().is_deferred()) return std::nullopt;
  if (!applied.ok()) return not_applied(step, applied);
  // A string that was set has the time of its use in its version.
  if (sizes_ != nullptr && !command->has(redis::kNoTouch | redis::kDeletesKey) &&
      (deltas_.size() == written || !layout::is_string(deltas_.back().key)) &&
      key.view().type() != KeyType::kNone)
    sizes_->note_use(partition, database.name, args.at(1), step.now.wall);
  if (deltas_.size() > written && !expired.empty()) add_expired_event(expired);
  std::vector<redis::LeafWrite> rest = key.writes().take_pending();
  if (rest.empty()) {
    if (deltas_.size() > written) add_key_events(step, partition, database, args, reply, wanted);
    return reply;
  }
  progress->rest = std::move(rest);
  progress->reply = std::move(reply);
  progress->expires_ms =
      redis::Key(keyspace, step.tx.view, step.now.wall, database, args.at(1), &orders_)
          .view()
          .expires_ms();
  return std::nullopt;
}

std::optional<RedisReply> CommandRunner::resume(Step& step, Partition partition,
                                                const storage::Bucket& database, const Args& args,
                                                Progress& progress) {
  Keyspace& keyspace = keyspace_at(partition);
  redis::Key key(keyspace, step.tx.view, step.now.wall, database, args.at(1), &orders_);
  progress.wrote_in_parts = true;
  // The rest goes with the key, unless that has a later time by now.
  const bool was_to_expire = KeyView::has_expired(progress.expires_ms, step.now.wall);
  if (was_to_expire && key.view().expires_ms() <= step.now.wall.ms)
    return std::move(progress.reply);
  const absl::Status applied =
      redis::KeyWriter(key, keyspace, step.tx, hlc_, deltas_).resume(std::move(progress.rest));
  if (!applied.ok())
    return failed(RedisFailure::kUnknown,
                  absl::StrCat("PARTIAL a part of the command was executed, and no more: ",
                               not_applied(step, applied).text));
  progress.rest = key.writes().take_pending();
  if (progress.has_begun()) return std::nullopt;
  add_key_events(step, partition, database, args, progress.reply, wants_key_events());
  return std::move(progress.reply);
}

void CommandRunner::add_key_events(Step& step, Partition partition, const storage::Bucket& database,
                                   const Args& args, const RedisReply& reply, KeyEvents wanted) {
  if (wanted == KeyEvents::kNothing) return;
  const std::string& key = args.at(1);
  const bool is_there = exists(step, partition, database, key);
  for (std::string& name : redis::key_events::names(args, *client_command_, reply, is_there)) {
    if (wanted == KeyEvents::kEnds && name != redis::key_events::kDeleted &&
        name != redis::key_events::kEvicted)
      continue;
    published_.push_back({redis::key_events::kChannel,
                          redis::key_events::encode({database.name, std::move(name), key})});
  }
}

void CommandRunner::add_expired_event(const std::string& expiry) {
  const std::string key = redis::shown_key(std::string(storage::collection_of(expiry)));
  const char* const name =
      layout::is_field_expiry(expiry) ? "hexpired" : redis::key_events::kExpired;
  published_.push_back(
      {redis::key_events::kChannel,
       redis::key_events::encode({std::string(storage::bucket_of(expiry)), name, key})});
}

RedisReply CommandRunner::not_applied(Step& step, const absl::Status& status) {
  if (!is_refusal(status.code()))
    step.effects.warnings.push_back(absl::StrCat("command: ", status.ToString()));
  return RedisReply::error(absl::StrCat("ERR ", std::string(status.message())));
}

bool CommandRunner::exists(Step& step, Partition partition, const storage::Bucket& database,
                           const std::string& key) {
  redis::Key found(keyspace_at(partition), step.tx.view, step.now.wall, database, key, &orders_);
  return found.view().type() != KeyType::kNone;
}

RedisReply CommandRunner::call(Together& together, const Args& command) {
  if (command.front() == redis::kEval) return evaluate(together, command);
  const redis::Command* several = redis::find_multi_key(command);
  if (several != nullptr && together.at.database.is_single_partition)
    return run_multi_key(together, *several, command);
  return together.run(command);
}

// Later commands see what earlier ones have written.
RedisReply CommandRunner::run_multi_key(Together& together, const redis::Command& command,
                                        const Args& args, std::size_t most_bytes) {
  if (!redis::fits(command.arity, args.size()))
    return redis::wrong_number_of_arguments(args.front());
  // Or a script's RENAME would write one key, and then be refused the other.
  if (!grant_.empty())
    if (RedisReply error = redis::check_grant_of_named(grant_, args); error.is_error())
      return error;
  const redis::Runner runner{
      .run = [&](const Args& one, const redis::Runner::Done& done) { done(together.run(one)); },
      .run_all =
          [&](const std::vector<Args>& all, const redis::Runner::AllDone& done) {
            std::vector<RedisReply> replies;
            replies.reserve(all.size());
            std::size_t bytes = 0;
            for (const Args& one : all) {
              replies.push_back(bytes > most_bytes ? RedisReply::error("ERR not enough memory")
                                                   : together.run(one));
              if (most_bytes != SIZE_MAX) bytes += bytes_of(replies.back());
            }
            done(std::move(replies));
          }};
  const Args* const around = std::exchange(client_command_, &args);
  RedisReply reply;
  command.run_multi_key(runner, args, [&reply](RedisReply answer) { reply = std::move(answer); });
  client_command_ = around;
  return reply;
}

RedisReply CommandRunner::evaluate(Together& together, const Args& args) {
  const auto count = args.size() > 3 ? redis::to_number(args[3]) : std::nullopt;
  if (!count.has_value() || *count < 0 || *count > static_cast<std::int64_t>(args.size() - 4))
    return redis::syntax_error();
  if (run_script_ == nullptr) return RedisReply::error("ERR this node runs no scripts");
  const auto after_keys = args.begin() + 4 + *count;
  const redis::WhenFull when_full = redis::when_full(args[2]);
  if (is_full_ && when_full == redis::WhenFull::kIsRejected && !together.has_written()) {
    has_rejected_ = true;
    return RedisReply::error(redis::kOutOfMemory);
  }
  const bool was_full = std::exchange(is_full_, is_full_ && when_full != redis::WhenFull::kRuns);
  RedisReply reply =
      run_script_(args[2], {args.begin() + 4, after_keys}, {after_keys, args.end()},
                  [&](const Args& command) { return call_from_script(together, command); });
  is_full_ = was_full;
  return reply;
}

// Errors are in Redis' words.
RedisReply CommandRunner::call_from_script(Together& together, Args command) {
  const storage::Bucket& database = together.at.database;
  const Step& step = together.at.step;
  if (command.front() == redis::kMayCall)
    return redis::may_call(grant_, database.name, {command.begin() + 1, command.end()});
  absl::AsciiStrToUpper(&command.front());
  const redis::Command* known = redis::find_command(command.front());
  if (known == nullptr) return RedisReply::error(kUnknownInScript);
  const std::string& name = command.front();
  if (name.starts_with("XREAD") && redis::waits(command))
    return RedisReply::error(absl::StrCat("ERR ", absl::AsciiStrToLower(name),
                                          " command is not allowed with BLOCK option from "
                                          "scripts"));
  if (!known->has(redis::kAllowedInScripts) || redis::waits(command))
    return RedisReply::error("ERR This Redis command is not allowed from script");
  if (name == "TIME" && command.size() == 1) return redis::time_reply(step.now.wall);
  if (name == "PING" && command.size() == 1) return {RedisReply::Kind::kStatus, "PONG"};
  if ((name == "PING" || name == "ECHO") && command.size() == 2) return RedisReply::of(command[1]);
  if (known->permission.kind == redis::Permission::kPublish && command.size() == 3) {
    if (RedisReply error = redis::check_grant_to_publish(grant_, command[1]); error.is_error())
      return error;
    if (command[1].starts_with('\1')) return RedisReply::of(0);  // among nodes
    if (name == "SPUBLISH")
      published_.push_back(
          {redis::key_events::kChannel, redis::encode_shard_message(command[1], command[2])});
    else
      published_.push_back({std::move(command[1]), std::move(command[2])});
    return RedisReply::of(0);  // it is sent once the script's writes are stored
  }
  // As in Redis, a script that has written goes on: it would be left half done.
  if (is_full_ && !together.has_written() && redis::adds_data(command)) {
    has_rejected_ = true;
    return RedisReply::error(redis::kOutOfMemory);
  }
  if (database.is_single_partition && redis::is_about_all(command)) {
    if (RedisReply error = redis::check_grant_about_all(grant_, command); error.is_error())
      return error;
    if (auto instead = intercepted(command); instead.has_value()) return *instead;
    const auto flush = [&]() -> std::optional<RedisReply> {
      if (together.is_put_off()) return together.put_off();
      return flush_at_once(together.at.step, together.at.partition, database);
    };
    return redis::run_about_all(command,
                                {.database = database_view(step, together.at.partition, database),
                                 .counts = key_counts_,
                                 .run = [&](const Args& one) { return together.run(one); },
                                 .rng = rng_,
                                 .cursors = cursors_,
                                 .flush_at_once = flush});
  }
  const bool is_several = database.is_single_partition && known->is_multi_key(command.size());
  const bool is_here = !known->has(redis::kUsesDatabase);  // answered above if its arguments fit
  if (!is_several && known->run == nullptr && !is_here) return RedisReply::error(kUnknownInScript);
  if (is_here ||
      !redis::fits(is_several ? known->arity : known->single_key_arity(), command.size()))
    return RedisReply::error("ERR Wrong number of args calling Redis command from script");
  constexpr std::size_t kMostBytes = 64 * 1024 * 1024;  // a script has no more memory
  if (is_several) return run_multi_key(together, *known, command, kMostBytes);
  if (database.is_single_partition) return together.run(command);
  const std::string key = redis::stored_key(command.at(1));
  const std::string all = storage::leaves_under(database, key, {}).from;
  if (partition_of(all) != together.at.partition)
    return RedisReply::error(absl::StrCat(
        "CROSSSLOT the script uses '", command[1],
        "', which may be on other nodes than its first key: name its keys with the same text in "
        "braces, such as {user:1}:count"));
  return together.run(command);
}

// Null if a watched key has changed.
RedisReply CommandRunner::execute(Together& together, const Args& args) {
  const auto exec = redis::decode(args);
  if (!exec.has_value()) return redis::syntax_error();
  for (const auto& [key, digest] : exec->watched) {
    RedisReply now = together.run({redis::kDigest, key});
    if (now.is_error()) return now;
    if (now.text != digest) return {};
  }
  std::vector<RedisReply> replies;
  for (const Args& command : exec->commands) replies.push_back(call(together, command));
  return RedisReply::list(RedisReply::Kind::kArray, std::move(replies));
}

}  // namespace kv
