// SUBSCRIBE, PUBLISH and the like.
#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/client.h"
#include "node/redis/glob.h"
#include "node/redis/table/arguments.h"

namespace kv {
namespace {

using Kind = RedisReply::Kind;

RedisReply number(std::size_t n) { return RedisReply::of(static_cast<std::int64_t>(n)); }

// The client and PubSub keep the name, and what checks the permission for each message.
std::size_t bytes_of_subscription(const std::string& name) { return 4 * name.size() + 768; }

PubSub::Space space_of(const std::string& command) {
  if (command == "SSUBSCRIBE" || command == "SUNSUBSCRIBE") return PubSub::kShardChannel;
  return command.starts_with('P') ? PubSub::kPattern : PubSub::kChannel;
}

// PUBSUB NUMSUB channel ... A channel that the user may not see has no subscribers.
Task<RedisReply> count_subscribers(Subscribers& subscribers, const RedisLogin& login,
                                   redis::Args args, PubSub::Space space) {
  std::vector<RedisReply> items;
  for (std::size_t i = 2; i < args.size(); ++i) {
    Task<std::size_t> counting([&](const Subscribers::Done& done) {
      login.may_see(args[i], false) ? subscribers.count(args[i], done, space) : done(0);
    });
    const std::size_t count = co_await counting;
    items.push_back(RedisReply::of(args[i]));
    items.push_back(number(count));
  }
  co_return RedisReply::list(Kind::kArray, std::move(items));
}

}  // namespace

// A write that follows the answer has its event, whichever node executes it.
void RedisClient::subscribe(const Args& args, const Done& done) {
  auto wanted = redis::key_events::Wanted::kNothing;
  for (std::size_t i = 1; i < args.size(); ++i)
    wanted = std::max(wanted, redis::key_events::wanted_by(args[i]));
  access_.subscribers.expect_listener(wanted,
                                      [this, args, done] { done(add_subscriptions(args)); });
}

void RedisClient::unsubscribe(const Args& args, const Done& done) {
  done(remove_subscriptions(args));
}

// Each name has an answer of its own. The caller replies after the lock is released, because in a
// transaction a reply starts the next command, which may need the lock too.
RedisReply RedisClient::add_subscriptions(const Args& args) {
  const PubSub::Space space = space_of(args[0]);
  std::vector<RedisReply> replies;
  const MutexLock lock(subscribing_);
  auto& names = subscriptions_.at(space);
  if (is_ended_) return {};
  for (std::size_t i = 1; i < args.size(); ++i) {
    if (!names.contains(args[i])) subscribed_bytes_ += bytes_of_subscription(args[i]);
    if (names.insert(args[i]).second) subscribe_while_permitted(space, {args[0], args[i]});
    replies.push_back(subscription(args[0], RedisReply::of(args[i])));
  }
  note_subscriptions();
  access_.subscribers.note_listeners();
  return RedisReply::list(Kind::kSequence, std::move(replies));
}

RedisReply RedisClient::remove_subscriptions(const Args& args) {
  const PubSub::Space space = space_of(args[0]);
  const MutexLock lock(subscribing_);
  auto& names = subscriptions_.at(space);
  std::vector<std::string> gone(args.begin() + 1, args.end());
  if (gone.empty()) gone.assign(names.begin(), names.end());
  std::vector<RedisReply> replies;
  for (const std::string& name : gone) {
    if (names.contains(name)) subscribed_bytes_ -= bytes_of_subscription(name);
    if (names.erase(name) > 0) access_.pubsub.unsubscribe(id_, space, name);
    replies.push_back(subscription(args[0], RedisReply::of(name)));
  }
  if (replies.empty()) replies.push_back(subscription(args[0], {}));
  note_subscriptions();
  return RedisReply::list(Kind::kSequence, std::move(replies));
}

RedisReply RedisClient::subscription(const std::string& command, RedisReply name) const {
  const std::size_t count =
      space_of(command) == PubSub::kShardChannel
          ? subscriptions_[PubSub::kShardChannel].size()
          : subscriptions_[PubSub::kChannel].size() + subscriptions_[PubSub::kPattern].size();
  return RedisReply::list(Kind::kPush, {RedisReply::of(absl::AsciiStrToLower(command)),
                                        std::move(name), number(count)});
}

void RedisClient::note_subscriptions() {
  is_subscribed_ =
      std::ranges::any_of(subscriptions_, [](const auto& names) { return !names.empty(); });
  if (!is_subscribed_) subscribed_bytes_ = 0;
  memory_.set(MemoryKind::kSubscriptions, subscribed_bytes_);
  const MutexLock lock(info_->mutex);
  info_->channels = subscriptions_[PubSub::kChannel].size();
  info_->patterns = subscriptions_[PubSub::kPattern].size();
  info_->shard_channels = subscriptions_[PubSub::kShardChannel].size();
}

void RedisClient::unsubscribe_all() {
  const MutexLock lock(subscribing_);
  for (const PubSub::Space space : PubSub::kSpaces)
    for (const std::string& name : std::exchange(subscriptions_.at(space), {}))
      access_.pubsub.unsubscribe(id_, space, name);
  note_subscriptions();
}

// To the clients of this node, which are counted, and to the other nodes, which hand it to theirs.
void RedisClient::publish(const Args& args, const Done& done) {
  if (PubSub::is_of_nodes(args[1])) return done(number(0));
  if (args[0] == "PUBLISH") return publish_on(args[1], args[2], done);
  publish_on(redis::key_events::kChannel, redis::encode_shard_message(args[1], args[2]), done);
}

void RedisClient::publish_on(const std::string& channel, const std::string& payload,
                             const Done& done) {
  const std::size_t receivers = access_.pubsub.deliver(channel, payload);
  // The shard takes every message, so a publisher waits for it now and then.
  constexpr std::size_t kMostAhead = 256 * 1024;
  constexpr std::size_t kBytesOfRequest = 512;
  published_bytes_ += channel.size() + payload.size() + kBytesOfRequest;
  if (published_bytes_ < kMostAhead) {
    calls_.publish(channel, payload, [](const RedisReply&) {});
    return done(number(receivers));
  }
  published_bytes_ = 0;
  calls_.publish(channel, payload,
                 [done, receivers](const RedisReply&) { done(number(receivers)); });
}

// What this node knows, but for NUMSUB: by that programs tell how many of their kind there are.
void RedisClient::pubsub(const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  std::vector<RedisReply> items;
  if (what == "NUMPAT" && args.size() == 2) {
    const auto is_seen = [this](const std::string& name) { return login_->may_see(name, true); };
    return done(
        RedisReply::of(std::ranges::count_if(access_.pubsub.names(PubSub::kPattern), is_seen)));
  }
  const PubSub::Space space = what.starts_with("SHARD") ? PubSub::kShardChannel : PubSub::kChannel;
  if ((what == "CHANNELS" || what == "SHARDCHANNELS") && args.size() <= 3) {
    for (std::string& name : access_.pubsub.names(space))
      if (login_->may_see(name, false) && (args.size() == 2 || redis::matches(args[2], name)))
        items.push_back(RedisReply::of(std::move(name)));
    return done(RedisReply::list(Kind::kArray, std::move(items)));
  }
  if (what != "NUMSUB" && what != "SHARDNUMSUB")
    return done(
        no_such_subcommand(args, {"CHANNELS", "NUMPAT", "NUMSUB", "SHARDCHANNELS", "SHARDNUMSUB"}));
  count_subscribers(access_.subscribers, *login_, args, space).start(done);
}

}  // namespace kv
