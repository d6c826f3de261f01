// A command about several keys that is too large for one step: the commands that it is made of are executed one after another, over several
// turns. Its keys are held meanwhile (commands.h), so that nothing comes in between.
#include <deque>
#include <utility>

#include "node/coordinator/command_runner.h"
#include "node/redis/parts.h"

namespace kv {

struct CommandRunner::Steps {
  struct One {
    Args args;
    redis::Runner::Done done;
  };
  std::deque<One> left;
  Progress first;  // of left.front()
  std::optional<RedisReply> reply;
  bool writes = false;
  std::optional<WallMs> wall;  // at which it began: no key is to expire between two steps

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

  // The keys after that one. `has_deleted`: some before it.
  void flush(const std::string& after, bool has_deleted) {
    const auto fail = [this, has_deleted](RedisReply error) {
      reply = has_deleted
                  ? redis::error_after("some keys were deleted, and others are still there", error)
                  : std::move(error);
    };
    left.push_back(
        {{kListKeys, after, "256"}, [this, fail, has_deleted](RedisReply page) {
           if (page.is_error()) return fail(std::move(page));
           std::vector<Args> deletes;
           for (std::size_t i = 1; i + 1 < page.items.size(); i += 2)
             deletes.push_back({"DEL", std::move(page.items[i].text)});
           add_all(std::move(deletes), [this, fail, has_deleted, last = page.items.at(0).text](
                                           const std::vector<RedisReply>& deleted) {
             if (RedisReply error = redis::error_of_parts(deleted); error.is_error())
               return fail(std::move(error));
             if (!last.empty()) return flush(last, has_deleted || !deleted.empty());
             reply = RedisReply::ok();
           });
         }});
  }
};

void CommandRunner::begin_steps(const Args& args, Progress& progress) {
  progress.steps = std::make_shared<Steps>();
  Steps* const steps = progress.steps.get();
  steps->writes = is_write(args);
  if (args.front() == redis::kFlush) return steps->flush("", false);
  const redis::Command& command = *redis::find_several(args);
  if (!redis::fits(command.arity, args.size())) {
    steps->reply = redis::wrong_number_of_arguments(args.front());
    return;
  }
  command.run_multi_key(steps->runner(), args,
                        [steps](RedisReply reply) { steps->reply = std::move(reply); });
}

std::optional<RedisReply> CommandRunner::take_steps(Step& step, Partition partition,
                                                    const storage::Bucket& database,
                                                    Progress& progress) {
  Steps& steps = *progress.steps;
  if (!steps.wall.has_value()) steps.wall = step.now.wall;
  progress.is_done = progress.must_end;
  const std::size_t most = orders_.leaves_at_once() / 4 + 1;  // commands, and writes
  const std::size_t written = deltas_.size();
  for (std::size_t i = 0; !steps.reply.has_value(); ++i) {
    if (i == most || deltas_.size() - written >= most) return std::nullopt;
    const Args& args = steps.left.front().args;
    std::optional<RedisReply> reply;
    if (steps.first.has_begun()) {
      // By the real time: what is added to a key that has expired might stay for ever.
      reply = go_on(step, partition, database, args, steps.first);
    } else {
      const WallMs wall = std::exchange(step.now.wall, *steps.wall);
      reply = args.front() == kListKeys
                  ? list_keys(step, replicas_.at(partition), database, args)
                  : run_one(step, partition, database, args, false, &steps.first);
      step.now.wall = wall;
    }
    // An element that is reserved is as good as changed.
    progress.must_end |= steps.writes && (reply.has_value() || steps.first.has_begun());
    if (!reply.has_value()) return std::nullopt;
    const redis::Runner::Done done = std::move(steps.left.front().done);
    steps.left.pop_front();
    steps.first = {};
    done(*std::move(reply));
  }
  progress.must_end = false;
  return std::move(steps.reply);
}

}  // namespace kv
