// The rule by which the TTLs of a Redis key merge (docs/design/keyspace.md):
//
//   A TTL covers what is written to the key from its creation until the deadline. Of concurrent TTLs
//   that cover a write, the longest wins.
//
// So the expired versions of a key are those before one timestamp, its *horizon*. It is where the
// last passed TTL ends, but not later than where a running one begins. If no TTL is running, later
// versions keep the deadline that was deleted or shortened concurrently, if there is one. That
// deadline does not reach into a key that was created again, but still ends the writes before it.
//
// The result depends only on the set of records and on the time, so replicas agree. Thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "node/keyspace/layout/ttl_record.h"

namespace kv {

// The state of one key at one moment. Times are in milliseconds since 1970, and 0 means "never".
struct Lifetime {
  // A deadline, and the version that holds it.
  struct Deadline {
    std::int64_t ms = 0;
    char leaf = 0;
    Dot dot{};
    Hlc hlc{};
    Hlc since{};  // Where its TTL begins.

    // Returns the first timestamp that the deadline does not cover. Timestamps may be ahead of the
    // clock, so it always covers its own version. Precondition: `ms` is not 0.
    Hlc end() const;
  };

  Hlc horizon{};        // Versions before it have expired. It is 0 if none has.
  Hlc expired_since{};  // Where the earliest of the passed TTLs begins.
  // The deadline by which the key has expired, if no TTL is running and no writer has recorded the
  // expiry yet. Only writes that did not know this deadline can then be visible.
  Deadline passed{};

  Deadline deadline{};          // When the last visible version expires.
  std::optional<Hlc> since{};   // Where the earliest running TTL begins, if one is running.
  std::int64_t next_ms = 0;     // The horizon does not move before this time.
  std::int64_t longest_ms = 0;  // The latest future deadline of any record, even a replaced one.

  // When the key was last created again, if older versions are yet to expire by an earlier TTL.
  Hlc recreated{};

  bool hides_versions() const { return horizon != Hlc{}; }
  bool has_ended() const { return passed.ms != 0; }
  // Returns the timestamp at which the key's current life begins. A new write must not precede it.
  Hlc start() const;
};

// True if `record` is stored in a string, and one of `all` has replaced it.
bool is_overridden(const TtlRecord& record, std::span<const TtlRecord> all);

// Applies the rule to all records of a key. Deadlines up to and including `now_ms` have passed.
Lifetime lifetime_at(std::span<const TtlRecord> records, std::int64_t now_ms);

}  // namespace kv
