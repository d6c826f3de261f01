// Commands about all keys of a database.
#include <algorithm>
#include <utility>

#include "absl/hash/hash.h"
#include "absl/strings/ascii.h"
#include "node/api/resp/client.h"
#include "node/redis/glob.h"
#include "node/redis/pick.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

using Kind = RedisReply::Kind;
using KeyPage = RedisCalls::KeyPage;

Task<RedisReply> matching_keys(const RedisCalls& calls, storage::Bucket database,
                               std::string pattern) {
  std::vector<RedisReply> names;
  const std::string prefix = redis::literal_prefix(pattern);
  for (KeyPage page; page.has_more;) {
    page = co_await calls.page_after(database, page, prefix);
    if (page.error.is_error()) co_return page.error;
    for (RedisCalls::Found& key : page.keys)
      if (redis::matches(pattern, key.name)) names.push_back(RedisReply::of(std::move(key.name)));
  }
  co_return RedisReply::list(Kind::kArray, std::move(names));
}

}  // namespace

void RedisClient::scan(const Args& args, const Done& done) {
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
  calls_
      .list_keys(database(), *from, static_cast<std::size_t>(std::min(words.count, kMost)),
                 redis::literal_prefix(words.pattern.value_or("")))
      .start([this, done, words](KeyPage page) {
        if (page.error.is_error()) return done(std::move(page.error));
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

void RedisClient::keys(const Args& args, const Done& done) {
  matching_keys(calls_, database(), args[1]).start(done);
}

void RedisClient::randomkey(const Args&, const Done& done) {
  const std::uint64_t random = absl::HashOf(access_.commands.load(), monotonic_now().us, id_);
  calls_.random_key(database(), random).start(done);
}

void RedisClient::dbsize(const Args&, const Done& done) {
  calls_.count_keys(database()).start(done);
}

void RedisClient::flushdb(const Args& args, const Done& done) {
  if (args.size() > 2 ||
      (args.size() == 2 && !redis::is_word(args[1], "SYNC") && !redis::is_word(args[1], "ASYNC")))
    return done(redis::syntax_error());
  calls_.clear(database()).start(done);
}

void RedisClient::flushall(const Args& args, const Done& done) {
  if (args.size() > 2 ||
      (args.size() == 2 && !redis::is_word(args[1], "SYNC") && !redis::is_word(args[1], "ASYNC")))
    return done(redis::syntax_error());
  calls_.clear_all().start(done);
}

}  // namespace kv
