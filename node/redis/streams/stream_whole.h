// All that a stream holds, as it is copied to another place that knows nothing of lines (stream.h).
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "node/redis/streams/stream.h"
#include "node/redis/streams/stream_group.h"

namespace kv::redis {

struct WholeStream {
  std::vector<StreamEntry> entries{};  // ascending by their ids, each of which is there once
  StreamId last{};
  StreamId deleted{};
  std::int64_t added = 0;
  std::vector<StreamGroup::Whole> groups{};
};

// Of its parts, with their values: ascending.
WholeStream whole_stream(Key& key, std::vector<std::pair<std::string, std::string>> parts);

// Precondition: the key has been cleared, or there is none.
void put_whole_stream(Key& key, WholeStream whole);

}  // namespace kv::redis
