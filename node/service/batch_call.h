// The operations of one batch: each is answered in its place, and all answers together fit into one message.
//
// They are started in their order. Writes are all under way at once. Gets have to share the room that the answer has, and nobody
// knows how large a value is before it has been read: so few are read at first, then as many as their sizes allow, and what finds
// no room is left out and said to be (`Failure.left_out`). At least one get is answered, however large it is.
//
// Thread-safe; keeps itself until the last operation is answered.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <mutex>

#include "node/service/operations.h"

namespace kv {

class BatchCall : public std::enable_shared_from_this<BatchCall> {
 public:
  // `operations` and `request` live until `done` is called. There is at least one operation.
  BatchCall(const Operations& operations, v1::BatchRequest& request, Instant deadline,
            BatchDone done);

  void start() { go_on(); }

 private:
  void go_on();
  void start_one(int place);
  void take(int place, v1::GetResponse response, v1::Failure failure);
  void leave_out(int place);
  void answered_one();

  // With the mutex held.
  bool may_start(int place) const;
  std::size_t reads_at_once() const;

  const Operations& operations_;
  v1::BatchRequest& request_;
  const Instant deadline_;
  const BatchDone done_;
  const int count_;
  const std::size_t room_;  // for values that are read
  v1::BatchResponse response_;
  std::atomic<int> unanswered_;

  std::mutex mutex_;
  int next_ = 0;              // under mutex_, with the rest: the operation to start
  bool is_starting_ = false;  // some thread is at it
  bool is_full_ = false;
  std::size_t reading_ = 0;  // gets under way
  std::size_t read_ = 0;     // gets answered
  std::size_t bytes_ = 0;    // of their answers
  std::size_t largest_ = 1;
};

}  // namespace kv
