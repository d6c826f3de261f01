// Sorted sets (and sets, whose members count as 1) put together: ZUNION, ZINTER, ZDIFF and those that store the result.
#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "node/redis/multi_key/intersection.h"
#include "node/redis/multi_key/multi_key.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;
using Done = Runner::Done;
using Scores = std::map<std::string, double>;

struct SetsPlan {
  std::string how;  // UNION, INTER or DIFF
  std::vector<std::string> keys{};
  std::vector<double> weights{};  // of each key
  std::string aggregate = "SUM";
  bool with_scores = false;
  std::int64_t limit = 0;  // ZINTERCARD
};

// From numkeys on, which is at args[at]; an error, or null.
RedisReply read_plan(const Args& args, std::size_t at, SetsPlan& plan) {
  const auto count = to_number(args[at]);
  if (!count.has_value()) return not_a_number();
  if (*count < 1)
    return RedisReply::error("ERR at least 1 input key is needed for '" +
                             absl::AsciiStrToLower(args[0]) + "' command");
  const std::size_t keys = at + 1;
  if (*count > static_cast<std::int64_t>(args.size() - keys)) return syntax_error();
  const std::size_t after = keys + static_cast<std::size_t>(*count);
  plan.keys.assign(args.begin() + static_cast<std::ptrdiff_t>(keys),
                   args.begin() + static_cast<std::ptrdiff_t>(after));
  plan.weights.assign(plan.keys.size(), 1);
  const bool combines = plan.how != "DIFF" && args[0] != "ZINTERCARD";
  for (std::size_t i = after; i < args.size(); ++i) {
    if (combines && is_word(args[i], "WEIGHTS") && i + plan.keys.size() < args.size()) {
      for (double& weight : plan.weights) {
        const auto given = to_score(args[++i]);
        if (!given.has_value()) return RedisReply::error("ERR weight value is not a float");
        weight = *given;
      }
    } else if (combines && is_word(args[i], "AGGREGATE") && i + 1 < args.size()) {
      plan.aggregate = absl::AsciiStrToUpper(args[++i]);
      if (plan.aggregate != "SUM" && plan.aggregate != "MIN" && plan.aggregate != "MAX")
        return syntax_error();
    } else if (at == 1 && args[0] != "ZINTERCARD" && is_word(args[i], "WITHSCORES")) {
      plan.with_scores = true;
    } else if (args[0] == "ZINTERCARD" && is_word(args[i], "LIMIT") && i + 1 < args.size()) {
      plan.limit = to_number(args[++i]).value_or(-1);
      if (plan.limit < 0) return RedisReply::error("ERR LIMIT can't be negative");
    } else {
      return syntax_error();
    }
  }
  return {};
}

// What kDump answers.
bool read_scores(const RedisReply& dumped, Scores& scores) {
  if (dumped.is_null()) return true;
  const std::string& type = dumped.items.at(0).text;
  if (type != "zset" && type != "set") return false;
  const std::size_t width = type == "set" ? 1 : 2;
  for (std::size_t i = 2; i + width <= dumped.items.size(); i += width)
    scores[dumped.items[i].text] = width == 1 ? 1 : to_score(dumped.items[i + 1].text).value_or(0);
  return true;
}

double aggregated(const std::string& how, double a, double b) {
  if (how == "MIN") return std::min(a, b);
  if (how == "MAX") return std::max(a, b);
  const double sum = a + b;
  return std::isnan(sum) ? 0 : sum;  // as Redis has it
}

Scores combined(const SetsPlan& plan, const std::vector<Scores>& sets) {
  Scores result;
  for (std::size_t i = 0; i < sets.size(); ++i) {
    Scores next;
    if (i > 0 && plan.how != "INTER") next.swap(result);
    const Scores& so_far = plan.how == "INTER" ? result : next;
    for (const auto& [member, score] : sets[i]) {
      const double weighted = std::isnan(score * plan.weights[i]) ? 0 : score * plan.weights[i];
      const auto before = so_far.find(member);
      if (plan.how == "DIFF" && i > 0)
        next.erase(member);
      else if (before != so_far.end())
        next[member] = aggregated(plan.aggregate, before->second, weighted);
      else if (i == 0 || plan.how == "UNION")
        next[member] = weighted;
    }
    result = std::move(next);
  }
  return result;
}

void combine(const Runner& runner, const SetsPlan& plan,
             std::function<void(Scores scores, RedisReply error)> done) {
  const auto with_all = [plan, done = std::move(done)](std::vector<RedisReply> dumped) {
    std::vector<Scores> sets(dumped.size());
    for (std::size_t i = 0; i < dumped.size(); ++i) {
      if (dumped[i].is_error()) return done({}, std::move(dumped[i]));
      if (!read_scores(dumped[i], sets[i])) return done({}, wrong_type());
    }
    done(combined(plan, sets), {});
  };
  if (plan.how == "INTER") return read_for_intersection(runner, plan.keys, true, with_all);
  std::vector<Args> dumps;
  dumps.reserve(plan.keys.size());
  for (const std::string& key : plan.keys) dumps.push_back({kDump, key});
  runner.run_all(std::move(dumps), with_all);
}

std::string how_of(const std::string& command) {  // ZUNIONSTORE
  return command.find("UNION") != std::string::npos   ? "UNION"
         : command.find("INTER") != std::string::npos ? "INTER"
                                                      : "DIFF";
}

// In place of what there is; the answer is how many there are.
void store(const Runner& runner, const std::string& key, bool is_source, Args items,
           const Done& done) {
  const auto size = static_cast<std::int64_t>(items.size() / 2);
  Args command{"DEL", key};
  if (size > 0) {
    command = filling(key, KeyType::kSortedSet, is_source);
    std::move(items.begin(), items.end(), std::back_inserter(command));
  }
  runner.run(std::move(command), [done, size](RedisReply stored) {
    done(stored.is_error() ? std::move(stored) : RedisReply::of(size));
  });
}

void combine_sorted(const Runner& runner, const Args& args, const Done& done) {
  SetsPlan plan{.how = how_of(args[0])};
  if (RedisReply error = read_plan(args, 1, plan); error.is_error()) return done(std::move(error));
  const bool counts = args[0] == "ZINTERCARD";
  combine(runner, plan, [plan, counts, done](Scores scores, RedisReply error) {
    if (error.is_error()) return done(std::move(error));
    if (counts) {
      const auto size = static_cast<std::int64_t>(scores.size());
      return done(RedisReply::of(plan.limit == 0 ? size : std::min(size, plan.limit)));
    }
    std::vector<std::pair<double, std::string>> sorted;
    for (auto& [member, score] : scores) sorted.emplace_back(score, member);
    std::sort(sorted.begin(), sorted.end());
    std::vector<RedisReply> items;
    for (auto& [score, member] : sorted) {
      items.push_back(RedisReply::of(std::move(member)));
      if (plan.with_scores) items.push_back({Kind::kDouble, from_score(score)});
    }
    done(RedisReply::list(plan.with_scores ? Kind::kPairs : Kind::kArray, std::move(items)));
  });
}

void store_sorted(const Runner& runner, const Args& args, const Done& done) {
  SetsPlan plan{.how = how_of(args[0])};
  if (RedisReply error = read_plan(args, 2, plan); error.is_error()) return done(std::move(error));
  const bool is_source = std::find(plan.keys.begin(), plan.keys.end(), args[1]) != plan.keys.end();
  combine(runner, plan,
          [runner, target = args[1], is_source, done](const Scores& scores, RedisReply error) {
            if (error.is_error()) return done(std::move(error));
            Args items;
            for (const auto& [member, score] : scores) {
              items.push_back(member);
              items.push_back(from_score(score));
            }
            store(runner, target, is_source, std::move(items), done);
          });
}

// ZRANGESTORE target source min max ...
void store_range(const Runner& runner, const Args& args, const Done& done) {
  Args range{"ZRANGE"};
  range.insert(range.end(), args.begin() + 2, args.end());
  const bool is_by_name = std::any_of(
      args.begin() + 5, args.end(), [](const std::string& word) { return is_word(word, "BYLEX"); });
  if (std::any_of(args.begin() + 5, args.end(),
                  [](const std::string& word) { return is_word(word, "WITHSCORES"); }))
    return done(syntax_error());
  if (!is_by_name) range.emplace_back("WITHSCORES");
  runner.run(range, [runner, args, done, is_by_name](RedisReply found) {
    if (found.is_error()) return done(std::move(found));
    Args items;
    for (RedisReply& item : found.items) {
      items.push_back(std::move(item.text));
      if (is_by_name) items.emplace_back();
    }
    if (!is_by_name || items.empty())
      return store(runner, args[1], args[1] == args[2], std::move(items), done);
    Args scores{"ZMSCORE", args[2]};
    for (std::size_t i = 0; i < items.size(); i += 2) scores.push_back(items[i]);
    runner.run(std::move(scores), [runner, args, done, items](RedisReply known) mutable {
      if (known.is_error()) return done(std::move(known));
      for (std::size_t i = 0; i < known.items.size(); ++i)
        items[2 * i + 1] = known.items[i].is_null() ? "0" : known.items[i].text;
      store(runner, args[1], args[1] == args[2], std::move(items), done);
    });
  });
}

}  // namespace

std::vector<Command> multi_sorted_set_commands() {
  return {
      {"ZUNION", -3, kRead, combine_sorted, kCountedKeys},
      {"ZINTER", -3, kRead, combine_sorted, kCountedKeys},
      {"ZDIFF", -3, kRead, combine_sorted, kCountedKeys},
      {"ZINTERCARD", -3, kRead, combine_sorted, kCountedKeys},
      {"ZUNIONSTORE", -4, kWrite | kWritesFirstKey, store_sorted, kKeyAndCountedKeys},
      {"ZINTERSTORE", -4, kWrite | kWritesFirstKey, store_sorted, kKeyAndCountedKeys},
      {"ZDIFFSTORE", -4, kWrite | kWritesFirstKey, store_sorted, kKeyAndCountedKeys},
      {"ZRANGESTORE", -5, kWrite | kWritesFirstKey, store_range, kTwoKeys},
  };
}

}  // namespace kv::redis
