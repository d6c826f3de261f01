#include "client/cli/commands/migrate/server.h"

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <algorithm>
#include "proto/shared/rdb/payload.h"

namespace kv::cli::migrate {
namespace {

// After a redirect, the greeting of the next connection finds out what has changed in the cluster.
void throw_if_transient(const std::vector<Reply>& replies) {
  for (const Reply& reply : replies) {
    if (!reply.is_error()) continue;
    for (const char* code :
         {"TRYAGAIN", "NOREPLICAS", "THROTTLED", "LOADING", "MISCONF", "TIMEOUT", "PARTIAL",
          "BUSY ", "MASTERDOWN", "NOAUTH", "CLUSTERDOWN", "MOVED ", "ASK "})
      if (reply.text.starts_with(code)) throw Broken(reply.text);
  }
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

Server::Server(Kind kind, std::vector<Endpoint> endpoints, DatabaseMap databases, Greeting greeting,
               const Dialogue& dialogue)
    : kind_(kind),
      endpoints_(std::move(endpoints)),
      databases_(std::move(databases)),
      greeting_(std::move(greeting)),
      dialogue_(dialogue) {
  for (std::size_t left = endpoints_.size(); link_ == nullptr; --left) {
    try {
      run_once(kAnyDatabase, {{"PING"}});
    } catch (const Broken& error) {
      if (left == 1) throw Fatal(kUnreachable, absl::StrCat("cannot reach ", error.what()));
    }
  }
}

void Server::connect() {
  link_ = std::make_unique<Link>(endpoint());
  selected_ = 0;
  greeting_(*link_);
  if (on_reconnect_ != nullptr) on_reconnect_(*link_);
}

void Server::reject(const std::string& command, const Reply& reply) const {
  throw Fatal(reply.text.starts_with("NOPERM") ? kNotAllowed : kRefused,
              absl::StrCat(name(), " rejects ", command, ", which kv needs: ", reply.text));
}

Reply Server::select(std::uint64_t database) {
  if (database == kAnyDatabase) return {};
  const std::optional<std::uint64_t> number = databases_.target_of(database);
  if (!number.has_value()) return {Reply::Kind::kError, "ERR --databases leaves out this database"};
  if (*number == selected_) return {};
  Reply reply = link_->ask({"SELECT", absl::StrCat(*number)});
  throw_if_transient({reply});
  if (!reply.is_error()) selected_ = *number;
  return reply;
}

// Nodes of earlier versions reject the question, and accept transactions in every database.
bool Server::is_sharded() {
  if (!sharded_.contains(selected_)) {
    const Reply layout = link_->ask({"CLIENT", "LAYOUT"});
    throw_if_transient({layout});
    sharded_[selected_] = layout.text == "sharded" || layout.text == "slots";
  }
  return sharded_[selected_];
}

std::vector<Reply> Server::send_pipeline(const std::vector<Words>& commands) {
  std::string bytes;
  for (const Words& command : commands) add_command(bytes, command);
  return link_->exchange(bytes, commands.size());
}

std::vector<Reply> Server::send_transaction(const std::vector<Words>& commands) {
  std::string bytes;
  add_command(bytes, {"MULTI"});
  for (const Words& command : commands) add_command(bytes, command);
  add_command(bytes, {"EXEC"});
  std::vector<Reply> replies = link_->exchange(bytes, commands.size() + 2);
  throw_if_transient(replies);
  if (replies.front().is_error()) reject("MULTI", replies.front());
  if (replies.back().items.size() == commands.size()) return std::move(replies.back().items);
  if (!replies.back().is_error()) throw Broken("EXEC has not answered each command");
  may_have_repeated_ = !replies.back().text.starts_with("EXECABORT");
  return send_pipeline(commands);
}

std::vector<Reply> Server::run_once(std::uint64_t database, const std::vector<Words>& commands) {
  may_have_repeated_ = false;
  if (commands.empty()) return {};
  try {
    if (link_ == nullptr) connect();
    if (const Reply selected = select(database); selected.is_error())
      return std::vector<Reply>(commands.size(), selected);
    const bool is_transaction =
        kind_ == Kind::kDunlin && commands.size() > 1 && database != kAnyDatabase && !is_sharded();
    std::vector<Reply> replies =
        is_transaction ? send_transaction(commands) : send_pipeline(commands);
    throw_if_transient(replies);
    return replies;
  } catch (const Broken& error) {
    const std::string what = absl::StrCat(name(), " at ", endpoint().address, ": ", error.what());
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

std::vector<Words> Server::cut_by_size(std::uint64_t database, const Words& keys,
                                       std::int64_t overhead) {
  constexpr std::int64_t kBytesInPage = 1 << 20;
  constexpr std::int64_t kGuessedBytes = kBytesInPage / 16;
  if (keys.size() == 1) return std::vector<Words>(1, keys);
  std::vector<Words> questions(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) questions[i] = {"MEMORY", "USAGE", keys[i]};
  const std::vector<Reply> sizes = run(database, questions);
  std::vector<Words> pages;
  std::int64_t room = 0;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const std::int64_t size = sizes[i].is_error() ? kGuessedBytes : sizes[i].number + overhead;
    if (pages.empty() || size > room) {
      pages.emplace_back();
      room = kBytesInPage;
    }
    pages.back().push_back(keys[i]);
    room -= size;
  }
  return pages;
}

std::vector<KeyCopy> Server::read(std::uint64_t database, const Words& keys, const Runner& runner) {
  const bool is_absolute = knows("PEXPIRETIME");
  std::vector<Words> commands;
  for (const std::string& key : keys) {
    commands.push_back({"DUMP", key});
    commands.push_back({is_absolute ? "PEXPIRETIME" : "PTTL", key});
  }
  std::vector<Reply> replies = runner != nullptr ? runner(commands) : run(database, commands);
  const std::int64_t base_ms = is_absolute ? 0 : wall_ms();
  std::vector<KeyCopy> copies(keys.size());
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const Reply dump = std::move(replies[2 * i]);
    const Reply& time = replies[2 * i + 1];
    KeyCopy& copy = copies[i];
    copy.key = {database, keys[i]};
    if (dump.is_error() || time.is_error()) {
      copy.error = absl::StrCat(name(), " answers ", dump.is_error() ? dump.text : time.text);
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

Server connect_target(const TargetSettings& settings, const std::string& writer,
                      const Dialogue& dialogue) {
  const auto greeting = [level = settings.level, writer, &dialogue](Link& link) {
    const Reply info = link.ask({"INFO", "server"});
    if (info.is_error()) throw Broken(info.text);
    if (info_field(info.text, "dunlin_version").empty())
      throw Fatal(kUsage,
                  "the server is not a node of Dunlin; name a node's Redis port with --to "
                  "HOST:PORT (--from in kv export)");
    if (const Reply set = link.ask({"CLIENT", "LEVEL", level}); set.is_error())
      throw Broken(set.text);
    // Nodes of earlier versions reject this, and always show whole databases.
    throw_if_transient({link.ask({"CLIENT", "MODE", "STANDALONE"})});
    if (!writer.empty()) take_name(link, writer, dialogue);
  };
  return Server(Server::Kind::kDunlin, settings.nodes, settings.databases, greeting, dialogue);
}

}  // namespace kv::cli::migrate
