// What an error means for its command. Programs decide by this, and never by the text, which may be
// a script's own.
//
// It travels as the number of the reply. A node that is too old to say it sends 0.
#pragma once

#include <string>
#include <utility>

#include "node/messages/outcome.h"
#include "node/messages/redis_reply.h"

namespace kv {

enum class RedisFailure : std::uint8_t {
  kAnswer = 0,     // what the command itself answers, or the script: the same at any replica
  kWrongType = 1,  // likewise: the key holds another type
  kNoSpace = 2,    // nothing was changed: the node takes only what frees disk space
  kRefused = 3,    // nothing was changed; another replica may take it
  kTooFew = 4,     // nothing was changed: its level needs more replicas
  kUnknown = 5,    // it, or a part of it, may have been executed
  // Between nodes: the answer takes longer, and follows. Who does not know that takes it for the
  // answer.
  kLonger = 6,
  // Between nodes, of a multi-key command: nothing was changed, and it is too large to be sent to
  // the node that executes it.
  kInPieces = 7,
  // Whoever had it has gone or is silent, so nobody can say whether it was executed.
  kLost = 8,
  // Nothing was changed: its payer has yet to pay for earlier commands. Only a node that names a
  // payer gets it.
  kThrottled = 9,
};

inline RedisReply failed(RedisFailure failure, std::string text) {
  return {RedisReply::Kind::kError, std::move(text), static_cast<std::int64_t>(failure)};
}

// Precondition: it is an error. What only later nodes know may be anything.
inline RedisFailure failure_of(const RedisReply& error) {
  const bool is_known =
      error.number >= 0 && error.number <= static_cast<std::int64_t>(RedisFailure::kThrottled);
  return is_known ? static_cast<RedisFailure>(error.number) : RedisFailure::kUnknown;
}

// A command that has answered with an error of its own has been applied: it may be a script.
inline Outcome outcome_of(const RedisReply& reply) {
  switch (reply.is_error() ? failure_of(reply) : RedisFailure::kAnswer) {
    case RedisFailure::kAnswer:
    case RedisFailure::kWrongType:
      return Outcome::kApplied;
    case RedisFailure::kNoSpace:
    case RedisFailure::kRefused:
    case RedisFailure::kTooFew:
    case RedisFailure::kInPieces:
    case RedisFailure::kThrottled:
      return Outcome::kNotApplied;
    case RedisFailure::kUnknown:
    case RedisFailure::kLonger:
    case RedisFailure::kLost:
      break;
  }
  return Outcome::kUnknown;
}

inline bool is_unknown(const RedisReply& reply) { return outcome_of(reply) == Outcome::kUnknown; }

// The command was not executed; another replica may take it.
inline RedisReply unavailable(const std::string& why) {
  return failed(RedisFailure::kRefused, "TRYAGAIN " + why + "; nothing was changed");
}

}  // namespace kv
