// Decides what is visible of one Redis key, at one replica and one moment.
//
// A key is stored as many leaves (key_layout.h). Four rules say which of them a client may see:
//
//   1. A version is hidden if a lazy delete or a flush had seen it, or if it has expired (lifetime.h).
//   2. A key whose TTL has passed is absent, unless it has later versions.
//   3. A hash field whose expiry has passed is absent, and so is a hash without other fields.
//   4. If concurrent writes have left leaves of several types, only one type wins.
//
// type() applies all four. The functions that read leaves apply only the first, so their callers
// check type() or is_expired() beforehand. A coordinator that joins the answers of several replicas
// applies the last three through is_visible(), after each replica has applied the first to
// its answer (visible_range.h). Which expiry and which segments belong to a value is part of the
// layout (key_layout.h, field_layout.h, segment_layout.h).
//
// A view reads lazily and remembers the key's type and expiry, so it serves a single command. Errors
// are sticky: after a failed read all leaves appear absent, and status() returns the error. All times
// are in milliseconds since 1970, and an expiry of 0 means "never". Not thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "node/keyspace/keyspace.h"
#include "node/keyspace/layout/leaf_name.h"
#include "node/messages/message.h"
#include "node/storage/plain_record.h"

namespace kv {

enum class KeyType { kNone, kString, kHash, kList, kSet, kSortedSet, kStream };

// Returns the name that the command TYPE uses.
const char* to_string(KeyType type);

// The collection types with the kinds of their leaves. An earlier one wins against a later one.
inline constexpr std::array<std::pair<char, KeyType>, 5> kCollections = {
    {{layout::kHashField, KeyType::kHash},
     {layout::kListField, KeyType::kList},
     {layout::kSetField, KeyType::kSet},
     {layout::kStreamField, KeyType::kStream},
     {layout::kSortedField, KeyType::kSortedSet}}};

// An index of one key's undeleted elements. With it, a KeyView finds the key's type without
// stepping over many hidden or expired leaves. Every `kind` is one of layout::kOrdered.
class ElementIndex {
 public:
  struct FieldCounts {
    std::size_t live = 0;
    std::size_t expired = 0;
    // When the last live field expires. It is 0 if there is none, or if some field never expires.
    std::int64_t last_expiry_ms = 0;
  };

  virtual ~ElementIndex() = default;

  // Returns the number of leaves above which a key counts as large.
  virtual std::size_t small_key_leaves() const = 0;
  // True if the elements of this kind are indexed already, so that counting them is cheap.
  virtual bool is_indexed(char kind) = 0;
  // True if a stored index shows elements of some kind. A scan for the first of them might have to
  // step over the engine's tombstones of all that were removed.
  virtual bool has_stored_index() = 0;
  // Returns the number of elements of this kind. Builds the index if necessary.
  virtual std::size_t count(char kind) = 0;
  // Counts the hash fields that expire after `cutoff_ms` or never, and the others.
  virtual FieldCounts count_fields(std::int64_t cutoff_ms) = 0;
};

// What a coordinator has read of one key from the joined answers of replicas. It reports what is
// stored, whether expired or not, and KeyView::is_visible() judges it. A question about leaves that
// have not been read requests them. All leaves are named by their storage keys.
class JoinedLeaves {
 public:
  struct Field {
    bool has_value = false;
    std::int64_t expires_ms = 0;
  };
  // A request of a search is dropped once the key has cost too many reads. A required one never is.
  enum class Need { kRequired, kSearch };

  virtual ~JoinedLeaves() = default;

  // Returns the time in the key's expiry leaf, or nullopt if that has yet to be read.
  virtual std::optional<std::int64_t> key_expiry(const std::string& expiry_leaf) = 0;
  // Returns the hash field with this expiry leaf, or nullopt if some of it has not been read.
  virtual std::optional<Field> field(const std::string& expiry_leaf, Need need) = 0;
  // Searches the leaves of one kind that have values. Returns true as soon as `matches` does.
  virtual bool any_leaf(char kind, absl::FunctionRef<bool(const std::string& leaf)> matches) = 0;
  // True if leaves have been requested and have yet to be read.
  virtual bool is_waiting() const = 0;
  // True if a request of a search has been dropped.
  virtual bool has_given_up() const = 0;
};

class KeyView {
 public:
  // ---- The rules, for readers that hold the leaves themselves --------------------------------------

  // True if a key or field with this expiry is absent at `now`.
  static bool has_expired(std::int64_t expires_ms, WallMs now) {
    return expires_ms != 0 && expires_ms <= now.ms;
  }
  // Returns the type that the leaf with this name belongs to, or kNone if it implies no type.
  static KeyType type_of_leaf(std::string_view leaf_name);
  // True if a client may see this hash field at `now`, provided that its key is a visible hash.
  static bool is_live(const JoinedLeaves::Field& field, WallMs now) {
    return field.has_value && !has_expired(field.expires_ms, now);
  }
  // True if a client may see `leaf`, which is one of `leaves`. The result counts only if they are not
  // waiting afterwards. `type` caches the key's type between calls, and starts as nullopt.
  static bool is_visible(JoinedLeaves& leaves, const std::string& leaf, WallMs now,
                         std::optional<KeyType>& type);

  // ---- One key at one replica ----------------------------------------------------------------------

  // `stored_name` is the key's name as storage keys hold it. The references must outlive the view.
  KeyView(const Keyspace& keyspace, const storage::View& view, WallMs now,
          const storage::Bucket& database, std::string stored_name)
      : keyspace_(keyspace),
        view_(view),
        now_(now),
        database_(database),
        name_(std::move(stored_name)),
        prefix_(storage::prefix_of(database, name_)) {}

  // Without an index, type() may have to read every hidden leaf and every expired field. The index
  // must stay alive while the view is used.
  void use_index(ElementIndex& index) { index_ = &index; }

  const Keyspace& keyspace() const { return keyspace_; }
  const storage::View& storage_view() const { return view_; }
  const storage::Bucket& database() const { return database_; }
  const std::string& stored_name() const { return name_; }
  // Returns the prefix that the storage keys of all the key's leaves share.
  const std::string& prefix() const { return prefix_; }
  WallMs now() const { return now_; }

  const absl::Status& status() const { return status_; }
  // Makes `status` the status of the view, unless it is OK.
  void record_error(const absl::Status& status) {
    if (!status.ok()) status_ = status;
  }

  // ---- Type ----------------------------------------------------------------------------------------

  // Returns kNone if the key is absent, deleted or expired.
  KeyType type() { return type_.has_value() ? *type_ : find_type(); }
  // True if the key exists and has another type, which commands answer with WRONGTYPE.
  bool is_other_than(KeyType wanted) { return type() != KeyType::kNone && type() != wanted; }

  // ---- Expiry --------------------------------------------------------------------------------------

  // Returns the latest time that has certainly passed, given the uncertainty of the clock.
  std::int64_t cutoff_ms() const { return now_.ms - keyspace_.clock_uncertainty_ms(); }
  bool is_past(std::int64_t ms) const { return ms <= cutoff_ms(); }
  // True if a key or field with this expiry is absent now.
  bool has_expired(std::int64_t expires_ms) const {
    return has_expired(expires_ms, WallMs{cutoff_ms()});
  }

  // Return the key's TTL records and what they mean now, even if nothing else is left of the key.
  const StoredTtls& ttls() {
    if (!has_ttls_) load_deletes();
    return ttls_;
  }
  const Lifetime& lifetime() {
    if (!has_ttls_) load_deletes();
    return lifetime_;
  }
  // May be the first call, by a caller that has read the key's first stored leaves, at least one. For
  // most keys lifetime() and hides() then read nothing, so they stay out of the key cache. If
  // `first_leaves` end before the leaf that holds the TTL, the key may appear to have none.
  void take_ttls_from(std::span<const Item> first_leaves) { load_deletes(first_leaves); }
  // True if the key is absent because its TTL has passed. In a large key, writes from after the
  // deadline may go unnoticed until it is written again or garbage collection has deleted the rest.
  bool is_expired() { return lifetime().has_ended() && !has_late_writes(); }
  // Returns the key's expiry, or 0 if the key is absent.
  std::int64_t expires_ms() { return type() == KeyType::kNone ? 0 : lifetime_.deadline.ms; }
  // Returns a time until which the key is sure to exist unless it is written, or 0 for "forever". It
  // may be before expires_ms(), because a key can expire in parts, and a hash with its last field.
  std::int64_t exists_until_ms();
  // Returns the storage key of the expiry leaf if the key has expired and garbage collection has not
  // reported that yet (keyspace_events.h). Otherwise returns "".
  std::string newly_expired();
  // Returns the effective expiry of a hash field, given the name of the field's expiry leaf.
  std::int64_t field_expiry(std::string_view expiry_leaf);

  // ---- Hidden versions -----------------------------------------------------------------------------

  // Returns what lazy deletes, flushes and expiry hide of this key.
  const HiddenInKey& deletes() {
    if (!deletes_.has_value()) load_deletes();
    return *deletes_;
  }
  const Hidden& hidden() { return deletes().hidden; }
  // True if this version of the leaf with this storage key is hidden.
  bool hides(std::string_view leaf, const Version& version);
  // True if hidden versions may become visible again, because a peer may have renewed the key.
  bool may_revive() {
    return hidden().horizon != Hlc{} || (!hidden().empty() && deletes_->is_provisional);
  }
  // True if deleting the key has anything to delete, visible or not.
  bool has_contents() { return type() != KeyType::kNone || has_expired_fields_ || may_revive(); }
  // True if a scan of the key may have to step over many hidden leaves.
  bool may_hide_many();
  // Must be called after writing a lazy delete of this key. Type and expiry stay as they were read.
  void invalidate_deletes() { deletes_.reset(); }

  // ---- Names of leaves -----------------------------------------------------------------------------

  // These three build the name in one buffer, which the next call to any of them overwrites.
  layout::LeafName leaf_at(const storage::Path& path, PolicyKind policy,
                           std::string_view element = {});
  layout::LeafName leaf_at(const storage::Leaf& leaf) {
    return leaf_at(leaf.path, leaf.policy, leaf.element);
  }
  layout::LeafName field_expiry_leaf(const storage::Path& field);

  // Returns the storage key of the leaf with this name.
  std::string storage_key(std::string_view leaf_name) const;
  // Returns the storage keys of all leaves whose paths begin with `path`.
  storage::KeyRange leaves_under(const storage::Path& path) const {
    return storage::leaves_under(database_, name_, path);
  }

  // ---- Leaves, without their hidden versions -------------------------------------------------------

  // Returns the value that the leaf's policy resolves its versions to, or nullopt if it has none.
  std::optional<std::string> value(const layout::LeafName& leaf);
  bool has_value(const layout::LeafName& leaf);
  // Like has_value(), but hidden versions that may_revive() count too.
  bool may_have_value(const layout::LeafName& leaf);
  // Returns all concurrent versions of the leaf.
  Object read(const layout::LeafName& leaf) { return decode(leaf.policy, record(leaf)); }
  // Returns the versions of the string leaf. Their values may be left empty, to save copying them.
  Object string_metadata();

  // Calls `visit` with the name and value of each leaf in the range that has a value, in order, until
  // it returns false.
  void visit_values(const storage::KeyRange& range, CachedKey::Visitor visit);

  // Calls `visit` with the timestamp of each visible value, until it returns false. It reads only the
  // first leaves of a large key. Returns true if it has reached the key's end.
  bool visit_timestamps(absl::FunctionRef<bool(Hlc)> visit);

  // The leaves of one hash field, sorted-set member or stream part. At least one of `assigned` and
  // `increment` is set.
  struct Element {
    std::string name;
    std::optional<std::string> assigned{};
    std::optional<std::string> increment{};
    std::int64_t expires_ms = 0;
  };
  // Calls `visit` for each element in the range, expired or not, in order, until it returns false.
  // `visit` may move from the element.
  void visit_elements(const storage::KeyRange& range, absl::FunctionRef<bool(Element&)> visit);

  // ---- Encoded records, for callers that avoid copies or count the leaves that they read -----------

  // Returns the leaf's record, or an empty view if it has none. It is valid until the next read. A
  // record includes hidden versions, so interpret it only with value_in(), plain_in() or decode().
  std::string_view record(const layout::LeafName& leaf);
  // Calls `visit` with the name and record of each leaf in a range of storage keys, or in the range
  // [from, end) of names, until it returns false. An empty `end` means no upper bound.
  void visit_records(const storage::KeyRange& range, CachedKey::Visitor visit);
  void visit_records(std::string_view from, std::string_view end, CachedKey::Visitor visit);
  // Like visit_records() from the name `from` to the key's end, but skips all segments with one seek.
  // Many of them may be waiting for garbage collection.
  void visit_records_except_segments(std::string_view from, CachedKey::Visitor visit);
  // Returns the record's value as value() does. The result points into `record` or `buffer`.
  std::optional<std::string_view> value_in(PolicyKind policy, std::string_view record,
                                           std::string& buffer);
  // Returns the only version of a register's record, or nullopt if it is hidden or needs decode().
  std::optional<storage::PlainRecord> plain_in(std::string_view record);
  // Returns the record's object without its hidden versions.
  Object decode(PolicyKind policy, std::string_view record);

  // Returns LeafReader::digest() of the key, or nullopt if that may cover hidden versions or an
  // earlier read has failed.
  std::optional<std::uint64_t> stored_digest();

 private:
  // Finds out what is hidden. The first call also reads the TTL records, if possible from `leaves`.
  void load_deletes(std::span<const Item> leaves = {});
  void load_ttls(std::span<const Item> leaves);
  // True if a key whose TTL has passed is known to have visible versions.
  bool has_late_writes();
  // True if this version of a register or of a set member is hidden.
  bool hides(const storage::PlainRecord& version);
  // Removes the hidden versions from a decoded object. If decoding has failed, records the error
  // and returns an empty object.
  Object without_hidden(PolicyKind policy, absl::StatusOr<Object> object);

  // Returns the type of an unexpired key. `has_visible` says whether the key has a visible value of
  // one kind. It is asked about layout::kStringField, then about kCollections, until it returns true.
  static KeyType winning_type(absl::FunctionRef<bool(char kind)> has_visible);
  // Determines the type and remembers it.
  KeyType find_type();
  // Returns the type of the first visible collection leaf whose kind is `from` or later.
  KeyType scan_for_type(char from);
  // True if the index has a visible element of the collection of this kind.
  bool has_indexed_element(char kind);
  // True if a hash field has not expired. `first_leaf` names the first hash leaf that has a value.
  bool has_live_field(const std::string& first_leaf);

  const Keyspace& keyspace_;
  const storage::View& view_;
  const WallMs now_;
  const storage::Bucket& database_;
  const std::string name_;
  const std::string prefix_;
  ElementIndex* index_ = nullptr;
  std::string leaf_name_;  // The buffer of leaf_at().
  absl::Status status_;

  // Each of these is nullopt until it is first needed.
  std::optional<HiddenInKey> deletes_;
  std::optional<bool> has_late_writes_;
  std::optional<KeyType> type_;
  std::optional<bool> has_many_leaves_;

  // load_ttls() sets these three.
  bool has_ttls_ = false;
  StoredTtls ttls_;
  Lifetime lifetime_;

  // find_type() sets these two.
  std::int64_t live_field_ms_ = 0;  // The expiry of the field that proved the key to be a hash.
  bool has_expired_fields_ = false;
};

}  // namespace kv
