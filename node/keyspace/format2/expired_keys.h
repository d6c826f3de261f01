// Deletes the expired Redis keys of one replica until format 3 is voted, when ExpiryQueue allows it.
//
// A key is deleted by ordinary writes that name the versions they have seen, so concurrent writes
// survive. A large key takes several steps. Its expiry goes last, and hides the rest until then.
// Every `leaf` is a storage key. Not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "node/keyspace/deletes/lazy_deletes.h"
#include "node/keyspace/expiry/expiry_queue.h"
#include "node/keyspace/keyspace_events.h"
#include "node/keyspace/leaf_reader.h"
#include "node/replica/replica.h"

namespace kv::format2 {

// Deletes the leaves `e` and `E` of the key that `leaf` belongs to.
absl::Status delete_stale_expiries(Replica& replica, const LazyDeletes& lazy_deletes,
                                   Transaction& tx, HlcClock& hlc, const std::string& leaf);

class ExpiredKeys {
 public:
  // `events` may be null.
  ExpiredKeys(Replica& replica, const LeafReader& leaves, const LazyDeletes& lazy_deletes,
              ExpiryQueue& queue, KeyspaceEvents* events)
      : replica_(replica),
        leaves_(leaves),
        lazy_deletes_(lazy_deletes),
        queue_(queue),
        events_(events) {}

  // Deletes as much as `budget` allows of the key whose leaf `e` is `leaf`, unless it was renewed.
  // Queues the key again if leaves remain, or if it has to wait for other replicas.
  absl::Status delete_if_expired(Transaction& tx, HlcClock& hlc, const ExpiryPass& pass,
                                 const std::string& leaf, std::size_t& budget);

  // Forgets the unfinished deletes, because the replica has discarded its data.
  void clear() { unfinished_.clear(); }

 private:
  // The expiries of one key that no lazy delete hides.
  struct Expiries {
    Object all;                        // See all_expiries().
    std::optional<Version> effective;  // See effective_expiry().

    // True if the effective expiry is due by `time`, even if it was cancelled. Without an effective
    // one, true if there are others and all of them are due. Garbage collection then examines the key.
    bool are_due(WallMs time) const;
  };
  // Returns the expiries of the key that `leaf` belongs to.
  absl::StatusOr<Expiries> read(const storage::View& view, std::string_view leaf) const;

  // True if enough replicas are known to have all of these expiries.
  bool is_confirmed(const ExpiryPass& pass, const Expiries& expiries) const;
  // Deletes the next leaves of an expired key, starting at the storage key `from`.
  absl::Status delete_leaves(Transaction& tx, HlcClock& hlc, const ExpiryPass& pass,
                             const std::string& leaf, const Expiries& expiries,
                             std::string_view from, std::size_t& budget);

  Replica& replica_;
  const LeafReader& leaves_;
  const LazyDeletes& lazy_deletes_;
  ExpiryQueue& queue_;
  KeyspaceEvents* const events_;

  struct Unfinished {
    Dot expiry;        // The version by which the key expired.
    std::string next;  // The storage key at which the delete resumes.
  };
  // The keys that are partly deleted, by the storage key of their leaf `e`.
  std::map<std::string, Unfinished> unfinished_;
};

}  // namespace kv::format2
