// The KeyValue service: gRPC's calls around Operations. Thread-safe.
#pragma once

#include "kv/v1/kv.grpc.pb.h"
#include "node/service/admission/admission.h"
#include "node/service/operations/operations.h"
#include "node/service/watch/watch_hub.h"

namespace kv {

class KeyValueService final : public v1::KeyValue::CallbackService {
 public:
  // All outlive it, and so does what `watching` names.
  KeyValueService(const Admission& admission, const Operations& operations,
                  const Watching& watching)
      : admission_(admission), operations_(operations), watching_(watching) {}

  grpc::ServerUnaryReactor* Get(grpc::CallbackServerContext* context, const v1::GetRequest* request,
                                v1::GetResponse* response) override;
  grpc::ServerUnaryReactor* Put(grpc::CallbackServerContext* context, const v1::PutRequest* request,
                                v1::WriteResponse* response) override;
  grpc::ServerUnaryReactor* Delete(grpc::CallbackServerContext* context,
                                   const v1::DeleteRequest* request,
                                   v1::WriteResponse* response) override;
  grpc::ServerUnaryReactor* Update(grpc::CallbackServerContext* context,
                                   const v1::UpdateRequest* request,
                                   v1::WriteResponse* response) override;
  grpc::ServerUnaryReactor* Batch(grpc::CallbackServerContext* context,
                                  const v1::BatchRequest* request,
                                  v1::BatchResponse* response) override;
  grpc::ServerUnaryReactor* Leaves(grpc::CallbackServerContext* context,
                                   const v1::LeavesRequest* request,
                                   v1::LeavesResponse* response) override;
  grpc::ServerWriteReactor<v1::ScanResponse>* Scan(grpc::CallbackServerContext* context,
                                                   const v1::ScanRequest* request) override;
  grpc::ServerUnaryReactor* TakeSnapshot(grpc::CallbackServerContext* context,
                                         const v1::TakeSnapshotRequest* request,
                                         v1::TakeSnapshotResponse* response) override;
  grpc::ServerUnaryReactor* ReleaseSnapshot(grpc::CallbackServerContext* context,
                                            const v1::ReleaseSnapshotRequest* request,
                                            v1::ReleaseSnapshotResponse* response) override;
  grpc::ServerUnaryReactor* RaiseFenceFloor(grpc::CallbackServerContext* context,
                                            const v1::RaiseFenceFloorRequest* request,
                                            v1::RaiseFenceFloorResponse* response) override;
  grpc::ServerWriteReactor<v1::WatchResponse>* Watch(grpc::CallbackServerContext* context,
                                                     const v1::WatchRequest* request) override;

 private:
  void tell_region(grpc::CallbackServerContext& context) const;

  const Admission& admission_;
  const Operations& operations_;
  const Watching& watching_;
};

}  // namespace kv
