// The ring of a running node. A later version reaches those who serve clients first, then the shards, and once all shards show it
// those who speak with peers: so no shard hears of a node that it does not know.
//
// Thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "node/base/mutex.h"
#include "node/ring/ring.h"

namespace kv {

class LiveRing {
 public:
  LiveRing(const Ring& first, std::size_t shards)
      : latest_(first), shown_(first), versions_(shards, first.version()) {}

  const Ring& latest() const { return latest_; }
  const Ring& shown() const { return shown_; }  // by every shard

  // What the shards are to be told. Null: there is nothing new in it.
  std::shared_ptr<const Ring> accept(const Topology& later);

  // A shard shows that version. True: shown() has changed.
  bool on_shown(std::uint32_t shard, std::uint64_t version);

 private:
  Ring latest_;
  Ring shown_;
  Mutex mutex_;
  std::vector<std::uint64_t> versions_ ABSL_GUARDED_BY(mutex_);  // by shard
  // The versions that not every shard shows yet.
  std::map<std::uint64_t, std::shared_ptr<const Ring>> told_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
