// Scans of a Redis database that return only what commands show.
//
// Replicas answer with expired keys too, since another replica may know of a renewal. So expiry and
// the winning type are judged here, by KeyView, after the answers are joined
// (docs/design/read-path.md#what-readers-see-of-a-redis-key). No I/O; not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/keyspace/key_view.h"
#include "node/messages/request.h"
#include "node/storage/collections.h"

namespace kv {

// The part of one Redis key that a scan has read so far, and what it must read next to answer
// KeyView's questions. All leaves are named by their storage keys.
class ScannedKey final : public JoinedLeaves {
 public:
  // `prefix`: what the storage keys of all its leaves begin with. `items` are all the leaves that
  // it has in `chunk`, the range that is being judged.
  ScannedKey(std::string_view prefix, WallMs now, storage::KeyRange chunk,
             std::span<const ReadItem> items);

  // Records that `items` are all the leaves that the key has in `range`. Where ranges overlap, the
  // earlier one counts.
  void add(storage::KeyRange range, std::span<const ReadItem> items);
  // Replaces the leaves in `range`, which lies within the chunk, with `items`.
  void replace(const storage::KeyRange& range, std::span<const ReadItem> items);

  // Asks KeyView about a leaf of the chunk. The result counts only if missing() is empty afterwards.
  bool is_visible(const std::string& leaf) { return KeyView::is_visible(*this, leaf, now_, type_); }
  // Returns the storage key from which more must be read and added; empty if nothing is missing.
  const std::string& missing() const { return missing_; }

  std::optional<std::int64_t> key_expiry(const std::string& expiry_leaf) override;
  std::optional<Field> field(const std::string& expiry_leaf, Need need) override;
  bool any_leaf(char kind, absl::FunctionRef<bool(const std::string& leaf)> matches) override;
  bool is_waiting() const override { return !missing_.empty(); }
  bool has_given_up() const override { return has_given_up_; }

 private:
  // Returns the first storage key at or after `from` that no added range covers.
  std::string_view first_unread(std::string_view from) const;
  // Returns whether all of the range has been read. If not, sets missing().
  bool require(const storage::KeyRange& range);
  // Like require(), but after 16 added ranges it returns false without setting missing().
  bool search(const storage::KeyRange& range);

  void store(const ReadItem& item);
  void erase(const storage::KeyRange& range);
  // These two look only at the leaves that have been read.
  std::int64_t stored_expiry(const std::string& expiry_leaf) const;
  Field stored_field(const std::string& expiry_leaf) const;

  const std::string prefix_;
  const WallMs now_;
  const storage::KeyRange chunk_;
  std::vector<storage::KeyRange> already_read_;  // Sorted by their starts; they may overlap.
  // The leaves that have values. Expiry leaves map to their milliseconds since 1970, others to 0.
  std::map<std::string, std::int64_t, std::less<>> leaves_;
  std::optional<KeyType> type_;  // The winning type, once it is known.
  bool has_given_up_ = false;    // A search() has ended early.
  std::string missing_;
};

// Reads one chunk of one partition. The caller executes request() and passes the reply to
// on_reply(), until that returns the chunk. One request suffices unless the chunk has only a part
// of its first key.
//
// In that case the leaves that decide about the key, such as its expiry, are looked up. Without a
// snapshot, the key's part of the chunk is then read again. Otherwise a delete between the chunk and
// a lookup would remove the expiry, and expired elements would appear to be live.
class VisibleScan {
 public:
  // `scan` covers a range within one Redis database. Expiry is judged at `now`.
  VisibleScan(ClientScan scan, WallMs now);

  const ClientScan& request() const { return request_; }
  // Returns the visible leaves, or the first failed reply. A chunk may be empty although it has
  // `more`, but its `last` is never before the start of the range, so a scan always advances.
  std::optional<ClientReadReply> on_reply(ClientReadReply reply);

 private:
  // Judges the chunk's remaining leaves. Returns false if request() must be executed first.
  bool filter();
  void begin_key();
  // Returns whether the chunk ends within the hash field that begins at this item, after others.
  bool begins_cut_field(std::size_t item) const;
  // Makes request() read the current key from this storage key on.
  void look_up(const std::string& from);
  // True if visible leaves of the current key may have changed before the lookups that judged them.
  bool must_reread() const;
  // Makes request() read the current key's part of the chunk again.
  void reread();
  // If the key's leaves have changed, ends the chunk with the new ones, which are yet to be judged.
  void on_reread(ClientReadReply reply);
  ClientReadReply finish();

  const ClientScan scan_;  // The first request.
  ClientScan request_;
  const WallMs now_;
  // The expiry leaf of a hash field whose value ended the previous page, or empty. It is returned
  // even if the field has expired since, or a backup would restore the field without its TTL.
  const std::string owed_expiry_;

  ClientReadReply chunk_;         // The reply to the first request.
  storage::KeyRange covered_;     // The range that it covers.
  std::vector<bool> is_visible_;  // One entry for each of its items that has been judged.
  // The key being judged. Its leaves are the items [key_begin_, key_end_) of the chunk.
  std::optional<ScannedKey> key_;
  std::size_t key_begin_ = 0;
  std::size_t key_end_ = 0;
  std::size_t lookups_ = 0;  // The number of calls to look_up().
  Clock looked_up_;  // The writes that the replicas had processed when they answered the lookups.
  enum class Reread { kNotStarted, kRequested, kDone };
  Reread reread_ = Reread::kNotStarted;
};

}  // namespace kv
