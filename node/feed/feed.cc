#include "node/feed/feed.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/hash.h"
#include "node/base/simulation.h"
#include "node/storage/keys.h"
#include "node/storage/record_codec.h"

namespace kv {
namespace {

constexpr char kAdvice[] =
    "; what changed since cannot be told: start a new watch, then read the current state";

constexpr std::size_t kMaxParked = 32;
constexpr std::size_t kLargeCommitBytes = 1 << 20;

std::size_t size_of(const storage::CommittedChange& change) {
  std::size_t bytes = sizeof(change);
  for (const storage::ChangedObject& object : change.objects)
    bytes += sizeof(object) + object.key.size() + (object.record ? object.record->size() : 0);
  for (const std::string& key : change.due) bytes += sizeof(key) + key.size();
  return bytes;
}

// An engine names no object where it erases a range of them unread, which is how damage is discarded. What follows is no
// continuation: the same dots are processed again.
bool discards(const storage::CommittedChange& change) {
  return std::any_of(change.objects.begin(), change.objects.end(),
                     [](const storage::ChangedObject& object) { return object.key.empty(); });
}

}  // namespace

absl::Status watch_too_old(std::string_view why) {
  KV_MARK(kWatchTooOld);
  return absl::OutOfRangeError(absl::StrCat("the token is too old: ", std::string(why), kAdvice));
}

std::uint64_t binding_of(const storage::KeyRange& range) {
  return stable_hash(absl::StrCat(range.from.size(), " ", range.from, range.end));
}

bool is_watched(const storage::KeyRange& range, std::string_view key) {
  return key >= range.from && (range.end.empty() || key < range.end);
}

absl::StatusOr<std::vector<Version>> shown_by(std::string_view key,
                                              const std::optional<std::string>& record,
                                              WallMs wall) {
  auto object = record.has_value() ? storage::decode_object(*record) : Object();
  if (!object.ok()) return object.status();
  auto shown = storage::policy_of(key).shown(without_expired(std::move(object->versions), wall));
  std::erase_if(shown, [](const Version& version) { return !version.value.has_value(); });
  return shown;
}

absl::StatusOr<std::uint64_t> Feed::identity() const {
  std::string actors;
  absl::Status damaged;
  const absl::Status scanned =
      engine_.scan(storage::Family::kMeta, storage::replica_prefix(),
                   storage::prefix_end(storage::replica_prefix()),
                   [&](std::string_view key, std::string_view value) {
                     const auto replica = storage::decode_replica(value);
                     if (!replica.ok())
                       damaged = replica.status();
                     else
                       absl::StrAppend(&actors, std::string(key), replica->actor.id, " ");
                     return damaged.ok();
                   });
  if (!scanned.ok()) return scanned;
  if (!damaged.ok()) return damaged;
  return stable_hash(actors);
}

absl::StatusOr<Watch> Feed::open(storage::KeyRange range, const std::optional<std::string>& token) {
  const auto feed = identity();
  if (!feed.ok()) return feed.status();
  Watch watch;
  watch.binding_ = binding_of(range);
  watch.range_ = std::move(range);
  watch.feed_ = *feed;
  if (!token.has_value()) {
    watch.place_.next = {engine_.position(), 0};
    return watch;
  }
  const auto from = decode_watch_token(*token, watch.binding_);
  if (!from.ok()) return from.status();
  // All directories without replicas have the same identity, so it cannot reveal a replaced disk.
  bool is_of_another = from->feed != *feed || *feed == stable_hash("");
  if (KV_PLANTED(kWatchOfAnyFeed)) is_of_another = false;
  if (is_of_another)
    return watch_too_old(
        "it is of another node, or of before this one held other keys or may have lost writes (a "
        "power failure, another disk)");
  if (KV_PLANTED(kWatchNeverResumes)) return watch_too_old("no token is good enough");
  watch.place_.next = from->next;
  if (KV_PLANTED(kWatchResumesLate) && watch.place_.next.event > 0)
    watch.place_.next.event = UINT32_MAX;
  if (KV_PLANTED(kWatchRepeats)) watch.place_.next.event = 0;
  auto reader = engine_.changes(watch.place_.next.commit);
  if (KV_PLANTED(kWatchSkipsGap) && absl::IsOutOfRange(reader.status())) {
    watch.place_.next = {engine_.position(), 0};
    return watch;
  }
  if (absl::IsOutOfRange(reader.status()))
    return watch_too_old("this node keeps no changes of so long ago");
  if (!reader.ok()) return reader.status();
  watch.place_.own = *std::move(reader);
  return watch;
}

void Feed::forget_tail() {
  tail_.clear();
  tail_bytes_ = 0;
  tail_end_ = 0;
  reader_.reset();
}

void Feed::reach_back(std::uint64_t position) {
  const std::uint64_t start = tail_.empty() ? tail_end_ : tail_.front().at;
  if (position >= start || position <= out_of_reach_ || 2 * tail_bytes_ > limits_.tail_bytes)
    return;
  const auto reader = engine_.changes(position);
  std::vector<storage::CommittedChange> earlier;
  std::size_t bytes = tail_bytes_;
  for (std::uint64_t at = position; at < start; at = earlier.back().next) {
    const bool is_read = reader.ok() && (*reader)->next(earlier.emplace_back()).value_or(false);
    if (is_read) bytes += size_of(earlier.back());
    if (is_read && bytes <= limits_.tail_bytes) continue;
    out_of_reach_ = position;
    return;
  }
  std::move(earlier.rbegin(), earlier.rend(), std::front_inserter(tail_));
  tail_bytes_ = bytes;
}

absl::Status Feed::advance() {
  if (tail_end_ == 0) {
    tail_end_ = engine_.position();
    auto reader = engine_.changes(tail_end_);
    if (!reader.ok()) return reader.status();
    reader_ = *std::move(reader);
  }
  storage::CommittedChange change;
  while (true) {
    const auto found = reader_->next(change);
    if (!found.ok()) {
      forget_tail();  // to begin anew; watchers read by themselves, and find out what is kept
      return absl::IsOutOfRange(found.status()) ? absl::OkStatus() : found.status();
    }
    if (!*found) return absl::OkStatus();
    tail_end_ = change.next;
    tail_bytes_ += size_of(change);
    tail_.push_back(std::move(change));
    if (KV_PLANTED(kWatchTailUnbounded)) continue;
    while (tail_bytes_ > limits_.tail_bytes) {
      tail_bytes_ -= size_of(tail_.front());
      tail_.pop_front();
    }
  }
}

absl::StatusOr<const storage::CommittedChange*> Feed::commit_at(LogPlace& place) {
  const std::uint64_t at = place.next.commit;
  if (tail_end_ != 0 && at >= (tail_.empty() ? tail_end_ : tail_.front().at)) {
    if (place.own != nullptr) KV_MARK(kWatchCaughtUp);
    place.own.reset();
    place.read.reset();
    const auto it =
        std::lower_bound(tail_.begin(), tail_.end(), at,
                         [](const auto& change, std::uint64_t p) { return change.at < p; });
    return it == tail_.end() ? nullptr : &*it;
  }
  return commit_in_log(place);
}

absl::StatusOr<const storage::CommittedChange*> Feed::commit_in_log(LogPlace& place) {
  if (place.read != nullptr && place.read->at == place.next.commit) return &*place.read;
  KV_MARK(kWatchFromLog);
  if (const auto it = large_.find(place.next.commit); it != large_.end() && !it->second.expired()) {
    place.own.reset();
    place.read = it->second.lock();
    return place.read.get();
  }
  const auto fell_out = [](const absl::Status& status) {
    if (!absl::IsOutOfRange(status)) return status;
    KV_MARK(kWatchFellOut);
    return absl::OutOfRangeError(absl::StrCat(
        "the watcher was too slow: what comes next for it is not kept any more", kAdvice));
  };
  if (place.own == nullptr) {
    auto reader = engine_.changes(place.next.commit);
    if (!reader.ok()) return fell_out(reader.status());
    place.own = *std::move(reader);
  }
  place.read.reset();
  const auto change = std::make_shared<storage::CommittedChange>();
  const auto found = place.own->next(*change);
  if (!found.ok()) return fell_out(found.status());
  if (!*found) return nullptr;
  place.read = change;
  if (size_of(*change) > kLargeCommitBytes) {
    place.own.reset();  // its buffers are as large
    std::erase_if(large_, [](const auto& commit) { return commit.second.expired(); });
    large_[change->at] = change;
  }
  return change.get();
}

void Feed::park(LogPlace place) {
  if (place.own == nullptr || place.read == nullptr || parked_.size() >= kMaxParked) return;
  if (place.read->at != place.next.commit) place.read.reset();
  parked_.push_back({std::move(place)});
}

LogPlace Feed::unpark(FeedPosition next) {
  const auto it =
      std::ranges::find_if(parked_, [&](const Parked& one) { return one.place.next == next; });
  if (it == parked_.end()) return {.next = next};
  LogPlace place = std::move(it->place);
  parked_.erase(it);
  return place;
}

void Feed::close_parked() {
  std::erase_if(parked_, [](const Parked& one) { return one.is_old; });
  for (Parked& one : parked_) one.is_old = true;
}

absl::StatusOr<FeedPage> Feed::read(Watch& watch, WallMs wall, std::size_t max_bytes) {
  FeedPage page;
  for (std::size_t looked_at = 0; !page.more; ++looked_at) {
    const auto commit = commit_at(watch.place_);
    if (!commit.ok()) return commit.status();
    if (*commit == nullptr) break;
    const bool ends = discards(**commit);
    if (ends && page.events.empty())
      return absl::OutOfRangeError(
          absl::StrCat("this node has deleted a part of its data, because it was corrupt, or "
                       "because the keys have moved to other nodes",
                       kAdvice));
    page.more = ends || looked_at >= limits_.commits;
    if (page.more) break;
    const absl::Status taken = take(watch, **commit, wall, page, max_bytes);
    if (!taken.ok()) return taken;
  }
  page.next = watch.place_.next;
  return page;
}

// The events of one commit, as far as the page has room; the watcher moves on.
absl::Status Feed::take(Watch& watch, const storage::CommittedChange& commit, WallMs wall,
                        FeedPage& page, std::size_t max_bytes) const {
  const std::string hidden = storage::partition_prefix(hidden_);
  while (watch.place_.next.event < commit.objects.size()) {
    const storage::ChangedObject& object = commit.objects[watch.place_.next.event];
    const std::string_view key = std::string_view(object.key).substr(hidden.size());
    if (object.key.starts_with(hidden) || !is_watched(watch.range_, key)) {
      ++watch.place_.next.event;
      continue;
    }
    const std::size_t bytes = key.size() + (object.record ? object.record->size() : 0);
    page.is_held = page.bytes + bytes > max_bytes;
    page.more = page.is_held || page.events.size() >= limits_.events || page.bytes >= limits_.bytes;
    if (page.more) return absl::OkStatus();
    auto shown = shown_by(key, object.record, wall);
    if (!shown.ok()) return shown.status();
    FeedEvent event;
    event.key = key;
    event.dots = object.dots;
    event.shown = *std::move(shown);
    if (KV_PLANTED(kWatchShowsFirst) && event.shown.size() > 1)
      event.shown.erase(event.shown.begin() + 1, event.shown.end());
    page.bytes += bytes;
    ++watch.place_.next.event;
    event.next = watch.place_.next;
    page.events.push_back(std::move(event));
  }
  watch.place_.next = {commit.next, 0};
  return absl::OkStatus();
}

}  // namespace kv
