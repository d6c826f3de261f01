// The results of one shared stream that have not been handed to gRPC yet, already divided into
// messages. Not thread-safe.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>

#include "kv/v1/kv.pb.h"

namespace kv {

class ResultQueue {
 public:
  using Result = v1::MultiplexResponse::Result;
  struct Message {
    v1::MultiplexResponse response;
    std::size_t bytes = 0;  // of its results
  };

  static constexpr std::size_t kMaxGetBytes = 64 * 1024;
  static constexpr std::size_t kMaxWaitingBytes = 4 << 20;
  static constexpr std::size_t kFullMessageBytes = 256 * 1024;

  // Replaces the answer of a get by a failure with `left_out` if it exceeds kMaxGetBytes, or if
  // kMaxWaitingBytes are waiting. The result of a write is always kept.
  void add(std::unique_ptr<Result> result);
  // Returns the next message to be sent, so that a greeting or drain notice can be added to it.
  v1::MultiplexResponse& next_message();
  Message pop();  // The queue must not be empty.

  bool empty() const { return messages_.empty(); }
  std::size_t bytes() const { return bytes_; }

 private:
  std::deque<Message> messages_;
  std::size_t bytes_ = 0;
};

}  // namespace kv
