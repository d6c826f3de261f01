// Cursors as bytes: in the token of a cluster-wide watch, and between nodes.
// Decoding fails with INVALID_ARGUMENT.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "node/feed/cursor.h"

namespace kv {
namespace v1 {
class ChangesRequest;
class ChangesResponse;
}  // namespace v1

constexpr std::size_t kMaxClusterTokenBytes = 1 << 20;

std::string encode_cluster_token(const std::vector<const Cursor*>& cursors, std::uint64_t binding);
absl::StatusOr<std::vector<Cursor>> decode_cluster_token(std::string_view bytes,
                                                         std::uint64_t binding);

void encode_changes(const ChangesRequest& request, v1::ChangesRequest* out);
absl::StatusOr<ChangesRequest> decode_changes(const v1::ChangesRequest& request);
void encode_changes(const ChangesReply& reply, v1::ChangesResponse* out);
absl::StatusOr<ChangesReply> decode_changes(const v1::ChangesResponse& response);

}  // namespace kv
