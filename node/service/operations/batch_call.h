// The operations of one batch: each is answered in its place, and all answers together fit into one message.
//
// BatchOrder says when each may start. Writes start as soon as they may.
// Gets have to share the room that the answer has, and nobody
// knows how large a value is before it has been read: so few are read at first, then as many as their sizes allow, and what finds
// no room is left out and said to be (`Failure.left_out`). At least one get is answered, however large it is.
//
// Large values may follow small ones, while hundreds of gets are in progress. The shards then let them take turns
// (node/coordinator/read_window.h), which bounds their memory. Strict keys take no turns, so only 32 are read at once.
//
// Thread-safe; keeps itself until the last operation is answered.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "node/base/mutex.h"
#include "node/service/operations/batch_order.h"
#include "node/service/operations/batch_sessions.h"
#include "node/service/operations/operations.h"

namespace kv {

class BatchCall : public std::enable_shared_from_this<BatchCall> {
 public:
  // `operations` and `request` live until `done` is called. There is at least one operation.
  BatchCall(const Operations& operations, v1::BatchRequest& request, Instant deadline,
            BatchDone done, Bill bill);

  void start();

 private:
  // Finds the policies of the named buckets, one after another, and then starts the operations.
  void look_up(std::shared_ptr<std::vector<std::string>> names);
  void resume();
  void start_one(int place);
  void handle_answer(int place, v1::GetResponse response, v1::Failure failure);
  void leave_out(int place);
  void answered_one(int place);

  // Whether all gets are known to take turns if their values are large.
  bool are_reads_paced() const;
  bool may_start_next() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::size_t reads_at_once() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Operations& operations_;
  v1::BatchRequest& request_;
  const Instant deadline_;
  const BatchDone done_;
  const Bill bill_;
  const int count_;
  const std::size_t max_bytes_;  // for values that are read
  const std::set<std::string> buckets_of_gets_;
  v1::BatchResponse response_;
  std::map<std::string, PolicyKind> policies_;  // filled before any operation starts

  Mutex mutex_;
  BatchOrder order_ ABSL_GUARDED_BY(mutex_);
  BatchSessions sessions_ ABSL_GUARDED_BY(mutex_);
  int answered_ ABSL_GUARDED_BY(mutex_) = 0;
  bool is_starting_ ABSL_GUARDED_BY(mutex_) = false;  // some thread is at it
  bool is_full_ ABSL_GUARDED_BY(mutex_) = false;
  std::size_t most_reads_ ABSL_GUARDED_BY(mutex_) = 1;  // at once
  std::size_t reading_ ABSL_GUARDED_BY(mutex_) = 0;     // gets under way
  std::size_t read_ ABSL_GUARDED_BY(mutex_) = 0;        // gets answered
  std::size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;       // of their answers
  std::size_t largest_ ABSL_GUARDED_BY(mutex_) = 1;
};

}  // namespace kv
