#include "client/cli/commands/migrate/server.h"

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <algorithm>
#include "proto/shared/rdb/payload.h"

namespace kv::cli::migrate {
namespace {

void throw_if_transient(const std::vector<Reply>& replies) {
  for (const Reply& reply : replies) {
    if (!reply.is_error()) continue;
    for (const char* code : {"TRYAGAIN", "NOREPLICAS", "THROTTLED", "LOADING", "MISCONF", "TIMEOUT",
                             "PARTIAL", "BUSY ", "MASTERDOWN", "NOAUTH"})
      if (reply.text.starts_with(code)) throw Broken(reply.text);
  }
}

Position position_in(const std::string& info) {
  return {info_field(info, "master_replid"), number_in(info_field(info, "master_repl_offset"))};
}

void take_name(Link& link, const std::string& name, const Dialogue& dialogue) {
  for (Outage outage(dialogue);;) {
    const std::string clients = link.ask({"CLIENT", "LIST"}).text;
    const std::size_t at = clients.find(" name=" + name + " ");
    if (at == std::string::npos) break;
    const std::size_t line = clients.rfind('\n', at) + 1;
    outage.endure(absl::StrCat("another ", name, " is connected to Dunlin (",
                               clients.substr(line, at - line),
                               "); stop it, or use CLIENT KILL if it is dead"));
  }
  link.ask({"CLIENT", "SETNAME", name});
}

}  // namespace

std::int64_t wall_ms() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

Server::Server(std::string name, std::vector<Endpoint> endpoints, Greeting greeting,
               const Dialogue& dialogue)
    : name_(std::move(name)),
      endpoints_(std::move(endpoints)),
      greeting_(std::move(greeting)),
      dialogue_(dialogue) {
  for (std::size_t left = endpoints_.size(); link_ == nullptr; --left) {
    try {
      run_once(0, {{"PING"}});
    } catch (const Broken& error) {
      if (left == 1) throw Fatal(kUnreachable, absl::StrCat("cannot reach ", error.what()));
    }
  }
}

void Server::connect() {
  link_ = std::make_unique<Link>(endpoint());
  database_ = 0;
  greeting_(*link_);
  if (on_reconnect_ != nullptr) on_reconnect_(*link_);
}

void Server::reject(const std::string& command, const Reply& reply) const {
  throw Fatal(reply.text.starts_with("NOPERM") ? kNotAllowed : kRefused,
              absl::StrCat(name_, " rejects ", command, ", which a migration needs: ", reply.text));
}

std::vector<Reply> Server::exchange(const std::vector<Words>& commands) {
  std::string bytes;
  for (const Words& command : commands) add_command(bytes, command);
  no_transaction_ = {};
  may_have_repeated_ = false;
  if (commands.size() > 1) {
    std::string all;
    add_command(all, {"MULTI"});
    all += bytes;
    add_command(all, {"EXEC"});
    std::vector<Reply> replies = link_->exchange(all, commands.size() + 2);
    throw_if_transient(replies);
    if (replies.front().is_error()) reject("MULTI", replies.front());
    if (replies.back().items.size() == commands.size()) return std::move(replies.back().items);
    if (!replies.back().is_error()) throw Broken("EXEC has not answered each command");
    may_have_repeated_ = !replies.back().text.starts_with("EXECABORT");
    no_transaction_ = *std::find_if(replies.begin(), replies.end(), std::mem_fn(&Reply::is_error));
  }
  return link_->exchange(bytes, commands.size());
}

std::vector<Reply> Server::run_once(std::uint64_t database, const std::vector<Words>& commands) {
  if (commands.empty()) return {};
  try {
    if (link_ == nullptr) connect();
    if (database != database_) {
      const Reply selected = link_->ask({"SELECT", absl::StrCat(database)});
      throw_if_transient({selected});
      if (selected.is_error()) return std::vector<Reply>(commands.size(), selected);
      database_ = database;
    }
    std::vector<Reply> replies = exchange(commands);
    throw_if_transient(replies);
    return replies;
  } catch (const Broken& error) {
    const std::string what = absl::StrCat(name_, " at ", endpoint().address, ": ", error.what());
    link_.reset();
    std::rotate(endpoints_.begin(), endpoints_.begin() + 1, endpoints_.end());
    throw Broken(what);
  }
}

void Server::retry(const std::function<void()>& attempt) {
  for (Outage outage(dialogue_);;) {
    try {
      return attempt();
    } catch (const Broken& error) {
      outage.endure(error.what());
    }
  }
}

std::vector<Reply> Server::run(std::uint64_t database, const std::vector<Words>& commands) {
  std::vector<Reply> replies;
  retry([&] { replies = run_once(database, commands); });
  return replies;
}

Reply Server::ask(const Words& command, std::uint64_t database) {
  return std::move(run(database, {command}).front());
}

Reply Server::require(const Words& command, std::uint64_t database) {
  Reply reply = ask(command, database);
  if (reply.is_error()) reject(command[0], reply);
  return reply;
}

// Without arguments it cannot run. Providers often forbid COMMAND.
bool Server::knows(const std::string& command) {
  if (!known_.contains(command))
    known_[command] = !absl::StrContains(ask({command}).text, "unknown command");
  return known_[command];
}

std::vector<Words> Server::cut_by_size(std::uint64_t database, const Words& keys) {
  constexpr std::int64_t kBytesInPage = 1 << 20;
  constexpr std::int64_t kGuessedBytes = kBytesInPage / 16;
  if (keys.size() == 1) return std::vector<Words>(1, keys);
  std::vector<Words> questions(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) questions[i] = {"MEMORY", "USAGE", keys[i]};
  const std::vector<Reply> sizes = run(database, questions);
  std::vector<Words> pages;
  std::int64_t room = 0;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const std::int64_t size = sizes[i].is_error() ? kGuessedBytes : sizes[i].number;
    if (pages.empty() || size > room) {
      pages.emplace_back();
      room = kBytesInPage;
    }
    pages.back().push_back(keys[i]);
    room -= size;
  }
  return pages;
}

// A full Redis rejects transactions. Reads between two equal offsets are as good as one.
// The last of the commands is INFO.
std::vector<Reply> Server::read_between_writes(std::uint64_t database,
                                               std::vector<Words> commands) {
  commands.insert(commands.begin(), Words{"INFO", "replication"});
  std::vector<Reply> replies;
  retry([&] {
    replies = run_once(database, commands);
    if (position_in(replies.front().text).offset != position_in(replies.back().text).offset)
      throw Broken(name_ + " is too full for a transaction; raise its maxmemory");
  });
  replies.erase(replies.begin());
  return replies;
}

std::vector<KeyCopy> Server::read(std::uint64_t database, const Words& keys, Position* at) {
  const bool is_absolute = knows("PEXPIRETIME");
  std::vector<Words> commands;
  for (const std::string& key : keys) {
    commands.push_back({"DUMP", key});
    commands.push_back({is_absolute ? "PEXPIRETIME" : "PTTL", key});
  }
  if (at != nullptr) commands.push_back({"INFO", "replication"});
  std::vector<Reply> replies = run(database, commands);
  if (at != nullptr) {
    if (no_transaction_.text.starts_with("OOM"))
      replies = read_between_writes(database, commands);
    else if (no_transaction_.is_error())
      reject("a transaction of DUMP and INFO", no_transaction_);
    *at = position_in(replies.back().text);
  }
  const std::int64_t base_ms = is_absolute ? 0 : wall_ms();
  std::vector<KeyCopy> copies(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const Reply dump = std::move(replies[2 * i]);
    const Reply& time = replies[2 * i + 1];
    KeyCopy& copy = copies[i];
    copy.key = {database, keys[i]};
    if (dump.is_error() || time.is_error()) {
      copy.error = absl::StrCat(name_, " answers ", dump.is_error() ? dump.text : time.text);
    } else if (dump.kind != Reply::Kind::kNull && time.number != -2) {
      copy.error = rdb::read_payload(dump.text, kMostKeyMemory, copy.value.emplace());
      copy.expires_ms = time.number < 0 ? 0 : base_ms + time.number;
    }
  }
  return copies;
}

void Server::scan(std::uint64_t database, const std::function<void(const Words&)>& page) {
  std::string cursor = "0";
  do {
    dialogue_.stop_if_interrupted();
    Reply reply = require({"SCAN", cursor, "COUNT", "200"}, database);
    if (reply.items.size() != 2) reject("SCAN", reply);
    cursor = reply.items[0].text;
    page(words_of(std::move(reply.items[1])));
  } while (cursor != "0");
}

bool Server::is_empty(std::uint64_t database) {
  for (std::string cursor = "0";;) {
    const Reply reply = require({"SCAN", cursor, "COUNT", "100"}, database);
    if (reply.items.size() != 2 || !reply.items[1].items.empty()) return false;
    cursor = reply.items[0].text;
    if (cursor == "0") return true;
  }
}

std::map<std::uint64_t, std::uint64_t> Server::key_counts() {
  std::map<std::uint64_t, std::uint64_t> counts;
  const std::string info = require({"INFO", "keyspace"}).text;
  for (const absl::string_view line : absl::StrSplit(info, '\n')) {
    const Words parts = absl::StrSplit(line, absl::ByAnyChar(":=,"));  // db0:keys=1,...
    if (parts.size() > 2 && parts[0].starts_with("db"))
      counts.emplace(number_in(parts[0].substr(2)), number_in(parts[2]));
  }
  return counts;
}

Position Server::position() { return position_in(require({"INFO", "replication"}).text); }

std::optional<std::map<std::string, std::string>> Server::libraries() {
  Reply listed = ask({"FUNCTION", "LIST", "WITHCODE"});
  if (listed.is_error() && knows("FUNCTION")) return std::nullopt;
  std::map<std::string, std::string> codes;
  for (Reply& library : listed.items) {
    const Words words = words_of(std::move(library));
    std::map<std::string, std::string> fields;
    for (std::size_t i = 1; i < words.size(); i += 2) fields[words[i - 1]] = words[i];
    codes[fields["library_name"]] = fields["library_code"];
  }
  return codes;
}

Server connect_source(const Endpoint& endpoint, const Dialogue& dialogue) {
  const auto greeting = [](Link& link) {
    const std::string info = link.ask({"INFO", "server"}).text;
    if (!info_field(info, "dunlin_version").empty())
      throw Fatal(
          kUsage,
          "the source is a node of Dunlin; copy a cluster with kv export --all and kv import");
    const std::string mode = info_field(info, "redis_mode") + info_field(info, "server_mode");
    if (mode == "sentinel")
      throw Fatal(kUsage, "the source is a Sentinel; name the primary that it watches");
    if (mode == "cluster")
      throw Fatal(kUsage,
                  "the source is one shard of a Redis Cluster; stop the writers, and give the "
                  "snapshot of each shard to kv import");
  };
  return Server("the source", {endpoint}, greeting, dialogue);
}

Server connect_target(const TargetSettings& settings, const std::string& writer,
                      const Dialogue& dialogue) {
  const auto greeting = [level = settings.level, writer, &dialogue](Link& link) {
    const Reply info = link.ask({"INFO", "server"});
    if (info.is_error()) throw Broken(info.text);
    if (info_field(info.text, "dunlin_version").empty())
      throw Fatal(kUsage,
                  "the target is not a node of Dunlin; --to HOST:PORT names a node's Redis port");
    if (const Reply set = link.ask({"CLIENT", "LEVEL", level}); set.is_error())
      throw Broken(set.text);
    if (!writer.empty()) take_name(link, writer, dialogue);
  };
  return Server("Dunlin", settings.nodes, greeting, dialogue);
}

}  // namespace kv::cli::migrate
