// Creates the Redis databases that the configuration calls strict, before a write creates them as
// ordinary ones at a node whose configuration does not name them.
//
// One call at a time. It outlives the shards' answers.
#pragma once

#include <atomic>
#include <cstddef>
#include <string>
#include <vector>

#include "node/runtime/log/lasting.h"
#include "node/service/buckets.h"

namespace kv {

class StrictDatabases {
 public:
  // Does nothing while an earlier attempt goes on. A database that exists costs a look into a
  // cache. Failures go to the log.
  void create(const Buckets& buckets, const std::vector<std::string>& names);

 private:
  std::atomic<std::size_t> in_creation_ = 0;
  log::Lasting troubles_;  // by database
};

}  // namespace kv
