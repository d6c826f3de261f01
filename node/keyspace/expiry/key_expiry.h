// Deletes the expired versions of one replica's Redis keys when ExpiryQueue allows it, and then the TTL
// records that are no longer needed.
//
// It deletes by ordinary writes that name the versions they have seen, so concurrent writes survive.
// It never writes a record, which would compete with a client's. A large key takes several steps, and
// its records hide the rest until then. Every `leaf` is a storage key. Not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "node/keyspace/deletes/lazy_deletes.h"
#include "node/keyspace/expiry/expiry_queue.h"
#include "node/keyspace/expiry/lifetime.h"
#include "node/keyspace/expiry/stored_ttls.h"
#include "node/keyspace/keyspace_events.h"
#include "node/keyspace/leaf_reader.h"
#include "node/replica/replica.h"

namespace kv {

// True if the replica's cluster has voted for the format that has TTL records. Until then the classes
// in node/keyspace/format2 write and delete, and a key expires as a whole.
bool has_ttl_records(const Replica& replica);

class KeyExpiry {
 public:
  // `events` may be null.
  KeyExpiry(Replica& replica, const LeafReader& leaves, const LazyDeletes& lazy_deletes,
            ExpiryQueue& queue, KeyspaceEvents* events)
      : replica_(replica),
        leaves_(leaves),
        lazy_deletes_(lazy_deletes),
        queue_(queue),
        events_(events) {}

  // Returns the records of the key that `leaf` belongs to, without loading the key into the cache.
  // `only_in_string` saves reads for a caller that knows the key to have no leaf `T` or `e`.
  absl::StatusOr<StoredTtls> read(const storage::View& view, std::string_view leaf,
                                  bool only_in_string = false) const;
  // Returns lifetime_at() for the key with this prefix, except that a string does not expire if one of
  // its segments was written after the horizon.
  absl::StatusOr<Lifetime> lifetime(const storage::View& view, std::string_view prefix,
                                    const StoredTtls& ttls, WallMs now) const;
  // Returns the timestamp before which the versions of the key of `leaf` are hidden at `now`.
  absl::StatusOr<Hlc> horizon(const storage::View& view, std::string_view leaf, WallMs now) const;

  // Handles the record in `leaf` that was scheduled for `at`. Queues the key under its leaf `e`, and
  // reports it in KeyspaceEvents::expired if it has expired by that record.
  void on_due(Transaction& tx, const std::string& leaf, WallMs at);

  // Deletes as much as `budget` allows of the garbage in the key that is queued as `leaf`. Queues the
  // key again if some remains, or if it has to wait for other replicas.
  absl::Status delete_if_expired(Transaction& tx, HlcClock& hlc, const ExpiryPass& pass,
                                 const std::string& leaf, std::size_t& budget);

  // Forgets the unfinished deletes, because the replica has discarded its data.
  void clear() { unfinished_.clear(); }

 private:
  // The deletion of what had expired in one key at one moment. It waits only for the records of that
  // moment, since a key that is renewed often always has some that are not stable.
  struct Deletion {
    WallMs at;
    Hlc horizon;
    Clock records;
    Hlc recreated;       // See Lifetime::recreated.
    std::string next{};  // The storage key at which it resumes, or empty before it has begun.
    Hlc oldest_survivor = kMaxHlc;  // The oldest visible value that it has passed.

    bool has_survivors() const { return oldest_survivor != kMaxHlc; }
    // True if a value from before the key was created again still waits for its earlier TTL.
    bool has_earlier_life() const { return oldest_survivor < recreated; }
  };

  // The reporting half of on_due().
  void report(const storage::View& view, const std::string& leaf, WallMs at) const;
  // True if enough replicas have the deletion's records, so that no renewal can still arrive.
  bool is_confirmed(const ExpiryPass& pass, const Deletion& deletion) const;
  // Deletes the expired versions in the next leaves, except those that can hold records. Returns true
  // if leaves remain.
  absl::StatusOr<bool> delete_contents(Transaction& tx, HlcClock& hlc, const std::string& leaf,
                                       Deletion& deletion, std::size_t& budget);
  // Deletes the versions of one leaf that precede the horizon.
  absl::Status delete_versions(Transaction& tx, HlcClock& hlc, const std::string& leaf,
                               const Object& object, Hlc horizon, std::size_t& budget);
  // Deletes the records without which the key lives just as long, once its expired versions are gone.
  absl::Status delete_records(Transaction& tx, HlcClock& hlc, const ExpiryPass& pass,
                              const std::string& leaf, const Deletion& deletion);

  Replica& replica_;
  const LeafReader& leaves_;
  const LazyDeletes& lazy_deletes_;
  ExpiryQueue& queue_;
  KeyspaceEvents* const events_;
  std::map<std::string, Deletion> unfinished_;  // By the name under which the key is queued.
};

}  // namespace kv
