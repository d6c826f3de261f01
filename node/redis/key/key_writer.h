// Stores the buffered changes of one key (write_buffer.h) in its replica.
//
// It adds the writes that keep deleted or expired data from coming back: it deletes a cleared key,
// and hides what is left of an expired one. A new expiry does not supersede an expiry whose value
// this replica has not received yet. A writer is made for one call. Not thread-safe.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/keyspace/keyspace.h"
#include "node/redis/key/key.h"

namespace kv::redis {

class KeyWriter {
 public:
  // `keyspace` is the one that `key` reads. Each write is appended to `deltas`, for replication.
  KeyWriter(Key& key, Keyspace& keyspace, Transaction& tx, HlcClock& hlc,
            std::vector<Delta>& deltas)
      : view_(key.view()),
        buffer_(key.writes()),
        batch_size_(key.orders().small_key_leaves()),
        keyspace_(keyspace),
        tx_(tx),
        hlc_(hlc),
        deltas_(deltas) {}

  // Stores the changes. If the view's status is an error, returns that and stores nothing.
  //
  // If `may_split` is true, a very large change is only begun. The caller takes the rest with
  // WriteBuffer::take_pending(), and keeps other commands away from the key until that is stored.
  absl::Status apply(bool may_split = false);
  // Stores the next batch of such a rest, in a later turn. Again some writes may stay pending.
  absl::Status resume(std::vector<LeafWrite> rest);

 private:
  // Appends the delta of a successful write, or returns the error of a failed one.
  absl::Status append(absl::StatusOr<Delta>&& delta);
  absl::Status write(KeyWrite&& write);
  // Stores about `most` pending writes.
  absl::Status write_batch(std::size_t most);
  // Stores the segments of a string that this command has just assigned.
  absl::Status write_unbound_segments();

  // Deletes a small key leaf by leaf, and a large one by a lazy delete.
  absl::Status delete_key();
  // Disposes of what is still stored of an absent key, before the key is written again.
  absl::Status hide_leftovers();
  // A counter leaf stores a running total for each actor. Deletes the totals that a lazy delete or a
  // flush hides, so that the next increment starts from 0.
  absl::Status delete_hidden_sums(const std::string& leaf);

  // These decide which stored versions a write of a key's expiry, or of a field's, supersedes.
  absl::Status prepare_key_expiry(KeyWrite& write);
  absl::Status prepare_field_expiry(KeyWrite& expiry);

  KeyView& view_;
  WriteBuffer& buffer_;
  const std::size_t batch_size_;  // The number of leaves that one turn may write.
  Keyspace& keyspace_;
  Transaction& tx_;
  HlcClock& hlc_;
  std::vector<Delta>& deltas_;
};

}  // namespace kv::redis
