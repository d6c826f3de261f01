// The KeyValue service: gRPC's calls around Operations. Thread-safe.
#pragma once

#include "kv/v1/kv.grpc.pb.h"
#include "node/api/grpc/multiplex/multiplex_streams.h"
#include "node/api/grpc/queue/grpc_service.h"
#include "node/service/admission/admission.h"
#include "node/service/operations/operations.h"
#include "node/service/watch/watch_hub.h"

namespace kv {

class KeyValueService final : public GrpcService {
 public:
  // All outlive it, and so does what `watching` names.
  KeyValueService(const Admission& admission, const Operations& operations,
                  const Watching& watching)
      : admission_(admission), operations_(operations), watching_(watching) {}

  grpc::Service& generated() override { return generated_; }
  void serve(ServerQueue& queue) override;
  void drain() override { multiplex_.drain(); }

 private:
  using Generated = v1::KeyValue::AsyncService;

  const Admission& admission_;
  const Operations& operations_;
  const Watching& watching_;
  Generated generated_;
  MultiplexStreams multiplex_{admission_, operations_};
};

}  // namespace kv
