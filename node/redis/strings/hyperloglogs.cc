// PFADD, PFCOUNT and PFMERGE.
#include <functional>
#include <memory>
#include <utility>

#include "node/redis/multi_key/multi_key.h"
#include "node/redis/sequence.h"
#include "node/redis/strings/hyperloglog.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

struct Found {
  std::optional<HyperLogLog> all{};  // none: there is no key
  std::optional<std::int64_t> kept_count{};
  RedisReply error{};
};

Found find_hyperloglog(Key& key) {
  Found found;
  if (key.view().type() == KeyType::kNone) return found;
  if (key.view().type() != KeyType::kString) return {.error = wrong_type()};
  bool is_sound = true;
  const std::string text = key.string().get().value_or("");
  found.all = HyperLogLog::of(text, is_sound);
  if (!is_sound) return {.error = RedisReply::error("INVALIDOBJ Corrupted HLL object detected")};
  if (!found.all.has_value())
    return {.error = RedisReply::error("WRONGTYPE Key is not a valid HyperLogLog string value.")};
  found.kept_count = kept_count(text);
  return found;
}

RedisReply pfadd(Call& call) {
  Found found = find_hyperloglog(call.key);
  if (found.error.is_error()) return found.error;
  bool has_changed = !found.all.has_value();
  if (has_changed) found.all.emplace();
  for (std::size_t i = 2; i < call.args.size(); ++i) has_changed |= found.all->add(call.args[i]);
  if (has_changed) call.key.string().set(found.all->to_text());
  return RedisReply::of(has_changed ? 1 : 0);
}

RedisReply pfcount(Call& call) {
  const Found found = find_hyperloglog(call.key);
  if (found.error.is_error()) return found.error;
  if (found.kept_count.has_value()) return RedisReply::of(*found.kept_count);
  return RedisReply::of(found.all.has_value() ? found.all->count() : 0);
}

RedisReply read_hyperloglog(Call& call) {
  const Found found = find_hyperloglog(call.key);
  if (found.error.is_error() || !found.all.has_value()) return found.error;
  return RedisReply::of(found.all->to_text());
}

RedisReply join_hyperloglog(Call& call) {
  Found found = find_hyperloglog(call.key);
  if (found.error.is_error()) return found.error;
  bool is_sound = true;
  const auto other = HyperLogLog::of(call.args[2], is_sound);
  if (!other.has_value()) return syntax_error();
  const bool is_new = !found.all.has_value();
  if (is_new) found.all.emplace();
  if (found.all->join(*other) || is_new) call.key.string().set(found.all->to_text());
  return RedisReply::ok();
}

// Of all keys from args[1] on, of which one after another is read.
void join_all(const Runner& runner, const Args& args, const Runner::Done& failed,
              const std::function<void(const HyperLogLog&)>& done) {
  std::vector<Args> reads;
  for (std::size_t i = 1; i < args.size(); ++i) reads.push_back({kReadHyperLogLog, args[i]});
  const auto all = std::make_shared<HyperLogLog>();
  const auto read = [runner, all](const Args& one, const Runner::Done& done_one) {
    runner.run(one, [all, done_one](RedisReply text) {
      if (text.is_error()) return done_one(std::move(text));
      bool is_sound = true;
      if (const auto each = HyperLogLog::of(text.text, is_sound); each.has_value())
        all->join(*each);
      done_one({});
    });
  };
  one_by_one(
      std::move(reads), read,
      [all, failed, done](std::vector<RedisReply> replies) {
        replies.back().is_error() ? failed(std::move(replies.back())) : done(*all);
      },
      [](const RedisReply& reply) { return reply.is_error(); });
}

void count_hyperloglogs(const Runner& runner, const Args& args, const Runner::Done& done) {
  join_all(runner, args, done,
           [done](const HyperLogLog& all) { done(RedisReply::of(all.count())); });
}

void merge_hyperloglogs(const Runner& runner, const Args& args, const Runner::Done& done) {
  join_all(runner, args, done, [runner, target = args[1], done](const HyperLogLog& all) {
    runner.run({kJoinHyperLogLog, target, all.to_text()}, done);
  });
}

}  // namespace

std::vector<Command> hyperloglog_commands() {
  return {
      {"PFADD", -2, kWrite | kFast, pfadd},
      {"PFCOUNT", -2, kRead | kFast, count_hyperloglogs, kOnlyKeys, {}, pfcount},
      {kReadHyperLogLog, 2, kRead | kFast, read_hyperloglog},
      {kJoinHyperLogLog, 3, kWrite | kFast, join_hyperloglog, "pfadd"},
      {"PFMERGE", -2, kWrite | kWritesFirstKey, merge_hyperloglogs, kOnlyKeys},
  };
}

}  // namespace kv::redis
