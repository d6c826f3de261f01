#include "node/replication/regions/fetches.h"

#include <algorithm>
#include <utility>

namespace kv {
namespace {

constexpr std::int64_t kFetchQueueingMs = 100;  // less than pushes: new writes go first
constexpr std::size_t kMostStated = 4;
constexpr std::size_t kMostRequests = 128;

// As the sender counts it against the limit of a page.
std::size_t size_of_page(const SyncPage& page) {
  std::size_t bytes = 0;
  for (const Item& item : page.items) bytes += item_bytes(item);
  return bytes;
}

}  // namespace

Fetches::Fetches(std::size_t max_bytes, PageLimits page, std::uint64_t first_request)
    : page_(page), pace_(max_bytes, kFetchQueueingMs), last_request_(first_request / 2) {}

void Fetches::note(Partition partition, Stated stated) {
  std::deque<Stated>& all = stated_[partition];
  if (all.size() == kMostStated) all.erase(all.begin() + 1);
  all.push_back(std::move(stated));
}

const std::deque<Fetches::Stated>& Fetches::stated(Partition partition) const {
  static const std::deque<Stated> none;
  const auto found = stated_.find(partition);
  return found == stated_.end() ? none : found->second;
}

std::vector<Fetches::Stated> Fetches::take_covered(Partition partition, const Clock& here) {
  std::vector<Stated> covered;
  const auto found = stated_.find(partition);
  if (found == stated_.end()) return covered;
  std::deque<Stated>& all = found->second;
  // An earlier one that is not covered names what the peer has lost since.
  std::size_t over = 0;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (!here.covers(all[i].applied)) continue;
    covered.push_back(std::move(all[i]));
    over = i + 1;
  }
  all.erase(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(over));
  if (all.empty()) stated_.erase(found);
  return covered;
}

void Fetches::forget(Partition partition) {
  stated_.erase(partition);
  for (auto it = requests_.begin(); it != requests_.end();)
    it = it->second.partition == partition ? remove(it) : std::next(it);
}

std::vector<Partition> Fetches::partitions() const {
  std::vector<Partition> all;
  all.reserve(stated_.size());
  for (const auto& [partition, stated] : stated_) all.push_back(partition);
  std::rotate(all.begin(), std::upper_bound(all.begin(), all.end(), last_asked_), all.end());
  return all;
}

bool Fetches::has_room() const {
  return asked_bytes_ < pace_.window() && requests_.size() < kMostRequests;
}

SyncRequest Fetches::ask(Partition partition, const Clock& dots, Instant now) {
  // A little less than a page: the rest of one that is cut takes another round trip.
  std::uint64_t left =
      std::clamp<std::uint64_t>(page_.bytes * 7 / 8 / bytes_per_dot_, 1, page_.dots);
  SyncRequest request;
  for (Clock::Run run : dots.runs()) {
    if (left == 0) break;
    run.last = std::min(run.last, run.first + left - 1);
    left -= run.last - run.first + 1;
    request.only.append(run);
  }
  // Even one dot may bring a large value.
  const std::size_t bytes =
      std::max<std::size_t>(request.only.count() * bytes_per_dot_, page_.bytes / 8 + 1);
  request.request = add({partition, request.only, bytes, now});
  last_asked_ = partition;
  return request;
}

std::uint64_t Fetches::ask_any(Partition partition, Instant now) {
  return add({partition, {}, page_.bytes / 8 + 1, now});
}

std::uint64_t Fetches::add(Request request) {
  asked_bytes_ += request.bytes;
  asked_[request.partition].join(request.dots);
  requests_.emplace(++last_request_, std::move(request));
  return last_request_;
}

Fetches::Requests::iterator Fetches::remove(Requests::iterator it) {
  const Request& request = it->second;
  asked_bytes_ -= request.bytes;
  Clock& asked = asked_[request.partition];
  asked = asked.minus(request.dots);
  if (asked.empty()) asked_.erase(request.partition);
  return requests_.erase(it);
}

const Clock& Fetches::asked(Partition partition) const {
  static const Clock none;
  const auto found = asked_.find(partition);
  return found == asked_.end() ? none : found->second;
}

std::optional<Clock> Fetches::take(Partition partition, const SyncPage& page, Instant now) {
  const auto it = requests_.find(page.request);
  if (it == requests_.end() || it->second.partition != partition || page.full) return std::nullopt;
  Clock dots = it->second.dots;
  pace_.on_delivered(it->second.bytes, elapsed_us(it->second.at, now), asked_bytes_);
  remove(it);
  std::uint64_t named = 0;
  for (const Item& item : page.items) named += item.dots.count();
  if (named > 0) {  // it rises at once, and falls slowly
    const std::size_t now_per_dot = size_of_page(page) / named + 1;
    bytes_per_dot_ = std::max(now_per_dot, (3 * bytes_per_dot_ + now_per_dot) / 4);
  }
  return dots;
}

void Fetches::note_walked(const SyncPage& page, Instant asked_at, Instant now) {
  const std::size_t bytes = size_of_page(page);
  pace_.on_delivered(bytes, elapsed_us(asked_at, now), 4 * bytes);
}

void Fetches::give_up_until(Instant asked_at) {
  while (!requests_.empty() && oldest_asked() <= asked_at) remove(requests_.begin());
}

}  // namespace kv
