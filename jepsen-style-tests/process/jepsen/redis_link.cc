#include "jepsen-style-tests/process/jepsen/redis_link.h"

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <hiredis/hiredis.h>

#include <algorithm>
#include <array>
#include <stdexcept>
#include <string_view>
#include <utility>

#include "jepsen-style-tests/checkers/redis/model/words.h"
#include "jepsen-style-tests/process/jepsen/nodes.h"
#include "jepsen-style-tests/workloads/commands.h"

namespace kv::jepsen {
namespace {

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
    case Kind::kLock:
      break;
  }
  throw std::logic_error("a kind of operation that no client has");
}

// The last one gets the answer.
std::vector<workload::Command> commands_of(const Operation& op) {
  if (op.kind == Kind::kCommand) return workload::commands_to_send(op.value);
  std::vector<std::string> words = bare_command_of(op);
  if (op.ttl_us > 0) words.insert(words.end(), {"PX", std::to_string(op.ttl_us / 1000)});
  if (op.only_if == history::If::kAbsent) words.emplace_back("NX");
  if (op.only_if == history::If::kCurrent) {
    words.erase(words.begin() + 1);
    words.insert(words.begin(), {"EVAL", kIfCurrentScript, "1", op.key, op.current});
  }
  return {words};
}

std::string encoded(const std::vector<std::string>& args) {
  std::string bytes = absl::StrCat("*", args.size(), "\r\n");
  for (const std::string& arg : args) absl::StrAppend(&bytes, "$", arg.size(), "\r\n", arg, "\r\n");
  return bytes;
}

// What a single server would say, too, and not that this command was not carried out.
bool is_answer(const redisReply& reply) {
  if (reply.type != REDIS_REPLY_ERROR) return true;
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
  const std::string text(reply.str, reply.len);
  return std::any_of(kPhrases.begin(), kPhrases.end(),
                     [&](const char* phrase) { return absl::StrContains(text, phrase); });
}

// As check::OneServer does it.
std::string in_words(const redisReply& reply) {
  if (reply.type == REDIS_REPLY_NIL) return "nil";
  if (reply.type == REDIS_REPLY_ERROR) return "error";
  if (reply.type == REDIS_REPLY_INTEGER) return std::to_string(reply.integer);
  if (reply.type != REDIS_REPLY_ARRAY) return check::model::as_word({reply.str, reply.len});
  std::vector<std::string> items;
  items.reserve(reply.elements);
  for (std::size_t i = 0; i < reply.elements; ++i) items.push_back(in_words(*reply.element[i]));
  return absl::StrCat("[", absl::StrJoin(items, " "), "]");
}

void fail(Operation& op, std::string why, bool is_unknown) {
  op.outcome = is_unknown && is_write(op) ? Outcome::kUnknown : Outcome::kNotApplied;
  // As the checkers know it of other sessions.
  op.error = absl::StrContains(why, "that this client has seen") ? absl::StrCat("stale: ", why)
                                                                 : std::move(why);
}

void take_answer(Operation& op, const redisReply& answer, const history::Setup& setup) {
  if (op.kind == history::Kind::kCommand && is_answer(answer)) {
    op.values.push_back(in_words(answer));
    return;
  }
  if (answer.type == REDIS_REPLY_ERROR) {
    const std::string text(answer.str, answer.len);
    return fail(op, text, absl::StartsWith(text, "TIMEOUT") || absl::StartsWith(text, "PARTIAL"));
  }
  op.unmet = op.only_if != history::If::kAlways && answer.type == REDIS_REPLY_NIL;
  if (op.unmet) return fail(op, "its condition is not met", false);
  if (op.kind == history::Kind::kAdd) op.sum = answer.integer;
  op.acks = history::needed_by(setup, op);
  if (is_write(op)) return;
  if (answer.type == REDIS_REPLY_STRING) op.values.emplace_back(answer.str, answer.len);
  for (std::size_t i = 0; i < answer.elements; ++i)
    op.values.emplace_back(answer.element[i]->str, answer.element[i]->len);
}

}  // namespace

// Without TLS the bytes leave with the next read.
bool RedisLink::write(Connection& connection, const std::string& bytes) {
  if (connection.tls) return connection.tls->write(bytes);
  return redisAppendFormattedCommand(connection.context.get(), bytes.data(), bytes.size()) ==
         REDIS_OK;
}

RedisAnswer RedisLink::read(Connection& connection) {
  redisContext* const context = connection.context.get();
  void* reply = nullptr;
  if (!connection.tls) redisGetReply(context, &reply);
  while (connection.tls && redisReaderGetReply(context->reader, &reply) == REDIS_OK &&
         reply == nullptr) {
    const std::string bytes = connection.tls->read();
    if (bytes.empty()) break;
    redisReaderFeed(context->reader, bytes.data(), bytes.size());
  }
  return {static_cast<redisReply*>(reply), [](redisReply* made) { freeReplyObject(made); }};
}

RedisAnswer RedisLink::call(Connection& connection, const std::vector<std::string>& args) {
  return write(connection, encoded(args)) ? read(connection) : RedisAnswer(nullptr, nullptr);
}

std::string RedisLink::why_lost(const Connection& connection) {
  return absl::StrCat("UNAVAILABLE: ",
                      connection.tls ? "no answer over TLS" : connection.context->errstr);
}

RedisLink::Connection* RedisLink::connected(const std::string& node) {
  if (const auto it = connections_.find(node); it != connections_.end()) return &it->second;
  const std::string& address = addresses_.at(node);
  const std::size_t colon = address.rfind(':');
  const timeval timeout{static_cast<time_t>(timeout_.count() / 1000),
                        static_cast<suseconds_t>(timeout_.count() % 1000 * 1000)};
  Connection connection{{redisConnectWithTimeout(address.substr(0, colon).c_str(),
                                                 std::stoi(address.substr(colon + 1)), timeout),
                         redisFree},
                        ++made_};
  if (connection.context == nullptr || connection.context->err != 0) return nullptr;
  redisSetTimeout(connection.context.get(), timeout);
  std::vector<std::string> login{"AUTH", kRedisPassword};
  if (!credentials_.authority_file.empty()) {
    connection.tls =
        std::make_unique<TlsStream>(connection.context->fd, address.substr(0, colon), credentials_);
    login = {"AUTH", credentials_.user, credentials_.password};
    if (credentials_.user.empty()) login = {"PING"};  // the certificate is the login
  }
  const RedisAnswer known = call(connection, login);
  if (known == nullptr || known->type != REDIS_REPLY_STATUS) return nullptr;
  return &connections_.emplace(node, std::move(connection)).first->second;
}

// A connection that has been told the operation's database and level. Null: there is none, and the operation has failed.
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
  for (const std::vector<std::string>& before :
       {std::vector<std::string>{"SELECT", database}, {"CLIENT", "LEVEL", word_for(op.level)}}) {
    const RedisAnswer said = call(*connection, before);
    if (said != nullptr && said->type != REDIS_REPLY_ERROR) continue;
    fail(op, said == nullptr ? why_lost(*connection) : std::string(said->str, said->len), false);
    if (said == nullptr) connections_.erase(op.node);
    return nullptr;
  }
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
      bytes += encoded(command);
      ++replies[&op];
    }
  }
  bool is_open = connection != nullptr && write(*connection, bytes);
  bool is_stale = false;
  std::int64_t waited_us = 0;
  for (Operation& op : pipeline) {
    RedisAnswer answer(nullptr, nullptr);
    for (std::size_t left = replies[&op]; is_open && left > 0; --left) {
      answer = read(*connection);
      is_open = answer != nullptr;
    }
    op.start_us = first.start_us;
    op.end_us = recorder.now_us();
    op.session = first.session;
    op.reached = first.reached;
    // Each answer has the whole timeout.
    if (op.timeout_us > 0) op.timeout_us += std::exchange(waited_us, op.end_us - op.start_us);
    if (is_open)
      take_answer(op, *answer, recorder.history().setup);
    else if (connection != nullptr)
      fail(op, why_lost(*connection), true);
    else if (&op != &first)
      fail(op, first.error, false);
    is_stale |= absl::StartsWith(op.error, "stale");
  }
  // What a client has seen may be on nodes only that are away: it starts again.
  if (connection != nullptr && (!is_open || is_stale)) connections_.erase(first.node);
}

}  // namespace kv::jepsen
