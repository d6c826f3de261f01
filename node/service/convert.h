// Between the API's messages and the core's types.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "kv/v1/kv.pb.h"
#include "node/messages/request.h"
#include "node/ring/ring.h"
#include "node/storage/collections.h"

namespace kv {

v1::Failure not_applied(const absl::Status& status);
absl::Status queue_full();  // what a shard that takes no more answers
v1::Failure to_failure(const WriteResult& result, const std::string& token,
                       const std::string& session = "");
v1::Failure to_failure(const ClientReadReply& reply);

// OUT_OF_RANGE for a value whose end has passed.
absl::Status check_not_expired(std::int64_t expires_ms, std::int64_t now_ms);

// INVALID_ARGUMENT for a value that this node does not know, as a later client may send. To take
// the default instead would give that client less than it has asked for.
absl::Status check_known(v1::Level level);
absl::Status check_known(v1::Durability durability);
absl::Status check_known(v1::Condition condition);

// check_known() for each of these fields that the request has.
template <typename Request>
absl::Status check_enums(const Request& request) {
  absl::Status known;
  if constexpr (requires { request.level(); }) known.Update(check_known(request.level()));
  if constexpr (requires { request.durability(); }) known.Update(check_known(request.durability()));
  if constexpr (requires { request.condition(); }) known.Update(check_known(request.condition()));
  return known;
}

// FAILED_PRECONDITION unless the cluster has voted for that disk format. `what` needs it.
absl::Status check_format(const Ring& ring, std::uint32_t format, const char* what);

// For values that have passed check_known(). An unspecified one gives the default.
Level to_level(v1::Level level, Level unspecified = Level::kQuorum);
Durability to_durability(v1::Durability durability);
Condition to_condition(v1::Condition condition);
v1::Dot to_proto(Dot dot);
v1::WriteResponse response_to(const ClientWriteReply& reply, const Ring& ring,
                              const std::string& token, const std::string& session);

// INVALID_ARGUMENT for a policy that does not exist. Sizes are checked with the key (checked_leaf).
absl::StatusOr<storage::Leaf> to_leaf(const v1::Leaf& leaf);
void to_proto(const storage::Leaf& leaf, v1::Leaf* out);
void to_proto(const ReadItem& item, v1::LeavesResponse::Entry* out);  // of a leaf that has a value

void to_proto(const ClientReadReply& reply, const Ring& ring, v1::GetResponse* out);
void to_proto(const ReadItem& item, v1::ScanResponse::Entry* out);

}  // namespace kv
