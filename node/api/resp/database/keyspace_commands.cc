// Commands about all keys of a database.
#include <utility>

#include "absl/hash/hash.h"
#include "node/api/resp/client.h"
#include "node/redis/generic/pick.h"
#include "node/redis/glob.h"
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
  Cursors::Scan asked{database(), static_cast<std::uint64_t>(*cursor), std::move(words)};
  access_.cursors.next_page(calls_, access_.nodes.shards, std::move(asked)).start(done);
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
