// Commands about several strings or sets.
#include <algorithm>
#include <iterator>
#include <utility>

#include "node/messages/redis_failure.h"
#include "node/redis/multi_key/intersection.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/parts.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;
using Done = Runner::Done;

RedisReply first_error(const std::vector<RedisReply>& replies) {
  const auto it = std::find_if(replies.begin(), replies.end(),
                               [](const RedisReply& reply) { return reply.is_error(); });
  return it == replies.end() ? RedisReply{} : *it;
}

// One command for each of the keys from args[first] on.
std::vector<Args> for_each_key(const Args& args, std::size_t first, const std::string& command) {
  std::vector<Args> commands;
  for (std::size_t i = first; i < args.size(); ++i) commands.push_back({command, args[i]});
  return commands;
}

// The members of the keys from args[first] on, as far as the command args[0] needs them.
void read_sets(const Runner& runner, const Args& args, std::size_t first,
               const Runner::AllDone& done) {
  if (!args[0].starts_with("SINTER"))
    return runner.run_all(for_each_key(args, first, "SMEMBERS"), done);
  const Args keys(args.begin() + static_cast<std::ptrdiff_t>(first), args.end());
  read_for_intersection(runner, keys, false, done);
}

// Of sets in their order: SINTER..., SUNION... or SDIFF...
std::vector<std::string> combined(std::string_view command, const std::vector<RedisReply>& sets) {
  std::vector<std::string> members;
  for (std::size_t i = 0; i < sets.size(); ++i) {
    std::vector<std::string> next;
    for (const RedisReply& member : sets[i].items) next.push_back(member.text);
    std::sort(next.begin(), next.end());
    if (i == 0) {
      members = std::move(next);
      continue;
    }
    std::vector<std::string> both;
    const auto out = std::back_inserter(both);
    if (command.starts_with("SINTER"))
      std::set_intersection(members.begin(), members.end(), next.begin(), next.end(), out);
    else if (command.starts_with("SUNION"))
      std::set_union(members.begin(), members.end(), next.begin(), next.end(), out);
    else
      std::set_difference(members.begin(), members.end(), next.begin(), next.end(), out);
    members = std::move(both);
  }
  return members;
}

void mget(const Runner& runner, const Args& args, const Done& done) {
  runner.run_all(for_each_key(args, 1, "GET"), [done](std::vector<RedisReply> values) {
    for (RedisReply& value : values) {
      if (value.is_error() && failure_of(value) != RedisFailure::kWrongType)
        return done(std::move(value));
      if (value.is_error()) value = {};  // as if there were none
    }
    done(RedisReply::list(Kind::kArray, std::move(values)));
  });
}

void mset(const Runner& runner, const Args& args, const Done& done) {
  if (args.size() % 2 == 0) return done(wrong_number_of_arguments(args[0]));
  std::vector<Args> commands;
  for (std::size_t i = 1; i < args.size(); i += 2) {
    if (RedisReply error = check_string(args[i], args[i + 1]); error.is_error())
      return done(std::move(error));  // before anything is changed
    commands.push_back({"SET", args[i], args[i + 1]});
  }
  runner.run_all(std::move(commands), [done](const std::vector<RedisReply>& replies) {
    RedisReply error = error_of_parts(replies);
    done(error.is_error() ? std::move(error) : RedisReply::ok());
  });
}

// Looked at first, then set: another client may set one of them in between.
void msetnx(const Runner& runner, const Args& args, const Done& done) {
  if (args.size() % 2 == 0) return done(wrong_number_of_arguments(args[0]));
  std::vector<Args> commands;
  for (std::size_t i = 1; i < args.size(); i += 2) commands.push_back({"EXISTS", args[i]});
  runner.run_all(std::move(commands), [runner, args, done](const std::vector<RedisReply>& found) {
    if (RedisReply error = first_error(found); error.is_error()) return done(std::move(error));
    for (const RedisReply& exists : found)
      if (exists.number == 1) return done(RedisReply::of(0));
    mset(runner, args,
         [done](RedisReply set) { done(set.is_error() ? std::move(set) : RedisReply::of(1)); });
  });
}

void combine_sets(const Runner& runner, const Args& args, const Done& done) {
  read_sets(runner, args, 1, [done, name = args[0]](const std::vector<RedisReply>& sets) {
    if (RedisReply error = first_error(sets); error.is_error()) return done(std::move(error));
    std::vector<RedisReply> items;
    for (std::string& member : combined(name, sets))
      items.push_back(RedisReply::of(std::move(member)));
    done(RedisReply::list(Kind::kSet, std::move(items)));
  });
}

void store_sets(const Runner& runner, const Args& args, const Done& done) {
  const bool is_source = std::find(args.begin() + 2, args.end(), args[1]) != args.end();
  read_sets(runner, args, 2,
            [runner, done, is_source, name = args[0],
             target = args[1]](const std::vector<RedisReply>& sets) {
              if (RedisReply error = first_error(sets); error.is_error())
                return done(std::move(error));
              std::vector<std::string> members = combined(name, sets);
              const auto size = static_cast<std::int64_t>(members.size());
              // In place of what is there, in one step.
              Args command{"DEL", target};
              if (size > 0) command = filling(target, KeyType::kSet, is_source);
              std::move(members.begin(), members.end(), std::back_inserter(command));
              runner.run(std::move(command), [done, size](RedisReply stored) {
                done(stored.is_error() ? std::move(stored) : RedisReply::of(size));
              });
            });
}

void sintercard(const Runner& runner, const Args& args, const Done& done) {
  const auto count = to_number(args[1]);
  if (!count.has_value() || *count < 1)
    return done(RedisReply::error("ERR numkeys should be greater than 0"));
  const std::size_t after_keys = 2 + static_cast<std::size_t>(*count);
  if (*count > static_cast<std::int64_t>(args.size()) || after_keys > args.size())
    return done(RedisReply::error("ERR Number of keys can't be greater than number of args"));
  std::int64_t limit = 0;
  if (args.size() > after_keys) {
    if (args.size() != after_keys + 2 || !is_word(args[after_keys], "LIMIT"))
      return done(syntax_error());
    const auto given = to_number(args.back());
    if (given.value_or(-1) < 0) return done(RedisReply::error("ERR LIMIT can't be negative"));
    limit = *given;
  }
  const Args keys(args.begin(), args.begin() + static_cast<std::ptrdiff_t>(after_keys));
  read_sets(runner, keys, 2, [done, limit](const std::vector<RedisReply>& sets) {
    if (RedisReply error = first_error(sets); error.is_error()) return done(std::move(error));
    const auto size = static_cast<std::int64_t>(combined("SINTER", sets).size());
    done(RedisReply::of(limit == 0 ? size : std::min(size, limit)));
  });
}

// Added before it is removed: if that fails, it is in both.
void smove(const Runner& runner, const Args& args, const Done& done) {
  runner.run_all({{"SISMEMBER", args[1], args[3]}, {"SISMEMBER", args[2], args[3]}},
                 [runner, args, done](const std::vector<RedisReply>& is_there) {
                   if (RedisReply error = first_error(is_there); error.is_error())
                     return done(std::move(error));
                   if (is_there[0].number == 0 || args[1] == args[2])
                     return done(RedisReply::of(is_there[0].number));
                   runner.run({"SADD", args[2], args[3]}, [runner, args, done](RedisReply added) {
                     if (added.is_error()) return done(std::move(added));
                     runner.run({"SREM", args[1], args[3]}, [done](RedisReply removed) {
                       if (!removed.is_error()) return done(std::move(removed));
                       done(
                           error_after("the member was added to the second set, and may "
                                       "still be in the first",
                                       removed));
                     });
                   });
                 });
}

}  // namespace

void count_each(const Runner& runner, const Args& args, const Done& done) {
  const bool reads = !has_flag(args, kWrite);
  runner.run_all(for_each_key(args, 1, args[0]),
                 [done, reads](const std::vector<RedisReply>& replies) {
                   RedisReply error = reads ? first_error(replies) : error_of_parts(replies);
                   if (error.is_error()) return done(std::move(error));
                   std::int64_t sum = 0;
                   for (const RedisReply& reply : replies) sum += reply.number;
                   done(RedisReply::of(sum));
                 });
}

std::vector<Command> multi_string_and_set_commands() {
  return {
      {"MGET", -2, kRead | kPerKey, mget, kOnlyKeys},
      {"MSET", -3, kWrite, mset, {1, -1, 2}},
      {"MSETNX", -3, kWrite, msetnx, {1, -1, 2}},
      {"SINTER", -2, kRead, combine_sets, kOnlyKeys},
      {"SUNION", -2, kRead, combine_sets, kOnlyKeys},
      {"SDIFF", -2, kRead, combine_sets, kOnlyKeys},
      {"SINTERSTORE", -3, kWrite | kWritesFirstKey, store_sets, kOnlyKeys},
      {"SUNIONSTORE", -3, kWrite | kWritesFirstKey, store_sets, kOnlyKeys},
      {"SDIFFSTORE", -3, kWrite | kWritesFirstKey, store_sets, kOnlyKeys},
      {"SINTERCARD", -3, kRead, sintercard, kCountedKeys},
      {"SMOVE", 4, kWrite | kAddsNoData, smove, kTwoKeys},
  };
}

}  // namespace kv::redis
