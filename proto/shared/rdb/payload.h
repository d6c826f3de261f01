// What DUMP answers and RESTORE takes: a whole key, as in a snapshot. Reads what Redis up to 8.8 and
// Valkey up to 9.1 write. Writes what Redis 7.0 reads, or 7.4 for a hash with field TTLs.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proto/shared/rdb/reader.h"
#include "proto/shared/rdb/value.h"

namespace kv::rdb {

constexpr std::uint64_t kRedis70 = 10;  // versions of the format
constexpr std::uint64_t kRedis74 = 12;
constexpr std::uint64_t kValkey9 = 80;

std::string to_payload(const Value& value);

// Returns why the bytes are rejected, or nothing. `most_bytes`: of memory for the value.
std::string read_payload(std::string_view payload, std::size_t most_bytes, Value& value);

// Version and checksum, which are the end of a payload.
std::string sealed(std::string bytes, std::uint64_t version = kRedis70);
std::optional<std::string_view> unsealed(std::string_view payload);  // none: a wrong checksum

// ---- Parts that snapshots have too ---------------------------------------------------------------

std::uint64_t checksum(std::string_view bytes, std::uint64_t sum = 0);

// `format`: the byte that the caller has read. `key`: of a snapshot, which has it before the value.
// The value may be empty. Breaks the reader at an unknown format, whose length nobody can tell.
Value read_value(Reader& reader, std::uint8_t format, std::uint64_t version,
                 std::string* key = nullptr);

// Skips the data of a module, and returns the name of its type.
std::string skip_module(Reader& reader);

// A string, or one element of a collection.
struct Element {
  std::string_view text{};      // the string, list element, member or field
  std::string_view value{};     // of a hash field
  double score = 0;             // of a member of a sorted set
  std::int64_t expires_ms = 0;  // of a hash field; 0: never
};

// Encodes a value element by element, so that it need not be in memory as a whole. For the contents
// of a stream, see stream_codec.h.
class ValueEncoder {
 public:
  // `earliest_ms` is the earliest expiry among the fields of a hash, or 0 if none has a TTL. Field
  // TTLs need the version kRedis74 or kValkey9.
  ValueEncoder(Type type, std::uint64_t version, std::int64_t earliest_ms = 0)
      : type_(type), version_(version), earliest_ms_(earliest_ms) {}

  // The byte that begins a payload, or precedes the key in a snapshot.
  std::uint8_t format() const;
  void add_head(std::string& bytes, std::uint64_t elements) const;
  void add_element(std::string& bytes, const Element& element) const;

 private:
  const Type type_;
  const std::uint64_t version_;
  const std::int64_t earliest_ms_;
};

}  // namespace kv::rdb
