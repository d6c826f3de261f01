// RegionLinks knows in which site each simulated machine stands, and how long a message takes from one site to another.
//
// Sites are named as in ClusterOptions::regions. Network cuts the links between them, and limits their bandwidth.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "node/core/testing/cluster_options.h"
#include "node/core/testing/event_queue.h"

namespace kv::sim {

class RegionLinks {
 public:
  RegionLinks(const ClusterOptions& options, const EventQueue& queue);

  // Where the machine stands, whatever the topology says.
  std::string site(std::size_t node) const {
    return options_.regions.empty() ? "" : options_.regions[node];
  }
  const std::vector<std::string>& sites() const { return sites_; }  // sorted
  bool share_site(std::size_t a, std::size_t b) const { return site_of_[a] == site_of_[b]; }
  std::int64_t distance_us(std::size_t a, std::size_t b) const {
    return trunks_[trunk_of(a, b)].delay_us;
  }
  void set_region_delay(const std::string& a, const std::string& b, std::int64_t one_way_us);

  // Of the messages that were put on a link between regions: encoded, not compressed.
  std::uint64_t bytes_across() const;
  std::uint64_t bytes_across(const std::string& from, const std::string& to) const;

  // ---- For Network ----

  // Puts a message on the link between the sites of two nodes. Returns when it reaches the far end.
  Instant cross(std::size_t from, std::size_t to, std::size_t bytes);
  // A cut empties the link's queues, because what was queued is lost with its connection.
  void on_cut_or_heal(const std::string& a, const std::string& b, bool is_cut);
  // 0 means no limit. Returns true if this has lifted a limit, which empties all queues.
  bool set_bandwidth(std::int64_t bytes_per_s);

 private:
  struct Trunk {  // from one site to another
    std::int64_t delay_us = 0;
    Instant busy_until;
    std::uint64_t bytes = 0;
  };

  std::size_t trunk_of(std::size_t from, std::size_t to) const {
    return site_of_[from] * sites_.size() + site_of_[to];
  }
  std::size_t trunk_of(const std::string& from, const std::string& to) const;

  const ClusterOptions& options_;
  const EventQueue& queue_;
  std::vector<std::string> sites_;
  std::vector<std::size_t> site_of_;  // For each node, an index into sites_.
  std::vector<Trunk> trunks_;         // by from * sites + to
  std::int64_t trunk_bytes_per_s_ = 0;
};

}  // namespace kv::sim
