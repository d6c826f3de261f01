// AUTH and ACL, and what a command has to pass before it is executed or queued.
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "node/api/resp/auth/needs.h"
#include "node/api/resp/client.h"
#include "node/runtime/shard/clock.h"
#include "node/service/auth/permissions.h"

namespace kv {
namespace {

// A user in Redis' notation, which knows no databases: in the client's.
struct AclRules {
  bool needs_password = true;
  std::string keys = "~*";
  std::string channels = "&*";
  std::string commands = "+@all";
};

std::string acl_word(const std::string& bytes) {
  return absl::StrReplaceAll(absl::CHexEscape(bytes), {{" ", "\\x20"}});
}

AclRules acl_rules(const v1::Permissions& permissions, const std::string& database) {
  if (permissions.admin()) return {};
  std::vector<std::string> keys;
  for (const v1::Right& right : permissions.rights())
    if (auth::is_about(right, database))
      keys.push_back(absl::StrCat(
          right.write() ? "~" : "%R~",
          absl::StrReplaceAll(acl_word(right.prefix()), {{"*", "\\*"}, {"?", "\\?"}, {"[", "\\["}}),
          "*"));
  std::vector<std::string> channels;
  for (const std::string& pattern : permissions.channels().patterns())
    channels.push_back("&" + acl_word(pattern));
  if (!permissions.has_channels() && auth::permits(permissions, database, "", false))
    channels.emplace_back("&*");
  return {.keys = absl::StrJoin(keys, " "),
          .channels = absl::StrJoin(channels, " "),
          .commands = "+@all -@admin"};
}

std::string acl_line(const std::string& name, const AclRules& rules) {
  std::vector<std::string> words{"user",         name,
                                 "on",           rules.needs_password ? "" : "nopass",
                                 rules.keys,     rules.channels == "&*" ? "" : "resetchannels",
                                 rules.channels, rules.commands};
  std::erase(words, "");
  return absl::StrJoin(words, " ");
}

// Hashes of passwords are only for backups.
RedisReply acl_fields(const AclRules& rules) {
  const RedisReply none = RedisReply::list(RedisReply::Kind::kArray, {});
  std::vector<std::string> flags{"on"};
  if (!rules.needs_password) flags.emplace_back("nopass");
  return RedisReply::list(
      RedisReply::Kind::kMap,
      {RedisReply::of("flags"), RedisReply::texts(RedisReply::Kind::kSet, std::move(flags)),
       RedisReply::of("passwords"), none, RedisReply::of("commands"),
       RedisReply::of(rules.commands), RedisReply::of("keys"), RedisReply::of(rules.keys),
       RedisReply::of("channels"), RedisReply::of(rules.channels), RedisReply::of("selectors"),
       none});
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
  queued_database_ = selected_by(args).value_or(queued_database_);
  if (!login_->is_free() && args[0].starts_with("EVALSHA") && !access_.scripts.find(args[1]))
    if (RedisReply error = login_->check_rate(1); error.is_error())
      return error;  // others are asked now
  return login_->check_command(args, queued_database_);
}

// Who has lost the right to subscribe is disconnected, so that it does not take silence for the absence of messages.
void RedisClient::subscribe_while_permitted(PubSub::Space space, const Args& command) {
  const auto goes_on = [login = login_, info = info_, command, database = database_] {
    const bool is_permitted = !login->check_command(command, database).is_error();
    if (!is_permitted) info->close();
    return is_permitted;
  };
  const auto push = [goes_on, login = login_, send = info_->push](const SharedMessage& message) {
    if (login->is_free() || (goes_on() && login->may_hear(message->channel(), message->payload())))
      send(message);
  };
  access_.pubsub.subscribe(id_, space, command[1], push, goes_on);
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
  const bool is_of_one = what == "GETUSER";
  if (is_of_one ? args.size() != 3 : (what != "LIST" && what != "USERS") || args.size() != 2)
    return done(no_such_subcommand(args, {"GETUSER", "LIST", "USERS", "WHOAMI"}));
  const auto users = access_.authorizer != nullptr ? access_.authorizer->user_cache().get()
                                                   : std::make_shared<const auth::UserSnapshot>();
  std::map<std::string, AclRules> all;  // by name
  if (access_.password.empty() ? !users->is_login_required
                               : !users->removed.contains(RedisLogin::kDefaultUser))
    all[RedisLogin::kDefaultUser] = {.needs_password = !access_.password.empty()};
  for (const auto& [name, account] : users->accounts)
    all[name] = acl_rules(account->user.permissions(), redis_database(database_));
  if (is_of_one) return done(all.contains(args[2]) ? acl_fields(all.at(args[2])) : RedisReply{});
  std::vector<std::string> texts;
  texts.reserve(all.size());
  for (const auto& [name, rules] : all)
    texts.push_back(what == "LIST" ? acl_line(name, rules) : name);
  done(RedisReply::texts(RedisReply::Kind::kArray, std::move(texts)));
}

}  // namespace kv
