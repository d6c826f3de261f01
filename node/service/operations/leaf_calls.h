// Lists, counts and deletes the leaves of one set or map. Each call ends before its deadline, and
// returns a cursor if work is left. Thread-safe.
#pragma once

#include <optional>

#include "kv/v1/kv.pb.h"
#include "node/causality/session_codec.h"
#include "node/service/admission/time_bill.h"
#include "node/service/shard_tasks.h"
#include "node/storage/collections.h"

namespace kv {

// A request whose key, path and session have been checked. `shards` and `ring` outlive the call.
struct LeafCall {
  const Shards& shards;
  const Ring& ring;
  Partition partition;
  storage::KeyRange range;
  bool is_redis;
  Level level;
  Instant deadline;
  std::optional<Session> session;
  Bill bill;
};

Task<ValueOrFailure<v1::LeavesResponse>> run_on_leaves(LeafCall call, v1::LeavesRequest request);
Task<ValueOrFailure<v1::CountLeavesResponse>> run_on_leaves(LeafCall call,
                                                            v1::CountLeavesRequest request);
// Each removal has the same token: the replicas' clocks when the first page was read. So it spares
// what is added later. The first call takes only that page, and hands the token out in its cursor.
Task<ValueOrFailure<v1::DeleteLeavesResponse>> run_on_leaves(LeafCall call,
                                                             v1::DeleteLeavesRequest request);

}  // namespace kv
