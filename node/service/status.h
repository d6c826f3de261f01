// Between what the core and the merge functions count and StatusResponse. Counters are copied by their names
// (node/base/counter.h). Pure functions.
#pragma once

#include "kv/v1/admin.pb.h"
#include "node/core/status.h"
#include "node/service/admission/request_meter.h"
#include "node/service/merge/merging.h"

namespace kv {

void to_proto(const CoreStatus& from, v1::StatusResponse* out);  // but for the peers
void to_proto(const PeerStatus& from, v1::StatusResponse::Peer* out);
void to_proto(const MergeCounters& from, v1::StatusResponse::Merges* out);
void to_proto(const RequestMeter& from, v1::StatusResponse::Requests* out);

}  // namespace kv
