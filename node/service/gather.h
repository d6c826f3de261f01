// One response that several shards fill, one after the other. Thread-safe.
#pragma once

#include <cstddef>
#include <utility>

#include "node/base/mutex.h"
#include "node/service/cluster/inspection.h"

namespace kv {

template <typename Response>
class Gather {
 public:
  // `done` is called after `parts` calls of add() or fail().
  Gather(std::size_t parts, InspectionDone<Response> done, Response first = {})
      : done_(std::move(done)), response_(std::move(first)), left_(parts) {}

  template <typename Add>
  void add(const Add& adds) {
    MutexLock lock(mutex_);
    adds(response_);
    if (--left_ > 0) return;
    Response response = std::move(response_);
    const v1::Failure failure = std::move(failure_);
    lock.unlock();
    done_(std::move(response), failure);
  }

  void fail(const v1::Failure& failure) {
    {
      const MutexLock lock(mutex_);
      failure_ = failure;
    }
    add([](Response&) {});
  }

 private:
  const InspectionDone<Response> done_;
  Mutex mutex_;
  Response response_ ABSL_GUARDED_BY(mutex_);
  v1::Failure failure_ ABSL_GUARDED_BY(mutex_);  // the latest of any part
  std::size_t left_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
