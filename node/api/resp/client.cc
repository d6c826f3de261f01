#include "node/api/resp/client.h"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/base/check.h"
#include "node/messages/redis_failure.h"
#include "node/redis/exec.h"
#include "node/redis/executor/strict_commands.h"
#include "node/redis/scripts.h"
#include "node/redis/table/commands.h"
#include "node/redis/table/connection_commands.h"
#include "node/strict/commands.h"

namespace kv {
namespace {

using Kind = RedisReply::Kind;

constexpr std::array kClientLevels{Level::kOne, Level::kLocal, Level::kQuorum, Level::kAll};

// Too large to be forwarded, or for an older node: each part has to be executed by itself.
bool is_too_large(const RedisReply& reply) {
  return reply.is_error() && failure_of(reply) == RedisFailure::kInPieces;
}

RedisReply no_such_database() { return RedisReply::error("ERR DB index is out of range"); }

// The database was created as another kind than the empty one in which a key was watched.
bool is_replaced(const storage::Bucket& watched, const storage::Bucket& now) {
  return watched.name == now.name &&
         (watched.policy != now.policy || watched.is_single_partition != now.is_single_partition);
}

// Of a command that execute() has accepted.
const redis::Command& row_of(std::string_view name) {
  const redis::Command* command = redis::find_command(name);
  KV_CHECK(command != nullptr, "the command is in the table");
  return *command;
}

// Most clients send capital letters. Names in other letters are for nodes only.
const redis::Command* row_for_client(const std::string& name) {
  const bool has_small = std::ranges::any_of(name, [](char c) { return c >= 'a' && c <= 'z'; });
  return has_small ? redis::find_command(absl::AsciiStrToUpper(name)) : redis::find_command(name);
}

bool may_name_database(const RedisClient::Args& args) {
  return args[0] == "COPY" && args.size() > 4;
}

}  // namespace

RedisClient::Handler RedisClient::handler_of(const redis::Command& command) {
  if (command.run_multi_key != nullptr)
    return command.has(redis::kBlocking) ? &RedisClient::block : &RedisClient::multi_key;
  static const std::vector<Handler> handlers = [] {
    std::vector<Handler> by_number(redis::command_names().size());
#define KV_BIND(handler, name, ...) by_number.at(row_of(name).number) = &RedisClient::handler;
    KV_REDIS_CONNECTION_COMMANDS(KV_BIND)
#undef KV_BIND
    return by_number;
  }();
  return handlers[command.number];
}

bool RedisClient::may_block(const Args& args) {
  const redis::Command* command = row_for_client(args[0]);
  return command != nullptr && command->has(redis::kBlocking);
}

const redis::Command* RedisClient::row_for(const Args& args) { return row_for_client(args[0]); }

void RedisClient::after_replies() {
  if (info_->is_blocked) info_->is_blocked = false;
  if (info_->is_monitor) start_monitor();
  if (!tracking_.has_value()) return;
  const bool may_be_cached = !calls_.take_uncacheable();
  if (std::exchange(has_tracked_reads_, false))
    access_.pubsub.tracking().end_reads(id_, may_be_cached);
}

void RedisClient::end() {
  is_ended_ = true;
  info_->has_ended = true;
  access_.client_list.remove(id_);
  access_.pubsub.tracking().stop(id_);
  stop_monitor();
  unsubscribe_all();
  const MutexLock lock(info_->mutex);
  info_->memory = nullptr;
}

bool RedisClient::must_wait(const Args& args) {
  if (is_put_off_ || access_.client_list.is_paused()) return true;
  are_users_stale_ = access_.authorizer != nullptr && !access_.authorizer->is_ready();
  if (are_users_stale_) return true;
  const redis::Command* row = row_for_client(args[0]);
  if (row == nullptr || !row->is_single_key(args.size()) || queued_.has_value()) return true;
  // Strict keys are decided at different nodes: who frees a lock must not overtake its own writes.
  return is_strict_ || !is_open();
}

void RedisClient::execute(Args args, Instant now, Done done) {
  if (wait_for_users(args, done) || put_off(args, done)) return;
  if (const bool is_skipped = std::exchange(skips_next_, false); is_skipped || is_silent_)
    done = [this, is_skipped, done](RedisReply reply) {
      // Of SUBSCRIBE and the like it is no answer, but a message.
      const bool ends = reply.is_error() && failure_of(reply) == RedisFailure::kLost;
      const bool is_heard = ends || reply.kind == Kind::kSequence || !(is_skipped || is_silent_);
      done(is_heard ? std::move(reply) : no_answer());
    };
  ++access_.commands;
  const std::string name = absl::AsciiStrToUpper(args[0]);
  const redis::Command* row = redis::find_command(name);
  const auto refuse = [&](RedisReply error) {
    is_queue_broken_ |= queued_.has_value();
    if (tracking_.has_value()) tracking_->has_opted = false;
    done(std::move(error));
  };
  if (RedisReply error = check_known(name); !error.is_null()) return refuse(std::move(error));
  if (queued_.has_value() && (name == "SAVE" || name == "SHUTDOWN"))
    return refuse(RedisReply::error("ERR Command not allowed inside a transaction"));
  if (row == nullptr) return refuse(unknown_command(args));
  if (!access_.monitors.is_empty()) show_to_monitors(args);
  args[0] = name;
  show_command(name, now);
  if (!redis::fits(row->arity, args.size()))
    return refuse(redis::wrong_number_of_arguments(args[0]));
  if (is_subscribed_ && protocol_ == 2 && !row->has(redis::kAllowedSubscribed))
    return refuse(RedisReply::error(absl::StrCat(
        "ERR Can't execute '", absl::AsciiStrToLower(args[0]),
        "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this "
        "context")));
  if (queued_.has_value() && args[0] == "WATCH")
    return done(RedisReply::error("ERR WATCH inside MULTI is not allowed"));
  if (queued_.has_value() && !row->has(redis::kNotQueued)) {
    if (RedisReply error = check_to_queue(args); error.is_error()) return refuse(std::move(error));
    queued_->push_back(args);
    queued_bytes_ += sizeof(Args);
    for (const std::string& arg : args) queued_bytes_ += sizeof(std::string) + arg.size();
    charge_transaction();
    return with_script(args, [done] { done({Kind::kStatus, "QUEUED"}); });
  }
  if (RedisReply error = check_rate(args); error.is_error()) {
    charge_transaction();
    if (tracking_.has_value()) tracking_->has_opted = false;
    return done(std::move(error));
  }
  if (tracking_.has_value()) track(args);
  if (row->has(redis::kBlocking)) info_->is_blocked = true;
  calls_.set_has_parts(!row->is_single_key(args.size()));
  run(std::move(args), std::move(done));
}

void RedisClient::run(Args args, Done done) {
  const redis::Command* row = &row_of(args[0]);
  const bool is_about_key = row->is_single_key(args.size());
  if (!is_about_key)  // else it has no parts, and the check where its key is used is all
    if (RedisReply error = login_->check_command(args, database_); error.is_error())
      return done(std::move(error));
  if (!row->has(redis::kUsesDatabase)) return (this->*handler_of(*row))(args, done);
  if (is_open() && !is_executing_) {
    if (is_about_key) return calls_.run(database(), std::move(args), std::move(done));
    if (!is_strict_) return (this->*handler_of(*row))(args, done);
  }
  with_database(done, [this, args = std::move(args), done, row, is_about_key] {
    // A transaction gets here piece by piece, if it has selected the database itself.
    if (is_strict_ && (is_executing_ || (!is_about_key && needs_multi_key_atomicity(*row))))
      done(one_key_only());
    else if (is_about_key)
      calls_.run(database(), args, done);
    else
      (this->*handler_of(*row))(args, done);
  });
}

// At the same moment: others lose nothing if they go through their keys one by one.
bool RedisClient::needs_multi_key_atomicity(const redis::Command& command) {
  return command.run_multi_key != nullptr ? !command.has(redis::kPerKey)
                                          : handler_of(command) == &RedisClient::move;
}

std::uint64_t RedisClient::opening() const {
  const std::uint64_t changes = access_.nodes.buckets.catalog_changes();
  return (1 + changes) * kRedisDatabases + static_cast<std::uint64_t>(database_);
}

storage::Bucket RedisClient::database() const {
  storage::Bucket database{is_strict_ ? PolicyKind::kStrict : PolicyKind::kRedis,
                           redis_database(database_)};
  database.is_single_partition = is_single_partition_;
  return database;
}

void RedisClient::with_database(const Done& done, std::function<void()> then) {
  if (is_open()) return then();
  calls_.open(redis_database(database_),
              [this, done, opening = opening(), then = std::move(then)](
                  const storage::Bucket& database, bool exists, RedisReply error) {
                if (error.is_error() || is_ended_) return done(std::move(error));
                is_single_partition_ = database.is_single_partition;
                is_strict_ = database.policy == PolicyKind::kStrict;
                opened_ = exists ? opening : 0;
                then();
              });
}

// In a single-partition database one replica executes the command, unless it cannot be sent there.
// Else each part goes to a replica of its key.
void RedisClient::multi_key(const Args& args, const Done& done) {
  if (may_name_database(args)) return copy(args, done);
  const storage::Bucket database = this->database();
  const auto in_pieces = [this, database, args, done] {
    redis::find_multi_key(args)->run_multi_key(calls_.runner(database), args, done);
  };
  if (!database.is_single_partition) return in_pieces();
  calls_.run(database, args, [in_pieces, done](RedisReply reply) {
    is_too_large(reply) ? in_pieces() : done(std::move(reply));
  });
}

// COPY ... DB number
void RedisClient::copy(const Args& args, const Done& done) {
  redis::CopyWords words;
  if (RedisReply error = redis::read_copy_words(args, words); error.is_error())
    return done(std::move(error));
  const std::int64_t number = words.database.value_or(database_);
  if (number < 0 || number >= kRedisDatabases) return done(no_such_database());
  if (number == database_) {
    Args plain(args.begin(), args.begin() + 3);
    if (words.replaces) plain.emplace_back("REPLACE");
    return multi_key(plain, done);
  }
  calls_.open(redis_database(static_cast<int>(number)),
              [this, args, done, replaces = words.replaces, from = calls_.runner(database())](
                  const storage::Bucket& database, bool, RedisReply error) {
                if (error.is_error()) return done(std::move(error));
                if (database.policy == PolicyKind::kStrict) return done(one_key_only());
                redis::copy_key(from, calls_.runner(database), args, replaces, done);
              });
}

// MOVE key number: there first, so that it is in both if a node fails in between.
void RedisClient::move(const Args& args, const Done& done) {
  const auto number = redis::to_number(args[2]);
  if (!number.has_value()) return done(redis::not_a_number());
  if (*number < 0 || *number >= kRedisDatabases) return done(no_such_database());
  if (*number == database_)
    return done(RedisReply::error("ERR source and destination objects are the same"));
  const redis::Runner from = calls_.runner(database());
  calls_.open(
      redis_database(static_cast<int>(*number)),
      [this, from, key = args[1], done](const storage::Bucket& database, bool, RedisReply error) {
        if (error.is_error()) return done(std::move(error));
        if (database.policy == PolicyKind::kStrict) return done(one_key_only());
        redis::move_key(from, calls_.runner(database), key, done);
      });
}

std::string RedisClient::try_script(const Args& args) const {
  const bool has_source = args[0] == "EVAL" || args[0] == "EVAL_RO";
  return has_source ? access_.scripts.add_on_trial(args[1]) : std::string();
}

bool RedisClient::is_denied(const RedisReply& reply) {
  const auto says_so = [](const RedisReply& one) {
    return one.is_error() && one.text.starts_with("NOPERM");
  };
  return says_so(reply) || std::ranges::any_of(reply.items, says_so);
}

std::string RedisClient::budget_lines() const {
  const MemoryBudget& budget = memory_.budget();
  std::string lines =
      absl::StrCat("memory_budget:", budget.total(), "\r\nclient_memory:", budget.used(),
                   "\r\nmax_client_memory:", budget.limit(), "\r\nslowed_clients:", budget.slowed(),
                   "\r\nevicted_clients:", budget.disconnected(), "\r\n");
  absl::StrAppend(&lines, "number_of_cached_scripts:", access_.scripts.count(), "\r\n");
  for (const MemoryBudget::Use& use : budget.uses())
    absl::StrAppend(&lines, "charged_", use.kind, ":", use.bytes, "\r\n");
  return lines;
}

// ---- About the connection -----------------------------------------------------------------------------------------------

void RedisClient::ping(const Args& args, const Done& done) {
  if (args.size() > 2) return done(redis::wrong_number_of_arguments(args[0]));
  // Load balancers ask so whether clients should come here.
  if (access_.is_member && !access_.is_member())
    return done(RedisReply::error(
        "LOADING this node is not a member of the cluster, and serves no keys: ask another one"));
  if (is_subscribed_ && protocol_ == 2)
    return done(RedisReply::list(
        Kind::kArray, {RedisReply::of("pong"), RedisReply::of(args.size() == 1 ? "" : args[1])}));
  done(args.size() == 1 ? RedisReply{Kind::kStatus, "PONG"} : RedisReply::of(args[1]));
}

void RedisClient::echo(const Args& args, const Done& done) { done(RedisReply::of(args[1])); }

void RedisClient::hello(const Args& args, const Done& done) {
  int protocol = protocol_;
  std::string name = name_;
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
      if (RedisReply error = check_client_name(name); error.is_error())
        return done(std::move(error));
      i += 2;
    } else {
      return done(
          RedisReply::error(absl::StrCat("ERR Syntax error in HELLO option '", args[i], "'")));
    }
  }
  if (user_at == 0) return done(greet(protocol, name));
  login_->log_in(args[user_at], args[user_at + 1], [this, protocol, name, done](RedisReply error) {
    done(error.is_error() ? std::move(error) : greet(protocol, name));
  });
}

RedisReply RedisClient::greet(int protocol, std::string name) {
  if (!is_known())
    return RedisReply::error(
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO "
        "<proto> AUTH <user> <pass> option can be used to authenticate the client and select the "
        "RESP protocol version at the same time");
  protocol_ = protocol;
  set_name(std::move(name));
  show_state();
  return RedisReply::list(
      Kind::kMap,
      {RedisReply::of("server"), RedisReply::of("redis"), RedisReply::of("version"),
       RedisReply::of(redis::kVersion), RedisReply::of("proto"), RedisReply::of(protocol_),
       RedisReply::of("id"), RedisReply::of(static_cast<std::int64_t>(id_)), RedisReply::of("mode"),
       RedisReply::of(access_.shown_mode()), RedisReply::of("role"), RedisReply::of("master"),
       RedisReply::of("modules"), RedisReply::list(Kind::kArray, {})});
}

void RedisClient::select(const Args& args, const Done& done) {
  const auto database = redis::to_number(args[1]);
  if (!database.has_value()) return done(redis::not_a_number());
  if (*database < 0 || *database >= kRedisDatabases) return done(no_such_database());
  database_ = static_cast<int>(*database);
  show_state();
  done(RedisReply::ok());
}

std::optional<int> RedisClient::selected_by(const Args& args) {
  const std::int64_t number = args[0] == "SELECT" ? redis::to_number(args[1]).value_or(-1) : -1;
  if (number < 0 || number >= kRedisDatabases) return std::nullopt;
  return static_cast<int>(number);
}

void RedisClient::client(const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  if (what == "ID" && args.size() == 2) return done(RedisReply::of(static_cast<std::int64_t>(id_)));
  if (what == "GETNAME" && args.size() == 2)
    return done(name_.empty() ? RedisReply{} : RedisReply::of(name_));
  if (what == "SETNAME" && args.size() == 3) {
    if (RedisReply error = check_client_name(args[2]); error.is_error())
      return done(std::move(error));
    set_name(args[2]);
    show_state();
    return done(RedisReply::ok());
  }
  if (what == "LEVEL" && args.size() <= 3) return done(level(args));
  if (what == "REPLY" && args.size() == 3) return done(set_replies(args));
  other_clients(what, args, done);
}

// A name is sent with each new connection of a program: one that ends with "@quorum" says at which level it works.
void RedisClient::set_name(std::string name) {
  for (const Level level : kClientLevels)
    if (absl::EndsWithIgnoreCase(name, absl::StrCat("@", to_string(level))))
      calls_.set_level(level);
  name_ = std::move(name);
}

// Not of Redis: CLIENT LEVEL [ONE | LOCAL | QUORUM | ALL].
RedisReply RedisClient::level(const Args& args) {
  if (args.size() == 2) return RedisReply::of(std::string(to_string(calls_.level())));
  for (const Level level : kClientLevels)
    if (redis::is_word(args[2], to_string(level))) {
      calls_.set_level(level);
      return RedisReply::ok();
    }
  return RedisReply::error(
      absl::StrCat("ERR unknown level '", args[2], "': ONE, LOCAL, QUORUM and ALL are known"));
}

// CLIENT REPLY ON | OFF | SKIP; the last is about the next command, too.
RedisReply RedisClient::set_replies(const Args& args) {
  const bool skips = redis::is_word(args[2], "SKIP");
  const bool is_off = redis::is_word(args[2], "OFF");
  if (!skips && !is_off && !redis::is_word(args[2], "ON")) return redis::syntax_error();
  if (!skips) is_silent_ = is_off;
  skips_next_ = skips && !is_silent_;
  return skips || is_off ? no_answer() : RedisReply::ok();
}

void RedisClient::read_only(const Args& args, const Done& done) {
  info_->is_read_only = args[0] == "READONLY";
  calls_.set_may_be_stale(info_->is_read_only);
  done(RedisReply::ok());
}

void RedisClient::reset(const Args&, const Done& done) {
  is_silent_ = false;
  unsubscribe_all();
  calls_.set_level(access_.level);
  calls_.set_may_be_stale(false);
  info_->is_read_only = false;
  stop_tracking();
  stop_monitor();
  name_.clear();
  protocol_ = 2;
  login_->log_out();
  database_ = 0;
  queued_.reset();
  watched_.clear();
  charge_transaction();
  is_queue_broken_ = false;
  show_state();
  done({Kind::kStatus, "RESET"});
}

void RedisClient::quit(const Args&, const Done& done) {
  is_over_ = true;
  done(RedisReply::ok());
}

// ---- Transactions ---------------------------------------------------------------------------------------------------------

void RedisClient::charge_transaction() {
  if (!queued_.has_value()) queued_bytes_ = 0;
  if (watched_.empty()) {
    watched_.shrink_to_fit();
    watched_bytes_ = 0;
  }
  memory_.set(MemoryKind::kTransactions, queued_bytes_ + watched_bytes_);
}

void RedisClient::multi(const Args&, const Done& done) {
  if (queued_.has_value()) return done(RedisReply::error("ERR MULTI calls can not be nested"));
  queued_.emplace();
  is_queue_broken_ = false;
  done(RedisReply::ok());
}

void RedisClient::discard(const Args&, const Done& done) {
  if (!queued_.has_value()) return done(RedisReply::error("ERR DISCARD without MULTI"));
  queued_.reset();
  watched_.clear();
  charge_transaction();
  done(RedisReply::ok());
}

void RedisClient::watch(const Args& args, const Done& done) {
  std::vector<Args> digests;
  for (std::size_t i = 1; i < args.size(); ++i) digests.push_back({redis::kDigest, args[i]});
  calls_.run_all(
      database(), std::move(digests), [this, args, done](std::vector<RedisReply> replies) {
        for (RedisReply& reply : replies)
          if (reply.is_error()) return done(std::move(reply));
        for (std::size_t i = 0; i < replies.size(); ++i) {
          watched_bytes_ += sizeof(Watched) + args[i + 1].size() + replies[i].text.size();
          watched_.push_back({database(), args[i + 1], std::move(replies[i].text)});
        }
        charge_transaction();
        done(RedisReply::ok());
      });
}

void RedisClient::unwatch(const Args&, const Done& done) {
  watched_.clear();
  charge_transaction();
  done(RedisReply::ok());
}

// What its replica gets of a queued command; none: it is not about keys that are named.
std::optional<RedisClient::Args> RedisClient::as_part(
    const Args& queued, const FunctionStore::Snapshot* functions) const {
  const redis::Command& row = row_of(queued[0]);
  if (row.is_single_key(queued.size())) return queued;
  if (handler_of(row) == &RedisClient::eval) {
    Args command;
    return read_script(queued, command).is_error() ? std::nullopt : std::optional(command);
  }
  if (handler_of(row) == &RedisClient::fcall) {
    Args command;
    if (functions == nullptr || read_fcall(queued, *functions, command).is_error())
      return std::nullopt;
    return command;
  }
  const bool is_known = is_single_partition_ && redis::find_multi_key(queued) != nullptr &&
                        !may_name_database(queued);
  return is_known ? std::optional(queued) : std::nullopt;
}

// None: not all of it is about keys of one partition.
std::optional<RedisClient::Transaction> RedisClient::as_one(
    const std::vector<Args>& queued, const std::vector<Watched>& watched_keys,
    const FunctionStore::Snapshot* functions) const {
  const storage::Bucket database = this->database();
  redis::Exec exec;
  std::vector<std::size_t> rest;
  for (std::size_t i = 0; i < queued.size(); ++i) {
    const redis::Command& row = row_of(queued[i][0]);
    const bool is_script = handler_of(row) == &RedisClient::eval ||
                           (handler_of(row) == &RedisClient::fcall && functions != nullptr);
    if (std::optional<Args> part = as_part(queued[i], functions); part.has_value())
      exec.commands.push_back(*std::move(part));
    else if (handler_of(row) == &RedisClient::select ||
             (row.has(redis::kUsesDatabase) && !is_script))
      return std::nullopt;
    else
      rest.push_back(i);
  }
  if (exec.commands.empty()) return std::nullopt;
  const Partition partition = calls_.partition_of(database, exec.commands.front()[1]);
  const auto is_elsewhere = [&](const std::string& key) {
    return calls_.partition_of(database, key) != partition;
  };
  for (const Args& command : exec.commands)
    if (is_elsewhere(command[1])) return std::nullopt;
  for (const Watched& watched : watched_keys) {
    if (watched.database != database || is_elsewhere(watched.key)) return std::nullopt;
    exec.watched.emplace_back(watched.key, watched.digest);
  }
  return Transaction{redis::encode(exec), std::move(rest)};
}

// Such a transaction is never executed in pieces.
bool RedisClient::is_about_strict(const std::vector<Args>& queued,
                                  const std::vector<Watched>& watched) const {
  const auto is_strict = [](const Watched& each) {
    return each.database.policy == PolicyKind::kStrict;
  };
  const auto uses_keys = [](const Args& args) { return row_of(args[0]).has(redis::kUsesDatabase); };
  return (is_strict_ || std::any_of(watched.begin(), watched.end(), is_strict)) &&
         std::any_of(queued.begin(), queued.end(), uses_keys);
}

void RedisClient::exec(const Args&, const Done& done) {
  if (!queued_.has_value()) return done(RedisReply::error("ERR EXEC without MULTI"));
  std::vector<Args> queued = *std::exchange(queued_, std::nullopt);
  std::vector<Watched> watched = std::exchange(watched_, {});
  charge_transaction();
  if (is_queue_broken_)
    return done(RedisReply::error("EXECABORT Transaction discarded because of previous errors."));
  // The kind of database tells whether the keys are in one partition.
  with_database(done,
                [this, queued = std::move(queued), watched = std::move(watched), done]() mutable {
                  std::vector<std::string> tried;
                  for (const Args& each : queued)
                    if (std::string sha1 = try_script(each); !sha1.empty())
                      tried.push_back(std::move(sha1));
                  run_transaction(std::move(queued), std::move(watched))
                      .start([this, tried = std::move(tried), done](RedisReply reply) {
                        const bool is_kept = tried.empty() || !is_denied(reply);
                        for (const std::string& sha1 : tried)
                          access_.scripts.conclude(sha1, is_kept);
                        done(std::move(reply));
                      });
                });
}

// As one command at one replica if that is possible; else command by command, without isolation.
Task<RedisReply> RedisClient::run_transaction(std::vector<Args> queued,
                                              std::vector<Watched> watched) {
  for (const Watched& each : watched)
    if (is_replaced(each.database, database())) co_return redis::no_array();
  const FunctionStore::Read functions = co_await functions_for(queued);
  if (functions.error.is_error()) co_return functions.error;
  std::optional<Transaction> together = as_one(queued, watched, functions.snapshot.get());
  if (!together.has_value() && is_about_strict(queued, watched)) co_return one_key_only();
  if (together.has_value()) {
    RedisReply all = co_await calls_.reply_to(database(), std::move(together->command));
    if (all.is_null()) co_return redis::no_array();
    if (!all.is_error())
      for (const std::size_t i : together->rest) {
        RedisReply reply = co_await run_queued(std::move(queued[i]));
        all.items.insert(all.items.begin() + static_cast<std::ptrdiff_t>(i), std::move(reply));
      }
    if (!is_too_large(all)) co_return all;
  }
  const RedisReply no_space = co_await check_space(queued);
  if (no_space.is_error()) co_return no_space;
  for (const Watched& each : watched) {
    const RedisReply digest = co_await current_digest(each);
    if (digest.is_error()) co_return digest;
    if (digest.text != each.digest) co_return redis::no_array();
  }
  std::vector<RedisReply> replies;
  replies.reserve(queued.size());
  for (Args& args : queued) {
    RedisReply reply = co_await run_queued(std::move(args));
    replies.push_back(std::move(reply));
  }
  co_return RedisReply::list(Kind::kArray, std::move(replies));
}

Task<RedisReply> RedisClient::run_queued(Args args) {
  return Task<RedisReply>([this, args = std::move(args)](const Done& done) mutable {
    if (access_.is_stopping) return done(RedisCalls::stopping());
    is_executing_ = true;
    run(std::move(args), [this, done](RedisReply reply) {
      is_executing_ = false;
      done(std::move(reply));
    });
  });
}

// Null if the key's database has been replaced.
Task<RedisReply> RedisClient::current_digest(Watched watched) const {
  return Task<RedisReply>([this, watched = std::move(watched)](const Done& done) {
    calls_.open(watched.database.name,
                [this, watched, done](const storage::Bucket& now, bool, RedisReply error) {
                  if (error.is_error() || is_replaced(watched.database, now))
                    return done(std::move(error));
                  calls_.run(watched.database, {redis::kDigest, watched.key}, done);
                });
  });
}

}  // namespace kv
