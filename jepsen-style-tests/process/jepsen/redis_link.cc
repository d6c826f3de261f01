#include "jepsen-style-tests/process/jepsen/redis_link.h"

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <hiredis/hiredis.h>

#include <stdexcept>
#include <string_view>

#include "jepsen-style-tests/process/jepsen/nodes.h"

namespace kv::jepsen {
namespace {

using history::Kind;
using history::Level;
using history::Operation;
using history::Outcome;

const char* word_for(Level level) {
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
      return absl::StrSplit(op.value, ' ');
    case Kind::kLock:
      break;
  }
  throw std::logic_error("a kind of operation that no client has");
}

std::vector<std::string> command_of(const Operation& op) {
  std::vector<std::string> words = bare_command_of(op);
  if (op.ttl_us > 0) words.insert(words.end(), {"PX", std::to_string(op.ttl_us / 1000)});
  if (op.only_if == history::If::kAbsent) words.emplace_back("NX");
  if (op.only_if == history::If::kCurrent) {
    words.erase(words.begin() + 1);
    words.insert(words.begin(), {"EVAL", kIfCurrentScript, "1", op.key, op.current});
  }
  return words;
}

// Null: no answer.
void* ask_over(TlsStream& tls, redisReader* reader, const std::vector<std::string>& args) {
  std::string bytes = absl::StrCat("*", args.size(), "\r\n");
  for (const std::string& arg : args) absl::StrAppend(&bytes, "$", arg.size(), "\r\n", arg, "\r\n");
  if (!tls.write(bytes)) return nullptr;
  void* reply = nullptr;
  while (redisReaderGetReply(reader, &reply) == REDIS_OK && reply == nullptr) {
    bytes = tls.read();
    if (bytes.empty()) break;
    redisReaderFeed(reader, bytes.data(), bytes.size());
  }
  return reply;
}

// What a single server would say, too, and not that this command was not carried out.
bool is_answer(const redisReply& reply) {
  const std::string text(reply.str, reply.type == REDIS_REPLY_ERROR ? reply.len : 0);
  return reply.type != REDIS_REPLY_ERROR || absl::StartsWith(text, "WRONGTYPE") ||
         absl::StartsWith(text, "NOGROUP") || absl::StartsWith(text, "BUSYGROUP") ||
         absl::EndsWith(text, "is not an integer or out of range") ||
         absl::EndsWith(text, "is not an integer") || absl::EndsWith(text, "no such key");
}

// As check::OneServer does it.
std::string in_words(const redisReply& reply) {
  if (reply.type == REDIS_REPLY_NIL) return "nil";
  if (reply.type == REDIS_REPLY_ERROR) return "error";
  if (reply.type == REDIS_REPLY_INTEGER) return std::to_string(reply.integer);
  if (reply.type != REDIS_REPLY_ARRAY) return {reply.str, reply.len};
  std::vector<std::string> items;
  for (std::size_t i = 0; i < reply.elements; ++i) items.push_back(in_words(*reply.element[i]));
  return absl::StrCat("[", absl::StrJoin(items, " "), "]");
}

void fail(Operation& op, std::string why, bool is_unknown) {
  op.outcome = is_unknown && is_write(op) ? Outcome::kUnknown : Outcome::kNotApplied;
  // As the checkers know it of other sessions.
  op.error = absl::StrContains(why, "that this client has seen") ? absl::StrCat("stale: ", why)
                                                                 : std::move(why);
}

}  // namespace

RedisAnswer RedisLink::call(Connection& connection, const std::vector<std::string>& args) {
  std::vector<const char*> texts;
  std::vector<std::size_t> sizes;
  for (const std::string& arg : args) {
    texts.push_back(arg.data());
    sizes.push_back(arg.size());
  }
  void* reply = connection.tls
                    ? ask_over(*connection.tls, connection.context->reader, args)
                    : redisCommandArgv(connection.context.get(), static_cast<int>(args.size()),
                                       texts.data(), sizes.data());
  return {static_cast<redisReply*>(reply), [](redisReply* made) { freeReplyObject(made); }};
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

void RedisLink::send(Operation& op, std::uint32_t replicas) {
  Connection* const connection = connected(op.node);
  if (connection == nullptr) {
    op.reached = false;
    return fail(op, "UNAVAILABLE: no connection", false);
  }
  constexpr std::uint64_t kMostConnections = 100'000;
  op.session = op.client * kMostConnections + connection->number;
  const std::string node = op.node;
  const auto lost = [&] {
    fail(op,
         absl::StrCat("UNAVAILABLE: ",
                      connection->tls ? "no answer over TLS" : connection->context->errstr),
         true);
    connections_.erase(node);
  };
  // What has to be said before the command: which database it is about, and its level.
  const std::string database = op.bucket.substr(std::string_view("redis").size());
  for (const std::vector<std::string>& before :
       {std::vector<std::string>{"SELECT", database}, {"CLIENT", "LEVEL", word_for(op.level)}})
    if (const RedisAnswer said = call(*connection, before);
        said == nullptr || said->type == REDIS_REPLY_ERROR) {
      if (said != nullptr) return fail(op, {said->str, said->len}, false);
      lost();
      op.outcome = Outcome::kNotApplied;
      return;
    }
  const RedisAnswer answer = call(*connection, command_of(op));
  if (answer == nullptr) return lost();
  if (op.kind == history::Kind::kCommand && is_answer(*answer)) {
    op.values.push_back(in_words(*answer));
    return;
  }
  if (answer->type == REDIS_REPLY_ERROR) {
    const std::string text(answer->str, answer->len);
    fail(op, text, absl::StartsWith(text, "TIMEOUT"));
    // What it has seen may be on nodes only that are away: a client begins anew.
    if (absl::StartsWith(op.error, "stale")) connections_.erase(node);
    return;
  }
  op.unmet = op.only_if != history::If::kAlways && answer->type == REDIS_REPLY_NIL;
  if (op.unmet) return fail(op, "its condition is not met", false);
  if (op.kind == history::Kind::kAdd) op.sum = answer->integer;
  op.acks = history::needed_at(op.level, replicas);
  if (is_write(op)) return;
  if (answer->type == REDIS_REPLY_STRING) op.values.emplace_back(answer->str, answer->len);
  for (std::size_t i = 0; i < answer->elements; ++i)
    op.values.emplace_back(answer->element[i]->str, answer->element[i]->len);
}

}  // namespace kv::jepsen
