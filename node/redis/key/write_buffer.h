// Collects the changes that one command makes to one key, as an ordered list of leaf writes.
//
// The buffer reads the key to decide which leaves a change touches, but stores nothing. KeyWriter
// (key_writer.h) does that after the command has succeeded. Once the view's status is an error,
// further writes are ignored. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "node/keyspace/key_change.h"
#include "node/keyspace/key_view.h"
#include "node/messages/redis_reply.h"
#include "node/redis/key/leaves.h"

namespace kv::redis {

// Returns the error that setting this string would cause by its size or its key's, or a null reply.
RedisReply check_string(const std::string& key, const std::string& value);

class WriteBuffer {
 public:
  explicit WriteBuffer(KeyView& view) : view_(view) {}

  // ---- The key as a whole --------------------------------------------------------------------------

  // Deletes all that the key holds, and drops the changes buffered so far. Later changes are kept.
  void clear_key();
  bool is_cleared() const { return change_.is_cleared; }
  // True if removing the key's last element must be done by clear_key(), to delete the expiry too.
  bool must_clear_when_empty() { return view_.expires_ms() > 0 && !view_.may_revive(); }
  // Sets the key's expiry, in ms since 1970. 0 removes the expiry, and a past time deletes the key.
  void set_expiry(std::int64_t ms);
  // Demands that all changes are stored in one batch, however many there are.
  void forbid_splitting() { may_split_ = false; }

  // ---- Values and leaves, for the accessors of the data types ---------------------------------------

  // Replaces the value and its increments.
  void assign(const Place& place, std::string value, Preference preference = {});
  // Adds to the value. Concurrent increments at other replicas add up.
  void increment(const Place& place, std::int64_t by);
  void remove(const Place& place);
  // Writes one leaf, or deletes it if `value` is nullopt.
  void put(const layout::LeafName& leaf, std::optional<std::string> value);
  // Writes the full name of the place, if its path has a shortened one. Each write of the value does
  // so, in order that the name survives a concurrent removal whenever the value does.
  void put_full_name(const Place& place);
  // Fails the command if `bytes` exceeds `limit`. `what` names the argument in the error message.
  void check_size(const char* what, std::size_t bytes, std::size_t limit);

  // Writes a segment (node/keyspace/layout/segment_layout.h) of the string with the dot `base`. Without a
  // base, it belongs to the string that this command assigns, and waits for bind_segments().
  void put_segment(std::optional<Dot> base, std::size_t index, std::string bytes);
  // Names concurrent versions of the string that are to be deleted if segments are written.
  void set_losing_bases(Clock dots) { losing_bases_ = std::move(dots); }

  // ---- For KeyWriter and its caller -----------------------------------------------------------------

  // Returns the complete change. It is called once, before the first batch is taken.
  KeyChange& finish();
  bool has_pending() const { return taken_ < change_.writes.size(); }
  bool may_split() const { return may_split_; }
  // Returns the versions of the string to delete before the pending writes, or null.
  const Clock* bases_to_delete() const;
  bool has_unbound_segments() const { return !unbound_segments_.empty(); }
  // Makes the waiting segments pending writes, now that their string has the dot `base`.
  void bind_segments(Dot base);

  // Removes and returns the first `most` pending writes, and any that must share a batch with them.
  // Precondition: `most` is not 0. The result is valid until the buffer is used again.
  std::span<LeafWrite> take_batch(std::size_t most);
  // Removes and returns all pending writes, for the caller to keep until a later turn.
  std::vector<LeafWrite> take_pending();
  // Puts the result of an earlier take_pending() into this buffer, which must be unused.
  void restore_pending(std::vector<LeafWrite> writes) { change_.writes = std::move(writes); }

 private:
  KeyView& view_;
  KeyChange change_;
  // How many of the writes take_batch() has returned. The others are pending.
  std::size_t taken_ = 0;
  bool may_split_ = true;
  Clock losing_bases_;
  std::vector<std::pair<std::size_t, std::string>> unbound_segments_;  // Pairs of index and bytes.
};

}  // namespace kv::redis
