// Writes the TTL records (ttl_record.h) of one key for one command.
//
// A new record replaces all that its writer sees. What has expired stays stored, because another
// replica may have renewed the key, and a record of kind kExpired keeps it hidden. The records are
// written after the command's other leaves, in the same batch, so that they cover those whatever the
// clock shows. A key that is created again keeps a record of kind kEnded for the concurrent writes to
// its earlier life. Not thread-safe.
#pragma once

#include <cstddef>
#include <optional>

#include "absl/functional/function_ref.h"
#include "node/keyspace/key_change.h"
#include "node/keyspace/key_view.h"

namespace kv {

class TtlWriter {
 public:
  // It must be created before the command writes to the key.
  TtlWriter(KeyView& view, const WriteTarget& target);

  // Decides what the change does to the TTL, and puts that into the string that it assigns. Calls
  // `delete_key` if the key's contents must go first. `deletes_strings` says that the command deletes
  // concurrent versions of the string. The later batches of a large command skip this call.
  absl::Status prepare(KeyChange& change, bool deletes_strings,
                       absl::FunctionRef<absl::Status()> delete_key);

  // Writes the records, if any are needed. It is called after each batch of the command.
  absl::Status finish();

 private:
  // Keeps the TTL of an existing key through a change that does not set one.
  void keep_ttl(KeyChange& change, bool deletes_strings);
  // Plans a record that gives the existing key this deadline.
  void plan_deadline(std::int64_t ms);
  // Returns when the key's oldest visible version was written, and raises `newest_`.
  Hlc survey_versions();

  // True if the stored records of kind kExpired say all that has expired.
  bool is_expiry_recorded() const;
  // Returns the origins of the TTLs in strings that a new record replaces.
  TtlRecord::Origins origins_to_override() const;
  // Returns the kEnded record for the life that the command's new key follows, if one is needed.
  std::optional<TtlRecord> ended_life(Hlc created) const;
  // True if `old` is a kEnded record that must stay beside the new record `next`.
  bool outlives(const TtlRecord& old, const TtlRecord& next) const;
  // Replaces the stored records by `record`, or by none if nobody can need it.
  absl::Status replace_records(TtlRecord record);
  // Writes one version of leaf `T`, which supersedes the versions `replaced`.
  absl::Status store(const TtlRecord& record, Clock replaced);

  KeyView& view_;
  const WriteTarget& target_;
  // The key's state before the command.
  const StoredTtls& stored_;
  const Lifetime& life_;
  const std::size_t first_delta_;  // The position of the command's first write in the deltas.
  const bool is_alone_;            // The replica has no peers, so nothing is concurrent.

  std::optional<TtlRecord> planned_;
  std::optional<TtlRecord> ended_;  // It is written beside the planned record.
  Hlc newest_{};                    // The latest timestamp that the new record must cover.
  bool is_new_key_ = false;         // The command deletes the key or creates it.
  bool has_deleted_ = false;        // The old contents have been deleted.
  bool is_set_ = false;             // The command sets a string together with its TTL.
  bool is_in_new_string_ = false;   // The string that it assigns holds the key's TTL.
};

}  // namespace kv
