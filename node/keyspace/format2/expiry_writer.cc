#include "node/keyspace/format2/expiry_writer.h"

#include <algorithm>
#include <cstddef>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace kv::format2 {
namespace {

// True if `name`, a dot as to_string() gives it, names a write that the replica has not processed.
bool is_unprocessed(const Replica& replica, const std::string& name) {
  const std::size_t colon = name.find(':');
  Dot dot;
  return colon != std::string::npos && absl::SimpleHexAtoi(name.substr(0, colon), &dot.actor.id) &&
         absl::SimpleAtoi(name.substr(colon + 1), &dot.counter) && !replica.clock().contains(dot);
}

}  // namespace

absl::Status ExpiryWriter::prepare(KeyChange& change,
                                   absl::FunctionRef<absl::Status()> delete_key) {
  add_expiry(change);
  if (!change.is_cleared && change.writes.empty()) return view_.status();
  // The new writes must not revive expired leaves, nor an expiry that was set concurrently with a
  // delete of the key.
  const bool has_leftovers = view_.type() == KeyType::kNone && view_.ttls().old.has_any;
  const bool must_delete = change.is_cleared && (has_leftovers || view_.has_contents());
  absl::Status status = view_.status();
  if (status.ok() && must_delete) status = delete_key();
  if (status.ok() && !change.is_cleared && has_leftovers) status = hide_leftovers(delete_key);
  if (!status.ok() || change.expiry.value_or(0) == 0 || !view_.may_revive()) return status;
  return target_.keyspace.provisional_deletes().repeat_provisional_delete(
      target_.tx, target_.hlc, view_.database(), view_.stored_name(), target_.deltas);
}

void ExpiryWriter::add_expiry(KeyChange& change) {
  const bool assigns_string = change.assigns_string();
  // An expiry applies to one version of a string, so the new version has to take it over.
  if (!change.expiry.has_value() && assigns_string && !change.is_cleared)
    change.expiry = view_.expires_ms();
  if (!change.expiry.has_value()) return;
  const std::int64_t ms = *change.expiry;
  if (!assigns_string) return add_separate_expiry(change, ms);
  if (ms != 0 && view_.keyspace().replica().voted_format() < 2)
    return change.writes.push_back({view_.storage_key(layout::kExpiryLeaf.name), absl::StrCat(ms)});
  change.writes.back().until = WallMs{ms};
  remove_expiry_leaves(change, /*first=*/false);
}

void ExpiryWriter::add_separate_expiry(KeyChange& change, std::int64_t ms) {
  const bool is_string = !change.is_cleared && view_.type() == KeyType::kString;
  const Object strings = is_string ? view_.string_metadata() : Object{};
  const Version* string = latest_of(strings.versions);
  const std::int64_t in_string_ms = string == nullptr ? 0 : string->until.ms;
  if (ms == 0 && in_string_ms == 0) return remove_expiry_leaves(change, /*first=*/true);
  if (ms == 0 && view_.expires_ms() == 0) return;
  const std::string leaf = view_.storage_key(layout::kExpiryLeaf.name);
  if (string == nullptr) {
    // The expiry goes first. Otherwise a crash between two batches would leave a key without it.
    change.writes.insert(change.writes.begin(), LeafWrite{leaf, absl::StrCat("0", ms)});
    return;
  }
  change.writes.push_back(
      {view_.storage_key(layout::kExpiryBindingLeaf.name), to_string(string->dot)});
  change.writes.push_back(
      {leaf, absl::StrCat(ms == 0 ? -in_string_ms : ms), in_string_ms == 0 ? Hlc{} : string->hlc});
}

void ExpiryWriter::remove_expiry_leaves(KeyChange& change, bool first) {
  if (view_.ttls().old.leaf.empty() || change.is_cleared || view_.type() == KeyType::kNone) return;
  std::vector<LeafWrite>& writes = change.writes;
  const auto others = static_cast<std::ptrdiff_t>(writes.size());
  for (const layout::LeafName& leaf : {layout::kExpiryLeaf, layout::kExpiryBindingLeaf})
    if (view_.has_value(leaf)) writes.push_back({view_.storage_key(leaf.name), std::nullopt});
  if (first) std::rotate(writes.begin(), writes.begin() + others, writes.end());
}

// Another replica may have renewed the key, so its leaves are hidden instead of deleted if possible.
absl::Status ExpiryWriter::hide_leftovers(absl::FunctionRef<absl::Status()> delete_key) {
  const StoredExpiry& expiry = view_.ttls().old;
  // Expiries without effect must stay: they may apply to a string that has yet to arrive.
  if (expiry.ms == 0 && view_.keyspace().replica().voted_format() >= 2) return view_.status();
  ProvisionalDeletes& deletes = target_.keyspace.provisional_deletes();
  if (view_.is_expired() &&
      deletes.may_delete_provisionally(view_.database(), view_.stored_name())) {
    absl::Status status = target_.append(
        deletes.delete_provisionally(target_.tx, target_.hlc, view_.database(), view_.stored_name(),
                                     expiry.dot, WallMs{expiry.ms}));
    if (status.ok()) view_.invalidate_deletes();
    return status;
  }
  if (view_.is_expired() || !view_.may_revive()) return delete_key();
  for (const layout::LeafName& leaf : {layout::kExpiryLeaf, layout::kExpiryBindingLeaf}) {
    if (!view_.has_value(leaf)) continue;
    if (absl::Status written = target_.write({.key = view_.storage_key(leaf.name)}); !written.ok())
      return written;
  }
  return view_.status();
}

// A write with a token has to spare provisionally deleted versions by itself.
absl::Status ExpiryWriter::spare_early_expiries(KeyWrite& write) {
  if (!layout::is_expiry(write.key) && !layout::is_expiry_binding(write.key))
    return absl::OkStatus();
  const Replica& replica = view_.keyspace().replica();
  const bool is_provisional = view_.deletes().is_provisional;
  const auto bindings =
      replica.read(target_.tx.view, layout::beside(write.key, layout::kExpiryBindingField));
  if (!bindings.ok()) return bindings.status();
  Clock spared;  // An expiry has the dot that follows its binding's.
  for (const Version& binding : bindings->versions)
    if (is_unprocessed(replica, binding.value.value_or("")))
      spared.add_run({binding.dot.actor, binding.dot.counter, binding.dot.counter + 1});
  if (spared.empty()) return absl::OkStatus();
  const auto stored = replica.read(target_.tx.view, write.key);
  if (!stored.ok()) return stored.status();
  if (is_provisional) spared.join(view_.hidden().dots_in(storage::policy_of(write.key), *stored));
  write.token = Token{dots_of(*stored).minus(spared), {}};
  return absl::OkStatus();
}

}  // namespace kv::format2
