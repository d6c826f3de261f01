// For tests: a ReplicaOnDisk with a keyspace and a key cache, which reopen() replaces as a restart
// would. Not thread-safe.
#pragma once

#include <cstddef>
#include <optional>

#include "node/keyspace/keyspace.h"
#include "node/replica/testing/replica_on_disk.h"

namespace kv::sim {

class KeyspaceOnDisk final : public ReplicaOnDisk {
 public:
  // Creates replica `number` of `replicas`, with a key cache of `cache_bytes`.
  explicit KeyspaceOnDisk(std::size_t number, std::size_t replicas = 3, std::size_t cache_bytes = 0,
                          const IndexLimits& limits = {})
      : ReplicaOnDisk(number, replicas), cache_bytes_(cache_bytes), limits_(limits) {
    on_open();
  }

  Keyspace& keyspace() { return *keyspace_; }
  const Keyspace& keyspace() const { return *keyspace_; }
  KeyspaceEvents& keyspace_events() { return keyspace_events_; }

 private:
  void on_open() override {
    keyspace_.reset();
    keyspace_.emplace(**this, &keyspace_events_, &cache_.emplace(cache_bytes_), limits_);
  }

  const std::size_t cache_bytes_;
  const IndexLimits limits_;
  KeyspaceEvents keyspace_events_;
  std::optional<KeyCache> cache_;
  std::optional<Keyspace> keyspace_;
};

}  // namespace kv::sim
