#include "node/keyspace/format2/expired_keys.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/keyspace/deletes/sweeper.h"
#include "node/keyspace/format2/stored_expiry.h"
#include "node/keyspace/layout/key_layout.h"

namespace kv::format2 {
namespace {

// The versions that are deleted with an expired key.
struct ExpiredVersions {
  // Later versions were written without knowledge of the expiry, and stay.
  std::int64_t last_written_ms;
  Dot effective_expiry;
  Clock expiry_leaf{};  // The versions of leaf `e`. They all go, with their bindings in leaf `E`.

  Clock dots_in(std::string_view leaf, const Object& object) const {
    Clock dots;
    for (const Version& version : object.versions)
      if (version.hlc.wall_ms() <= last_written_ms || version.dot == effective_expiry ||
          (layout::is_expiry_binding(leaf) &&
           expiry_leaf.contains({version.dot.actor, version.dot.counter + 1})))
        dots.add(version.dot);
    return dots;
  }
};

}  // namespace

absl::Status delete_stale_expiries(Replica& replica, const LazyDeletes& lazy_deletes,
                                   Transaction& tx, HlcClock& hlc, const std::string& leaf) {
  for (const char field : {layout::kExpiryField, layout::kExpiryBindingField}) {
    const std::string key = layout::beside(leaf, field);
    const auto object = lazy_deletes.read_undeleted(tx.view, key);
    if (!object.ok()) return object.status();
    if (object->versions.empty()) continue;
    const absl::Status written = replica.clean_up(tx, hlc, {.key = key});
    if (!written.ok()) return written;
  }
  return absl::OkStatus();
}

bool ExpiredKeys::Expiries::are_due(WallMs time) const {
  const auto is_due = [&](const Version& expiry) {
    const std::int64_t at = layout::due_ms(expiry.value.value_or(""));
    return at != 0 && at <= time.ms;
  };
  if (effective.has_value()) return is_due(*effective);
  return !all.versions.empty() && std::all_of(all.versions.begin(), all.versions.end(), is_due);
}

absl::StatusOr<ExpiredKeys::Expiries> ExpiredKeys::read(const storage::View& view,
                                                        std::string_view leaf) const {
  auto expiry = lazy_deletes_.read_undeleted(view, layout::beside(leaf, layout::kExpiryField));
  if (!expiry.ok()) return expiry.status();
  auto strings = leaves_.read_string_metadata(view, leaf);
  if (!strings.ok()) return strings.status();
  const std::string string_leaf = layout::beside(leaf, layout::kStringField);
  const auto hidden = lazy_deletes_.hidden_in_leaf(view, string_leaf);
  if (!hidden.ok()) return hidden.status();
  hidden->erase_from(string_leaf, *strings);

  Expiries expiries{all_expiries(*std::move(expiry), *strings), {}};
  absl::Status status;
  const Version* effective = effective_expiry(expiries.all, *strings, [&] {
    auto bindings =
        lazy_deletes_.read_undeleted(view, layout::beside(leaf, layout::kExpiryBindingField));
    status = bindings.status();
    return bindings.ok() ? *std::move(bindings) : Object{};
  });
  if (!status.ok()) return status;
  if (effective != nullptr) expiries.effective = *effective;
  return expiries;
}

absl::Status ExpiredKeys::delete_if_expired(Transaction& tx, HlcClock& hlc, const ExpiryPass& pass,
                                            const std::string& leaf, std::size_t& budget) {
  const auto unfinished = unfinished_.extract(leaf);
  const auto expiries = read(tx.view, leaf);
  if (!expiries.ok()) return expiries.status();
  if (!expiries->are_due(pass.until)) return absl::OkStatus();  // The key was renewed.
  if (!is_confirmed(pass, *expiries)) {
    queue_.enqueue(tx.batch, leaf, pass.now);
    return absl::OkStatus();
  }
  if (!expiries->effective.has_value())
    return delete_stale_expiries(replica_, lazy_deletes_, tx, hlc, leaf);
  std::string_view from = storage::collection_prefix(leaf);
  if (!unfinished.empty() && unfinished.mapped().expiry == expiries->effective->dot)
    from = unfinished.mapped().next;
  return delete_leaves(tx, hlc, pass, leaf, *expiries, from, budget);
}

bool ExpiredKeys::is_confirmed(const ExpiryPass& pass, const Expiries& expiries) const {
  if (KV_PLANTED(kExpiredUnheard)) return true;
  const Clock dots = dots_of(expiries.all);
  if (replica_.peers().empty() || replica_.pruned().covers(dots)) return true;
  const bool by_majority = pass.grace.has_value() && expiries.are_due(pass.confirmed_by_majority) &&
                           queue_.is_settled_at_majority(*pass.grace, dots);
  if (by_majority) KV_MARK(kExpiredByMajority);
  return by_majority;
}

absl::Status ExpiredKeys::delete_leaves(Transaction& tx, HlcClock& hlc, const ExpiryPass& pass,
                                        const std::string& leaf, const Expiries& expiries,
                                        std::string_view from, std::size_t& budget) {
  const Version& expiry = *expiries.effective;
  const WallMs at{layout::expiry_ms(expiry.value.value_or(""))};
  if (at.ms == 0) return absl::OkStatus();  // PERSIST has cancelled the expiry.
  std::vector<Item> items;
  bool more = false;
  absl::Status status = replica_.read_range(tx.view, from, layout::siblings_of(leaf).end,
                                            budget / kLeafCost + 1, kMaxValueBytes, items, more);
  if (!status.ok()) return status;
  if (std::any_of(items.begin(), items.end(),
                  [&](const Item& item) { return queue_.may_be_recreated(item.object, at); })) {
    queue_.enqueue(tx.batch, leaf, pass.now);
    return absl::OkStatus();
  }

  // A write's timestamp is ahead of its writer's clock by less than twice the skew.
  ExpiredVersions expired{at.ms + 2 * max_clock_skew_ms(hlc), expiry.dot};
  for (const Version& each : expiries.all.versions)
    if (each.until.ms == 0) expired.expiry_leaf.add(each.dot);
  const auto delete_from = [&](const std::string& key, const Object& object) {
    const Clock dots = expired.dots_in(key, object);
    if (dots.empty()) return absl::OkStatus();
    spend_budget(budget, kLeafCost);
    return replica_.clean_up(tx, hlc, {.key = key, .token = Token{dots, {}}});
  };
  // A string that holds the expiry goes after the other values. The bindings then go last of all,
  // because they keep the expiries of other strings from applying.
  const bool is_in_string = expiry.until.ms != 0;
  for (const Item& item : items) {
    spend_budget(budget, 1);
    // A lazy delete must stay as long as the leaves that it hides.
    if (item.key == leaf || layout::is_lazy_delete(item.key)) continue;
    if (is_in_string && (layout::is_string(item.key) || layout::is_expiry_binding(item.key)))
      continue;
    status = delete_from(item.key, item.object);
    if (!status.ok()) return status;
  }
  if (more) {
    unfinished_[leaf] = {expiry.dot, storage::next_key(items.back().key)};
    queue_.enqueue(tx.batch, leaf, pass.until);
    return absl::OkStatus();
  }

  const auto delete_register = [&](char field) {
    const std::string key = layout::beside(leaf, field);
    const auto object = replica_.read(tx.view, key);
    return object.ok() ? delete_from(key, *object) : object.status();
  };
  if (is_in_string) status = delete_register(layout::kStringField);
  if (status.ok() && !expired.expiry_leaf.empty())
    status = replica_.clean_up(tx, hlc, {.key = leaf, .token = Token{expired.expiry_leaf, {}}});
  if (status.ok() && events_ != nullptr) ++events_->expired_keys;
  return status.ok() && is_in_string ? delete_register(layout::kExpiryBindingField) : status;
}

}  // namespace kv::format2
