#include "node/api/resp/pubsub/client_subscriptions.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "absl/strings/ascii.h"

namespace kv {
namespace {

using Args = redis::Args;
using Kind = RedisReply::Kind;

// Estimates the memory for the copies of the name, and for the callbacks that check the permission.
std::size_t bytes_of_subscription(const std::string& name) { return 4 * name.size() + 768; }

PubSub::Space space_of(const std::string& command) {
  if (command == "SSUBSCRIBE" || command == "SUNSUBSCRIBE") return PubSub::kShardChannel;
  return command.starts_with('P') ? PubSub::kPattern : PubSub::kChannel;
}

}  // namespace

// The caller replies after the lock is released, because in a transaction a reply starts the next
// command, which may need the lock too.
RedisReply ClientSubscriptions::add(const Args& args, int database) {
  const PubSub::Space space = space_of(args[0]);
  std::vector<RedisReply> replies;
  const MutexLock lock(mutex_);
  auto& names = names_.at(space);
  if (info_->has_ended) return {};
  for (std::size_t i = 1; i < args.size(); ++i) {
    if (!names.contains(args[i])) bytes_ += bytes_of_subscription(args[i]);
    if (names.insert(args[i]).second)
      subscribe_while_permitted(space, {args[0], args[i]}, database);
    replies.push_back(confirmation(args[0], RedisReply::of(args[i])));
  }
  update_counts();
  subscribers_.note_listeners();
  return RedisReply::list(Kind::kSequence, std::move(replies));
}

RedisReply ClientSubscriptions::remove(const Args& args) {
  const PubSub::Space space = space_of(args[0]);
  const MutexLock lock(mutex_);
  auto& names = names_.at(space);
  std::vector<std::string> gone(args.begin() + 1, args.end());
  if (gone.empty()) gone.assign(names.begin(), names.end());
  std::vector<RedisReply> replies;
  for (const std::string& name : gone) {
    if (names.contains(name)) bytes_ -= bytes_of_subscription(name);
    if (names.erase(name) > 0) pubsub_.unsubscribe(info_->id, space, name);
    replies.push_back(confirmation(args[0], RedisReply::of(name)));
  }
  if (replies.empty()) replies.push_back(confirmation(args[0], {}));
  update_counts();
  return RedisReply::list(Kind::kSequence, std::move(replies));
}

void ClientSubscriptions::clear() {
  const MutexLock lock(mutex_);
  for (const PubSub::Space space : PubSub::kSpaces)
    for (const std::string& name : std::exchange(names_.at(space), {}))
      pubsub_.unsubscribe(info_->id, space, name);
  update_counts();
}

// The callbacks do not refer to this object, since PubSub calls them on any thread.
void ClientSubscriptions::subscribe_while_permitted(PubSub::Space space, const Args& command,
                                                    int database) {
  const auto check_permission = [login = login_, info = info_, command, database] {
    const bool is_permitted = !login->check_command(command, database).is_error();
    if (!is_permitted) info->close();
    return is_permitted;
  };
  const auto push = [check_permission, login = login_,
                     send = info_->push](const SharedMessage& message) {
    if (login->is_free() ||
        (check_permission() && login->may_hear(message->channel(), message->payload())))
      send(message);
  };
  pubsub_.subscribe(info_->id, space, command[1], push, check_permission);
}

RedisReply ClientSubscriptions::confirmation(const std::string& command, RedisReply name) const {
  const std::size_t count = space_of(command) == PubSub::kShardChannel
                                ? names_[PubSub::kShardChannel].size()
                                : names_[PubSub::kChannel].size() + names_[PubSub::kPattern].size();
  return RedisReply::list(Kind::kPush,
                          {RedisReply::of(absl::AsciiStrToLower(command)), std::move(name),
                           RedisReply::of(static_cast<std::int64_t>(count))});
}

void ClientSubscriptions::update_counts() {
  is_active_ = std::ranges::any_of(names_, [](const auto& names) { return !names.empty(); });
  if (!is_active_) bytes_ = 0;
  memory_.set(MemoryKind::kSubscriptions, bytes_);
  const MutexLock lock(info_->mutex);
  info_->channels = names_[PubSub::kChannel].size();
  info_->patterns = names_[PubSub::kPattern].size();
  info_->shard_channels = names_[PubSub::kShardChannel].size();
}

}  // namespace kv
