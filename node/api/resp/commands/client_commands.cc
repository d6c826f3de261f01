// CLIENT: what clients say of themselves, and ask about each other.
#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/client.h"
#include "node/api/resp/resp.h"
#include "node/redis/table/command_table.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

using Args = RedisClient::Args;

// Which clients CLIENT LIST and CLIENT KILL are about; what is empty says nothing.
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

// One word and what follows it; an error, or null.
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

// Questions to other nodes, which are a filter.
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

}  // namespace

void RedisAccess::answer_about_clients() {
  subscribers.questions().answer(kListClients, [this](const std::string& question) {
    std::string lines;
    for (const auto& client : clients_meant_by(*this, question))
      if (const std::string line = client->line(monotonic_now(), node);
          lines.size() + line.size() <= kMostAnswerBytes)
        lines += line;
    return lines;
  });
  subscribers.questions().answer(kKillClients, [this](const std::string& question) {
    const RedisClientList::Clients meant = clients_meant_by(*this, question);
    for (const auto& client : meant) client->close();
    return absl::StrCat(meant.size());
  });
}

RedisReply RedisClient::check_client_name(const std::string& name) {
  return is_client_name(name)
             ? RedisReply{}
             : RedisReply::error(
                   "ERR Client names cannot contain spaces, newlines or special characters.");
}

RedisReply RedisClient::set_client_library(const Args& args) {
  const bool is_name = redis::is_word(args[2], "LIB-NAME");
  if (!is_name && !redis::is_word(args[2], "LIB-VER"))
    return RedisReply::error(absl::StrCat("ERR Unrecognized option '", args[2], "'"));
  if (!is_client_name(args[3]))
    return RedisReply::error(
        absl::StrCat("ERR ", absl::AsciiStrToLower(args[2]),
                     " cannot contain spaces, newlines or special characters."));
  {
    const MutexLock lock(info_->mutex);
    (is_name ? info_->library : info_->library_version) = args[3];
  }
  show_state();
  return RedisReply::ok();
}

void RedisClient::list_clients(const Args& args, const Done& done) const {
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
  if (!login_->may_do_all()) filter.user = login_->name();
  std::string lines;
  for (const auto& client : access_.client_list.all())
    if (filter.admits(*client)) lines += client->line(monotonic_now(), access_.node);
  ask_about_clients(access_, kListClients, filter,
                    [here = std::move(lines), done](const auto& answers) {
                      std::string all = here;
                      for (const std::string& answer : answers)
                        if (answer.starts_with("id=")) all += answer;
                      done(verbatim(std::move(all)));
                    });
}

// CLIENT KILL address, or words with values. Who ends itself gets its answer before that.
void RedisClient::kill_clients(const Args& args, const Done& done) {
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
      (access_.authorizer == nullptr ||
       access_.authorizer->user_cache().get()->find(filter.user) == nullptr))
    return done(no_user_named(filter.user));
  std::int64_t killed = 0;
  for (const auto& client : access_.client_list.all()) {
    if (!filter.admits(*client) || (client->id == id_ && filter.spares_self)) continue;
    ++killed;
    if (client->id == id_)
      is_over_ = true;
    else
      client->close();
  }
  const auto answer = [is_short, killed, done](const NodeQuestions::Answers& others) {
    const std::int64_t all = killed + static_cast<std::int64_t>(NodeQuestions::sum_of(others));
    if (!is_short) return done(RedisReply::of(all));
    done(all > 0 ? RedisReply::ok() : RedisReply::error("ERR No such client"));
  };
  // A single client that CLIENT LIST has shown may be at another node.
  if (killed > 0 || (filter.ids.empty() && filter.address.empty())) return answer({});
  ask_about_clients(access_, kKillClients, filter, answer);
}

RedisReply RedisClient::pause_clients(const Args& args) {
  const auto ms = redis::to_number(args[2]);
  if (!ms.has_value() || *ms > kLongestPauseMs)
    return RedisReply::error("ERR timeout is not an integer or out of range");
  if (*ms < 0) return RedisReply::error("ERR timeout is negative");
  const bool only_writes = args.size() == 4 && redis::is_word(args[3], "WRITE");
  if (args.size() == 4 && !only_writes && !redis::is_word(args[3], "ALL"))
    return RedisReply::error("ERR CLIENT PAUSE mode must be WRITE or ALL");
  access_.client_list.pause(after_ms(monotonic_now(), *ms), only_writes);
  return RedisReply::ok();
}

// Whether the command has to wait for the end of CLIENT PAUSE; it then begins later.
bool RedisClient::put_off(const Args& args, const Done& done) {
  is_put_off_ = false;
  if (!access_.client_list.is_paused()) return false;
  Args command = args;
  command[0] = absl::AsciiStrToUpper(args[0]);
  const auto is_subcommand = [&](const char* word) { return redis::is_word(command[1], word); };
  const bool writes =
      redis::has_flag(command, redis::kWrite) ||
      (command[0] == "FUNCTION" && command.size() > 1 &&
       std::ranges::any_of(std::array{"LOAD", "DELETE", "FLUSH", "RESTORE"}, is_subcommand));
  if (command[0] == "CLIENT" || is_ended_ || access_.is_stopping ||
      (access_.client_list.pauses_only_writes() && !writes))
    return false;
  is_put_off_ = true;
  constexpr std::chrono::milliseconds kLookAgain{5};
  access_.after(kLookAgain, [this, args, done] {
    is_ended_ ? done({}) : execute(args, monotonic_now(), done);
  });
  return true;
}

void RedisClient::show_state() {
  const MutexLock lock(info_->mutex);
  info_->name = name_;
  info_->database = database_;
  info_->protocol = protocol_;
  memory_.set(MemoryKind::kClientNames, name_.capacity() + info_->name.capacity() +
                                            info_->library.capacity() +
                                            info_->library_version.capacity());
}

void RedisClient::show_command(const std::string& name, Instant now) {
  const MutexLock lock(info_->mutex);
  info_->command = name;
  info_->active = now;
  info_->queued = queued_.has_value() ? static_cast<std::int64_t>(queued_->size()) : -1;
}

void RedisClient::other_clients(const std::string& what, const Args& args, const Done& done) {
  const std::size_t size = args.size();
  if (what == "SETINFO" && size == 4) return done(set_client_library(args));
  if (what == "LIST") return list_clients(args, done);
  if (what == "INFO" && size == 2)
    return done(verbatim(info_->line(monotonic_now(), access_.node)));
  if (what == "KILL" && size > 2) return kill_clients(args, done);
  if (what == "TRACKING" && size > 2) return set_tracking(args, done);
  if (what == "CACHING" && size == 3) return done(set_caching(args));
  if (what == "TRACKINGINFO" && size == 2) return done(tracking_info());
  if (what == "GETREDIR" && size == 2) return done(RedisReply::of(info_->redirect.load()));
  if (what == "PAUSE" && (size == 3 || size == 4)) return done(pause_clients(args));
  if (what == "UNPAUSE" && size == 2) {
    access_.client_list.pause({}, false);
    return done(RedisReply::ok());
  }
  // No client is exempt from the memory budget, and no times of access are kept.
  const bool is_switch =
      size == 3 && (redis::is_word(args[2], "ON") || redis::is_word(args[2], "OFF"));
  if ((what == "NO-EVICT" || what == "NO-TOUCH") && size == 3)
    return done(is_switch ? RedisReply::ok() : redis::syntax_error());
  done(no_such_subcommand(args, {"ID", "GETNAME", "SETNAME", "SETINFO", "LEVEL", "INFO", "KILL",
                                 "LIST", "REPLY", "PAUSE", "UNPAUSE", "NO-EVICT", "NO-TOUCH",
                                 "TRACKING", "TRACKINGINFO", "CACHING", "GETREDIR"}));
}

}  // namespace kv
