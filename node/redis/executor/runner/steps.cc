#include "node/redis/executor/runner/steps.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/redis/executor/traits.h"
#include "node/redis/key/names.h"
#include "node/redis/parts.h"
#include "node/ring/topology.h"

namespace kv {

namespace {

// Replicas that take no writes, with full disks for instance, must not block the database. Nothing
// is acknowledged any earlier for it.
constexpr std::int64_t kCopyWaitMs = 10'000;

std::uint64_t writes_of_others(const Replica& replica) {
  return replica.clock().count() - replica.clock().base(replica.actor());
}

// Where to go on, empty at the end, and some names from the storage key `from` on. Whether such a
// key exists is left to its DEL, so that it is looked up once.
RedisReply names_to_flush(const redis::DatabaseView& keys, const std::string& from) {
  constexpr std::size_t kAtOnce = 256;
  storage::KeyRange range = storage::keys_with_prefix(keys.database, "");
  range.from = std::max(range.from, from);
  redis::Args found(1);
  auto next = redis::visit_names(keys, range, kAtOnce, [&](const std::string& stored) {
    found.push_back(redis::shown_key(stored));
    return absl::OkStatus();
  });
  if (!next.ok())
    return RedisReply::error(absl::StrCat("ERR ", std::string(next.status().message())));
  found.front() = *std::move(next);
  return RedisReply::texts(RedisReply::Kind::kArray, std::move(found));
}

}  // namespace

CommandSteps::CommandSteps(const Args& args) : writes_(is_write(args)) {
  if (args.front() == redis::kFlush) {
    flush("", false);
    return;
  }
  const redis::Command& command = *redis::find_multi_key(args);
  if (redis::fits(command.arity, args.size()))
    command.run_multi_key(runner(), args, [this](RedisReply reply) { reply_ = std::move(reply); });
  else
    reply_ = redis::wrong_number_of_arguments(args.front());
}

redis::Runner CommandSteps::runner() {
  return {
      .run =
          [this](Args args, redis::Runner::Done done) {
            left_.push_back({std::move(args), std::move(done)});
          },
      .run_all = [this](std::vector<Args> all,
                        redis::Runner::AllDone done) { add_all(std::move(all), std::move(done)); }};
}

void CommandSteps::add_all(std::vector<Args> all, redis::Runner::AllDone done) {
  if (all.empty()) return done({});
  struct Replies {
    std::size_t wanted;
    redis::Runner::AllDone done;
    std::vector<RedisReply> given{};
  };
  const auto replies = std::make_shared<Replies>(Replies{all.size(), std::move(done)});
  for (Args& args : all)
    left_.push_back({std::move(args), [replies](RedisReply one) {
                       replies->given.push_back(std::move(one));
                       if (replies->given.size() == replies->wanted)
                         replies->done(std::move(replies->given));
                     }});
}

void CommandSteps::flush(const std::string& from, bool has_deleted) {
  const auto fail = [this, has_deleted](RedisReply error) {
    reply_ = has_deleted
                 ? redis::error_after("some keys were deleted, and others are still there", error)
                 : std::move(error);
  };
  left_.push_back(
      {{redis::kFlush, from}, [this, fail, has_deleted](RedisReply page) {
         if (page.is_error()) return fail(std::move(page));
         std::vector<Args> deletes;
         for (std::size_t i = 1; i < page.items.size(); ++i)
           deletes.push_back({"DEL", std::move(page.items[i].text)});
         add_all(std::move(deletes), [this, fail, has_deleted, last = page.items.at(0).text](
                                         const std::vector<RedisReply>& deleted) {
           if (RedisReply error = redis::error_of_parts(deleted); error.is_error())
             return fail(std::move(error));
           const auto was_there = [](const RedisReply& each) { return each.number > 0; };
           if (!last.empty())
             return flush(last, has_deleted || std::ranges::any_of(deleted, was_there));
           reply_ = RedisReply::ok();
         });
       }});
}

// This node's garbage collection spares the keys that were alive when the command began
// (KeyLocks::oldest_time), but that of other nodes does not.
bool CommandSteps::may_have_lost_keys(KeyRunner& keys, const CommandSite& at, WallMs began) {
  const Args& args = left_.front().args;
  if (has_written_ || args.front() == redis::kFlush || !redis::may_take_long(args)) return false;
  const Replica& replica = keys.keyspace_at(at.partition).replica();
  redis::Key key(keyspace_of(replica), at.step.tx.view, began, at.database, args.at(1),
                 &keys.orders(), false);
  if (key.view().expires_ms() > 0)
    first_expiry_ = std::min(first_expiry_, WallMs{key.view().expires_ms()});
  return first_expiry_ <= at.step.now.wall && writes_of_others(replica) != of_others_;
}

std::optional<RedisReply> CommandSteps::take(KeyRunner& keys, const CommandSite& at,
                                             CommandProgress& progress) {
  const Replica& replica = keys.keyspace_at(at.partition).replica();
  if (!progress.wall.has_value()) {
    progress.wall = at.step.now.wall;
    of_others_ = writes_of_others(replica);
  }
  progress.wrote_in_parts = progress.must_end;
  const std::size_t most = keys.orders().leaves_at_once() / 4 + 1;  // commands, and writes
  const std::size_t written = keys.delta_count();
  bool must_continue = false;
  for (std::size_t i = 0; !reply_.has_value(); ++i) {
    // The delete of a RENAME stays in the turn of its copy.
    const bool is_over = i >= most || keys.delta_count() - written >= most;
    if (is_over && !must_continue) return std::nullopt;
    if (may_have_lost_keys(keys, at, *progress.wall)) {
      must_restart_ = true;
      return std::nullopt;
    }
    const Args& args = left_.front().args;
    std::optional<RedisReply> reply;
    if (first_.has_begun()) {
      // By the real time: what is added to a key that has expired might stay for ever.
      reply = keys.resume(at, args, first_);
    } else {
      // After the first change no step waits for an index. Otherwise the two halves of a small move
      // would be committed and replicated separately.
      const WallMs wall = std::exchange(at.step.now.wall, *progress.wall);
      reply = args.front() == redis::kFlush ? names_to_flush(keys.database_view(at), args.at(1))
                                            : keys.run(at, args, has_changed_keys_, &first_);
      at.step.now.wall = wall;
    }
    // An element that is reserved is as good as changed.
    const bool has_run = reply.has_value() || first_.has_begun();
    progress.must_end |= writes_ && has_run;
    has_changed_keys_ |= keys.delta_count() > written;
    has_written_ |= has_run && is_write(args);
    if (!reply.has_value()) return std::nullopt;
    must_continue = args.front() == redis::kFill;
    const bool awaits_copy = args.front() == redis::kFill &&
                             (first_.wrote_in_parts || replica.voted_format() < kOrderFormat);
    const redis::Runner::Done done = std::move(left_.front().done);
    left_.pop_front();
    first_ = {};
    done(*std::move(reply));
    // RENAME deletes its source next. That one write could reach the next primary without the parts
    // before it, for example if its disk is full. A small copy travels with the delete instead.
    if (awaits_copy && !reply_.has_value()) {
      progress.to_be_copied = own_writes(replica);
      progress.copy_until = after_ms(at.step.now.mono, kCopyWaitMs);
      return std::nullopt;
    }
  }
  progress.must_end = false;
  return std::move(reply_);
}

}  // namespace kv
