// Commands that set up, test and close a connection, such as HELLO, SELECT, PING and QUIT.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/commands/client_commands.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/database/selected_database.h"
#include "node/redis/scripts.h"
#include "node/redis/table/arguments.h"
#include "node/redis/table/commands.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;
using Kind = RedisReply::Kind;

// Applies the options of HELLO if the client is logged in, and returns the reply.
RedisReply greet(RedisClient& client, int protocol, const std::optional<std::string>& name) {
  if (!client.login().is_known())
    return RedisReply::error(
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO "
        "<proto> AUTH <user> <pass> option can be used to authenticate the client and select the "
        "RESP protocol version at the same time");
  client.set_protocol(protocol);
  if (name.has_value()) client.set_name(*name);
  return RedisReply::list(
      Kind::kMap,
      {RedisReply::of("server"), RedisReply::of("redis"), RedisReply::of("version"),
       RedisReply::of(redis::kVersion), RedisReply::of("proto"), RedisReply::of(client.protocol()),
       RedisReply::of("id"), RedisReply::of(static_cast<std::int64_t>(client.id())),
       RedisReply::of("mode"), RedisReply::of(client.mode_name()), RedisReply::of("role"),
       RedisReply::of("master"), RedisReply::of("modules"), RedisReply::list(Kind::kArray, {})});
}

}  // namespace

void handle_ping(RedisClient& client, const Args& args, const Done& done) {
  if (args.size() > 2) return done(redis::wrong_number_of_arguments(args[0]));
  // Load balancers use PING to decide whether to send clients to this node.
  if (client.access().is_member && !client.access().is_member())
    return done(RedisReply::error(
        "LOADING this node is not a member of the cluster, and serves no keys: ask another one"));
  if (client.subscriptions().is_active() && client.protocol() == 2)
    return done(RedisReply::list(
        Kind::kArray, {RedisReply::of("pong"), RedisReply::of(args.size() == 1 ? "" : args[1])}));
  done(args.size() == 1 ? RedisReply{Kind::kStatus, "PONG"} : RedisReply::of(args[1]));
}

void handle_echo(RedisClient&, const Args& args, const Done& done) {
  done(RedisReply::of(args[1]));
}

void handle_hello(RedisClient& client, const Args& args, const Done& done) {
  int protocol = client.protocol();
  std::optional<std::string> name;
  std::size_t user_at = 0;
  if (args.size() > 1) {
    const auto wanted = redis::to_number(args[1]);
    if (!wanted.has_value())
      return done(RedisReply::error("ERR Protocol version is not an integer or out of range"));
    if (*wanted != 2 && *wanted != 3)
      return done(RedisReply::error("NOPROTO unsupported protocol version"));
    protocol = static_cast<int>(*wanted);
  }
  for (std::size_t i = 2; i < args.size();) {
    if (redis::is_word(args[i], "AUTH") && i + 2 < args.size()) {
      user_at = i + 1;
      i += 3;
    } else if (redis::is_word(args[i], "SETNAME") && i + 1 < args.size()) {
      name = args[i + 1];
      if (RedisReply error = check_client_name(*name); error.is_error())
        return done(std::move(error));
      i += 2;
    } else {
      return done(
          RedisReply::error(absl::StrCat("ERR Syntax error in HELLO option '", args[i], "'")));
    }
  }
  if (user_at == 0) return done(greet(client, protocol, name));
  client.login().log_in(args[user_at], args[user_at + 1],
                        [&client, protocol, name, done](RedisReply error) {
                          done(error.is_error() ? std::move(error) : greet(client, protocol, name));
                        });
}

void handle_select(RedisClient& client, const Args& args, const Done& done) {
  const auto database = redis::to_number(args[1]);
  if (!database.has_value()) return done(redis::not_a_number());
  if (!is_database_number(*database)) return done(no_such_database());
  client.select_database(static_cast<int>(*database));
  done(RedisReply::ok());
}

void handle_read_only(RedisClient& client, const Args& args, const Done& done) {
  client.set_read_only(args[0] == "READONLY");
  done(RedisReply::ok());
}

void handle_reset(RedisClient& client, const Args&, const Done& done) {
  client.reset();
  done({Kind::kStatus, "RESET"});
}

void handle_quit(RedisClient& client, const Args&, const Done& done) {
  client.close_after_reply();
  done(RedisReply::ok());
}

}  // namespace kv
