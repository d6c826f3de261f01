// SUBSCRIBE, PUBLISH and the like.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "node/api/resp/auth/login.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/cluster/slot_checks.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/api/resp/pubsub/pubsub.h"
#include "node/api/resp/pubsub/subscribers.h"
#include "node/redis/channels.h"
#include "node/redis/glob.h"
#include "node/redis/table/arguments.h"
#include "node/service/task.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;
using Kind = RedisReply::Kind;

// PUBSUB NUMSUB channel ... A channel that the user may not see has no subscribers.
Task<RedisReply> count_subscribers(RedisClient& client, redis::Args args, PubSub::Space space) {
  // Cluster clients add up the counts of all masters.
  const bool is_local = co_await sees_slot_owners(client);
  std::vector<RedisReply> items;
  for (std::size_t i = 2; i < args.size(); ++i) {
    Task<std::size_t> counting([&](const Subscribers::Done& done) {
      if (!client.login().may_see(args[i], false)) return done(0);
      if (is_local) return done(client.access().pubsub.subscribers(args[i], space));
      client.access().subscribers.count(args[i], done, space);
    });
    const std::size_t count = co_await counting;
    items.push_back(RedisReply::of(args[i]));
    items.push_back(RedisReply::of(static_cast<std::int64_t>(count)));
  }
  co_return RedisReply::list(Kind::kArray, std::move(items));
}

}  // namespace

// The reply waits until the other nodes produce the keyspace events that the client subscribes to, so
// that it misses no event of a later write.
void handle_subscribe(RedisClient& client, const Args& args, const Done& done) {
  auto wanted = redis::key_events::Wanted::kNothing;
  for (std::size_t i = 1; i < args.size(); ++i)
    wanted = std::max(wanted, redis::key_events::wanted_by(args[i]));
  client.access().subscribers.expect_listener(wanted, [&client, args, done] {
    done(client.subscriptions().add(args, client.database().number()));
  });
}

void handle_unsubscribe(RedisClient& client, const Args& args, const Done& done) {
  done(client.subscriptions().remove(args));
}

void handle_publish(RedisClient& client, const Args& args, const Done& done) {
  if (PubSub::is_of_nodes(args[1])) return done(RedisReply::of(0));
  if (args[0] == "PUBLISH") return client.publisher().publish(args[1], args[2], done);
  client.publisher().publish(redis::key_events::kChannel,
                             redis::encode_shard_message(args[1], args[2]), done);
}

// NUMSUB and SHARDNUMSUB count the clients of all nodes, because programs use them to count their
// instances. The other subcommands cover only this node.
void handle_pubsub(RedisClient& client, const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  std::vector<RedisReply> items;
  if (what == "NUMPAT" && args.size() == 2) {
    const auto is_seen = [&client](const std::string& name) {
      return client.login().may_see(name, true);
    };
    return done(RedisReply::of(
        std::ranges::count_if(client.access().pubsub.names(PubSub::kPattern), is_seen)));
  }
  const PubSub::Space space = what.starts_with("SHARD") ? PubSub::kShardChannel : PubSub::kChannel;
  if ((what == "CHANNELS" || what == "SHARDCHANNELS") && args.size() <= 3) {
    for (std::string& name : client.access().pubsub.names(space))
      if (client.login().may_see(name, false) &&
          (args.size() == 2 || redis::matches(args[2], name)))
        items.push_back(RedisReply::of(std::move(name)));
    return done(RedisReply::list(Kind::kArray, std::move(items)));
  }
  if (what != "NUMSUB" && what != "SHARDNUMSUB")
    return done(
        no_such_subcommand(args, {"CHANNELS", "NUMPAT", "NUMSUB", "SHARDCHANNELS", "SHARDNUMSUB"}));
  count_subscribers(client, args, space).start(done);
}

}  // namespace kv
