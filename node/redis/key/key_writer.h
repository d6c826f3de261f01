// Stores the buffered changes of one key (write_buffer.h) in its replica.
//
// It adds the writes that keep deleted or expired data from coming back, and has TtlWriter
// (ttl_writer.h) store the key's TTL. A writer is made for one call. Not thread-safe.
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
        target_{keyspace, tx, hlc, deltas} {}

  // Stores the changes. If the view's status is an error, returns that and stores nothing.
  //
  // If `may_split` is true, a very large change is only begun. The caller takes the rest with
  // WriteBuffer::take_pending(), and keeps other commands away from the key until that is stored.
  absl::Status apply(bool may_split = false);
  // Stores the next batch of such a rest, in a later turn. Again some writes may stay pending.
  absl::Status resume(std::vector<LeafWrite> rest);

 private:
  // Stores the first batch, with the deletes of strings and the segments that belong to it.
  absl::Status write_first_batch(bool may_split);
  // Stores about `most` pending writes.
  absl::Status write_batch(std::size_t most);
  // Stores the segments of a string that this command has just assigned.
  absl::Status write_unbound_segments();

  // Deletes a small key leaf by leaf, and a large one by a lazy delete.
  absl::Status delete_key();
  // A counter leaf stores a running total for each actor. Deletes the totals that a lazy delete or a
  // flush hides, so that the next increment starts from 0.
  absl::Status delete_hidden_sums(const std::string& leaf);
  // Deletes the leaf's expired versions if it has too many to keep them for a concurrent renewal.
  absl::Status limit_expired_versions(const std::string& leaf);

  // Decide which stored versions a write supersedes: any write, and that of a field's expiry.
  absl::Status prepare(KeyWrite& write);
  absl::Status prepare_field_expiry(KeyWrite& expiry);

  KeyView& view_;
  WriteBuffer& buffer_;
  const std::size_t batch_size_;  // The number of leaves that one turn may write.
  const WriteTarget target_;
};

}  // namespace kv::redis
