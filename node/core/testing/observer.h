// The interface through which a test sees inside a simulated cluster.
#pragma once

#include <cstddef>

#include "node/core/core.h"

namespace kv::sim {

// Sees what happens where no client can. Called at once; must not call back, except that
// on_commit() may start requests.
class Observer {
 public:
  virtual ~Observer() = default;
  virtual void on_commit(std::size_t /*node*/, const storage::WriteBatch& /*batch*/) {}
  virtual void on_synced(std::size_t /*node*/) {}  // all that the node has committed is on its disk
  // True: it has been dealt with, and is not kept for write_result() and read_reply().
  virtual bool on_reply(const ClientReply& /*reply*/) { return false; }
  // A core is about to take it.
  virtual void on_event(std::size_t /*node*/, std::size_t /*shard*/, const Event& /*event*/) {}
  // Something was lost, or another disk is there.
  virtual void on_disk_changed(std::size_t /*node*/) {}
};

}  // namespace kv::sim
