// How formats 1 and 2 store the expiry of a Redis key. This folder holds what only those formats
// need. After the vote on format 3 their forms are still read, but no longer written.
//
// An expiry applies to the string that its writer saw, and not to one that was set concurrently. From
// format 2 on, SET k v EX 10 stores it in the version of `v` (Version::until). An expiry in leaf `e`
// overrides that one. A command writes leaf `e` directly after another leaf. So the version whose dot
// precedes that of the expiry tells what the expiry applies to:
//
//   a version of v   that string, as after SET k v EX 10 in format 1
//   a version of E   the string that the binding names, as after EXPIRE k 10
//   neither          if the value has a leading zero, a key without a set string, such as a hash or a
//                    counter; otherwise any contents, which is what the earliest releases stored
//
// A negative number in leaf `e` cancels the expiry in `v`, as PERSIST does. It loses to a concurrent
// EXPIRE, just as the delete of an expiry does.
#pragma once

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "node/keyspace/layout/ttl_record.h"
#include "node/resolution/object.h"

namespace kv::format2 {

// True if this version of a string holds an expiry in the form of format 2.
inline bool has_expiry(const Version& string) {
  return string.until.ms != 0 && string.ttl_origin == Hlc{};
}

// Returns all expiries of a key, given its leaves `e` and `v`. These are the versions of `e`, and
// one more for each string that has its own expiry, with that string's dot and `until`.
Object all_expiries(Object expiry, const Object& strings);

// Returns the one of all_expiries() that applies to the key's visible contents, or null.
// `read_bindings` returns the key's leaf `E`, and is called at most once.
const Version* effective_expiry(const Object& expiries, const Object& strings,
                                absl::FunctionRef<Object()> read_bindings);

struct StoredExpiry {
  std::int64_t ms = 0;  // The effective expiry, or 0.
  // The version that holds or cancels it.
  Dot dot{};
  Hlc hlc{};
  bool is_in_string = false;  // That version is in leaf `v`, not in leaf `e`.
  // Some expiry is stored. It may have no effect, because it belongs to a string that was replaced,
  // has lost against a concurrent one, or has yet to arrive.
  bool has_any = false;
  Clock leaf{};  // The versions of leaf `e`.
  // The timestamps of the strings that hold an expiry. A TTL record overrides them by these.
  TtlRecord::Origins strings{};

  // True if leaf `e` has versions that are not needed once all that expired by `now` is deleted.
  bool is_garbage(WallMs now) const {
    return !leaf.empty() && (dot == Dot{} || (ms != 0 && ms <= now.ms && strings.empty()));
  }
  // Returns the expiry as a TTL that covers all earlier writes. Precondition: `ms` is not 0.
  TtlRecord to_record() const;
};

// Evaluate the leaves `e`, `v` and `E` of a key, or its only version, of which has_expiry() is true.
StoredExpiry stored_expiry(Object expiry, const Object& strings,
                           absl::FunctionRef<Object()> read_bindings);
StoredExpiry stored_expiry(const Version& string);

}  // namespace kv::format2
