// The call of KeyValue.Watch: what is asked for is checked, then each message is fetched from the hub once the one before it
// has been taken by the transport. Thread-safe.
#pragma once

#include "kv/v1/kv.grpc.pb.h"
#include "node/api/grpc/admission.h"
#include "node/service/watch_hub.h"

namespace kv {

// Owned by gRPC. All that `watching` names outlives the call.
grpc::ServerWriteReactor<v1::WatchResponse>* start_watch(const Watching& watching,
                                                         auth::Guard* guard,
                                                         const grpc::CallbackServerContext& context,
                                                         const v1::WatchRequest& request);

}  // namespace kv
