// The node's side of KeyValue.Multiplex, the stream that concurrent operations of a client share.
// proto/kv/v1/kv.proto has the protocol, and docs/design/grpc.md the reasons. Thread-safe.
#pragma once

#include <map>
#include <memory>

#include "kv/v1/kv.grpc.pb.h"
#include "node/base/mutex.h"

namespace kv {

class Admission;
class Operations;
class ServerQueue;

class MultiplexStreams {
 public:
  // Both outlive it, and it outlives the server.
  MultiplexStreams(const Admission& admission, const Operations& operations)
      : admission_(admission), operations_(operations) {}

  void serve(ServerQueue& queue, v1::KeyValue::AsyncService& service);

  // Makes all streams, also later ones, accept no more operations. Each tells its client so, and
  // ends when it has sent its remaining results.
  void drain();

 private:
  class Stream;
  template <typename Response>
  class Operation;

  // Returns false if the stream has to drain at once.
  bool add(const std::shared_ptr<Stream>& stream);
  void remove(const Stream* stream);

  const Admission& admission_;
  const Operations& operations_;
  Mutex mutex_;
  std::map<const Stream*, std::weak_ptr<Stream>> open_ ABSL_GUARDED_BY(mutex_);
  bool is_draining_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace kv
