#include "node/ring/preference.h"

#include <algorithm>
#include <deque>
#include <limits>
#include <map>
#include <numeric>
#include <string>
#include <utility>

#include "node/base/check.h"
#include "node/base/hash.h"

namespace kv {
namespace {

using Lists = std::vector<std::vector<NodeIndex>>;

constexpr std::size_t kNone = std::numeric_limits<std::size_t>::max();

std::vector<std::size_t> zones_of(const std::vector<RingNode>& nodes) {
  std::vector<std::size_t> zones;
  std::map<std::string, std::size_t> named;
  std::size_t count = 0;
  for (const RingNode& node : nodes) {
    if (node.zone.empty()) {
      zones.push_back(count++);
      continue;
    }
    const auto [at, is_new] = named.try_emplace(node.zone, count);
    if (is_new) ++count;
    zones.push_back(at->second);
  }
  return zones;
}

// What a place in the list is worth to the node that has it, or another place in it: more than any score.
constexpr int kHolderBits = 60;

class Builder {
 public:
  // `current`: what the lists are to differ from as little as they can; or none.
  Builder(const std::vector<RingNode>& nodes, std::size_t partitions, const Lists& current)
      : node_count_(nodes.size()),
        zones_(zones_of(nodes)),
        zone_sizes_(node_count_),
        scores_(partitions * node_count_),
        held_(node_count_),
        lists_(partitions),
        used_(partitions * node_count_),
        zone_uses_(partitions * node_count_) {
    for (const std::size_t zone : zones_) ++zone_sizes_[zone];
    for (std::size_t p = 0; p < partitions; ++p) {
      for (std::size_t x = 0; x < node_count_; ++x) {
        const char prefix[] = {static_cast<char>(p >> 8), static_cast<char>(p & 0xff)};
        // One bit less, so that the difference of two scores fits.
        scores_[at(p, x)] =
            static_cast<std::int64_t>(stable_hash(std::string(prefix, 2) + nodes[x].id) >> 1);
      }
    }
    if (current.empty()) return;
    for (std::int64_t& score : scores_) score >>= 63 - kHolderBits;
    for (std::size_t p = 0; p < partitions; ++p)
      for (const NodeIndex x : current[p])
        scores_[at(p, x.value)] += std::int64_t{2} << kHolderBits;
    current_ = &current;
  }

  // Appends one node to every list.
  void add_place() {
    const std::size_t partitions = lists_.size();
    const std::size_t place = lists_.front().size();
    prefer_current(place, 1);
    allowed_zone_uses_.assign(partitions, 0);
    takers_.assign(node_count_, {});
    for (std::size_t p = 0; p < partitions; ++p) {
      allowed_zone_uses_[p] = fewest_zone_uses(p);
      const std::size_t x = best_allowed(p);
      takers_[x].push_back(p);
      ++held_[x];
    }
    balance();
    prefer_current(place, -1);
    for (std::size_t x = 0; x < node_count_; ++x) {
      for (const std::size_t p : takers_[x]) {
        lists_[p].push_back(NodeIndex{static_cast<std::uint16_t>(x)});
        used_[at(p, x)] = true;
        ++zone_uses_[at(p, zones_[x])];
      }
    }
  }

  Lists take() { return std::move(lists_); }

 private:
  // Whoever has this very place comes before those that have another.
  void prefer_current(std::size_t place, std::int64_t sign) {
    if (current_ == nullptr) return;
    for (std::size_t p = 0; p < lists_.size(); ++p)
      if ((*current_)[p].size() > place)
        scores_[at(p, (*current_)[p][place].value)] += sign * (std::int64_t{1} << kHolderBits);
  }

  std::size_t at(std::size_t partition, std::size_t node_or_zone) const {
    return partition * node_count_ + node_or_zone;
  }

  // How often the least used zone that still has a node to offer is in the list of p.
  std::size_t fewest_zone_uses(std::size_t p) const {
    std::size_t fewest = kNone;
    for (std::size_t x = 0; x < node_count_; ++x) {
      const std::size_t uses = zone_uses_[at(p, zones_[x])];
      if (uses < zone_sizes_[zones_[x]]) fewest = std::min(fewest, uses);
    }
    return fewest;
  }

  bool allowed(std::size_t p, std::size_t x) const {
    return !used_[at(p, x)] && zone_uses_[at(p, zones_[x])] == allowed_zone_uses_[p];
  }

  std::size_t best_allowed(std::size_t p) const {
    std::size_t best = kNone;
    for (std::size_t x = 0; x < node_count_; ++x) {
      if (allowed(p, x) && (best == kNone || scores_[at(p, x)] > scores_[at(p, best)])) best = x;
    }
    KV_CHECK(best != kNone, "a list that is not full has a node left to add");
    return best;
  }

  // Moves partitions of this place from node to node until no chain of moves makes it more even.
  void balance() {
    std::vector<std::size_t> order(node_count_);
    std::iota(order.begin(), order.end(), std::size_t{0});
    for (bool moved = true; moved;) {
      moved = false;
      std::stable_sort(order.begin(), order.end(),
                       [this](auto a, auto b) { return held_[a] > held_[b]; });
      for (const std::size_t source : order) {
        while (relieve(source)) moved = true;
      }
    }
  }

  // A way to hand something on: `from` gives `partition` to the node that this is the step to.
  struct Step {
    std::size_t from = kNone;
    std::size_t partition = kNone;
    std::int64_t loss = 0;  // of score
  };

  // The best single move from x to every other node.
  std::vector<Step> moves_from(std::size_t x) const {
    std::vector<Step> moves(node_count_);
    for (const std::size_t p : takers_[x]) {
      for (std::size_t y = 0; y < node_count_; ++y) {
        if (y == x || !allowed(p, y)) continue;
        const std::int64_t loss = scores_[at(p, x)] - scores_[at(p, y)];
        if (moves[y].partition == kNone || loss < moves[y].loss) moves[y] = Step{x, p, loss};
      }
    }
    return moves;
  }

  // Breadth first from `source` to a node with at least two places fewer; moves one partition along
  // each step of the way. False if there is no such node.
  bool relieve(std::size_t source) {
    // Most nodes are even enough most of the time: this keeps the whole from being quadratic.
    if (held_[source] < *std::min_element(held_.begin(), held_.end()) + 2) return false;
    std::vector<Step> way(node_count_);
    std::vector<bool> reached(node_count_);
    reached[source] = true;
    std::deque<std::size_t> queue{source};
    while (!queue.empty()) {
      const std::size_t x = queue.front();
      queue.pop_front();
      const std::vector<Step> moves = moves_from(x);
      std::size_t target = kNone;
      for (std::size_t y = 0; y < node_count_; ++y) {
        if (reached[y] || moves[y].partition == kNone) continue;
        reached[y] = true;
        way[y] = moves[y];
        queue.push_back(y);
        if (held_[y] + 2 <= held_[source] && (target == kNone || way[y].loss < way[target].loss))
          target = y;
      }
      if (target == kNone) continue;
      hand_on(way, source, target);
      return true;
    }
    return false;
  }

  // The steps concern different partitions, as each takes one that its own node holds: none can
  // spoil another.
  void hand_on(const std::vector<Step>& way, std::size_t source, std::size_t target) {
    for (std::size_t y = target; y != source; y = way[y].from) {
      std::vector<std::size_t>& giver = takers_[way[y].from];
      giver.erase(std::find(giver.begin(), giver.end(), way[y].partition));
      takers_[y].push_back(way[y].partition);
    }
    --held_[source];
    ++held_[target];
  }

  const Lists* current_ = nullptr;
  const std::size_t node_count_;
  const std::vector<std::size_t> zones_;  // by node; numbered from 0, fewer than the nodes
  std::vector<std::size_t> zone_sizes_;   // by zone
  std::vector<std::int64_t> scores_;      // by partition and node
  std::vector<std::size_t> held_;         // by node: places in all lists, this place included

  // So far, without the place that is being added.
  Lists lists_;
  std::vector<bool> used_;              // by partition and node: is in the list
  std::vector<std::size_t> zone_uses_;  // by partition and zone: nodes in the list

  // Of the place that is being added.
  std::vector<std::size_t> allowed_zone_uses_;  // by partition: it may only add zones used so often
  std::vector<std::vector<std::size_t>> takers_;  // by node: the partitions that take it
};

Lists lists_by_zones(const std::vector<RingNode>& nodes, std::uint32_t partitions, std::size_t n,
                     const Lists& current) {
  Builder builder(nodes, partitions, current);
  for (std::size_t place = 0; place < n; ++place) builder.add_place();
  return builder.take();
}

// `current` and the result count in `nodes`.
Lists lists_in_region(const std::vector<RingNode>& nodes, const std::string& region,
                      std::uint32_t partitions, std::size_t n, Lists current) {
  std::vector<RingNode> own;
  std::vector<NodeIndex> outside;               // by index in `own`
  std::vector<NodeIndex> inside(nodes.size());  // the way back
  for (std::size_t x = 0; x < nodes.size(); ++x) {
    if (nodes[x].region != region) continue;
    inside[x] = NodeIndex{static_cast<std::uint16_t>(own.size())};
    outside.push_back(NodeIndex{static_cast<std::uint16_t>(x)});
    own.push_back(nodes[x]);
  }
  for (std::vector<NodeIndex>& list : current) {
    std::erase_if(list, [&](NodeIndex x) { return nodes[x.value].region != region; });
    for (NodeIndex& x : list) x = inside[x.value];
  }
  Lists lists = lists_by_zones(own, partitions, n, current);
  for (std::vector<NodeIndex>& list : lists)
    for (NodeIndex& x : list) x = outside[x.value];
  return lists;
}

}  // namespace

std::map<std::string, std::size_t> region_shares(const std::vector<RingNode>& nodes,
                                                 std::size_t n) {
  std::map<std::string, std::size_t> sizes;
  for (const RingNode& node : nodes) ++sizes[node.region];
  std::vector<std::pair<std::string, std::size_t>> by_size(sizes.begin(), sizes.end());
  std::stable_sort(by_size.begin(), by_size.end(),
                   [](const auto& a, const auto& b) { return a.second > b.second; });
  std::map<std::string, std::size_t> shares;
  for (const auto& [region, size] : sizes) shares[region] = 0;
  for (std::size_t left = std::min(n, nodes.size()); left > 0;)
    for (const auto& [region, size] : by_size)
      if (left > 0 && shares[region] < size) {
        ++shares[region];
        --left;
      }
  return shares;
}

Lists make_preference_lists(const std::vector<RingNode>& nodes, std::uint32_t partitions,
                            std::size_t n, const Lists& current) {
  KV_CHECK(n >= 1 && n <= nodes.size(), "as many nodes as replicas");
  std::vector<Lists> of_regions;
  for (const auto& [region, share] : region_shares(nodes, n))
    if (share > 0) of_regions.push_back(lists_in_region(nodes, region, partitions, share, current));
  Lists lists(partitions);
  for (std::size_t p = 0; p < partitions; ++p)
    for (std::size_t turn = 0; lists[p].size() < n; ++turn) {
      const std::vector<NodeIndex>& own = of_regions[(p + turn) % of_regions.size()][p];
      if (const std::size_t place = turn / of_regions.size(); place < own.size())
        lists[p].push_back(own[place]);
    }
  return lists;
}

}  // namespace kv
