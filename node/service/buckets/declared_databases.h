// Creates the Redis databases that the configuration declares, before they are created as another
// kind at a node whose configuration does not name them.
//
// One call at a time. It outlives the shards' answers.
#pragma once

#include <atomic>
#include <cstddef>
#include <string>
#include <vector>

#include "node/runtime/log/lasting.h"
#include "node/service/buckets/buckets.h"

namespace kv {

class DeclaredDatabases {
 public:
  // Does nothing while an earlier attempt goes on. A database that exists costs a look into a
  // cache. Failures go to the log.
  void create(const Buckets& buckets, const std::vector<std::string>& ordinary,
              const std::vector<std::string>& strict, const std::vector<std::string>& with_slots);

 private:
  enum class Kind { kOrdinary, kStrict, kSlots };

  void create_one(const Buckets& buckets, const std::string& name, Kind kind);

  std::atomic<std::size_t> in_creation_ = 0;
  log::Lasting troubles_;  // by database
};

}  // namespace kv
