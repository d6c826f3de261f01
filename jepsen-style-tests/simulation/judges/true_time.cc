#include "jepsen-style-tests/simulation/judges/true_time.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/str_cat.h"

namespace kv::sim {

TrueTime::TrueTime(const Cluster& cluster, std::size_t wrong_node, std::int64_t limit_ms,
                   Violate violate)
    : cluster_(cluster),
      wrong_node_(wrong_node),
      limit_ms_(limit_ms),
      violate_(std::move(violate)),
      listeners_(cluster.size()) {}

std::size_t TrueTime::clocks_heard(std::size_t node) const {
  const Listener& listener = listeners_[node];
  if (listener.incarnation != cluster_.nodes().incarnation(node) || listener.heard.empty())
    return 0;
  return std::ranges::min_element(listener.heard, {}, &std::set<NodeIndex>::size)->size();
}

// A remembered clock may have drifted by 100 ppm, and clocks are read in whole milliseconds.
std::int64_t TrueTime::tolerance_ms() const {
  return 2 * limit_ms_ + (uncertainty_us_ + cluster_.now().us / 10'000) / 1000 + 2;
}

void TrueTime::on_event(std::size_t node, std::size_t shard, const Event& event) {
  stepping_ = {node, shard};
  Listener& listener = listeners_[node];
  if (listener.incarnation != cluster_.nodes().incarnation(node) || listener.heard.empty()) {
    const std::vector<std::set<NodeIndex>> nobody(cluster_.nodes().shards(node));
    listener = {cluster_.nodes().incarnation(node), nobody, nobody};
  }
  if (const auto* heard = std::get_if<WallHeard>(&event)) {
    listener.heard[shard].insert(heard->peer);
    uncertainty_us_ = std::max(uncertainty_us_, heard->wall.high_us - heard->wall.low_us);
  } else if (const auto* up = std::get_if<PeerUp>(&event)) {
    listener.connected[shard].insert(up->peer);
  } else if (const auto* down = std::get_if<PeerDown>(&event)) {
    listener.connected[shard].erase(down->peer);
  }
  was_wrong_clock_used_ |=
      node == wrong_node_ && !knows_time(node) &&
      std::abs(cluster_.clocks().wall(node).ms - cluster_.clocks().true_wall().ms) > tolerance_ms();
}

void TrueTime::sent(const std::string& value, std::int64_t ttl_ms) {
  puts_.try_emplace(value, Put{ttl_ms, cluster_.clocks().true_wall(), {}});
}

void TrueTime::issued(const Version& version) {
  const auto put = version.value.has_value() ? puts_.find(*version.value) : puts_.end();
  if (put == puts_.end() || !put->second.expiries.insert(version.expires).second) return;
  const auto [node, shard] = stepping_;
  const std::string what = absl::StrCat("n", node + 1, " wrote ", *version.value);
  // Only a node that nobody is connected to may start a TTL by an unchecked clock.
  if (is_blind(node) && listeners_[node].connected[shard].empty()) return;
  const std::int64_t ttl_ms = put->second.ttl_ms;
  const std::int64_t early_ms = put->second.first_sent.ms + ttl_ms - version.expires.ms;
  const std::int64_t late_ms = version.expires.ms - cluster_.clocks().true_wall().ms - ttl_ms;
  if (early_ms > tolerance_ms())
    violate_(Check::kTrueTime, absl::StrCat(what, " to expire ", early_ms, " ms too early"));
  if (!knows_time(node)) return;
  if (late_ms > tolerance_ms())
    violate_(Check::kTrueTime, absl::StrCat(what, " to expire ", late_ms, " ms too late"));
  if (version.hlc.wall_ms() < put->second.first_sent.ms - tolerance_ms())
    violate_(Check::kTrueTime, absl::StrCat(what, " with a timestamp from before it was sent"));
}

void TrueTime::check_nodes() const {
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    if (!cluster_.nodes().is_up(node) || is_blind(node)) continue;
    const WallMs time = cluster_.nodes().time_at(node).earliest();
    if (time > latest() || (knows_time(node) && time < earliest()))
      violate_(Check::kTrueTime,
               absl::StrCat("n", node + 1, " has heard ", clocks_heard(node),
                            " clocks, and expires values by a time that is off by ",
                            time.ms - cluster_.clocks().true_wall().ms, " ms"));
  }
}

}  // namespace kv::sim
