#include "node/api/resp/client.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/base/mutex.h"

namespace kv {

RedisClient::RedisClient(RedisAccess& access, MemoryAccount& account, Transport transport)
    : access_(access),
      memory_(account),
      is_connected_(std::move(transport.is_connected)),
      info_(std::move(transport.info)),
      login_(std::make_shared<RedisLogin>(access.authorizer, access.password,
                                          std::move(transport.origin))),
      calls_(access.nodes, access.level, access.is_stopping, login_.get()),
      database_(access.nodes.buckets, calls_, *info_),
      transaction_(account),
      subscriptions_(access.pubsub, access.subscribers, account, login_, info_),
      publisher_(access.pubsub, calls_),
      tracking_(access.pubsub.tracking(), access.subscribers, access.client_list, account, login_,
                info_),
      blocking_(access, calls_, database_, is_connected_) {
  calls_.set_durability(access.durability);
  calls_.set_connection(id(), is_connected_);
  set_mode(access.mode);
  info_->user = [user = login_] { return user->name(); };
  access_.client_list.add(info_);
  const MutexLock lock(info_->mutex);
  info_->memory = &account;
}

// Client libraries send the name again with each new connection, so the level survives a reconnect.
void RedisClient::set_name(std::string name) {
  for (const Level level : kClientLevels)
    if (absl::EndsWithIgnoreCase(name, absl::StrCat("@", to_string(level))))
      calls_.set_level(level);
  name_ = std::move(name);
  update_info();
}

void RedisClient::set_protocol(int protocol) {
  protocol_ = protocol;
  update_info();
}

void RedisClient::set_library_name(const std::string& name) {
  {
    const MutexLock lock(info_->mutex);
    info_->library = name;
  }
  update_info();
}

void RedisClient::set_library_version(const std::string& version) {
  {
    const MutexLock lock(info_->mutex);
    info_->library_version = version;
  }
  update_info();
}

void RedisClient::select_database(int number) {
  database_.select(number);
  update_info();
}

void RedisClient::set_read_only(bool is_read_only) {
  info_->is_read_only = is_read_only;
  calls_.set_may_be_stale(is_read_only);
}

void RedisClient::set_mode(RedisMode mode) {
  mode_ = mode;
  calls_.set_slot_owners(mode == RedisMode::kCluster ? &access_.slot_owners : nullptr);
}

void RedisClient::record_command(const std::string& name, Instant now) {
  const MutexLock lock(info_->mutex);
  info_->command = name;
  info_->active = now;
  info_->queued = transaction_.is_open() ? std::ssize(transaction_.queued()) : -1;
}

void RedisClient::reset() {
  reply_mode_.turn_on();
  subscriptions_.clear();
  calls_.set_level(access_.level);
  set_read_only(false);
  set_mode(access_.mode);
  tracking_.disable();
  stop_monitor();
  name_.clear();
  protocol_ = 2;
  login_->log_out();
  database_.select(0);
  transaction_.discard();
  update_info();
}

void RedisClient::after_replies() {
  if (info_->is_blocked) info_->is_blocked = false;
  if (info_->is_monitor) start_monitor();
  if (tracking_.is_enabled()) tracking_.after_replies(!calls_.take_uncacheable());
}

void RedisClient::end() {
  info_->has_ended = true;
  access_.client_list.remove(id());
  tracking_.unregister();
  stop_monitor();
  subscriptions_.clear();
  const MutexLock lock(info_->mutex);
  info_->memory = nullptr;
}

void RedisClient::update_info() {
  const MutexLock lock(info_->mutex);
  info_->name = name_;
  info_->database = database_.number();
  info_->protocol = protocol_;
  memory_.set(MemoryKind::kClientNames, name_.capacity() + info_->name.capacity() +
                                            info_->library.capacity() +
                                            info_->library_version.capacity());
}

void RedisClient::start_monitor() {
  access_.monitors.add(id(), [login = login_, info = info_](const SharedMessage& line) {
    login->may_do_all() ? info->push(line) : info->close();
  });
}

void RedisClient::stop_monitor() {
  if (info_->is_monitor.exchange(false)) access_.monitors.remove(id());
}

}  // namespace kv
