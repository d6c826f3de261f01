#include "node/replica/requests/request_index.h"

#include <algorithm>
#include <cstdlib>
#include <tuple>

#include "absl/container/inlined_vector.h"
#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/replica/requests/legacy_requests.h"
#include "node/replica/requests/name_filter.h"
#include "node/replica/requests/request_table.h"
#include "node/storage/keys.h"

namespace kv {

using storage::RequestRecord;

namespace {

constexpr std::uint64_t kLegacyGeneration = 0;
constexpr std::int64_t kGenerationsPerWindow = 4;
// Wrong clocks can delay expiry. With this many generations, the newest one stays open.
constexpr std::size_t kMaxGenerations = 16;
// Putting this many names into a filter counts as one unit of maintenance work.
constexpr std::size_t kNamesPerEntry = 4;

using GenerationNumbers = absl::InlinedVector<std::uint64_t, 8>;

RequestTable request_table(Partition partition, std::uint64_t generation) {
  return generation == kLegacyGeneration ? legacy_requests::table(partition)
                                         : RequestTable::of_generation(partition, generation);
}

// Returns the generations that may have the name, oldest first, or all of them if none is given.
GenerationNumbers generations_with(const RequestGenerations& generations,
                                   std::optional<std::uint64_t> name) {
  GenerationNumbers numbers;
  if (generations.legacy_size > 0) numbers.push_back(kLegacyGeneration);
  if (KV_PLANTED(kLegacyRequestsIgnored) && !generations.all.empty()) numbers.clear();
  for (const RequestGeneration& each : generations.all)
    if (!name.has_value() || each.filtered_to.has_value() || each.filter->may_contain(*name))
      numbers.push_back(each.number);
  return numbers;
}

std::string position_of_request(const RequestRecord& request) {
  return storage::request_key("", request.id.name, request.dot);
}

// Returns the time by which the generation expires, or nullopt if that is not known now.
std::optional<RequestClocks::Bounds> clock_for(const RequestGeneration& generation,
                                               const RequestClocks& clocks) {
  if (generation.has_strict) return clocks.majority;
  return RequestClocks::Bounds{clocks.wall, clocks.wall};
}

bool has_window_passed(const RequestGeneration& generation, WallMs now, std::int64_t window_ms) {
  return generation.is_closed && generation.time.ms != 0 &&
         generation.time.ms + window_ms <= now.ms;
}

// Closes the open generation if it is due, and gives closed ones the time from which their window
// counts. Returns whether anything has changed.
bool close_generations(std::vector<RequestGeneration>& all, const RequestClocks& clocks,
                       std::int64_t window_ms) {
  bool has_changed = false;
  for (RequestGeneration& each : all) {
    if (!each.is_closed && all.size() < kMaxGenerations &&
        std::abs(clocks.wall.ms - each.time.ms) >= window_ms / kGenerationsPerWindow) {
      each.is_closed = has_changed = true;
      each.time = {};
    }
    const auto now = clock_for(each, clocks);
    if (!each.is_closed || !now.has_value()) continue;
    // A time from a clock that was far ahead must not keep the records for longer.
    const bool is_ahead = each.time.ms > now->latest.ms + window_ms;
    if (is_ahead) KV_MARK(kRequestAhead);
    if (each.time.ms != 0 && !is_ahead) continue;
    each.time = now->latest;
    has_changed = true;
  }
  return has_changed;
}

// Continues to rebuild the generation's filter, and returns how much of `budget` it has used.
absl::StatusOr<std::size_t> rebuild_filter(const storage::View& view, Partition partition,
                                           RequestGeneration& generation, std::size_t budget) {
  std::size_t names = 0;
  std::optional<std::string> stopped_at;
  const absl::Status status =
      request_table(partition, generation.number)
          .visit_after(view, generation.filtered_to.value(), [&](const RequestRecord& request) {
            if (KV_PLANTED(kRequestFilterNotRebuilt)) return false;
            generation.filter->add(request.id.name);
            if (++names == budget * kNamesPerEntry) stopped_at = position_of_request(request);
            return !stopped_at.has_value();
          });
  if (!status.ok()) return status;
  KV_MARK(kRequestFilterRebuilt);
  generation.filtered_to = std::move(stopped_at);
  return names / kNamesPerEntry;
}

}  // namespace

bool counts_before(const RequestRecord& a, const RequestRecord& b) {
  if (KV_PLANTED(kLeastDotCounts)) return a.dot < b.dot;
  const auto rank = [](const RequestRecord& each) {
    return std::tuple(each.attempt.kind, each.attempt.is_described() ? each.hlc : Hlc{}, each.dot);
  };
  return rank(a) < rank(b);
}

RequestIndex::RequestIndex(Partition partition, std::uint64_t size)
    : partition_(partition), size_(size), is_ready_(size == 0) {}

void RequestIndex::reset() {
  size_ = 0;
  is_ready_ = true;
  generations_ = {};
}

std::shared_ptr<NameFilter> RequestIndex::new_filter(std::uint64_t expected) const {
  if (budget_ == nullptr)
    budget_ = std::make_shared<FilterBudget>(FilterBudget{RequestLimits{}.filter_bytes});
  return std::make_shared<NameFilter>(budget_, expected + expected / 4);
}

absl::Status RequestIndex::ready(const storage::View& view) const {
  if (is_ready_) return absl::OkStatus();
  auto stored = read_generations(view, partition_, size_);
  if (!stored.ok()) return stored.status();
  generations_ = *std::move(stored);
  for (RequestGeneration& each : generations_.all) {
    each.filter = new_filter(each.size);
    each.filtered_to.emplace();
    last_number_ = each.number;
  }
  is_ready_ = true;
  return absl::OkStatus();
}

// ---- Lookups ------------------------------------------------------------------------------------

absl::StatusOr<std::vector<StoredRequest>> RequestIndex::named(const storage::View& view,
                                                               std::uint64_t name) const {
  if (const absl::Status status = ready(view); !status.ok()) return status;
  std::vector<StoredRequest> requests;
  for (const std::uint64_t number : generations_with(generations_, name)) {
    const absl::Status status = request_table(partition_, number)
                                    .visit_named(view, name, [&](const RequestRecord& request) {
                                      requests.push_back({request, number});
                                      return true;
                                    });
    if (!status.ok()) return status;
  }
  std::sort(requests.begin(), requests.end(), counts_before);
  return requests;
}

absl::StatusOr<std::optional<RequestRecord>> RequestIndex::get(const storage::View& view,
                                                               std::uint64_t name, Dot dot) const {
  if (const absl::Status status = ready(view); !status.ok()) return status;
  for (const std::uint64_t number : generations_with(generations_, name)) {
    auto request = request_table(partition_, number).get(view, name, dot);
    if (!request.ok() || request->has_value()) return request;
  }
  return std::nullopt;
}

absl::StatusOr<std::optional<RequestRecord>> RequestIndex::find(const storage::View& view,
                                                                const RequestId& id) const {
  const auto requests = named(view, id.name);
  if (!requests.ok()) return requests.status();
  if (requests->empty()) return std::nullopt;
  const auto made = std::find_if(requests->begin(), requests->end(),
                                 [&](const RequestRecord& request) { return request.id == id; });
  const RequestRecord& found = made == requests->end() ? requests->front() : *made;
  return found;
}

// Pages are ordered by name across all generations. expire() moves records into newer generations, so
// a slow transfer that took one generation after another might never end.
absl::StatusOr<RequestIndex::Page> RequestIndex::page(const storage::View& view,
                                                      std::string_view cursor,
                                                      std::size_t limit) const {
  if (const absl::Status status = ready(view); !status.ok()) return status;
  const auto precedes = [](const RequestRecord& a, const RequestRecord& b) {
    return std::tie(a.id.name, a.dot) < std::tie(b.id.name, b.dot);
  };
  // The first records of all generations. One more than the limit shows that another page follows.
  std::vector<RequestRecord> first;
  for (const std::uint64_t number : generations_with(generations_, std::nullopt)) {
    const std::size_t earlier = first.size();
    const auto add = [&](const RequestRecord& request) {
      if (earlier > limit && precedes(first[limit], request)) return false;
      first.push_back(request);
      return first.size() - earlier <= limit;
    };
    const absl::Status status = request_table(partition_, number).visit_after(view, cursor, add);
    if (!status.ok()) return status;
    std::inplace_merge(first.begin(), first.begin() + static_cast<std::ptrdiff_t>(earlier),
                       first.end(), precedes);
    first.resize(std::min(first.size(), limit + 1));
  }
  Page found{std::move(first), ""};
  if (found.requests.size() > limit) {
    found.requests.pop_back();
    found.cursor = position_of_request(found.requests.back());
  }
  return found;
}

// ---- Changes ------------------------------------------------------------------------------------

void RequestIndex::add(Transaction& tx, const RequestRecord& request) {
  KV_CHECK(is_ready_, "the generations are read before a record is added");
  std::vector<RequestGeneration>& all = generations_.all;
  ++size_;
  if (!are_generations_allowed_ && all.empty()) {
    ++generations_.legacy_size;
    return legacy_requests::add(tx.batch, partition_, request);
  }
  bool has_changed = all.empty() || all.back().is_closed;
  if (has_changed) {
    if (generations_.legacy_size > 0) KV_MARK(kRequestFormatsMixed);
    all.push_back({.number = ++last_number_,
                   .time = tx.wall,
                   .filter = new_filter(all.empty() ? 0 : all.back().size)});
  }
  RequestGeneration& open = all.back();
  ++open.size;
  open.filter->add(request.id.name);
  request_table(partition_, open.number).put(tx.batch, request);
  has_changed |= request.is_strict && !std::exchange(open.has_strict, true);
  if (has_changed) store_generations(tx.batch, partition_, generations_);
}

absl::Status RequestIndex::add_missing(Transaction& tx,
                                       const std::vector<RequestRecord>& requests) {
  for (const RequestRecord& request : requests) {
    const auto known = get(tx.view, request.id.name, request.dot);
    if (!known.ok()) return known.status();
    if (!known->has_value()) add(tx, request);
  }
  return absl::OkStatus();
}

void RequestIndex::update(storage::WriteBatch& batch, const StoredRequest& request) const {
  request_table(partition_, request.generation).put(batch, request);
}

// ---- Maintenance --------------------------------------------------------------------------------

absl::StatusOr<std::size_t> RequestIndex::maintain(Transaction& tx, const RequestClocks& clocks,
                                                   const RequestLimits& limits, std::size_t budget,
                                                   absl::FunctionRef<bool(Dot)> is_stable) {
  if (KV_PLANTED(kRequestsNeverDropped)) return 0;
  if (const absl::Status status = ready(tx.view); !status.ok()) return status;
  std::vector<RequestGeneration>& all = generations_.all;
  std::int64_t window_ms = limits.window_ms;
  if (KV_PLANTED(kRequestsDroppedEarly)) window_ms = 0;
  if (close_generations(all, clocks, window_ms))
    store_generations(tx.batch, partition_, generations_);

  std::size_t used = 0;
  if (generations_.legacy_size > 0) {
    const auto done =
        legacy_requests::drop_old(tx, partition_, size_, clocks.wall, limits, budget, is_stable);
    if (!done.ok()) return done.status();
    used = done->visited;
    size_ -= done->dropped;
    generations_.legacy_size -= done->dropped;
    if (done->dropped > 0 && !all.empty()) store_generations(tx.batch, partition_, generations_);
  }
  for (std::size_t place = 0; place < all.size() && used < budget;) {
    const auto now = clock_for(all[place], clocks);
    absl::StatusOr<std::size_t> done = 0;
    if (now.has_value() && has_window_passed(all[place], now->earliest, window_ms))
      done = expire(tx, place, limits.room_for_absent(), budget - used, is_stable);
    else if (RequestGeneration& live = all[place++]; live.filtered_to.has_value())
      done = rebuild_filter(tx.view, partition_, live, budget - used);
    if (!done.ok()) return done;
    used += *done;
  }
  return used;
}

absl::StatusOr<std::size_t> RequestIndex::expire(Transaction& tx, std::size_t place,
                                                 std::uint64_t room, std::size_t budget,
                                                 absl::FunctionRef<bool(Dot)> is_stable) {
  RequestGeneration& expired = generations_.all[place];
  const RequestTable table = request_table(partition_, expired.number);
  room -= std::min(room, size_ - expired.size);
  std::vector<RequestRecord> kept;
  std::size_t visited = 0;
  if (room > 0) {
    std::string stopped_at;
    const absl::Status status =
        table.visit_after(tx.view, expired.swept_to, [&](const RequestRecord& request) {
          if (!request.is_strict && !is_stable(request.dot)) kept.push_back(request);
          if (++visited == budget) stopped_at = position_of_request(request);
          return visited < budget && kept.size() < room;
        });
    if (!status.ok()) return status;
    expired.swept_to = std::move(stopped_at);
  }
  if (visited < budget) {
    KV_MARK(kRequestDropped);
    table.erase_all(tx.batch);
    size_ -= expired.size;
    generations_.all.erase(generations_.all.begin() + static_cast<std::ptrdiff_t>(place));
  } else {
    for (const RequestRecord& request : kept) table.erase(tx.batch, request.id.name, request.dot);
    size_ -= kept.size();
    expired.size -= kept.size();
  }
  for (const RequestRecord& request : kept) {
    KV_MARK(kRequestKept);
    add(tx, request);
  }
  store_generations(tx.batch, partition_, generations_);
  return visited;
}

std::uint64_t RequestIndex::backlog(const storage::View& view, WallMs wall,
                                    const RequestLimits& limits, std::size_t most) const {
  if (!ready(view).ok()) return 0;
  std::uint64_t count = 0;
  if (generations_.legacy_size > 0)
    count =
        legacy_requests::count_until(view, partition_, WallMs{wall.ms - limits.window_ms}, most);
  for (const RequestGeneration& each : generations_.all)
    if (each.filtered_to.has_value() || has_window_passed(each, wall, limits.window_ms))
      count += each.size;
  return count;
}

}  // namespace kv
