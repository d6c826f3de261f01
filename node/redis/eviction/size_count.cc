#include "node/redis/eviction/size_count.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "node/keyspace/key_view.h"
#include "node/redis/key/names.h"

namespace kv::redis {
namespace {

constexpr std::size_t kRangeWidth = 32;
// A small database is counted before its first write. A large one takes writes meanwhile.
constexpr std::size_t kFirstLeaves = 2048;
// In leaves read.
constexpr std::size_t kSeekCosts = 8;
constexpr std::size_t kEvictionCosts = 12;
constexpr std::size_t kRecountsInRow = 8;

// Writers wait once they are ahead of eviction by one in so many bytes of the limit.
constexpr std::uint64_t kDebtShare = 16;
// A range that was read for one key gives up more, down to so much below the limit.
constexpr std::uint64_t kSpareShare = 128;
// A key may go before another whose age, or time to live, differs by one in so many.
constexpr std::int64_t kRankTolerance = 8;

// Of a key that a command holds: it is last, and is looked at again soon.
constexpr std::int64_t kHeldRank = SizeRanges::kNoRank - 1;
constexpr std::int64_t kHeldAgainMs = 20;
// Hidden leaves go without a word, and their ranges could then be joined.
constexpr std::int64_t kHiddenAgainMs = 300'000;
// A wide range is read again once one in so many of its times to live is over.
constexpr std::size_t kExpiredShare = 64;

// Where a range ends that has more leaves than these. Takes off those that are left to the next.
std::string cut_after(std::vector<Item>& items) {
  const std::string& last = items.back().key;
  std::string prefix(storage::collection_prefix(last));
  if (storage::is_strict(last) || layout::is_string(last) || items.front().key.starts_with(prefix))
    return storage::next_key(last);
  while (items.back().key.starts_with(prefix)) items.pop_back();
  return prefix;
}

// Counts as LeafWatch::Resize does, or the count would drift with each change. If `view` is given,
// the versions that it hides are left out.
std::size_t bytes_of_leaf(const Item& leaf, KeyView* view = nullptr) {
  std::size_t bytes = 0;
  bool is_there = false;
  for (const Version& version : leaf.object.versions) {
    if (!version.value.has_value()) continue;
    if (view != nullptr && view->hides(leaf.key, version)) continue;
    bytes += version.value->size();
    is_there = true;
  }
  return bytes + (is_there ? leaf.key.size() : 0);
}

}  // namespace

SizeCount::SizeCount(const SizeLimit& limit, std::uint64_t max_bytes, const UseTimes& uses)
    : database_(limit.database), eviction_(limit.eviction), uses_(uses), max_bytes_(max_bytes) {
  start_over();
}

void SizeCount::start_over() {
  ranges_.emplace(storage::keys_with_prefix(database_, ""), kRangeWidth);
  first_leaves_ = kFirstLeaves;
  debt_ = 0;
  widened_at_ = 0;
}

void SizeCount::catch_up(const Keyspace& keyspace, WallMs now) {
  const std::uint64_t generation =
      keyspace.lazy_deletes().flushes().generation(ranges_->all().from);
  if (std::exchange(generation_, generation) != generation) start_over();
  now_ = now;
  ranges_->note_time(now.ms);
  if (bytes() <= max_bytes_) debt_ = 0;
}

// ---- Changes ------------------------------------------------------------------------------------

void SizeCount::on_resize(std::string_view storage_key, const LeafWatch::Resize& resize) {
  if (!storage_key.starts_with(ranges_->all().from)) return;
  if (!storage::is_strict(storage_key)) {
    if (storage::layout_of(storage_key) != database_.layout) return;
    if (layout::is_lazy_delete(storage_key))
      return on_change_of_key(storage::collection_prefix(storage_key), resize.after > 0);
  }
  std::int64_t rank = SizeRanges::kNoRank;
  if (eviction_ == Eviction::kAllKeysLru && resize.after > 0) rank = now_.ms;
  if (eviction_ == Eviction::kVolatileLru && resize.due.ms != 0) rank = now_.ms;
  if (eviction_ == Eviction::kVolatileTtl && resize.due.ms != 0) rank = resize.due.ms;
  const std::size_t before = bytes();
  // TTL records do not count, because one outlives its key for a moment and cannot be evicted.
  ranges_->note_resize(storage_key,
                       layout::is_ttl(storage_key) ? LeafWatch::Resize{0, 0, resize.due} : resize,
                       rank);
  const std::size_t owed = debt_ + bytes() - std::min(debt_ + bytes(), before);
  debt_ = std::min<std::size_t>(owed, bytes() - std::min<std::size_t>(bytes(), max_bytes_));
}

void SizeCount::on_change_of_key(std::string_view prefix, bool is_gone) {
  if (!prefix.starts_with(ranges_->all().from)) return;
  const std::size_t before = bytes();
  ranges_->note_change({std::string(prefix), storage::prefix_end(prefix)}, is_gone);
  debt_ -= std::min(debt_, before - bytes());
}

// ---- Admission ----------------------------------------------------------------------------------

Room SizeCount::room_for(const Args& command) const {
  // It would evict every key, and then itself.
  if (eviction_ != Eviction::kNone && has_argument_above(command, max_bytes_)) return Room::kNone;
  if (first_leaves_ > 0) return Room::kSoon;
  if (bytes() <= max_bytes_) return Room::kEnough;
  const bool may_evict = eviction_ != Eviction::kNone &&
                         (ranges_->has_stale() || ranges_->lowest_rank() != SizeRanges::kNoRank);
  // The rank of a key with a time to live may be outdated, so only work() can tell.
  const bool is_sure = eviction_ == Eviction::kAllKeysLru || debt_ > 0 || is_evicting_;
  if (may_evict) return is_sure && debt_ <= max_bytes_ / kDebtShare ? Room::kEnough : Room::kSoon;
  return ranges_->certainly_live() > max_bytes_ ? Room::kNone : Room::kSoon;
}

// What is certainly over the limit has to go, whatever the stale ranges hold.
bool SizeCount::must_evict() const {
  return ranges_->certainly_live() > max_bytes_ && ranges_->lowest_rank() < kHeldRank;
}

bool SizeCount::is_urgent() const {
  return first_leaves_ > 0 || (bytes() > max_bytes_ && has_work());
}

// ---- Counting -----------------------------------------------------------------------------------

// `leaves`: some of one key.
absl::Status SizeCount::add_key(const DatabaseView& keys, std::span<const Item> leaves,
                                Survey& survey) const {
  const Item& first = leaves.front();
  if (storage::is_strict(first.key)) {  // it counts until a majority has deleted it
    survey.size.live += bytes_of_leaf(first);
    survey.size.stored = survey.size.live;
    return absl::OkStatus();
  }
  // What a dropped database of the other kind has left behind.
  if (storage::layout_of(first.key) != database_.layout) {
    for (const Item& leaf : leaves) survey.size.stored += bytes_of_leaf(leaf);
    return absl::OkStatus();
  }
  KeyView view(keys.keyspace, keys.view, keys.now, database_, storage::collection_of(first.key));
  std::string name = shown_key(view.stored_name());
  const bool is_cut_off = survey.range.from.starts_with(storage::collection_prefix(first.key)) &&
                          survey.range.from != storage::collection_prefix(first.key);
  if (!is_cut_off) view.take_ttls_from(leaves);
  const std::int64_t expires_ms = view.lifetime().deadline.ms;
  if (!view.status().ok()) return view.status();
  const bool is_expired = view.lifetime().has_ended();
  if (is_cut_off) survey.size.begins_expired = is_expired;
  survey.ends_expired = is_expired;

  std::size_t live = 0;
  std::int64_t written_ms = 0;
  bool has_time = false;  // only the range with the time has to look at it again
  for (const Item& leaf : leaves) {
    has_time |= layout::is_ttl(leaf.key);
    if (layout::is_lazy_delete(leaf.key) || layout::is_ttl(leaf.key)) continue;
    survey.size.stored += bytes_of_leaf(leaf);
    if (!is_expired || view.hidden().horizon != Hlc{}) live += bytes_of_leaf(leaf, &view);
    written_ms = std::max(written_ms, greatest_hlc(leaf.object).wall_ms());
    has_time |= layout::is_expiry(leaf.key) || layout::is_string(leaf.key);
  }
  survey.size.live += live;
  if (live == 0) return absl::OkStatus();
  if (expires_ms > 0 && has_time) survey.expiries.push_back(expires_ms);
  if (eviction_ == Eviction::kNone || (eviction_ != Eviction::kAllKeysLru && expires_ms == 0))
    return absl::OkStatus();
  const std::int64_t rank =
      is_lru(eviction_)
          ? std::max(written_ms, uses_.find(UseTimes::hash_of(database_.name, name)).ms)
          : expires_ms;
  survey.size.rank = std::min(survey.size.rank, rank);
  survey.candidates.push_back({rank, std::move(name)});
  return absl::OkStatus();
}

// Of the range, or of its beginning.
absl::StatusOr<SizeCount::Survey> SizeCount::survey(const DatabaseView& keys,
                                                    storage::KeyRange range) const {
  const std::size_t width = ranges_->width();
  std::vector<Item> items;
  bool more = false;
  const absl::Status read = keys.keyspace.replica().read_range(
      keys.view, range.from, range.end, width, 4 * width * SizeRanges::kBytesPerLeaf, items, more);
  if (!read.ok()) return read;
  if (more) range.end = cut_after(items);
  Survey found{.range = std::move(range)};
  found.size.leaves = items.size();
  for (auto first = items.cbegin(); first != items.cend();) {
    const std::string_view prefix = storage::collection_prefix(first->key);
    auto end = first + 1;
    while (end != items.cend() && !storage::is_strict(prefix) && end->key.starts_with(prefix))
      ++end;
    if (const absl::Status added = add_key(keys, {first, end}, found); !added.ok()) return added;
    first = end;
  }
  if (!found.expiries.empty()) {
    std::ranges::sort(found.expiries);
    found.size.until_ms = found.expiries[found.expiries.size() / kExpiredShare];
  }
  if (found.size.stored != found.size.live)
    found.size.until_ms = std::min(found.size.until_ms, keys.now.ms + kHiddenAgainMs);
  if (!items.empty() && !storage::is_strict(items.back().key))
    found.last_key = storage::collection_prefix(items.back().key);
  return found;
}

void SizeCount::record(const Survey& survey, std::size_t& budget) {
  const std::size_t cost =
      kSeekCosts + survey.size.leaves + survey.size.stored / SizeRanges::kBytesPerLeaf;
  budget -= std::min(budget, cost);
  first_leaves_ -= std::min(first_leaves_, survey.size.leaves);
  ranges_->set(survey.range, survey.size);
  // The ranges with the rest of a large key learn here that it has expired, or got more time.
  const std::string& end = survey.range.end;
  if (!survey.last_key.empty() && end.starts_with(survey.last_key) &&
      ranges_->begins_expired(end) == !survey.ends_expired)
    ranges_->note_change({end, storage::prefix_end(survey.last_key)}, survey.ends_expired);
}

absl::Status SizeCount::recount(const DatabaseView& keys, std::size_t& budget) {
  const auto found = survey(keys, ranges_->first_stale());
  if (!found.ok()) return found.status();
  record(*found, budget);
  ranges_->join_around(found->range.from);
  return absl::OkStatus();
}

// ---- Evicting -----------------------------------------------------------------------------------

// The rank of a range may be too low, since its keys were used or have gone. Reading it tells.
absl::Status SizeCount::evict_some(const DatabaseView& keys, std::size_t& budget,
                                   const Evictor& evictor) {
  auto found = survey(keys, ranges_->lowest_ranked());
  if (!found.ok()) return found.status();
  std::vector<Candidate>& candidates = found->candidates;
  const auto is_held = [&](const Candidate& each) { return evictor.is_held(each.key); };
  const bool has_held = std::erase_if(candidates, is_held) > 0;
  if (has_held) found->size.until_ms = std::min(found->size.until_ms, keys.now.ms + kHeldAgainMs);
  found->size.rank = has_held ? kHeldRank : SizeRanges::kNoRank;
  record(*found, budget);
  std::ranges::sort(candidates);

  std::int64_t most_rank = ranges_->lowest_rank();  // of the other ranges
  if (!candidates.empty()) {
    const std::int64_t lowest = std::min(most_rank, candidates.front().rank);
    most_rank = std::max(most_rank, lowest + std::abs(keys.now.ms - lowest) / kRankTolerance);
  }
  std::uint64_t target = max_bytes_;
  for (const Candidate& each : candidates) {
    if (each.rank > most_rank || ranges_->certainly_live() <= target) {
      ranges_->lower_rank(found->range.from, each.rank);
      break;
    }
    budget -= std::min(budget, kEvictionCosts);
    if (!evictor.evict(each.key)) continue;
    target = max_bytes_ - max_bytes_ / kSpareShare;
    is_evicting_ = true;
  }
  ranges_->join_around(found->range.from);
  return absl::OkStatus();
}

absl::Status SizeCount::work(const DatabaseView& keys, std::size_t& budget,
                             const Evictor* evictor) {
  absl::Status status;
  if (budget > 0) is_evicting_ = false;
  for (std::size_t in_row = 0; budget > 0 && status.ok();) {
    const bool evicts = evictor != nullptr && must_evict();
    if (ranges_->has_stale() && (!evicts || in_row < kRecountsInRow)) {
      ++in_row;
      status = recount(keys, budget);
    } else if (evicts) {
      in_row = 0;
      status = evict_some(keys, budget, *evictor);
    } else {
      break;
    }
  }
  if (!ranges_->has_stale()) first_leaves_ = 0;
  is_evicting_ &= budget == 0;
  return status;
}

// Stale ranges cannot be joined, so widening may not help at once.
void SizeCount::fit_memory(std::size_t most_bytes) {
  if (ranges_->memory() <= std::max(most_bytes, widened_at_ + widened_at_ / 4)) return;
  ranges_->widen();
  widened_at_ = ranges_->memory();
}

}  // namespace kv::redis
