#include "jepsen-style-tests/faults/drawing.h"

namespace kv::fault {
namespace {

// The nodes of its region.
std::set<std::string> beside(const Drawing& draw, const std::string& node) {
  std::set<std::string> near{node};
  for (const auto& [other, region] : draw.regions)
    if (region == draw.regions.at(node)) near.insert(other);
  return near;
}

// Both ways between one region and all others, or one other.
Directions across(const Drawing& draw) {
  const std::set<std::string> near = beside(draw, draw.any());
  Nodes far = shuffled(draw.nodes, draw.rng);
  std::erase_if(far, [&](const std::string& node) { return near.contains(node); });
  if (draw.rng.below(3) == 0) {
    const std::set<std::string> one = beside(draw, far.front());
    far.assign(one.begin(), one.end());
  }
  Directions links;
  for (const std::string& here : near)
    for (const std::string& there : far) links.insert({{here, there}, {there, here}});
  return links;
}

}  // namespace

void cut_region(const Drawing& draw) { draw.cut(across(draw)); }

void narrow_region(const Drawing& draw) {
  const Directions links = across(draw);
  draw.hurt(links, {.bytes_per_second = std::int64_t{16'384} << (2 * draw.rng.below(3))});
}

void kill_region(const Drawing& draw) { draw.add(Kind::kKill, beside(draw, draw.any())); }

}  // namespace kv::fault
