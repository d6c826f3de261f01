// What the nodes say of themselves becomes what the page says of the cluster. Pure.
#pragma once

#include "kv/v1/overview.pb.h"

namespace kv {

// Fills all that `out` says of the nodes together, how the cluster is, and what each node lacks, from what it says of each.
void add_sums(v1::ClusterOverview* out);

}  // namespace kv
