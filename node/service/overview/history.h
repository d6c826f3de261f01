// How many requests of clients there were in each span of the last minutes, and how long they took. Thread-safe.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <thread>

#include "kv/v1/overview.pb.h"
#include "node/base/mutex.h"

namespace kv {

class RequestHistory {
 public:
  static constexpr std::int64_t kSpanMs = 5000;
  static constexpr std::size_t kSpans = 60;

  // `count`: totals since the start of the process. Called on a thread of its own, once in each span.
  explicit RequestHistory(std::function<v1::Activity()> count);
  ~RequestHistory();
  RequestHistory(const RequestHistory&) = delete;
  RequestHistory& operator=(const RequestHistory&) = delete;

  // The latest last. Spans begin at multiples of their length, at every node.
  void fill(google::protobuf::RepeatedPtrField<v1::Activity>* out) const;

 private:
  void run();

  const std::function<v1::Activity()> count_;
  mutable Mutex mutex_;
  std::condition_variable ends_;
  bool is_ending_ ABSL_GUARDED_BY(mutex_) = false;
  std::deque<v1::Activity> spans_ ABSL_GUARDED_BY(mutex_);
  std::thread thread_;
};

// Adds the numbers of each class.
void add(const v1::Activity& more, v1::Activity* to);

}  // namespace kv
