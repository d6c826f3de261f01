#include "node/core/testing/region_links.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "node/base/check.h"

namespace kv::sim {

RegionLinks::RegionLinks(const ClusterOptions& options, const EventQueue& queue)
    : options_(options), queue_(queue), site_of_(options.shards.size()) {
  KV_CHECK(options_.regions.empty() || options_.regions.size() == site_of_.size(),
           "all nodes have a region, or none");
  std::set<std::string> names;
  for (std::size_t node = 0; node < site_of_.size(); ++node) names.insert(site(node));
  sites_.assign(names.begin(), names.end());
  for (std::size_t node = 0; node < site_of_.size(); ++node)
    site_of_[node] = static_cast<std::size_t>(std::distance(names.begin(), names.find(site(node))));
  trunks_.resize(sites_.size() * sites_.size());
  for (const std::string& a : sites_)
    for (const std::string& b : sites_)
      if (a < b) set_region_delay(a, b, options_.region_delay_us);
}

std::size_t RegionLinks::trunk_of(const std::string& from, const std::string& to) const {
  const auto place_of = [&](const std::string& name) {
    const auto it = std::find(sites_.begin(), sites_.end(), name);
    KV_CHECK(it != sites_.end(), "some node stands in a region that is named");
    return static_cast<std::size_t>(it - sites_.begin());
  };
  KV_CHECK(from != to, "a link joins two regions");
  return place_of(from) * sites_.size() + place_of(to);
}

Instant RegionLinks::cross(std::size_t from, std::size_t to, std::size_t bytes) {
  if (share_site(from, to)) return queue_.now();
  Trunk& trunk = trunks_[trunk_of(from, to)];
  trunk.bytes += bytes;
  if (trunk_bytes_per_s_ == 0) return after_us(queue_.now(), trunk.delay_us);
  trunk.busy_until = after_us(std::max(queue_.now(), trunk.busy_until),
                              static_cast<std::int64_t>(bytes) * 1'000'000 / trunk_bytes_per_s_);
  return after_us(trunk.busy_until, trunk.delay_us);
}

void RegionLinks::on_cut_or_heal(const std::string& a, const std::string& b, bool is_cut) {
  for (const std::size_t trunk : {trunk_of(a, b), trunk_of(b, a)})
    if (is_cut) trunks_[trunk].busy_until = queue_.now();
}

void RegionLinks::set_region_delay(const std::string& a, const std::string& b,
                                   std::int64_t one_way_us) {
  trunks_[trunk_of(a, b)].delay_us = trunks_[trunk_of(b, a)].delay_us = one_way_us;
}

bool RegionLinks::set_bandwidth(std::int64_t bytes_per_s) {
  const bool was_limited = std::exchange(trunk_bytes_per_s_, bytes_per_s) != 0;
  if (bytes_per_s != 0 || !was_limited) return false;
  for (Trunk& trunk : trunks_) trunk.busy_until = queue_.now();
  return true;
}

std::uint64_t RegionLinks::bytes_across() const {
  std::uint64_t bytes = 0;
  for (const Trunk& trunk : trunks_) bytes += trunk.bytes;
  return bytes;
}

std::uint64_t RegionLinks::bytes_across(const std::string& from, const std::string& to) const {
  return trunks_[trunk_of(from, to)].bytes;
}

}  // namespace kv::sim
