#include "node/keyspace/format2/provisional_deletes.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "node/base/simulation.h"
#include "node/keyspace/format2/stored_expiry.h"
#include "node/keyspace/layout/key_layout.h"

namespace kv::format2 {
namespace {

// Provisional deletes take memory and keep old versions until every replica has them. Beyond these
// limits, for a partition and for one key, a write deletes an expired key for good.
constexpr std::size_t kMaxLazyDeletes = 50'000;
constexpr std::size_t kMaxLazyDeletesPerKey = 8;

enum class Standing { kHolds, kUndecided, kVoid };

// Returns whether a provisional write holds. `all` are the writes in the same leaf.
Standing standing_of(const LazyDeleteWrite& write, const std::vector<LazyDeleteWrite>& all,
                     const Object& expiries, const Clock& clock) {
  const auto cause = std::find_if(expiries.versions.begin(), expiries.versions.end(),
                                  [&](const Version& each) { return each.dot == *write.expiry; });
  if (cause == expiries.versions.end())
    return clock.contains(*write.expiry) || expiries.context.contains(*write.expiry)
               ? Standing::kVoid
               : Standing::kUndecided;
  Standing standing = Standing::kHolds;
  for (const Version& other : expiries.versions) {
    if (write.hidden.seen.contains(other.dot) || !is_earlier(*cause, other)) continue;
    // A cancellation applies only to an expiry that is stored in the string itself.
    const bool cancels = layout::expiry_ms(other.value.value_or("")) == 0;
    if (cancels && cause->until.ms == 0) continue;
    const bool is_of_recreated_key =
        std::any_of(all.begin(), all.end(), [&](const LazyDeleteWrite& known) {
          return known.dot.actor == other.dot.actor && known.dot.counter < other.dot.counter &&
                 known.at >= write.hidden.expired;
        });
    if (is_of_recreated_key) continue;
    if (clock.base(other.dot.actor) >= other.dot.counter) return Standing::kVoid;
    // Earlier writes of that actor are missing, and its own lazy delete may be among them.
    standing = Standing::kUndecided;
  }
  return standing;
}

}  // namespace

absl::StatusOr<Hidden> evaluate_provisional(const Replica& replica, const LeafReader& leaves,
                                            const storage::View& view, LazyDelete& lazy_delete) {
  auto expiry = replica.read(view, layout::beside(lazy_delete.storage_key, layout::kExpiryField));
  if (!expiry.ok()) return expiry.status();
  // Leaf `v` matters even in format 1: a peer that learned of the vote first may have stored an
  // expiry there.
  const auto strings = leaves.read_string_metadata(view, lazy_delete.storage_key);
  if (!strings.ok()) return strings.status();
  // An expiry that has yet to arrive may be in either leaf, so both must know it to be superseded.
  if (replica.voted_format() >= 2) expiry->context = expiry->context.intersect(strings->context);
  const Object expiries = all_expiries(*std::move(expiry), *strings);

  std::optional<LazyDeleteWrite>& holding = lazy_delete.holding;
  holding.reset();
  lazy_delete.is_undecided = false;
  for (const LazyDeleteWrite& write : lazy_delete.writes) {
    if (!write.is_provisional()) continue;
    const Standing standing = standing_of(write, lazy_delete.writes, expiries, replica.clock());
    lazy_delete.is_undecided |= standing == Standing::kUndecided;
    const bool is_later = !holding.has_value() || write.hidden.expired > holding->hidden.expired;
    if (standing != Standing::kVoid && is_later) holding = write;
  }
  // If the key has expired at a later time, the writes for all earlier times apply too.
  Hidden hidden;
  for (const LazyDeleteWrite& write : lazy_delete.writes)
    if (holding.has_value() && write.hidden.expired <= holding->hidden.expired)
      hidden.join(write.hidden);
  return hidden;
}

// A delete that is still undecided will stay so. It is withdrawn, and the key's expiries alone apply.
KeyWrite decision_on(const LazyDelete& lazy_delete) {
  Hidden deleted = lazy_delete.is_undecided ? Hidden{} : lazy_delete.hidden;
  for (const LazyDeleteWrite& write : lazy_delete.writes)
    if (!write.is_provisional()) deleted.join(write.hidden);
  KeyWrite decision{.key = lazy_delete.storage_key};
  if (!deleted.empty()) decision.value = encode_lazy_delete({deleted});
  return decision;
}

bool ProvisionalDeletes::may_delete_provisionally(const storage::Bucket& database,
                                                  const std::string& name) const {
  if (KV_PLANTED(kExpiryCertain)) return false;
  // A release without provisional deletes would apply the hidden expiry to the new key.
  if (replica_.peers().empty() || !peers_without_provisional_.empty()) return false;
  const LazyDelete* const known =
      lazy_deletes_.last_hidden_in_leaf(layout::lazy_delete_key(database, name)).of_key;
  if (known == nullptr) return lazy_deletes_.keys() < kMaxLazyDeletes;
  std::set<std::pair<Actor, std::optional<Dot>>> distinct;
  for (const LazyDeleteWrite& write : known->writes)
    distinct.emplace(write.dot.actor, write.expiry);
  return distinct.size() < kMaxLazyDeletesPerKey;
}

absl::StatusOr<Delta> ProvisionalDeletes::delete_provisionally(Transaction& tx, HlcClock& hlc,
                                                               const storage::Bucket& database,
                                                               const std::string& name, Dot expiry,
                                                               WallMs expired) {
  return replica_.write(tx, hlc,
                        {.key = layout::lazy_delete_key(database, name),
                         .value = encode_lazy_delete({{replica_.clock(), expired}, expiry}),
                         .token = Token{}});
}

// New writes overtake those that anti-entropy has yet to deliver. A replica that got the new expiry
// without the delete would consider the key renewed, and its own next expiry would revive the old
// contents for good. So the delete is repeated until every replica is known to have it.
absl::Status ProvisionalDeletes::repeat_provisional_delete(Transaction& tx, HlcClock& hlc,
                                                           const storage::Bucket& database,
                                                           const std::string& name,
                                                           std::vector<Delta>& deltas) {
  const LazyDelete* const known =
      lazy_deletes_.last_hidden_in_leaf(layout::lazy_delete_key(database, name)).of_key;
  if (known == nullptr || !known->holding.has_value()) return absl::OkStatus();
  const LazyDeleteWrite& holding = *known->holding;
  const Dot command_start = deltas.empty() ? Dot{} : deltas.front().version.dot;
  std::optional<Dot> first;
  Clock repeats;
  for (const LazyDeleteWrite& write : known->writes) {
    if (write.dot.actor != replica_.actor() || write.at < holding.hidden.expired) continue;
    const bool is_of_command =
        command_start.actor == replica_.actor() && command_start.counter <= write.dot.counter;
    if (is_of_command) return absl::OkStatus();
    if (!first.has_value())
      first = write.dot;
    else if (write.expiry == holding.expiry && write.hidden == holding.hidden)
      repeats.add(write.dot);
  }
  const auto has_first = [&](const auto& peer) { return peer.second.applied.contains(*first); };
  if (first.has_value() && std::all_of(replica_.peers().begin(), replica_.peers().end(), has_first))
    return absl::OkStatus();
  auto delta = replica_.write(tx, hlc,
                              {.key = known->storage_key,
                               .value = encode_lazy_delete(holding),
                               .token = Token{repeats, {}},
                               .after = hlc_from_wall(holding.hidden.expired)});
  if (!delta.ok()) return delta.status();
  deltas.push_back(*std::move(delta));
  return absl::OkStatus();
}

void ProvisionalDeletes::set_peer_supports_provisional(NodeIndex peer, bool supports) {
  if (supports)
    peers_without_provisional_.erase(peer);
  else
    peers_without_provisional_.insert(peer);
}

// Deleting an element also deletes its hidden versions, so that it stays deleted if the key turns out
// to be alive. Deleting an expiry affects only the visible one.
Clock ProvisionalDeletes::spared_by(std::string_view leaf, const KeyWrite& write,
                                    const Object& stored) const {
  if (lazy_deletes_.keys() == 0 || write.token.has_value() || stored.versions.empty()) return {};
  const LazyDelete* const known = lazy_deletes_.last_hidden_in_leaf(leaf).of_key;
  if (known == nullptr || !known->holding.has_value() || leaf == known->storage_key) return {};
  const bool is_expiry = layout::is_expiry(leaf) || layout::is_expiry_binding(leaf);
  Clock spared;
  for (const Version& version : stored.versions)
    if ((write.value.has_value() || is_expiry || version.until.ms != 0) &&
        known->hidden.has(storage::policy_of(leaf), version))
      spared.add(version.dot);
  return spared;
}

}  // namespace kv::format2
