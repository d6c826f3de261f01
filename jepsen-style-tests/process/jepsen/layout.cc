#include "jepsen-style-tests/process/jepsen/layout.h"

#include <algorithm>
#include <array>

namespace kv::jepsen {

void lay_out(history::Setup& setup, std::uint32_t regions) {
  constexpr std::uint32_t kReplicasOfRegion = 3;
  constexpr std::array<const char*, 3> kRegionNames{kPinnedRegion, "us", "ap"};
  setup.replicas =
      std::min(kReplicasOfRegion * regions, static_cast<std::uint32_t>(setup.nodes.size()));
  if (regions == 1) return;
  for (std::size_t i = 0; i < setup.nodes.size(); ++i) {
    const std::string region = kRegionNames.at(i % regions);
    setup.regions[setup.nodes[i]] = region;
    if (i < setup.replicas) ++setup.replicas_in[region];
  }
}

fault::Spell distance_in(const history::Setup& setup, std::int64_t round_trip_ms) {
  fault::Spell spell{.kind = fault::Kind::kLink, .link = {.delay_ms = round_trip_ms / 2}};
  for (const auto& [from, here] : setup.regions)
    for (const auto& [to, there] : setup.regions)
      if (here != there) spell.links.emplace(from, to);
  return spell;
}

}  // namespace kv::jepsen
