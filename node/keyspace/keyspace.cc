#include "node/keyspace/keyspace.h"

#include <algorithm>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "node/base/simulation.h"
#include "node/keyspace/index/stored_indexes.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/keyspace/layout/key_layout.h"

namespace kv {
namespace {

// What the expiry schedule and the size limits need to know about one state of a leaf.
struct LeafSummary {
  absl::InlinedVector<KeyTime, 2> expiries;
  std::optional<std::size_t> bytes;  // See LeafWatch::Resize.
};

LeafSummary summarize_leaf(std::string_view key, const Object& object) {
  LeafSummary summary;
  summary.bytes = has_value(object) ? key.size() : 0;
  for (const Version& version : object.versions) {
    if (!version.value.has_value()) continue;
    *summary.bytes += version.value->size();
    if (const WallMs due = layout::due_time(key, *version.value, version.until); due.ms != 0)
      summary.expiries.push_back({due, version.dot.actor});
  }
  return summary;
}

LeafSummary summarize_old_leaf(const ObjectChange& change) {
  if (change.cause != ChangeCause::kCopy) return summarize_leaf(change.key, *change.before);
  const GroupWrite& write = *change.copied_write;
  LeafSummary summary;
  if (write.replaces == Replaces::kNothing) summary.bytes = 0;
  if (write.replaced_time.at.ms != 0) summary.expiries.push_back(write.replaced_time);
  return summary;
}

LeafSummary summarize_new_leaf(const ObjectChange& change) {
  if (change.cause != ChangeCause::kCopy) return summarize_leaf(change.key, *change.after);
  const storage::PlainRecord& version = *change.copied_version;
  LeafSummary summary;
  summary.bytes = version.value.has_value() ? change.key.size() + version.value->size() : 0;
  const WallMs due = layout::due_time(change.key, version.value.value_or(""), version.until);
  if (due.ms != 0) summary.expiries.push_back({due, version.dot.actor});
  return summary;
}

LeafWatch::Resize resize_between(const LeafSummary& before, const LeafSummary& after) {
  WallMs due{};
  for (const KeyTime expiry : after.expiries)
    due = due.ms == 0 ? expiry.at : std::min(due, expiry.at);
  return {before.bytes, after.bytes.value_or(0), due};
}

// True if lazy deletes hide the leaf both before and after the change.
bool stays_hidden(const LazyDeletes& lazy_deletes, const ObjectChange& change) {
  if (!lazy_deletes.may_hide()) return false;
  const HiddenInLeaf hidden = lazy_deletes.last_hidden_in_leaf(change.key);
  return hidden.hides_all(change.key, *change.before) &&
         hidden.hides_all(change.key, *change.after);
}

// True if the change may hide or reveal other leaves of its key: it records an expiry, or brings a
// TTL record that is concurrent with a stored one.
bool may_move_horizon(const ObjectChange& change) {
  if (!layout::is_ttl(change.key)) return false;
  const std::vector<Version>& records = change.after->versions;
  if (records.size() != 1) return change.cause == ChangeCause::kJoin && !records.empty();
  return records.front().value.value_or("").starts_with(
      static_cast<char>(TtlRecord::Kind::kExpired));
}

}  // namespace

Keyspace::Keyspace(Replica& replica, KeyspaceEvents* events, KeyCache* cache,
                   const IndexLimits& index_limits)
    : replica_(replica),
      events_(events),
      cache_(cache != nullptr ? *cache : own_cache_.emplace(0)),
      sweeper_(replica),
      lazy_deletes_(replica, cache_, events, sweeper_),
      indexes_(std::make_unique<StoredIndexes>(replica, cache_, lazy_deletes_, index_limits)),
      leaves_(replica, cache_, &indexes_->catalog().keys()),
      expiry_queue_(replica),
      key_expiry_(replica, leaves_, lazy_deletes_, expiry_queue_, events),
      field_expiry_(replica, lazy_deletes_, key_expiry_, expiry_queue_, events),
      segments_(replica, leaves_, sweeper_),
      provisional_deletes_(replica, lazy_deletes_),
      format2_expiry_(replica, leaves_, lazy_deletes_, expiry_queue_, events) {
  replica.set_owner(this);
}

Keyspace::~Keyspace() = default;

absl::StatusOr<std::size_t> Keyspace::delete_expired(Transaction& tx, HlcClock& hlc, WallMs wall,
                                                     std::size_t limit,
                                                     const std::optional<ExpiryGrace>& grace) {
  const auto remove = [&](const ExpiryPass& pass, const std::string& leaf, std::size_t& budget) {
    if (layout::is_field_expiry(leaf))
      return field_expiry_.delete_if_expired(tx, hlc, pass, leaf, budget);
    return has_ttl_records(replica_)
               ? key_expiry_.delete_if_expired(tx, hlc, pass, leaf, budget)
               : format2_expiry_.delete_if_expired(tx, hlc, pass, leaf, budget);
  };
  return expiry_queue_.process(tx, hlc, wall, limit, grace, remove);
}

// ---- Changes of objects -------------------------------------------------------------------------

CopyHint Keyspace::before_store(Transaction& tx, const ObjectChange& change) {
  const std::string_view key = change.key;
  const bool is_write_or_join =
      change.cause == ChangeCause::kWrite || change.cause == ChangeCause::kJoin;
  const bool leaves_orphans = is_write_or_join && segments_.note_change(tx, change);
  const bool is_visible = !is_write_or_join || !stays_hidden(lazy_deletes_, change);
  const LeafSummary before = summarize_old_leaf(change);
  const LeafSummary after = summarize_new_leaf(change);

  if (events_ != nullptr) {
    LeafWatch& watch = events_->leaves;
    // The remains of a hidden leaf are invisible, but listing the keys still has to read them.
    if (is_visible || !change.record.empty()) watch.note(key);
    if (is_visible && watch.meter() != nullptr)
      watch.meter()->on_resize(replica_.partition(), key, resize_between(before, after));
    if (is_write_or_join && may_move_horizon(change))
      events_->note_change_of_key(replica_.partition(), storage::collection_prefix(key));
  }
  for (const KeyTime expiry : before.expiries) expiry_queue_.unschedule(tx.batch, key, expiry);
  for (const KeyTime expiry : after.expiries) expiry_queue_.schedule(tx.batch, key, expiry);
  lazy_deletes_.note_change(tx.batch, change);
  indexes_->note_change(tx.view, change, is_visible);

  bool updates_cache = true;
  if (KV_PLANTED(kCacheStale)) updates_cache = false;
  if (KV_PLANTED(kCopyLeavesResident) && change.cause == ChangeCause::kCopy) updates_cache = false;
  if (updates_cache) cache_.put(replica_.partition(), key, change.record, is_visible);

  if (change.cause != ChangeCause::kWrite) return {};
  return {
      .allows_copy = before.expiries.size() < 2 && !leaves_orphans && !layout::is_lazy_delete(key),
      .replaced_time = before.expiries.size() == 1 ? before.expiries.front() : KeyTime{}};
}

// A new lazy delete is evaluated at once, so that cached indexes drop what it hides. If that fails,
// the next reader of the key evaluates it.
void Keyspace::after_store(Transaction& tx, const ObjectChange& change) {
  if (change.cause == ChangeCause::kCopy || change.cause == ChangeCause::kRewrite) return;
  if (layout::is_lazy_delete(change.key))
    lazy_deletes_.hidden_in_leaf(tx.view, change.key).IgnoreError();
}

void Keyspace::flush(storage::WriteBatch& batch) { indexes_->catalog().flush(batch); }

void Keyspace::on_discard() {
  indexes_->catalog().clear();
  if (events_ != nullptr) events_->leaves.note_all();
  cache_.clear();
  lazy_deletes_.clear();
  expiry_queue_.clear();
  key_expiry_.clear();
  format2_expiry_.clear();
  segments_.clear();
}

// ---- The replica's questions --------------------------------------------------------------------

absl::StatusOr<std::string_view> Keyspace::read_record(const storage::View& view,
                                                       std::string_view key) {
  return cache_.get(view, replica_.partition(), key);
}

// Only deletes and SET supersede expired versions, since a concurrent renewal may bring those back.
// Until format 2 is voted, a release that shows a reset as 0 may still serve sharded databases.
WriteRules Keyspace::rules_for(std::string_view key, const KeyWrite& write, const Object& stored) {
  Clock spared = provisional_deletes_.spared_by(key, write, stored);
  if (write.expired_before != Hlc{} && write.value.has_value() && write.ttl_origin != kOwnTtl)
    spared.join(Hidden{{}, {}, write.expired_before}.dots_in(storage::policy_of(key), stored));
  return {.spared = std::move(spared),
          .omits_reset = !write.value.has_value() && replica_.voted_format() < 2 &&
                         layout::is_in_sharded_database(key)};
}

bool Keyspace::can_conflict(std::string_view key, const Version& version) {
  if (layout::is_lazy_delete(key) || layout::is_ttl(key) || layout::is_expiry_binding(key))
    return false;
  return !lazy_deletes_.may_hide() ||
         !lazy_deletes_.last_hidden_in_leaf(key).hides_all(key, {{version}, {}});
}

// Under a lazy delete, only the old object tells whether the write changes anything visible. Under a
// flush that matters only for deletes, most of which come from its sweep.
bool Keyspace::accepts_copy(std::string_view key, bool is_delete) {
  if (!lazy_deletes_.may_hide()) return true;
  const HiddenInLeaf hidden = lazy_deletes_.last_hidden_in_leaf(key);
  return hidden.of_key == nullptr && (!is_delete || hidden.flush == nullptr);
}

// Redis leaves have no tombstones or expiring versions, apart from the resets of counters.
bool Keyspace::may_hold_garbage(std::string_view key, const Policy& policy) {
  return !layout::is_redis(key) || policy.adds();
}

// The user key of a flush begins with the name of the bucket that it empties.
bool Keyspace::is_transactional(std::string_view key) const {
  if (!layout::is_redis(key)) return false;
  return layout::is_flush(key) ? !storage::user_key_of(key).starts_with(layout::kScriptsBucket)
                               : !layout::is_shared_cache(storage::bucket_of(key));
}

// An object may hold later writes than the peer asked for. So a hash field travels with its expiry.
// Otherwise the peer could show an expired value whose expiry has been replaced.
void Keyspace::add_related(std::string_view key, AddToPage add) {
  if (replica_.voted_format() < 2) return;
  const std::string expiry = layout::field_expiry_key(key);
  if (expiry.empty() || !add(expiry, false)) return;
  add(layout::field_value_beside(expiry, PolicyKind::kRegister), true);
  add(layout::field_value_beside(expiry, PolicyKind::kCounter), false);
}

bool Keyspace::handle_due(Transaction& tx, const std::string& key, WallMs at) {
  if (layout::is_field_expiry(key))
    field_expiry_.on_due(tx, key, at);
  else if (layout::is_ttl(key) || layout::is_expiry(key) || layout::is_string(key))
    key_expiry_.on_due(tx, key, at);
  else
    return false;
  return true;
}

void Keyspace::on_rolled_back() {
  if (events_ != nullptr) events_->leaves.note_all();
  cache_.clear();
  lazy_deletes_.clear();
  expiry_queue_.reset_barriers();
  key_expiry_.clear();
  format2_expiry_.clear();
  segments_.clear();
}

void Keyspace::on_new_actor() { expiry_queue_.reset_barriers(); }

void Keyspace::on_peer_removed(NodeIndex peer) {
  provisional_deletes_.set_peer_supports_provisional(peer, true);
}

}  // namespace kv
