// What DUMP answers and RESTORE takes: a whole key, as in a snapshot. Reads what Redis 4 to 8.8 and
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

}  // namespace kv::rdb
