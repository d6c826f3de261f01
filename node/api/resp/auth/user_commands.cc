// AUTH and ACL.
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "node/api/resp/access.h"
#include "node/api/resp/auth/login.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/redis/table/arguments.h"
#include "node/service/auth/permissions.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

// A user's permissions in Redis' ACL notation. That notation has no databases, so the key patterns
// are those of the selected database.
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

// The reply to ACL GETUSER. It leaves out password hashes, which only backups may read.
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

void handle_auth(RedisClient& client, const Args& args, const Done& done) {
  if (args.size() > 3) return done(redis::syntax_error());
  if (args.size() == 2 && !client.login().has_default_password())
    return done(RedisReply::error(
        "ERR AUTH <password> called without any password configured for the default user. Are you "
        "sure your configuration is correct?"));
  client.login().log_in(
      args.size() == 3 ? args[1] : RedisLogin::kDefaultUser, args.back(),
      [done](RedisReply error) { done(error.is_error() ? std::move(error) : RedisReply::ok()); });
}

void handle_acl(RedisClient& client, const Args& args, const Done& done) {
  RedisAccess& access = client.access();
  const std::string what = absl::AsciiStrToUpper(args[1]);
  if (what == "WHOAMI" && args.size() == 2) return done(RedisReply::of(client.login().name()));
  if (what == "SETUSER" || what == "DELUSER")
    return done(RedisReply::error("ERR users belong to the whole cluster: use kv user"));
  const bool is_of_one = what == "GETUSER";
  if (is_of_one ? args.size() != 3 : (what != "LIST" && what != "USERS") || args.size() != 2)
    return done(no_such_subcommand(args, {"GETUSER", "LIST", "USERS", "WHOAMI"}));
  const auto users = access.authorizer != nullptr ? access.authorizer->user_cache().get()
                                                  : std::make_shared<const auth::UserSnapshot>();
  std::map<std::string, AclRules> all;  // by name
  if (access.password.empty() ? !users->is_login_required
                              : !users->removed.contains(RedisLogin::kDefaultUser))
    all[RedisLogin::kDefaultUser] = {.needs_password = !access.password.empty()};
  for (const auto& [name, account] : users->accounts)
    all[name] = acl_rules(account->user.permissions(), client.database().name());
  if (is_of_one) return done(all.contains(args[2]) ? acl_fields(all.at(args[2])) : RedisReply{});
  std::vector<std::string> texts;
  texts.reserve(all.size());
  for (const auto& [name, rules] : all)
    texts.push_back(what == "LIST" ? acl_line(name, rules) : name);
  done(RedisReply::texts(RedisReply::Kind::kArray, std::move(texts)));
}

}  // namespace kv
