#include "client/src/endpoints.h"

#include <algorithm>
#include <utility>

#include "client/src/connected/health.h"
#include "client/src/regions.h"

namespace kv::client {
namespace {

constexpr std::chrono::seconds kLookHomeEvery{2};
constexpr std::chrono::milliseconds kHomeAnswersWithin{250};

std::chrono::milliseconds part_until(Clock::time_point deadline, std::size_t parts) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(deadline - Clock::now()) /
         static_cast<std::int64_t>(parts);
}

}  // namespace

bool Endpoints::List::is_near(std::size_t index) const {
  return std::binary_search(near.begin(), near.end(), index);
}

std::size_t Endpoints::List::after(std::size_t index) const {
  if (const auto next = std::upper_bound(near.begin(), near.end(), index); next != near.end())
    return *next;
  return near.empty() || near.front() == index ? (index + 1) % nodes.size() : near.front();
}

Endpoints::Endpoints(const std::vector<std::string>& addresses,
                     const std::shared_ptr<Identity>& identity, bool are_guesses,
                     std::string region)
    : is_named_(!region.empty()), has_region_(is_named_), region_(std::move(region)) {
  List given;
  for (const std::string& address : addresses)
    given.nodes.push_back(std::make_shared<Node>(address, identity, false, are_guesses));
  is_located_ = !is_named_ && addresses.size() == 1;  // there is nothing to choose from
  list_ = std::make_shared<const List>(std::move(given));
}

std::shared_ptr<const Endpoints::List> Endpoints::list() const {
  const std::lock_guard lock(mutex_);
  return list_;
}

std::string Endpoints::region() const {
  const std::lock_guard lock(mutex_);
  return region_;
}

void Endpoints::leave(std::size_t index) {
  preferred_.compare_exchange_strong(index, list()->after(index));
}

bool Endpoints::is_settled() const {
  if (!has_region_) return true;
  const std::shared_ptr<const List> known = list();
  return is_located_ && (known->near.empty() || known->is_near(preferred()));
}

void Endpoints::note_answer(std::size_t index, const std::string& region) {
  if (has_region_ || region.empty()) return;
  const std::lock_guard lock(mutex_);
  if (has_region_) return;
  region_ = region;
  list_ = std::make_shared<const List>(List{list_->nodes, {index}});
  has_region_ = true;
}

absl::Status Endpoints::prepare(Clock::time_point deadline) {
  if (!has_region_) return absl::OkStatus();
  if (!is_located_ && (is_named_ || is_time_to_look()))
    return locate(Clock::now() + part_until(deadline, 2));
  come_back(deadline);
  return absl::OkStatus();
}

bool Endpoints::is_time_to_look() {
  const std::lock_guard lock(mutex_);
  if (Clock::now() < next_look_) return false;
  next_look_ = Clock::now() + kLookHomeEvery;
  return true;
}

// If nobody answers, the request itself will find out why.
absl::Status Endpoints::locate(Clock::time_point until) {
  constexpr std::size_t kMostShares = 2;  // a node of another region needs its time
  const std::shared_ptr<const List> known = list();
  const std::size_t count = known->nodes.size();
  const std::size_t first = preferred();
  for (std::size_t i = 0; i < count && Clock::now() < until; ++i) {
    const std::size_t index = (first + i) % count;
    const auto layout =
        ask_layout(*known->nodes[index], 0, part_until(until, std::min(count - i, kMostShares)));
    if (!layout.ok()) continue;
    if (absl::Status status = check_region(*layout, is_named_ ? region() : ""); !status.ok())
      return status;
    learn(*layout, index);
    break;
  }
  return absl::OkStatus();
}

void Endpoints::learn(const v1::LayoutResponse& layout, std::size_t from) {
  const std::lock_guard lock(mutex_);
  if (is_located_) return;
  List found = *list_;
  // It may have been given by another name than the members know.
  if (region_of(layout, layout.id()) == region_) found.near.push_back(from);
  for (const auto& member : layout.members()) {
    const std::string& address = member.client_address();
    if (member.region() != region_ || member.id() == layout.id()) continue;
    const auto given = std::find_if(found.nodes.begin(), found.nodes.end(),
                                    [&](const auto& node) { return node->address() == address; });
    const auto index = static_cast<std::size_t>(given - found.nodes.begin());
    if (index == found.nodes.size()) {
      if (!is_named_ || !check_address(address).ok()) continue;
      found.nodes.push_back(std::make_shared<Node>(address, found.nodes.front()->identity()));
    }
    found.near.push_back(index);
  }
  std::sort(found.near.begin(), found.near.end());
  found.near.erase(std::unique(found.near.begin(), found.near.end()), found.near.end());
  list_ = std::make_shared<const List>(std::move(found));
  if (!list_->near.empty() && !list_->is_near(preferred())) prefer(list_->near.front());
  next_look_ = {};
  is_located_ = true;
}

// A request itself would not do to try: a write to a node that hangs has an unknown outcome.
void Endpoints::come_back(Clock::time_point deadline) {
  const std::shared_ptr<const List> known = list();
  if (known->near.empty() || known->is_near(preferred()) || !is_time_to_look()) return;
  std::vector<std::shared_ptr<Node>> near;
  near.reserve(known->near.size());
  for (const std::size_t index : known->near) near.push_back(known->nodes[index]);
  const std::vector<bool> are_well =
      ask_health(near, std::min(kHomeAnswersWithin, part_until(deadline, 4)));
  const auto well = std::find(are_well.begin(), are_well.end(), true);
  if (well != are_well.end())
    prefer(known->near[static_cast<std::size_t>(well - are_well.begin())]);
}

}  // namespace kv::client
