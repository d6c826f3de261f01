// A multi-key command that is too large for one step: the commands that it is made of are executed
// one after another, over several turns. Its keys are held meanwhile (key_locks.h), so that nothing
// comes in between.
#include <algorithm>
#include <deque>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/redis/executor/runner/runner.h"
#include "node/redis/key/names.h"
#include "node/redis/parts.h"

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

struct CommandRunner::Steps {
  struct One {
    Args args;
    redis::Runner::Done done;
  };
  std::deque<One> left;
  Progress first;  // of left.front()
  std::optional<RedisReply> reply;
  bool writes = false;
  bool has_written = false;
  std::uint64_t of_others = 0;     // writes that the replica had when it began
  WallMs first_expiry{INT64_MAX};  // of the collections that it has come to

  // It must not outlive this.
  redis::Runner runner() {
    return {.run =
                [this](Args args, redis::Runner::Done done) {
                  left.push_back({std::move(args), std::move(done)});
                },
            .run_all =
                [this](std::vector<Args> all, redis::Runner::AllDone done) {
                  add_all(std::move(all), std::move(done));
                }};
  }

  void add_all(std::vector<Args> all, redis::Runner::AllDone done) {
    if (all.empty()) return done({});
    struct Replies {
      std::size_t wanted;
      redis::Runner::AllDone done;
      std::vector<RedisReply> given{};
    };
    const auto replies = std::make_shared<Replies>(Replies{all.size(), std::move(done)});
    for (Args& args : all)
      left.push_back({std::move(args), [replies](RedisReply one) {
                        replies->given.push_back(std::move(one));
                        if (replies->given.size() == replies->wanted)
                          replies->done(std::move(replies->given));
                      }});
  }

  // The keys from that storage key on. `has_deleted`: some before it.
  void flush(const std::string& from, bool has_deleted) {
    const auto fail = [this, has_deleted](RedisReply error) {
      reply = has_deleted
                  ? redis::error_after("some keys were deleted, and others are still there", error)
                  : std::move(error);
    };
    left.push_back(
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
             reply = RedisReply::ok();
           });
         }});
  }
};

void CommandRunner::begin_steps(const Args& args, Progress& progress) {
  progress = {};
  progress.steps = std::make_shared<Steps>();
  Steps* const steps = progress.steps.get();
  steps->writes = is_write(args);
  if (args.front() == redis::kFlush) return steps->flush("", false);
  const redis::Command& command = *redis::find_multi_key(args);
  if (!redis::fits(command.arity, args.size())) {
    steps->reply = redis::wrong_number_of_arguments(args.front());
    return;
  }
  command.run_multi_key(steps->runner(), args,
                        [steps](RedisReply reply) { steps->reply = std::move(reply); });
}

// This node's garbage collection spares the keys that were alive when the command began
// (KeyLocks::oldest_time), but that of other nodes does not.
bool CommandRunner::may_have_lost_keys(Step& step, Partition partition,
                                       const storage::Bucket& database, Progress& progress) {
  Steps& steps = *progress.steps;
  const Args& args = steps.left.front().args;
  if (steps.has_written || args.front() == redis::kFlush || !redis::may_take_long(args))
    return false;
  const Replica& replica = replicas_.at(partition);
  redis::Key key(keyspace_of(replica), step.tx.view, *progress.wall, database, args.at(1), &orders_,
                 false);
  if (key.view().expires_ms() > 0)
    steps.first_expiry = std::min(steps.first_expiry, WallMs{key.view().expires_ms()});
  return steps.first_expiry <= step.now.wall && writes_of_others(replica) != steps.of_others;
}

std::optional<RedisReply> CommandRunner::take_steps(Step& step, Partition partition,
                                                    const storage::Bucket& database,
                                                    Progress& progress) {
  Steps& steps = *progress.steps;
  if (!progress.wall.has_value()) {
    progress.wall = step.now.wall;
    steps.of_others = writes_of_others(replicas_.at(partition));
  }
  progress.wrote_in_parts = progress.must_end;
  const std::size_t most = orders_.leaves_at_once() / 4 + 1;  // commands, and writes
  const std::size_t written = deltas_.size();
  for (std::size_t i = 0; !steps.reply.has_value(); ++i) {
    if (i == most || deltas_.size() - written >= most) return std::nullopt;
    if (may_have_lost_keys(step, partition, database, progress)) {
      begin_steps(*client_command_, progress);
      return std::nullopt;
    }
    const Args& args = steps.left.front().args;
    std::optional<RedisReply> reply;
    if (steps.first.has_begun()) {
      // By the real time: what is added to a key that has expired might stay for ever.
      reply = resume(step, partition, database, args, steps.first);
    } else {
      const WallMs wall = std::exchange(step.now.wall, *progress.wall);
      reply = args.front() == redis::kFlush
                  ? names_to_flush(database_view(step, partition, database), args.at(1))
                  : run_one(step, partition, database, args, false, &steps.first);
      step.now.wall = wall;
    }
    // An element that is reserved is as good as changed.
    const bool has_run = reply.has_value() || steps.first.has_begun();
    progress.must_end |= steps.writes && has_run;
    steps.has_written |= has_run && is_write(args);
    if (!reply.has_value()) return std::nullopt;
    const bool has_filled = args.front() == redis::kFill;
    const redis::Runner::Done done = std::move(steps.left.front().done);
    steps.left.pop_front();
    steps.first = {};
    done(*std::move(reply));
    // RENAME deletes its source next. That one write could reach the next primary without the many
    // before it.
    if (has_filled && !steps.reply.has_value()) {
      progress.to_be_copied = own_writes(replicas_.at(partition));
      progress.copy_until = after_ms(step.now.mono, kCopyWaitMs);
      return std::nullopt;
    }
  }
  progress.must_end = false;
  return std::move(steps.reply);
}

}  // namespace kv
