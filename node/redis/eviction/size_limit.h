// The size limit of a database, as maxmemory and maxmemory-policy of Redis. Plain data.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "node/redis/table/arguments.h"
#include "node/storage/keys.h"

namespace kv::redis {

enum class Eviction : std::uint8_t { kNone, kAllKeysLru, kVolatileLru, kVolatileTtl };

constexpr char kEvictionNames[] = "noeviction, allkeys-lru, volatile-lru, volatile-ttl";
const char* name_of(Eviction eviction);
std::optional<Eviction> eviction_named(std::string_view name);
inline bool is_lru(Eviction eviction) {
  return eviction == Eviction::kAllKeysLru || eviction == Eviction::kVolatileLru;
}

struct SizeLimit {
  storage::Bucket database{};
  std::uint64_t max_bytes = 0;  // 0: none
  Eviction eviction = Eviction::kNone;
  bool operator==(const SizeLimit&) const = default;
};
using SizeLimits = std::map<std::string, SizeLimit, std::less<>>;  // by the database's name

// As kv.v1.StatusResponse.Database.
struct DatabaseStatus {
  std::uint64_t max_bytes = 0;
  std::uint64_t used_bytes = 0;
  std::uint64_t evicted_keys = 0;
  std::uint64_t rejected_commands = 0;
};

// Whether a full database rejects the command. A script is asked about each of its commands instead.
bool adds_data(const Args& args);
// Whether one of its keys or values alone has more than so many bytes.
bool has_argument_above(const Args& args, std::uint64_t bytes);
constexpr char kOutOfMemory[] = "OOM command not allowed when used memory > 'maxmemory'.";
RedisReply out_of_memory(const Args& args);

}  // namespace kv::redis
