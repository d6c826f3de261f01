// Whether the node can serve clients, for /ready and gRPC's health service. Thread-safe.
#pragma once

#include <atomic>

#include "node/api/grpc/listener/listener.h"
#include "node/api/http/monitoring.h"
#include "node/base/mutex.h"
#include "node/runtime/shard/shard.h"
#include "node/runtime/tls/setup.h"

namespace kv {

class Readiness {
 public:
  // All outlive it. `clients`: whose health service is told.
  Readiness(const Shards& shards, const Ring& ring, NodeIndex self, const tls::Setup& setup,
            Listener& clients)
      : shards_(shards), ring_(ring), self_(self), tls_(setup), clients_(clients) {}

  Monitoring::Obstacle obstacle(bool lacks_users) const;

  // Asks the shards whether they lack data, and waits for them. `has_peer`: some is connected.
  void check_data(bool has_peer);
  bool lacks_data() const { return lacks_data_; }
  void set_lacks_users(bool lacks);
  void publish();  // tells the health service; for changes that this object is not told of

 private:
  bool finds_data_lacking(bool has_peer) const;

  const Shards& shards_;
  const Ring& ring_;
  const NodeIndex self_;
  const tls::Setup& tls_;
  std::atomic<bool> lacks_data_ = true;
  std::atomic<bool> lacks_users_ = false;
  Mutex mutex_;  // so that the latest verdict is told last
  Listener& clients_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
