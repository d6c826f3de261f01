// The ways in which Redis clients of all regions use the same keys: what they send, and what that and
// its answer mean to the merge table.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "jepsen-style-tests/simulation/judges/merge_table.h"
#include "node/base/rng.h"
#include "node/redis/scripts.h"

namespace kv::sim {

enum class Use : std::uint8_t {
  kNumber,  // SET, INCRBY, DEL
  kHash,
  kScores,
  kSet,
  kList,
  kFlush,     // goes only with those before it
  kFloat,     // INCRBYFLOAT before format 3, where it assigns its result
  kText,      // changes inside a short string
  kBitmap,    // SETRANGE in a large one
  kVisitors,  // a HyperLogLog
  kCached,    // a string with TTLs
  kSession,   // a hash whose TTL every write renews
  kLimiter,   // a script that counts, and sets a TTL for the first
  kMixed,     // writes of all types
  kLock,      // SET NX
  kTransfer,  // transactions and scripts that move an amount from one key to another
  kEvents,    // a stream with a group and a reader in each region
  kLog,       // a stream that is trimmed and deleted
  kCount,
  kTimedFields,  // in plans of its own (field_uses.h)
  // The first three uses again, with fractions.
  kFloatNumber,
  kFloatHash,
  kFloatScores,
  // The applications of purposes/application.h.
  kRateLimiter,
  kSessionStore,
  kHighScores,
  kRecentEntries,
};

// One command, transaction or script.
struct Request {
  redis::Args args{};
  std::vector<MergeTable::Effect> effects{};  // if it writes anything
  // Completes the command by its answer, which is no error.
  std::function<void(const RedisReply&, MergeTable::Command&)> on_answer{};
};

struct Turn {
  std::size_t region = 0;
  std::int64_t number = 0;  // unique
  Rng& rng;
  bool deletes_lazily = false;  // keys may count as large
};

// Of the uses that the merge table judges by itself; region_clients.cc has the others.
Request write_of(Use use, const Turn& turn);
// `key`: "" for the usual one of that use.
Request read_of(Use use, const std::string& key = "");

Request set_bitmap();
Request renew_session(const std::string& key, const Turn& turn);

constexpr std::int64_t kLimiterMs = 200;

// In place of Lua, which is outside the core: a script's source is the name of a function here. All else
// is as for EVAL. "limit" answers the count and the PTTL; "transfer" takes an amount and some bytes.
RedisReply run_named_script(const std::string& source, const redis::Args& keys,
                            const redis::Args& arguments, const redis::RunCommand& call);

}  // namespace kv::sim
