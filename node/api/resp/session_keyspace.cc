// Commands about all keys of a database.
#include <algorithm>
#include <memory>
#include <utility>

#include "absl/hash/hash.h"
#include "absl/strings/ascii.h"
#include "node/api/resp/session.h"
#include "node/redis/glob.h"
#include "node/redis/pick.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

using Kind = RedisReply::Kind;

}  // namespace

void RedisSession::scan(const Args& args, const Done& done) {
  redis::ScanWords words;
  const auto cursor = redis::to_number(args[1]);
  if (!cursor.has_value() || *cursor < 0) return done(RedisReply::error("ERR invalid cursor"));
  if (RedisReply error = redis::read_scan_words(args, 2, true, words); error.is_error())
    return done(std::move(error));
  std::optional<Cursors::Position> from{std::in_place};
  if (*cursor != 0) from = access_.cursors.find(static_cast<std::uint64_t>(*cursor));
  if (!from.has_value())
    return done(RedisReply::error(
        "ERR this node does not know the cursor: begin again with SCAN 0, at one node"));
  constexpr std::int64_t kMost = 10'000;
  calls_.list_keys(
      database(), *from, static_cast<std::size_t>(std::min(words.count, kMost)),
      [this, done, words](RedisCalls::KeyPage page, RedisReply error) {
        if (error.is_error()) return done(std::move(error));
        std::vector<RedisReply> names;
        for (RedisCalls::Found& key : page.keys)
          if ((!words.pattern.has_value() || redis::matches(*words.pattern, key.name)) &&
              (!words.type.has_value() || absl::AsciiStrToLower(*words.type) == key.type))
            names.push_back(RedisReply::of(std::move(key.name)));
        const std::uint64_t next = page.has_more ? access_.cursors.keep(std::move(page.next)) : 0;
        done(RedisReply::list(Kind::kArray, {RedisReply::of(std::to_string(next)),
                                             RedisReply::list(Kind::kArray, std::move(names))}));
      });
}

void RedisSession::keys(const Args& args, const Done& done) {
  const auto names = std::make_shared<std::vector<RedisReply>>();
  calls_.each_page(
      database(),
      [names, pattern = args[1]](RedisCalls::KeyPage page, const RedisCalls::Done& go_on) {
        for (RedisCalls::Found& key : page.keys)
          if (redis::matches(pattern, key.name)) names->push_back(RedisReply::of(key.name));
        go_on({});
      },
      [names, done](RedisReply error) {
        done(error.is_error() ? std::move(error)
                              : RedisReply::list(Kind::kArray, std::move(*names)));
      });
}

// One of the first keys of some partition, or of those behind it; else of the first that has any.
void RedisSession::randomkey(const Args&, const Done& done) {
  constexpr std::size_t kAmong = 100;
  const std::uint64_t random = absl::HashOf(access_.commands.load(), monotonic_now().us, id_);
  const auto pick = [done, random](const RedisCalls::KeyPage& page, RedisReply error) {
    if (error.is_error() || page.keys.empty()) return done(std::move(error));
    done(RedisReply::of(page.keys[random % page.keys.size()].name));
  };
  const auto partition = static_cast<std::uint32_t>((random >> 32) % calls_.partitions(database()));
  calls_.list_keys(
      database(), {partition, ""}, kAmong,
      [this, pick, database = database()](const RedisCalls::KeyPage& page, RedisReply error) {
        if (error.is_error() || !page.keys.empty()) return pick(page, std::move(error));
        calls_.list_keys(database, {}, kAmong, pick);
      });
}

void RedisSession::dbsize(const Args&, const Done& done) {
  const auto count = std::make_shared<std::int64_t>(0);
  calls_.each_page(
      database(),
      [count](const RedisCalls::KeyPage& page, const RedisCalls::Done& go_on) {
        *count += static_cast<std::int64_t>(page.keys.size());
        go_on({});
      },
      [count, done](RedisReply error) {
        done(error.is_error() ? std::move(error) : RedisReply::of(*count));
      });
}

void RedisSession::flushdb(const Args& args, const Done& done) {
  if (args.size() > 2 ||
      (args.size() == 2 && !redis::is_word(args[1], "SYNC") && !redis::is_word(args[1], "ASYNC")))
    return done(redis::syntax_error());
  calls_.clear(database(), done);
}

void RedisSession::flushall(const Args& args, const Done& done) {
  if (args.size() > 2 ||
      (args.size() == 2 && !redis::is_word(args[1], "SYNC") && !redis::is_word(args[1], "ASYNC")))
    return done(redis::syntax_error());
  calls_.clear_all(done);
}

}  // namespace kv
