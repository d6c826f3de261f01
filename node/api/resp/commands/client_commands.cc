// CLIENT: the settings of a connection, and listing, killing and pausing clients.
#include "node/api/resp/commands/client_commands.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/auth/login.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/client_list.h"
#include "node/api/resp/cluster/node_questions.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/commands/reply_mode.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/api/resp/resp.h"
#include "node/api/resp/tracking/tracking_commands.h"
#include "node/redis/table/arguments.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

// Selects the clients for CLIENT LIST and CLIENT KILL. An empty field matches every client.
struct ClientFilter {
  std::set<std::uint64_t> ids{};
  std::string type{};
  std::string address{};
  std::string local_address{};
  std::string user{};
  bool spares_self = true;

  bool admits(const RedisClientInfo& client) const {
    const bool is_its_type = type.empty() || type == (client.is_subscribed() ? "PUBSUB" : "NORMAL");
    return is_its_type && (user.empty() || user == client.user()) &&
           (address.empty() || address == client.address) &&
           (local_address.empty() || local_address == client.local_address) &&
           (ids.empty() || ids.contains(client.id));
  }
};

RedisReply no_user_named(const std::string& name) {
  return RedisReply::error(absl::StrCat("ERR No such user '", name, "'"));
}

// Adds one option and its value to `filter`. Returns an error, or a null reply.
RedisReply read_client_filter(const std::string& word, const std::string& value,
                              ClientFilter& filter) {
  if (redis::is_word(word, "ID")) {
    const auto id = redis::to_number(value);
    if (id.value_or(0) < 1) return RedisReply::error("ERR client-id should be greater than 0");
    filter.ids.insert(static_cast<std::uint64_t>(*id));
  } else if (redis::is_word(word, "TYPE")) {
    filter.type = absl::AsciiStrToUpper(value);
    if (filter.type != "NORMAL" && filter.type != "PUBSUB" && filter.type != "MASTER" &&
        filter.type != "REPLICA" && filter.type != "SLAVE")
      return RedisReply::error(absl::StrCat("ERR Unknown client type '", value, "'"));
  } else if (redis::is_word(word, "ADDR")) {
    filter.address = value;
  } else if (redis::is_word(word, "LADDR")) {
    filter.local_address = value;
  } else if (redis::is_word(word, "USER")) {
    if (value.empty()) return no_user_named(value);
    filter.user = value;
  } else if (redis::is_word(word, "SKIPME") &&
             (redis::is_word(value, "YES") || redis::is_word(value, "NO"))) {
    filter.spares_self = redis::is_word(value, "YES");
  } else {
    return redis::syntax_error();
  }
  return {};
}

// The topics of the queries to other nodes. Each query is an encoded ClientFilter.
constexpr char kListClients[] = "list";
constexpr char kKillClients[] = "kill";
constexpr std::chrono::milliseconds kAnswerWithin{1000};
constexpr std::size_t kMostQuestionBytes = 64 << 10;
constexpr std::size_t kMostAnswerBytes = 4 << 20;
constexpr std::size_t kMostOpenQuestions = 2;

void ask_about_clients(RedisAccess& access, const char* topic, const ClientFilter& filter,
                       const NodeQuestions::Done& done) {
  Args words{filter.type, filter.address, filter.local_address, filter.user};
  for (const std::uint64_t id : filter.ids) words.push_back(absl::StrCat(id));
  std::string question;
  encode_resp(RedisReply::texts(RedisReply::Kind::kArray, std::move(words)), 2, question);
  if (question.size() > kMostQuestionBytes) return done({});
  access.subscribers.questions().ask(topic, question, kAnswerWithin, done, kMostOpenQuestions);
}

RedisClientList::Clients clients_meant_by(const RedisAccess& access, std::string_view question) {
  const auto parsed = RespParser().pop_command(question);
  if (!parsed.ok() || !parsed->has_value() || (*parsed)->size() < 4) return {};
  const Args& words = **parsed;
  ClientFilter filter{{}, words[0], words[1], words[2], words[3]};
  for (std::size_t i = 4; i < words.size(); ++i)
    if (read_client_filter("ID", words[i], filter).is_error()) return {};
  RedisClientList::Clients clients = access.client_list.all();
  std::erase_if(clients, [&](const auto& client) { return !filter.admits(*client); });
  return clients;
}

constexpr std::int64_t kLongestPauseMs = std::int64_t{1} << 40;

bool is_client_name(const std::string& name) {
  return std::all_of(name.begin(), name.end(), [](char c) { return c >= '!' && c <= '~'; });
}

// CLIENT SETINFO LIB-NAME | LIB-VER value
RedisReply set_client_library(RedisClient& client, const Args& args) {
  const bool is_name = redis::is_word(args[2], "LIB-NAME");
  if (!is_name && !redis::is_word(args[2], "LIB-VER"))
    return RedisReply::error(absl::StrCat("ERR Unrecognized option '", args[2], "'"));
  if (!is_client_name(args[3]))
    return RedisReply::error(
        absl::StrCat("ERR ", absl::AsciiStrToLower(args[2]),
                     " cannot contain spaces, newlines or special characters."));
  is_name ? client.set_library_name(args[3]) : client.set_library_version(args[3]);
  return RedisReply::ok();
}

void list_clients(RedisClient& client, const Args& args, const Done& done) {
  RedisAccess& access = client.access();
  ClientFilter filter;
  if (args.size() == 4 && redis::is_word(args[2], "TYPE")) {
    if (RedisReply error = read_client_filter(args[2], args[3], filter); error.is_error())
      return done(std::move(error));
  } else if (args.size() > 3 && redis::is_word(args[2], "ID")) {
    for (std::size_t i = 3; i < args.size(); ++i)
      if (read_client_filter("ID", args[i], filter).is_error())
        return done(RedisReply::error("ERR Invalid client ID"));
  } else if (args.size() > 2) {
    return done(redis::syntax_error());
  }
  if (!client.login().may_do_all()) filter.user = client.login().name();
  std::string lines;
  for (const auto& each : access.client_list.all())
    if (filter.admits(*each)) lines += each->line(monotonic_now(), access.node);
  ask_about_clients(access, kListClients, filter,
                    [here = std::move(lines), done](const auto& answers) {
                      std::string all = here;
                      for (const std::string& answer : answers)
                        if (answer.starts_with("id=")) all += answer;
                      done(verbatim(std::move(all)));
                    });
}

// CLIENT KILL address, or CLIENT KILL with filters. A client that kills itself gets the reply first.
void kill_clients(RedisClient& client, const Args& args, const Done& done) {
  RedisAccess& access = client.access();
  const bool is_short = args.size() == 3;
  ClientFilter filter;
  if (is_short) {
    filter.address = args[2];
    filter.spares_self = false;
  } else if (args.size() % 2 != 0) {
    return done(redis::syntax_error());
  }
  for (std::size_t i = 2; !is_short && i < args.size(); i += 2)
    if (RedisReply error = read_client_filter(args[i], args[i + 1], filter); error.is_error())
      return done(std::move(error));
  if (!filter.user.empty() && filter.user != RedisLogin::kDefaultUser &&
      (access.authorizer == nullptr ||
       access.authorizer->user_cache().get()->find(filter.user) == nullptr))
    return done(no_user_named(filter.user));
  std::int64_t killed = 0;
  for (const auto& each : access.client_list.all()) {
    if (!filter.admits(*each) || (each->id == client.id() && filter.spares_self)) continue;
    ++killed;
    if (each->id == client.id())
      client.close_after_reply();
    else
      each->close();
  }
  const auto answer = [is_short, killed, done](const NodeQuestions::Answers& others) {
    const std::int64_t all = killed + static_cast<std::int64_t>(NodeQuestions::sum_of(others));
    if (!is_short) return done(RedisReply::of(all));
    done(all > 0 ? RedisReply::ok() : RedisReply::error("ERR No such client"));
  };
  // A single client that CLIENT LIST has shown may be at another node.
  if (killed > 0 || (filter.ids.empty() && filter.address.empty())) return answer({});
  ask_about_clients(access, kKillClients, filter, answer);
}

RedisReply pause_clients(RedisClient& client, const Args& args) {
  const auto ms = redis::to_number(args[2]);
  if (!ms.has_value() || *ms > kLongestPauseMs)
    return RedisReply::error("ERR timeout is not an integer or out of range");
  if (*ms < 0) return RedisReply::error("ERR timeout is negative");
  const bool only_writes = args.size() == 4 && redis::is_word(args[3], "WRITE");
  if (args.size() == 4 && !only_writes && !redis::is_word(args[3], "ALL"))
    return RedisReply::error("ERR CLIENT PAUSE mode must be WRITE or ALL");
  client.access().client_list.pause(after_ms(monotonic_now(), *ms), only_writes);
  return RedisReply::ok();
}

// CLIENT LEVEL [ONE | LOCAL | QUORUM | ALL], which Redis does not have.
RedisReply choose_level(RedisClient& client, const Args& args) {
  if (args.size() == 2) return RedisReply::of(std::string(to_string(client.calls().level())));
  for (const Level level : kClientLevels)
    if (redis::is_word(args[2], to_string(level))) {
      client.calls().set_level(level);
      return RedisReply::ok();
    }
  return RedisReply::error(
      absl::StrCat("ERR unknown level '", args[2], "': ONE, LOCAL, QUORUM and ALL are known"));
}

// CLIENT MODE STANDALONE | DEFAULT
RedisReply choose_mode(RedisClient& client, const std::string& word) {
  const bool is_default = redis::is_word(word, "DEFAULT");
  if (!is_default && !redis::is_word(word, "STANDALONE"))
    return RedisReply::error("ERR CLIENT MODE takes STANDALONE or DEFAULT");
  client.set_mode(is_default ? client.access().mode : RedisMode::kStandalone);
  return RedisReply::ok();
}

// The reply to CLIENT LAYOUT.
std::string layout_name(const SelectedDatabase& database) {
  if (database.is_strict()) return "strict";
  if (database.layout() == BucketLayout::kSlots) return "slots";
  return database.is_single_partition() ? "single" : "sharded";
}

// CLIENT REPLY ON | OFF | SKIP
RedisReply set_replies(RedisClient& client, const Args& args) {
  ReplyMode& mode = client.reply_mode();
  if (redis::is_word(args[2], "ON")) {
    mode.turn_on();
    return RedisReply::ok();
  }
  if (redis::is_word(args[2], "OFF"))
    mode.turn_off();
  else if (redis::is_word(args[2], "SKIP"))
    mode.skip_next();
  else
    return redis::syntax_error();
  return no_reply();
}

RedisReply set_client_name(RedisClient& client, const std::string& name) {
  if (RedisReply error = check_client_name(name); error.is_error()) return error;
  client.set_name(name);
  return RedisReply::ok();
}

}  // namespace

void serve_client_queries(RedisAccess& access) {
  access.subscribers.questions().answer(kListClients, [&access](const std::string& question) {
    std::string lines;
    for (const auto& client : clients_meant_by(access, question))
      if (const std::string line = client->line(monotonic_now(), access.node);
          lines.size() + line.size() <= kMostAnswerBytes)
        lines += line;
    return lines;
  });
  access.subscribers.questions().answer(kKillClients, [&access](const std::string& question) {
    const RedisClientList::Clients meant = clients_meant_by(access, question);
    for (const auto& client : meant) client->close();
    return absl::StrCat(meant.size());
  });
}

RedisReply check_client_name(const std::string& name) {
  return is_client_name(name)
             ? RedisReply{}
             : RedisReply::error(
                   "ERR Client names cannot contain spaces, newlines or special characters.");
}

void handle_client(RedisClient& client, const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  const std::size_t size = args.size();
  if (what == "ID" && size == 2)
    return done(RedisReply::of(static_cast<std::int64_t>(client.id())));
  if (what == "GETNAME" && size == 2)
    return done(client.name().empty() ? RedisReply{} : RedisReply::of(client.name()));
  if (what == "SETNAME" && size == 3) return done(set_client_name(client, args[2]));
  if (what == "LEVEL" && size <= 3) return done(choose_level(client, args));
  if (what == "MODE" && size == 3) return done(choose_mode(client, args[2]));
  if (what == "LAYOUT" && size == 2)
    return client.database().open(
        done, [&client, done] { done(RedisReply::of(layout_name(client.database()))); });
  if (what == "REPLY" && size == 3) return done(set_replies(client, args));
  if (what == "SETINFO" && size == 4) return done(set_client_library(client, args));
  if (what == "LIST") return list_clients(client, args, done);
  if (what == "INFO" && size == 2)
    return done(verbatim(client.info().line(monotonic_now(), client.access().node)));
  if (what == "KILL" && size > 2) return kill_clients(client, args, done);
  if (what == "TRACKING" && size > 2) return set_tracking(client, args, done);
  if (what == "CACHING" && size == 3) return done(set_caching(client, args));
  if (what == "TRACKINGINFO" && size == 2) return done(tracking_info(client));
  if (what == "GETREDIR" && size == 2) return done(RedisReply::of(client.info().redirect.load()));
  if (what == "PAUSE" && (size == 3 || size == 4)) return done(pause_clients(client, args));
  if (what == "UNPAUSE" && size == 2) {
    client.access().client_list.pause({}, false);
    return done(RedisReply::ok());
  }
  // No client is exempt from the memory budget, and no times of access are kept.
  const bool is_switch =
      size == 3 && (redis::is_word(args[2], "ON") || redis::is_word(args[2], "OFF"));
  if ((what == "NO-EVICT" || what == "NO-TOUCH") && size == 3)
    return done(is_switch ? RedisReply::ok() : redis::syntax_error());
  done(no_such_subcommand(
      args, {"ID", "GETNAME", "SETNAME", "SETINFO", "LEVEL", "INFO", "KILL", "LIST", "REPLY",
             "PAUSE", "UNPAUSE", "NO-EVICT", "NO-TOUCH", "TRACKING", "TRACKINGINFO", "CACHING",
             "GETREDIR", "MODE", "LAYOUT"}));
}

}  // namespace kv
