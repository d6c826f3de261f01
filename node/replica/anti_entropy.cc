#include "node/replica/anti_entropy.h"

#include <algorithm>
#include <limits>
#include <map>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/replica/requests/strict_archive.h"
#include "node/storage/keys.h"

namespace kv {

namespace {

// Appends the request that a log entry names, if it is still known. For the dot of a strict key, it
// is preceded by the other requests that the version has archived.
absl::Status add_request(const Replica& replica, const storage::View& view, Dot dot,
                         std::optional<std::uint64_t> name,
                         std::vector<storage::RequestRecord>& out) {
  if (KV_PLANTED(kPageForgetsRequests)) return absl::OkStatus();
  const std::size_t first = out.size();
  while (name.has_value() && out.size() - first < kMaxLineageRequests) {
    const auto request = replica.requests().get(view, *name, dot);
    if (!request.ok()) return request.status();
    if (!request->has_value()) break;
    out.push_back(**request);
    out.back().amount = 0;
    if (KV_PLANTED(kStrictArchiveNotRepaired)) break;
    if (out.back().previous == 0) break;
    KV_MARK(kStrictArchiveRepaired);
    name = out.back().previous;
  }
  std::reverse(out.begin() + static_cast<std::ptrdiff_t>(first), out.end());
  return absl::OkStatus();
}

// The receiver processes the dot of every version, even one that lies beyond the end of the page. It
// will never ask for that dot again, so the version's request id has to come along now.
absl::Status add_requests_of_versions(const Replica& replica, const storage::View& view,
                                      const Clock& missing, Item& item) {
  if (storage::is_strict(item.key)) return absl::OkStatus();  // Its version holds the ids.
  for (const Version& version : item.object.versions) {
    if (item.dots.contains(version.dot) || !missing.contains(version.dot)) continue;
    const Dot dot = version.dot;
    std::optional<std::uint64_t> request;
    const auto find = [&](Dot, const storage::LogEntry& entry) {
      request = entry.request;
      return false;
    };
    const Clock::Run run{dot.actor, dot.counter, dot.counter};
    absl::Status looked = replica.is_corrupt()
                              ? absl::OkStatus()
                              : replica.record_if_corrupt(replica.log().visit(view, run, find));
    if (replica.is_corrupt()) looked = replica.log().visit_readable(view, run, find);
    if (!looked.ok() && !absl::IsDataLoss(looked)) return looked;
    const absl::Status added = add_request(replica, view, dot, request, item.requests);
    if (!added.ok()) return added;
  }
  return absl::OkStatus();
}

absl::Status answer_from_log(const Replica& replica, const storage::View& view,
                             const Clock& missing, const PageLimits& limits, SyncPage& page) {
  struct Named {
    Clock dots;
    std::vector<storage::RequestRecord> requests;
  };
  std::map<std::string, Named> by_key;
  std::size_t named = 0;
  std::size_t dots = 0;  // In the page. A dot with several request ids counts once for each.
  std::size_t bytes = 0;
  absl::Status status;
  // See ReplicaOwner::AddToPage.
  const auto add_unnamed = [&](const std::string& key, bool even_if_absent) {
    if (by_key.contains(key)) return true;
    auto object = replica.read(view, key);
    if (!absl::IsDataLoss(object.status())) status.Update(object.status());
    if (!object.ok() || (object->empty() && !even_if_absent)) return false;
    by_key.try_emplace(key);
    page.items.push_back({key, *std::move(object), {}});
    bytes += item_bytes(page.items.back());
    return true;
  };
  const auto add = [&](Dot dot, const storage::LogEntry& entry) {
    const std::string_view key = entry.storage_key;
    const auto [it, is_new] = by_key.try_emplace(std::string(key));
    it->second.dots.add(dot);
    const std::size_t earlier = it->second.requests.size();
    status = add_request(replica, view, dot, entry.request, it->second.requests);
    if (!status.ok()) return false;
    ++named;
    const std::size_t weight = std::max<std::size_t>(it->second.requests.size() - earlier, 1);
    dots += weight;
    if (!is_new) return true;
    auto object = replica.read(view, key);
    bool is_left_out = absl::IsDataLoss(object.status());
    if (KV_PLANTED(kDamageStopsPage)) is_left_out = false;
    if (is_left_out) {
      KV_MARK(kDamageSkipped);  // The other objects can still be handed over.
      by_key.erase(it);
      dots -= weight;
      return true;
    }
    if (!object.ok()) {
      status = object.status();
      return false;
    }
    page.items.push_back({it->first, *std::move(object), {}});
    bytes += item_bytes(page.items.back());
    if (replica.owner() != nullptr) replica.owner()->add_related(it->first, add_unnamed);
    return status.ok();
  };
  for (const Clock::Run& run : missing.runs()) {
    if (!status.ok() || page.more) break;
    const std::uint64_t before = named;
    const auto visit = [&](Dot dot, const storage::LogEntry& entry) {
      // A large value that was overwritten many times must not take a staged page for each write.
      const bool is_full =
          bytes >= limits.bytes && !(replica.transactional().are_present() &&
                                     by_key.contains(std::string(entry.storage_key)));
      page.more = is_full || dots >= limits.dots;
      if (KV_PLANTED(kPagesUncut)) page.more = false;
      if (page.more) KV_MARK(kPageCut);
      return !page.more && add(dot, entry);
    };
    if (replica.is_corrupt()) {
      replica.log().visit_readable(view, run, visit).IgnoreError();
      continue;
    }
    const absl::Status scanned = replica.log().visit(view, run, visit);
    if (status.ok()) status = scanned;
    if (status.ok() && !page.more && named - before != run.last - run.first + 1)
      status =
          absl::DataLossError(absl::StrCat("the dot log lacks entries of actor ", run.actor.id));
  }
  // A peer that asks for specific dots may lack any other dot, too.
  const bool is_cut = page.more || page.is_part;
  const Clock& may_lack = page.is_part ? replica.clock() : missing;
  for (Item& item : page.items) {
    Named& known = by_key[item.key];
    item.dots = std::move(known.dots);
    item.requests = std::move(known.requests);
    if (status.ok() && is_cut && replica.requests().size() > 0)
      status = add_requests_of_versions(replica, view, may_lack, item);
  }
  return replica.record_if_corrupt(status);
}

// `after` is a cursor of RequestIndex::page().
absl::Status answer_requests(const Replica& replica, const storage::View& view,
                             std::string_view after, const PageLimits& limits, SyncPage& page) {
  auto found = replica.requests().page(view, after, limits.dots);
  if (!found.ok()) return replica.record_if_corrupt(found.status());
  page.requests = std::move(found->requests);
  for (storage::RequestRecord& request : page.requests) request.amount = 0;
  page.more = !found->cursor.empty();
  if (page.more) page.last = kBehindAllKeys + found->cursor;
  return absl::OkStatus();
}

absl::Status answer_full(const Replica& replica, const storage::View& view,
                         const SyncRequest& request, const PageLimits& limits, SyncPage& page) {
  if (replica.is_corrupt())  // The receiver would take every omitted object for deleted.
    return absl::UnavailableError("a corrupt replica does not know which keys it holds");
  page.stable = replica.stable();
  if (KV_PLANTED(kStableDotsLogged)) page.stable = {};
  if (request.after.starts_with(kBehindAllKeys))
    return answer_requests(replica, view, std::string_view(request.after).substr(1), limits, page);
  const absl::Status status = replica.read_range(view, storage::next_key(request.after), "",
                                                 std::numeric_limits<std::size_t>::max(),
                                                 limits.bytes, page.items, page.more);
  if (status.ok() && page.more) page.last = page.items.back().key;
  if (!status.ok() || page.more || replica.requests().size() == 0) return status;
  page.more = true;
  page.last = kBehindAllKeys;
  return status;
}

// A replica that became corrupt during an installation still hands over what it can. The objects that
// it has installed reflect the whole snapshot, but their stored contexts do not say so.
void restore_contexts(const Replica& replica, const storage::Installation& installation,
                      std::vector<Item>& items) {
  for (Item& item : items)
    if (replica.transactional().is_paused(item.key) &&
        !(installation.before.covers(item.dots) &&
          installation.before.covers(dots_of(item.object))))
      item.object.context.join(installation.clock);
}

// Returns the key at which the replica's objects in the range of a full transfer's page reach
// `max_bytes`, if any object follows it there.
absl::StatusOr<std::optional<std::string>> last_joinable_key(const Replica& replica,
                                                             const storage::View& view,
                                                             const SyncPage& page,
                                                             std::size_t max_bytes) {
  const Partition partition = replica.partition();
  const std::size_t overhead = item_bytes(Item{});
  std::size_t bytes = 0;
  std::string last;
  bool has_rest = false;
  const absl::Status scanned = view.scan(
      storage::Family::kObjects, storage::object_key(partition, storage::next_key(page.after)),
      page.last.empty() ? storage::partition_end(partition)
                        : storage::object_key(partition, storage::next_key(page.last)),
      [&](std::string_view key, std::string_view record) {
        has_rest = bytes >= max_bytes;
        if (has_rest) return false;
        bytes += overhead + key.size() + record.size();
        last = key.substr(sizeof partition.value);
        return true;
      });
  if (!scanned.ok()) return replica.record_if_corrupt(scanned);
  if (!has_rest) return std::nullopt;
  return last;
}

}  // namespace

SyncPage empty_answer(const Replica& replica, const SyncRequest& request) {
  SyncPage page;
  page.applied = replica.clock();
  page.is_part = !request.only.empty();
  if (!page.is_part) page.durable = replica.durable();
  page.floor = replica.state().floor;
  page.full = request.full;
  if (request.full) page.after = request.after;
  page.request = request.request;
  return page;
}

absl::StatusOr<SyncPage> answer_sync(const Replica& replica, const storage::View& view,
                                     const SyncRequest& request, const PageLimits& limits) {
  SyncPage page = empty_answer(replica, request);
  const Clock missing = page.is_part ? replica.clock().intersect(request.only)
                                     : replica.clock().minus(request.applied);
  if (!request.full) page.unnamed = missing.intersect(replica.pruned());
  if (KV_PLANTED(kCutNotTold)) page.unnamed = page.unnamed.minus(replica.state().cut);
  absl::Status status;
  if (request.full)
    status = answer_full(replica, view, request, limits, page);
  else if (page.unnamed.empty())
    status = answer_from_log(replica, view, missing, limits, page);
  if (!status.ok()) return status;
  if (const auto& installation = replica.state().installation; installation.has_value())
    restore_contexts(replica, *installation, page.items);
  if (!page.items.empty() || page.full) page.skipped = replica.transactional().skipped();
  return page;
}

absl::StatusOr<SyncPage> answer_whole(const Replica& replica, const storage::View& view,
                                      const SyncRequest& request, const PageLimits& limits) {
  if (!request.full && request.only.empty() &&
      replica.clock().minus(request.applied).count() <= limits.dots) {
    auto page = answer_sync(replica, view, request, limits);
    if (replica.is_corrupt()) return absl::DataLossError(replica.corruption());
    if (!page.ok() || (!page->more && page->unnamed.empty())) return page;
  }
  SyncPage page = empty_answer(replica, request);
  page.needs_snapshot = true;
  return page;
}

absl::StatusOr<std::size_t> count_joinable(const Replica& replica, const storage::View& view,
                                           std::span<const Item> items, std::size_t max_bytes) {
  if (items.size() < 2) return items.size();
  std::size_t count = 0;
  for (std::size_t bytes = 0; count < items.size() && bytes < max_bytes; ++count) {
    const auto record = view.get(storage::Family::kObjects,
                                 storage::object_key(replica.partition(), items[count].key));
    if (!record.ok()) return replica.record_if_corrupt(record.status());
    if (record->has_value()) bytes += (*record)->size();
  }
  if (replica.owner() == nullptr) return count;
  const auto include = [&](const std::string& key, bool) {
    const auto it = std::ranges::find(items, key, &Item::key);
    if (it != items.end()) count = std::max<std::size_t>(count, it - items.begin() + 1);
    return it != items.end();
  };
  for (std::size_t i = 0; i < count && count < items.size(); ++i)
    replica.owner()->add_related(items[i].key, include);
  return count;
}

absl::StatusOr<std::optional<SyncPage>> shorten_page(const Replica& replica,
                                                     const storage::View& view,
                                                     const SyncPage& page, std::size_t max_bytes) {
  std::optional<SyncPage> part;
  if (page.full) {
    const auto last = last_joinable_key(replica, view, page, max_bytes);
    if (!last.ok()) return last.status();
    if (!last->has_value()) return part;
    part.emplace(page).last = **last;
    std::erase_if(part->items, [&](const Item& item) { return item.key > **last; });
  } else {
    const auto count = count_joinable(replica, view, page.items, max_bytes);
    if (!count.ok()) return count.status();
    if (*count == page.items.size()) return part;
    part.emplace(page).items.resize(*count);
  }
  KV_MARK(kPageShortened);
  part->more = true;
  return part;
}

}  // namespace kv
