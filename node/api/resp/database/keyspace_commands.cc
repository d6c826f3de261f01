// Commands about all keys of a database.
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/hash/hash.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/database/cursors.h"
#include "node/redis/database/all_keys.h"
#include "node/redis/generic/pick.h"
#include "node/redis/glob.h"
#include "node/redis/table/arguments.h"
#include "node/runtime/shard/clock.h"
#include "node/service/task.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;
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

void handle_scan(RedisClient& client, const Args& args, const Done& done) {
  Cursors::Scan asked{client.database().bucket()};
  if (RedisReply error = Cursors::parse(args, asked); error.is_error())
    return done(std::move(error));
  client.access()
      .cursors.next_page(client.calls(), client.access().nodes.shards, std::move(asked))
      .start(done);
}

void handle_keys(RedisClient& client, const Args& args, const Done& done) {
  matching_keys(client.calls(), client.database().bucket(), args[1]).start(done);
}

void handle_randomkey(RedisClient& client, const Args&, const Done& done) {
  const std::uint64_t random =
      absl::HashOf(client.access().commands.load(), monotonic_now().us, client.id());
  client.calls().random_key(client.database().bucket(), random).start(done);
}

void handle_dbsize(RedisClient& client, const Args&, const Done& done) {
  client.calls().count_keys(client.database().bucket()).start(done);
}

void handle_flushdb(RedisClient& client, const Args& args, const Done& done) {
  if (!redis::has_valid_flush_mode(args)) return done(redis::syntax_error());
  client.calls().clear(client.database().bucket()).start(done);
}

void handle_flushall(RedisClient& client, const Args& args, const Done& done) {
  if (!redis::has_valid_flush_mode(args)) return done(redis::syntax_error());
  client.calls().clear_all().start(done);
}

}  // namespace kv
