// Reads and binds the expiries of one replica's hash fields (field_layout.h), and deletes expired
// fields when ExpiryQueue allows it.
//
// Every `leaf` is the storage key of a field's expiry leaf. Not thread-safe.
#pragma once

#include <cstddef>
#include <string>

#include "node/keyspace/deletes/lazy_deletes.h"
#include "node/keyspace/expiry/expiry_queue.h"
#include "node/keyspace/expiry/key_expiry.h"
#include "node/keyspace/keyspace_events.h"
#include "node/replica/replica.h"

namespace kv {

class FieldExpiry {
 public:
  // `events` may be null.
  FieldExpiry(Replica& replica, const LazyDeletes& lazy_deletes, const KeyExpiry& keys,
              ExpiryQueue& queue, KeyspaceEvents* events)
      : replica_(replica),
        lazy_deletes_(lazy_deletes),
        keys_(keys),
        queue_(queue),
        events_(events) {}

  // The versions of one hash field that neither a lazy delete nor the key's `horizon` hides.
  struct Field {
    Object expiries;
    Object values;                     // The values that were set. Increments are in another leaf.
    Dot effective{};                   // The dot of the expiry that applies to the visible value.
    WallMs expires{};                  // The time of that expiry, or 0 if none applies.
    bool has_hidden_expiries = false;  // The horizon hides further expiries.
  };
  absl::StatusOr<Field> read(const storage::View& view, const std::string& leaf,
                             Hlc horizon = {}) const;

  // Completes a write to a field's expiry leaf. Appends the dot of the visible value to the write's
  // value, and sets its token to the expiries that it replaces.
  absl::Status bind(const storage::View& view, KeyWrite& write) const;

  // Handles the expiry that was scheduled for `at`. Queues the field for deletion, and reports it in
  // KeyspaceEvents::expired unless the expiry has been replaced.
  void on_due(Transaction& tx, const std::string& leaf, WallMs at);

  // Deletes the field if it has expired, and otherwise only its past expiries. Queues it again if it
  // has to wait for other replicas. Takes the cost from `budget`.
  absl::Status delete_if_expired(Transaction& tx, HlcClock& hlc, const ExpiryPass& pass,
                                 const std::string& leaf, std::size_t& budget);

 private:
  // True if enough replicas have the field's versions, and have confirmed a barrier after `expired`.
  bool is_confirmed(const ExpiryPass& pass, const Field& field, WallMs expired) const;

  Replica& replica_;
  const LazyDeletes& lazy_deletes_;
  const KeyExpiry& keys_;
  ExpiryQueue& queue_;
  KeyspaceEvents* const events_;
};

}  // namespace kv
