// The time of the cluster's last backup: one entry of the catalog, which every node holds.
//
// Thread-safe. It outlives the shards' answers.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>

#include "kv/v1/kv.pb.h"
#include "node/ring/ring.h"
#include "node/runtime/shard/shard.h"

namespace kv {

class LastBackup {
 public:
  LastBackup(const Shards& shards, const Ring& ring)
      : partition_(ring.catalog()), shard_(shards.of(partition_)) {}

  // Sets it to the present. Calls back once, on any thread.
  void record(Instant deadline, const std::function<void(const v1::Failure&)>& done) const;

  // Starts to read the entry, if the catalog has changed.
  void refresh();
  std::int64_t wall_ms() const { return wall_ms_; }  // 0: none is known

 private:
  const Partition partition_;
  Shard& shard_;
  std::atomic<bool> is_reading_{false};
  std::atomic<std::uint64_t> read_at_{UINT64_MAX};  // Shard::catalog_changes()
  std::atomic<std::int64_t> wall_ms_{0};
};

}  // namespace kv
