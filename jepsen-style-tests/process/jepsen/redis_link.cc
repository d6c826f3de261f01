#include "jepsen-style-tests/process/jepsen/redis_link.h"

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <array>
#include <optional>
#include <stdexcept>
#include <string_view>
#include <utility>

#include "client/cli/commands/migrate/errors.h"
#include "jepsen-style-tests/checkers/redis/model/words.h"
#include "jepsen-style-tests/process/jepsen/nodes.h"
#include "jepsen-style-tests/workloads/commands.h"

namespace kv::jepsen {
namespace {

using RespReply = cli::migrate::Reply;
using history::Kind;
using history::Level;
using history::Operation;
using history::Outcome;

const char* word_for(Level level) {
  if (level == Level::kLocal) return "LOCAL";
  return level == Level::kOne ? "ONE" : level == Level::kQuorum ? "QUORUM" : "ALL";
}

// Carries out the command in the further arguments if the key has the first.
constexpr char kIfCurrentScript[] =
    "if (redis.call('GET', KEYS[1]) or '') ~= ARGV[1] then return false end "
    "return redis.call(ARGV[2], KEYS[1], unpack(ARGV, 3))";

std::vector<std::string> bare_command_of(const Operation& op) {
  switch (op.kind) {
    case Kind::kGet:
      return {"GET", op.key};
    case Kind::kPut:
      return {"SET", op.key, op.value};
    case Kind::kDelete:
      return {"DEL", op.key};
    case Kind::kAdd:
      return {"INCRBY", op.key, std::to_string(op.amount)};
    case Kind::kInsert:
      return {"SADD", op.key, op.value};
    case Kind::kErase:
      return {"SREM", op.key, op.value};
    case Kind::kElements:
      return {"SMEMBERS", op.key};
    case Kind::kCommand:
    case Kind::kQuery:
    case Kind::kLock:
      break;
  }
  throw std::logic_error("a kind of operation that no client has");
}

bool is_in_words(const Operation& op) {
  return op.kind == Kind::kCommand || op.kind == Kind::kQuery;
}

// The last one gets the answer.
std::vector<workload::Command> commands_of(const Operation& op) {
  if (is_in_words(op)) return workload::commands_to_send(op.value);
  std::vector<std::string> words = bare_command_of(op);
  if (op.ttl_us > 0) words.insert(words.end(), {"PX", std::to_string(op.ttl_us / 1000)});
  if (op.only_if == history::If::kAbsent) words.emplace_back("NX");
  if (op.only_if == history::If::kCurrent) {
    words.erase(words.begin() + 1);
    words.insert(words.begin(), {"EVAL", kIfCurrentScript, "1", op.key, op.current});
  }
  return {words};
}

// What a single server would say, too, and not that this command was not carried out.
bool is_answer(const RespReply& reply) {
  if (!reply.is_error()) return true;
  constexpr std::array kPhrases{"WRONGTYPE",
                                "NOGROUP",
                                "BUSYGROUP",
                                "BUSYKEY",
                                "is not an integer",
                                "is not a valid float",
                                "is not a float",
                                "no such key",
                                "would overflow",
                                "could not decode requested zset member",
                                "requires the key to exist",
                                "smaller than the target stream top item"};
  return std::any_of(kPhrases.begin(), kPhrases.end(),
                     [&](const char* phrase) { return absl::StrContains(reply.text, phrase); });
}

// As check::OneServer does it.
std::string in_words(const RespReply& reply) {
  if (reply.kind == RespReply::Kind::kNull) return "nil";
  if (reply.is_error()) return "error";
  if (reply.kind == RespReply::Kind::kNumber) return std::to_string(reply.number);
  if (reply.kind != RespReply::Kind::kArray) return check::model::as_word(reply.text);
  std::vector<std::string> items;
  items.reserve(reply.items.size());
  for (const RespReply& item : reply.items) items.push_back(in_words(item));
  return absl::StrCat("[", absl::StrJoin(items, " "), "]");
}

void fail(Operation& op, std::string why, bool is_unknown) {
  op.outcome = is_unknown && is_write(op) ? Outcome::kUnknown : Outcome::kNotApplied;
  // As the checkers know it of other sessions.
  op.error = absl::StrContains(why, "that this client has seen") ? absl::StrCat("stale: ", why)
                                                                 : std::move(why);
}

void take_answer(Operation& op, const RespReply& answer, const history::Setup& setup) {
  if (is_in_words(op) && is_answer(answer)) {
    op.values.push_back(in_words(answer));
    return;
  }
  if (answer.is_error()) {
    const std::string& text = answer.text;
    return fail(op, text,
                absl::StartsWith(text, "TIMEOUT") || absl::StartsWith(text, "PARTIAL") ||
                    absl::StrContains(text, "may have been executed"));
  }
  op.unmet = op.only_if != history::If::kAlways && answer.kind == RespReply::Kind::kNull;
  if (op.unmet) return fail(op, "its condition is not met", false);
  if (op.kind == history::Kind::kAdd) op.sum = answer.number;
  op.acks = history::needed_by(setup, op);
  if (is_write(op)) return;
  if (answer.kind == RespReply::Kind::kText) op.values.push_back(answer.text);
  for (const RespReply& item : answer.items) op.values.push_back(item.text);
}

// Runs `transfer`, and returns the error for the history if the connection breaks meanwhile.
template <typename Transfer>
std::optional<std::string> connection_error_of(const Transfer& transfer) {
  try {
    transfer();
    return std::nullopt;
  } catch (const cli::migrate::Broken& broken) {
    return absl::StrCat("UNAVAILABLE: ", broken.what());
  }
}

}  // namespace

RedisLink::Connection* RedisLink::connected(const std::string& node) {
  if (const auto it = connections_.find(node); it != connections_.end()) return &it->second;
  cli::migrate::Endpoint endpoint{.address = addresses_.at(node),
                                  .is_tls = !credentials_.authority_file.empty(),
                                  .login_timeout = timeout_,
                                  .reply_timeout = timeout_};
  if (endpoint.is_tls)
    endpoint.credentials = credentials_;
  else
    endpoint.credentials.password = kRedisPassword;
  try {
    Connection connection{std::make_unique<cli::migrate::Link>(endpoint), ++connections_made_};
    return &connections_.emplace(node, std::move(connection)).first->second;
  } catch (const cli::migrate::Broken&) {
    return nullptr;
  } catch (const cli::migrate::Fatal& fatal) {
    if (fatal.code != cli::kNotAllowed) throw;  // the run's own certificates are unusable
    return nullptr;
  }
}

RedisLink::Connection* RedisLink::prepared(Operation& op) {
  Connection* const connection = connected(op.node);
  if (connection == nullptr) {
    op.reached = false;
    fail(op, "UNAVAILABLE: no connection", false);
    return nullptr;
  }
  constexpr std::uint64_t kMostConnections = 100'000;
  op.session = op.client * kMostConnections + connection->number;
  const std::string database = op.bucket.substr(std::string_view("redis").size());
  std::vector<workload::Command> settings{{"SELECT", database},
                                          {"CLIENT", "LEVEL", word_for(op.level)}};
  const bool is_read_only = op.kind == history::Kind::kQuery && op.level == Level::kOne;
  if (connection->is_read_only != is_read_only)
    settings.push_back({is_read_only ? "READONLY" : "READWRITE"});
  for (const workload::Command& before : settings) {
    RespReply reply;
    const auto lost = connection_error_of([&] { reply = connection->link->ask(before); });
    if (!lost.has_value() && !reply.is_error()) continue;
    fail(op, lost.value_or(reply.text), false);
    if (lost.has_value()) connections_.erase(op.node);
    return nullptr;
  }
  connection->is_read_only = is_read_only;
  return connection;
}

void RedisLink::send(std::span<Operation> pipeline, const Recorder& recorder) {
  Operation& first = pipeline.front();
  first.start_us = recorder.now_us();
  Connection* const connection = prepared(first);
  std::string bytes;
  std::map<const Operation*, std::size_t> replies;
  for (const Operation& op : pipeline) {
    for (const workload::Command& command : commands_of(op)) {
      cli::migrate::add_command(bytes, command);
      ++replies[&op];
    }
  }
  // A write that fails may have sent a part of the pipeline, so from here on outcomes are unknown.
  std::optional<std::string> lost;
  if (connection != nullptr) lost = connection_error_of([&] { connection->link->write(bytes); });
  bool is_stale = false;
  std::int64_t waited_us = 0;
  for (Operation& op : pipeline) {
    RespReply answer;
    for (std::size_t left = replies[&op]; connection != nullptr && !lost.has_value() && left > 0;
         --left)
      lost = connection_error_of([&] { answer = cli::migrate::read_reply(*connection->link); });
    op.start_us = first.start_us;
    op.end_us = recorder.now_us();
    op.session = first.session;
    op.reached = first.reached;
    // Each answer has the whole timeout.
    if (op.timeout_us > 0) op.timeout_us += std::exchange(waited_us, op.end_us - op.start_us);
    if (lost.has_value())
      fail(op, *lost, true);
    else if (connection != nullptr)
      take_answer(op, answer, recorder.history().setup);
    else if (&op != &first)
      fail(op, first.error, false);
    is_stale |= absl::StartsWith(op.error, "stale");
  }
  // What a client has seen may be on nodes only that are away: it starts again.
  if (connection != nullptr && (lost.has_value() || is_stale)) connections_.erase(first.node);
}

}  // namespace kv::jepsen
