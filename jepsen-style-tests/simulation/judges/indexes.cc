#include "jepsen-style-tests/simulation/judges/indexes.h"

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "node/keyspace/testing/index_recount.h"

namespace kv::sim {

void check_indexes(Cluster& cluster, RunLog& log) {
  for (std::size_t node = 0; node < cluster.size(); ++node)
    for (std::uint32_t p = 0; p < cluster.ring().all_partitions(); ++p) {
      const std::string fault = IndexRecount::fault_in(cluster.disks().engine(node),
                                                       Partition{static_cast<std::uint16_t>(p)});
      if (!fault.empty())
        log.violate(Check::kIndexesRight,
                    absl::StrCat("n", node + 1, ", partition ", p, ": ", fault));
    }
}

}  // namespace kv::sim
