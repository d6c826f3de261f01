// Streams within a payload. A hundred entries or so are one listpack, which names them by how far their ids are from its first one.
#pragma once

#include "proto/shared/rdb/reader.h"
#include "proto/shared/rdb/value.h"

namespace kv::rdb {

enum class StreamVersion : std::uint8_t {
  kFirst,   // of Redis 5 and 6
  kSecond,  // of 7.0: also what was deleted, and how many entries were ever added
  kThird,   // of 7.2: also when consumers were active
  kFourth,  // of 8.6: also the ids of idempotent producers
  kFifth,   // of 8.8: also pending entries that XNACK has released
};

void add_stream(std::string& bytes, const Stream& stream);  // as the second

// The same in parts, for a stream that is not in memory as a whole. It consists of the number of its
// listpacks (add_length), those listpacks, and the end. add_stream_packs returns how many it has
// added. add_stream_end takes the number of entries and the first id in place of `stream.entries`.
std::uint64_t add_stream_packs(std::string& packs, const std::vector<StreamEntry>& entries);
void add_stream_end(std::string& bytes, const Stream& stream, std::uint64_t length,
                    const StreamId& first);

// Breaks the reader where anything is wrong.
Stream read_stream(Reader& reader, StreamVersion version);

}  // namespace kv::rdb
