// One answer that all shards of the node have a part in. Thread-safe.
#pragma once

#include <cstddef>
#include <mutex>
#include <utility>

#include "node/service/inspection.h"

namespace kv {

// One response that all shards fill, one after the other.
template <typename Response>
struct Gather {
  Gather(std::size_t shards, InspectionDone<Response> when_all)
      : left(shards), done(std::move(when_all)) {}

  // Called on the shard's thread with what it has to add.
  template <typename Add>
  void add(const Add& adds) {
    {
      const std::lock_guard lock(mutex);
      adds(response);
      if (--left > 0) return;
    }
    done(std::move(response), failure);
  }

  std::mutex mutex;
  Response response;
  v1::Failure failure;  // of any of them
  std::size_t left;
  const InspectionDone<Response> done;
};

}  // namespace kv
