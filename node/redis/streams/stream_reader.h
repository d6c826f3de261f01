// The XREADs of one connection, in a cluster with regions. Entries of another region arrive with ids
// below those that the client has read already, so an id does not say what it has seen.
//
// The reader keeps that for each stream, in the form of a consumer group (stream_group.h). It applies
// when the client continues with the last id that it was given, or with the greatest.
// Not thread-safe: one command at a time.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "node/redis/streams/stream_id.h"
#include "node/redis/table/arguments.h"

namespace kv::redis {

// After an id of XREAD: the reader's progress follows, or nothing if it begins at the id. The entries
// of that stream are then answered with its new progress behind them.
constexpr char kProgress = '\1';

class StreamReader {
 public:
  // The command that is to be executed in place of this XREAD, whose options are valid.
  Args ask(int database, Args args);
  // What the client is told, of the answer to that.
  RedisReply take(RedisReply reply);

 private:
  using Name = std::pair<int, std::string>;  // database and key
  struct Position {
    StreamId last;
    StreamId greatest;
    std::string progress{};
  };

  void remember(Name name, Position position);

  std::map<Name, Position> positions_;
  std::size_t bytes_ = 0;                  // of those
  std::map<std::string, Position> asked_;  // by key
  int database_ = 0;                       // of those
};

}  // namespace kv::redis
