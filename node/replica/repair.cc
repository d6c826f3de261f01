// Anti-entropy's half of a replica: which page answers a request, what a page changes here, what the log may forget.
#include <limits>
#include <map>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/replica/replica.h"
#include "node/storage/field_times.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;

namespace {

// Storage keys begin with a policy's number, which is less. From here on a full transfer goes through requests.
constexpr char kBehindAllKeys[] = "\xff";

}  // namespace

std::size_t item_bytes(const Item& item) {
  std::size_t bytes = item.key.size() + 64;
  for (const Version& version : item.object.versions)
    bytes += 32 + (version.value ? version.value->size() : 0);
  return bytes;
}

absl::Status Replica::read_range(const storage::View& view, std::string_view from,
                                 std::string_view end, std::size_t max_items, std::size_t max_bytes,
                                 std::vector<Item>& items, bool& more) const {
  KV_CHECK(max_items > 0, "a range of nothing has no end");
  const std::string prefix = storage::partition_prefix(partition_);
  const std::string first = storage::object_key(partition_, from);
  const std::string to =
      end.empty() ? storage::partition_end(partition_) : storage::object_key(partition_, end);
  more = false;
  std::size_t bytes = 0;
  absl::Status damaged;
  const absl::Status status =
      view.scan(Family::kObjects, first, to, [&](std::string_view key, std::string_view value) {
        if (items.size() >= max_items || (!items.empty() && bytes >= max_bytes)) {
          more = true;
          return false;
        }
        auto object = storage::decode_object(value);
        if (!object.ok()) {
          damaged = object.status();
          return false;
        }
        items.push_back({std::string(key.substr(prefix.size())), *std::move(object), {}});
        bytes += item_bytes(items.back());
        return true;
      });
  return noted(status.ok() ? damaged : status);
}

absl::StatusOr<SyncPage> Replica::answer(const storage::View& view, const SyncRequest& request,
                                         const PageLimits& limits) const {
  SyncPage page;
  page.applied = state_.clock;
  page.is_part = !request.only.empty();
  if (!page.is_part) page.durable = durable_;
  page.floor = state_.floor;
  page.full = request.full;
  page.request = request.request;
  const Clock missing =
      page.is_part ? state_.clock.intersect(request.only) : state_.clock.minus(request.applied);
  if (!request.full) page.unnamed = missing.intersect(state_.pruned);
  if (KV_PLANTED(kCutNotTold)) page.unnamed = page.unnamed.minus(state_.cut);
  absl::Status status;
  if (request.full)
    status = answer_full(view, request, limits, page);
  else if (page.unnamed.empty())
    status = answer_from_log(view, missing, limits, page);
  if (!status.ok()) return status;
  return page;
}

absl::Status Replica::answer_from_log(const storage::View& view, const Clock& missing,
                                      const PageLimits& limits, SyncPage& page) const {
  struct Named {
    Clock dots;
    std::vector<storage::RequestRecord> requests;
  };
  std::map<std::string, Named> by_key;
  std::size_t named = 0;
  std::size_t dots = 0;  // in the page
  std::size_t bytes = 0;
  absl::Status status;
  // Whether the page has it now.
  const auto add_unnamed = [&](const std::string& key, bool even_if_absent) {
    if (by_key.contains(key)) return true;
    auto object = read(view, key);
    if (!absl::IsDataLoss(object.status())) status.Update(object.status());
    if (!object.ok() || (object->empty() && !even_if_absent)) return false;
    by_key.try_emplace(key);
    page.items.push_back({key, *std::move(object), {}});
    bytes += item_bytes(page.items.back());
    return true;
  };
  // An object may hold later writes than those asked for. So a hash field goes with its time, or the
  // peer would show an expired value whose time has been replaced.
  const auto add_rest_of_field = [&](std::string_view key) {
    const std::string time = voted_format_ < 2 ? "" : storage::field_time_key(key);
    if (time.empty() || !add_unnamed(time, false)) return;
    add_unnamed(storage::field_value_beside(time, PolicyKind::kRegister), true);
    add_unnamed(storage::field_value_beside(time, PolicyKind::kCounter), false);
  };
  const auto add = [&](Dot dot, const storage::LogEntry& entry) {
    const std::string_view key = entry.storage_key;
    const auto [it, is_new] = by_key.try_emplace(std::string(key));
    it->second.dots.add(dot);
    status = add_request(view, dot, entry.request, it->second.requests);
    if (!status.ok()) return false;
    ++named;
    ++dots;
    if (!is_new) return true;
    auto object = read(view, key);
    bool is_left_out = absl::IsDataLoss(object.status());
    if (KV_PLANTED(kDamageStopsPage)) is_left_out = false;
    if (is_left_out) {
      KV_MARK(kDamageSkipped);  // the rest can still be handed over; this the peer goes on lacking
      by_key.erase(it);
      --dots;
      return true;
    }
    if (!object.ok()) {
      status = object.status();
      return false;
    }
    page.items.push_back({it->first, *std::move(object), {}});
    bytes += item_bytes(page.items.back());
    add_rest_of_field(it->first);
    return status.ok();
  };
  for (const Clock::Run& run : missing.runs()) {
    if (!status.ok() || page.more) break;
    const std::uint64_t before = named;
    const auto visit = [&](Dot dot, const storage::LogEntry& entry) {
      page.more = bytes >= limits.bytes || dots >= limits.dots;
      if (KV_PLANTED(kPagesUncut)) page.more = false;
      if (page.more) KV_MARK(kPageCut);
      return !page.more && add(dot, entry);
    };
    if (is_damaged()) {
      log_.visit_readable(view, run, visit).IgnoreError();
      continue;
    }
    const absl::Status scanned = log_.visit(view, run, visit);
    if (status.ok()) status = scanned;
    if (status.ok() && !page.more && named - before != run.last - run.first + 1)
      status =
          absl::DataLossError(absl::StrCat("the dot log lacks entries of actor ", run.actor.id));
  }
  // Who asks for a part may lack any other dot, too.
  const bool is_cut = page.more || page.is_part;
  const Clock& may_lack = page.is_part ? state_.clock : missing;
  for (Item& item : page.items) {
    Named& known = by_key[item.key];
    item.dots = std::move(known.dots);
    item.requests = std::move(known.requests);
    if (status.ok() && is_cut && state_.requests > 0) status = name_all(view, may_lack, item);
  }
  return noted(status);
}

// A version brings its own dot along, though the page was cut before that was named: then with its request, too, for nobody
// would name it again.
absl::Status Replica::name_all(const storage::View& view, const Clock& missing, Item& item) const {
  for (const Version& version : item.object.versions) {
    if (item.dots.contains(version.dot) || !missing.contains(version.dot)) continue;
    const Dot dot = version.dot;
    std::optional<std::uint64_t> request;
    const auto find = [&](Dot, const storage::LogEntry& entry) {
      request = entry.request;
      return false;
    };
    const Clock::Run run{dot.actor, dot.counter, dot.counter};
    absl::Status looked = is_damaged() ? absl::OkStatus() : noted(log_.visit(view, run, find));
    if (is_damaged()) looked = log_.visit_readable(view, run, find);
    if (!looked.ok() && !absl::IsDataLoss(looked)) return looked;
    const absl::Status added = add_request(view, dot, request, item.requests);
    if (!added.ok()) return added;
  }
  return absl::OkStatus();
}

absl::Status Replica::answer_full(const storage::View& view, const SyncRequest& request,
                                  const PageLimits& limits, SyncPage& page) const {
  if (is_damaged())  // who walks the keys takes what it does not see for gone
    return absl::UnavailableError("a corrupt replica does not know which keys it holds");
  page.after = request.after;
  if (request.after.starts_with(kBehindAllKeys))
    return answer_requests(view, std::string_view(request.after).substr(1), limits, page);
  const absl::Status status =
      read_range(view, storage::next_key(request.after), "",
                 std::numeric_limits<std::size_t>::max(), limits.bytes, page.items, page.more);
  if (status.ok() && page.more) page.last = page.items.back().key;
  if (!status.ok() || page.more || state_.requests == 0) return status;
  page.more = true;
  page.last = kBehindAllKeys;
  return status;
}

// `after`: how the key of the last one goes on behind what all keys of requests begin with.
absl::Status Replica::answer_requests(const storage::View& view, std::string_view after,
                                      const PageLimits& limits, SyncPage& page) const {
  const std::string prefix = storage::requests_prefix(partition_);
  const std::string from = after.empty() ? prefix : storage::next_key(prefix + std::string(after));
  absl::Status damaged;
  const absl::Status status =
      view.scan(Family::kMeta, from, storage::prefix_end(prefix), [&](auto key, auto value) {
        page.more = page.requests.size() >= limits.dots;
        if (page.more) return false;
        auto request = storage::decode_request(value);
        damaged = request.status();
        if (!request.ok()) return false;
        request->amount = 0;
        page.requests.push_back(*request);
        page.last = kBehindAllKeys + std::string(key.substr(prefix.size()));
        return true;
      });
  if (!page.more) page.last.clear();
  return noted(status.ok() ? damaged : status);
}

absl::Status Replica::take_requests(Transaction& tx, const SyncPage& page) {
  for (const storage::RequestRecord& request : page.requests) {
    const auto known =
        tx.view.get(Family::kMeta, storage::request_key(partition_, request.id.name, request.dot));
    if (!known.ok()) return noted(known.status());
    if (!known->has_value()) remember(tx.batch, request);
  }
  return absl::OkStatus();
}

absl::Status Replica::apply_page(Transaction& tx, const SyncPage& page,
                                 const Transfers& transfers) {
  absl::Status status = apply_items(tx, page.items, transfers, page.applied);
  if (status.ok()) status = take_requests(tx, page);
  if (!status.ok()) return status;
  // Some of these dots may name markers that the sender has dropped.
  bool is_later = page.floor > state_.floor;
  if (KV_PLANTED(kFloorNotTaken)) is_later = false;
  if (is_later) {
    state_.floor = page.floor;
    touch();
  }
  if (KV_PLANTED(kTransferIgnoresAbsent)) return absl::OkStatus();
  return page.full ? apply_absent(tx, page) : absl::OkStatus();
}

absl::Status Replica::apply_absent(Transaction& tx, const SyncPage& page) {
  std::vector<Item> mine;
  bool more = false;
  const std::string end = storage::next_key(page.last);
  const absl::Status status = read_range(tx.view, storage::next_key(page.after), end,
                                         std::numeric_limits<std::size_t>::max(),
                                         std::numeric_limits<std::size_t>::max(), mine, more);
  if (!status.ok()) return status;
  std::map<std::string_view, bool> theirs;
  for (const Item& item : page.items) theirs[item.key] = true;
  for (Item& item : mine)
    if (!theirs.contains(item.key))
      join_item(tx, {item.key, {}, {}}, page.applied, state_.clock, {}, std::move(item.object), {});
  return absl::OkStatus();
}

void Replica::finish_full_transfer(const Clock& theirs) {
  const Clock fresh = theirs.minus(state_.clock);
  if (fresh.empty()) return;
  state_.clock.join(fresh);
  if (KV_PLANTED(kClockReplaced)) state_.clock = theirs;
  state_.pruned.join(fresh);
  touch();
}

}  // namespace kv
