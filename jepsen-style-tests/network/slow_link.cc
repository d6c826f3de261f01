// The links between the regions of scripts/cluster: the switch as a program.
//
//   slow_link INTERFACE ROUND_TRIP_MS BYTES_PER_SECOND REGION...
//
// Makes the interface, and passes frames on until it is ended. The i-th REGION is that of the node
// with the addresses 10.77.0.i and 02:00:0a:4d:00:i. BYTES_PER_SECOND is for each direction between
// two regions; 0 is no limit.
#include <absl/strings/numbers.h>
#include <unistd.h>

#include <exception>
#include <iostream>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "jepsen-style-tests/network/tap.h"

namespace kv::network {
namespace {

Switch link_regions(const std::vector<std::string>& regions, std::int64_t round_trip_ms,
                    std::int64_t bytes_per_second) {
  std::vector<End> ends;
  ends.reserve(regions.size());
  for (std::uint32_t i = 1; i <= regions.size(); ++i)
    ends.push_back({std::to_string(i),
                    {0x02, 0x00, 0x0a, 0x4d, 0x00, static_cast<std::uint8_t>(i)},
                    0x0a4d0000U + i});
  std::map<std::pair<std::string, std::string>, Directions> links;
  for (std::size_t from = 0; from < ends.size(); ++from)
    for (std::size_t to = 0; to < ends.size(); ++to)
      if (regions[from] != regions[to])
        links[{regions[from], regions[to]}].emplace(ends[from].name, ends[to].name);
  Switch result(ends, {}, 0);
  std::size_t id = 0;
  for (const auto& [between, directions] : links) {
    const std::int64_t odd_ms = between.first < between.second ? round_trip_ms % 2 : 0;
    result.hurt(id++, directions,
                {.delay_ms = round_trip_ms / 2 + odd_ms,
                 .bytes_per_second = bytes_per_second,
                 .is_one_wire = true});
  }
  return result;
}

}  // namespace
}  // namespace kv::network

int main(int argc, char** argv) {
  std::uint32_t round_trip_ms = 0;
  std::int64_t bytes_per_second = 0;
  if (argc < 5 || argc > 4 + 254 || !absl::SimpleAtoi(argv[2], &round_trip_ms) ||
      !absl::SimpleAtoi(argv[3], &bytes_per_second) || bytes_per_second < 0) {
    std::cerr << "usage: slow_link INTERFACE ROUND_TRIP_MS BYTES_PER_SECOND REGION...\n";
    return 2;
  }
  try {
    const kv::network::Tap tap(argv[1], kv::network::link_regions({argv + 4, argv + argc},
                                                                  round_trip_ms, bytes_per_second));
    for (;;) pause();
  } catch (const std::exception& error) {
    std::cerr << error.what() << "\n";
    return 1;
  }
}
