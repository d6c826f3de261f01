#pragma once

namespace kv::cli {

// Where kv cluster scale keeps the desired numbers of nodes, and kv restore its lock. They belong
// to one cluster, so backups leave the bucket out, and it does not count as data.
inline constexpr char kScaleBucket[] = "cluster-scale";

}  // namespace kv::cli
