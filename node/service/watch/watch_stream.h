// One watch, for any transport. A message is fetched from the hub only when the transport asks for
// it, and each is admitted.
//
// One call at a time, but for cancel(). start() and next() call `deliver` once, on any thread; the
// stream lives until then.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "node/service/admission/admission.h"
#include "node/service/watch/watch_hub.h"

namespace kv {

class WatchStream {
 public:
  // A failure with code 0 means that the message is there. Any other ends the stream.
  using Deliver = std::function<void(v1::WatchResponse, const v1::Failure&)>;

  // `admission` and `watching` outlive it.
  WatchStream(const Admission& admission, const Watching& watching, v1::WatchRequest request,
              Deliver deliver);
  ~WatchStream() { watching_.hub.close(id_); }

  void start(const ClientCall& call);
  bool has_next() const { return true; }
  void next();
  void cancel();  // the client is gone: what the stream waits for fails with CANCELLED

 private:
  void find_bucket();
  void open();
  std::vector<Partition> partitions_of_bucket() const;
  Partition partition_of(std::string_view key) const;
  absl::Status check_holds(Partition partition) const;
  void add_partitions(v1::WatchResponse& first) const;
  void check_bucket();
  void merge_from(int event, const Bill& bill, Instant until);
  void hold_back_from(int event);
  void admit(absl::StatusOr<v1::WatchResponse> message);
  void deliver(const v1::Failure& failure);

  const Watching& watching_;
  const v1::WatchRequest request_;
  const Deliver deliver_;
  StreamAdmission admission_;
  const std::uint64_t id_;
  const std::shared_ptr<std::atomic<bool>> gone_ = std::make_shared<std::atomic<bool>>(false);
  storage::Bucket bucket_;
  v1::WatchResponse message_;  // while it is admitted and merged
  v1::WatchResponse rest_;     // of a message that took long to merge
};

}  // namespace kv
