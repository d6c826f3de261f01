// AUTH and ACL, and what a command has to pass before it is executed or queued.
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "node/api/resp/client.h"
#include "node/api/resp/needs.h"
#include "node/runtime/shard/clock.h"
#include "node/service/auth/permissions.h"

namespace kv {
namespace {

// In Redis' notation, which knows no databases: of the client's.
std::string acl_line(const v1::User& user, const std::string& database) {
  std::string line = absl::StrCat("user ", user.name(), " on");
  if (user.permissions().admin()) return line + " ~* &* +@all";
  for (const v1::Right& right : user.permissions().rights())
    if (auth::is_about(right, database))
      absl::StrAppend(
          &line, right.write() ? " ~" : " %R~",
          absl::StrReplaceAll(absl::CHexEscape(right.prefix()),
                              {{"*", "\\*"}, {"?", "\\?"}, {"[", "\\["}, {" ", "\\x20"}}),
          "*");
  const bool has_channels = auth::permits(user.permissions(), database, "", false);
  return absl::StrCat(line, has_channels ? " &*" : " resetchannels", " +@all -@admin");
}

}  // namespace

// Whether the command begins later, when the node has read the users again.
bool RedisClient::wait_for_users(const Args& args, const Done& done) {
  if (!std::exchange(are_users_stale_, false)) return false;
  return access_.authorizer->user_cache().after_reading(
      [this, args, done] { is_ended_ ? done({}) : execute(args, monotonic_now(), done); });
}

RedisReply RedisClient::check_known(const std::string& command) {
  if (login_->is_known()) return {};
  const bool logs_in = command == "AUTH" || command == "HELLO";
  const bool is_loading = access_.authorizer != nullptr && access_.authorizer->refuses_everybody();
  // In a transaction AUTH would be queued.
  if (!is_loading && !queued_.has_value() && redis::has_flag({command}, redis::kNoAuth)) return {};
  // The connection ends: later commands would count on a SELECT or MULTI that was refused, and libraries log in only when they connect.
  is_over_ |= is_loading || queued_.has_value() || login_->has_logged_in();
  // An error while it connects makes ioredis give up all commands that wait. It keeps them if the node seems down.
  if (is_loading && (logs_in || command == "INFO")) return no_answer();
  return login_->check({auth::Permission::Kind::kAnyUser});
}

// A transaction counts as a whole, at its end: or one that is longer than the rate would never pass.
RedisReply RedisClient::check_rate(const Args& args) {
  if (login_->is_free()) return {};
  if (!queued_.has_value() || args[0] != "EXEC") return login_->check_rate(requests_in(args));
  std::size_t requests = 0;
  for (const Args& each : *queued_) requests += requests_in(each);
  RedisReply error = login_->check_rate(requests);
  if (error.is_error()) {
    queued_.reset();
    watched_.clear();
  }
  return error;
}

RedisReply RedisClient::check_to_queue(const Args& args) {
  if (queued_->empty()) queued_database_ = database_;
  const std::int64_t selected = args[0] == "SELECT" ? redis::to_number(args[1]).value_or(-1) : -1;
  if (selected >= 0 && selected < kRedisDatabases) queued_database_ = static_cast<int>(selected);
  if (!login_->is_free() && args[0].starts_with("EVALSHA") && !access_.scripts.find(args[1]))
    if (RedisReply error = login_->check_rate(1); error.is_error())
      return error;  // others are asked now
  return login_->check_command(args, queued_database_);
}

// Who has lost the right to subscribe is disconnected, so that it does not take silence for the absence of messages.
PubSub::Push RedisClient::push_if_permitted() const {
  return [login = login_, transport = transport_,
          own = redis_database(database_)](RedisReply message) {
    if (login->is_free()) return transport.push(std::move(message));
    if (login->check({auth::Permission::Kind::kPrefix, own}).is_error())
      return transport.info->close();
    const std::string other = database_of_events(message.items.at(message.items.size() - 2).text);
    if (other.empty() || login->may_read_all(other)) transport.push(std::move(message));
  };
}

void RedisClient::auth(const Args& args, const Done& done) {
  if (args.size() > 3) return done(redis::syntax_error());
  if (args.size() == 2 && !login_->has_default_password())
    return done(RedisReply::error(
        "ERR AUTH <password> called without any password configured for the default user. Are you "
        "sure your configuration is correct?"));
  login_->log_in(
      args.size() == 3 ? args[1] : RedisLogin::kDefaultUser, args.back(),
      [done](RedisReply error) { done(error.is_error() ? std::move(error) : RedisReply::ok()); });
}

void RedisClient::acl(const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  if (what == "WHOAMI" && args.size() == 2) return done(RedisReply::of(login_->name()));
  if (what == "SETUSER" || what == "DELUSER")
    return done(RedisReply::error("ERR users belong to the whole cluster: use kv user"));
  if ((what != "LIST" && what != "USERS") || args.size() != 2)
    return done(no_such_subcommand(args, {"LIST", "USERS", "WHOAMI"}));
  const auto users = access_.authorizer != nullptr ? access_.authorizer->user_cache().get()
                                                   : std::make_shared<const auth::UserSnapshot>();
  std::map<std::string, std::string> lines;  // by name
  if (access_.password.empty() ? !users->is_login_required
                               : !users->removed.contains(RedisLogin::kDefaultUser))
    lines[RedisLogin::kDefaultUser] =
        absl::StrCat("user default on", access_.password.empty() ? " nopass" : "", " ~* &* +@all");
  for (const auto& [name, account] : users->accounts)
    lines[name] = acl_line(account->user, redis_database(database_));
  std::vector<std::string> texts;
  texts.reserve(lines.size());
  for (const auto& [name, line] : lines) texts.push_back(what == "LIST" ? line : name);
  done(RedisReply::texts(RedisReply::Kind::kArray, std::move(texts)));
}

}  // namespace kv
