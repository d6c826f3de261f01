#include "node/api/grpc/calls.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/numbers.h"
#include "kv/v1/status.pb.h"
#include "node/base/limits.h"
#include "node/base/utf8.h"

namespace kv {
namespace {

// A failure's text is sent three times: in the Failure, and shortened where gRPC's own tools look. With these limits a failure
// without token and session fits into kMetadataBytes, whatever characters it is made of.
constexpr std::size_t kMaxTextBytes = 2000;
constexpr std::size_t kMaxSummaryBytes = 1000;
// Of token and session together: a failure that hands back so much fits anyway.
constexpr std::size_t kSmallBytes = 1024;
// By which a client says how much metadata it takes (kv.proto).
constexpr char kMetadataLimitName[] = "kv-max-metadata-bytes";

std::string cut(const std::string& text, std::size_t max_bytes) {
  return text.size() <= max_bytes ? text : to_utf8(text, max_bytes - 3) + "...";
}

grpc::Status pack(const v1::Failure& failure) {
  const std::string summary = cut(failure.message(), kMaxSummaryBytes);
  v1::RpcStatus status;
  status.set_code(failure.code());
  status.set_message(summary);
  auto* any = status.add_details();
  any->set_type_url("type.googleapis.com/kv.v1.Failure");
  any->set_value(failure.SerializeAsString());
  if (const std::uint64_t ms = failure.retry_after_ms(); ms > 0) {
    v1::RpcRetryInfo retry;
    retry.mutable_retry_delay()->set_seconds(static_cast<std::int64_t>(ms / 1000));
    retry.mutable_retry_delay()->set_nanos(static_cast<std::int32_t>(ms % 1000 * 1'000'000));
    any = status.add_details();
    any->set_type_url("type.googleapis.com/google.rpc.RetryInfo");
    any->set_value(retry.SerializeAsString());
  }
  return grpc::Status(static_cast<grpc::StatusCode>(failure.code()), summary,
                      status.SerializeAsString());
}

// As gRPC sends it: the text with "%0A" for a line's end, the details in base64.
std::size_t metadata_bytes(const grpc::Status& status) {
  constexpr std::size_t kOthers = 512;  // names, and what every answer has
  const std::string text = status.error_message();
  const auto escaped = std::count_if(text.begin(), text.end(),
                                     [](char c) { return c < 0x20 || c > 0x7e || c == '%'; });
  return kOthers + text.size() + 2 * static_cast<std::size_t>(escaped) +
         (status.error_details().size() + 2) / 3 * 4;
}

}  // namespace

v1::Failure with_short_message(v1::Failure failure) {
  failure.set_message(cut(failure.message(), kMaxTextBytes));
  return failure;
}

grpc::Status to_grpc(v1::Failure failure, std::size_t max_bytes) {
  failure = with_short_message(std::move(failure));
  grpc::Status status = pack(failure);
  if (metadata_bytes(status) > max_bytes) {
    failure.clear_session();
    status = pack(failure);
  }
  if (metadata_bytes(status) > max_bytes) {
    failure.clear_token();
    status = pack(failure);
  }
  return status;
}

std::size_t metadata_limit(const grpc::ServerContext& context, std::size_t sent_bytes) {
  if (sent_bytes <= kSmallBytes) return kMetadataBytes;
  const auto said = context.client_metadata().find(kMetadataLimitName);
  std::size_t limit = 0;
  if (said == context.client_metadata().end() ||
      !absl::SimpleAtoi(absl::string_view(said->second.data(), said->second.size()), &limit))
    return kMetadataBytes;
  return std::clamp(limit, kMetadataBytes, kMaxMetadataBytes);
}

std::string_view authorization_of(const grpc::ServerContext& context) {
  const auto found = context.client_metadata().find("authorization");
  if (found == context.client_metadata().end()) return {};
  return {found->second.data(), found->second.size()};
}

std::optional<std::int64_t> time_left_us_of(const grpc::ServerContext& context) {
  if (context.deadline() == std::chrono::system_clock::time_point::max()) return std::nullopt;
  const auto left = context.deadline() - std::chrono::system_clock::now();
  return std::max<std::int64_t>(std::chrono::duration_cast<std::chrono::microseconds>(left).count(),
                                0);
}

}  // namespace kv
