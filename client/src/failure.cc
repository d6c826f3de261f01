#include "client/src/failure.h"

#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <optional>

#include "kv/v1/status.pb.h"

namespace kv::client {
namespace {

std::optional<v1::Failure> packed_failure(const grpc::Status& status) {
  v1::RpcStatus details;
  if (status.error_details().empty() || !details.ParseFromString(status.error_details()))
    return std::nullopt;
  for (const auto& detail : details.details()) {
    v1::Failure failure;
    if (detail.Is<v1::Failure>() && detail.UnpackTo(&failure)) return failure;
  }
  return std::nullopt;
}

// Nodes before version 0.5.0 reject newer updates and expiring numbers with these words.
bool is_from_older_node(const v1::Failure& failure) {
  return failure.code() == grpc::StatusCode::INVALID_ARGUMENT &&
         (absl::StrContains(failure.message(), "names no operation that is known here") ||
          absl::StrContains(failure.message(), "where a write sums up others"));
}

Verdict judge_answer(const v1::Failure& message, RequestKind kind) {
  Verdict verdict{.failure = to_failure(message, kind), .answered = true};
  if (verdict.failure.outcome == Outcome::kUnknown) {
    // The node may have forgotten the request id, so no retry can find out what happened.
    const bool is_final = verdict.failure.code == absl::StatusCode::kFailedPrecondition;
    if (kind == RequestKind::kRepeatableWrite && !is_final) verdict.next = Next::kBackoff;
    return verdict;
  }
  // What this node cannot do for want of peers, or with its clock, another may.
  if (verdict.failure.code == absl::StatusCode::kUnavailable) verdict.next = Next::kNextEndpoint;
  if (verdict.failure.code == absl::StatusCode::kResourceExhausted) verdict.next = Next::kBackoff;
  return verdict;
}

Verdict judge_transport(const grpc::Status& status, RequestKind kind, const std::string& address) {
  Verdict verdict;
  verdict.failure.code = static_cast<absl::StatusCode>(status.error_code());
  const bool out_of_time = status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED;
  // Without a text it is from the other side, which has no such method or could not read the request, and did nothing. With one
  // it may be from this side, of an answer that could not be read.
  const bool is_unimplemented = status.error_code() == grpc::StatusCode::UNIMPLEMENTED;
  if (is_unimplemented && status.error_message().empty()) {
    verdict.failure.message = absl::StrCat(
        address,
        " does not offer this operation: it is a node's port for other nodes instead of that for "
        "clients, no node, or one of an older version");
    verdict.next = Next::kNextEndpoint;
    return verdict;
  }
  verdict.broke_off = !out_of_time && !is_unimplemented;
  verdict.failure.message =
      out_of_time ? absl::StrCat(address, " did not answer in time")
      : is_unimplemented
          ? absl::StrCat("the answer of ", address, " could not be read: ", status.error_message())
          : absl::StrCat("the request to ", address, " broke off: ", status.error_message());
  if (kind != RequestKind::kRead) {
    verdict.failure.outcome = Outcome::kUnknown;
    absl::StrAppend(&verdict.failure.message, "; it may have been stored");
  }
  if (kind == RequestKind::kWrite) return verdict;
  if (!out_of_time) verdict.next = Next::kNextEndpoint;
  return verdict;
}

}  // namespace

Failure to_failure(const v1::Failure& message, RequestKind kind) {
  Failure failure;
  failure.code = static_cast<absl::StatusCode>(message.code());
  failure.message = message.message();
  if (is_from_older_node(message))
    failure.message += "; the node runs an older version: upgrade all nodes first";
  constexpr std::uint64_t kLongestWaitMs = 3'600'000;
  failure.retry_after =
      std::chrono::milliseconds(std::min(message.retry_after_ms(), kLongestWaitMs));
  if (kind == RequestKind::kRead) return failure;
  // An outcome that the node left out, or one that this client does not know, is not a promise that
  // nothing happened.
  failure.outcome =
      message.outcome() == v1::Failure::NOT_APPLIED ? Outcome::kNotApplied : Outcome::kUnknown;
  if (failure.outcome == Outcome::kUnknown && message.has_dot()) {
    failure.dot = Dot{.actor = message.dot().actor(), .counter = message.dot().counter()};
    failure.token = message.token();
    failure.session = message.session();
  }
  return failure;
}

grpc::Status to_status(const v1::Failure& message) {
  v1::RpcStatus details;
  details.add_details()->PackFrom(message);
  return {static_cast<grpc::StatusCode>(message.code()), message.message(),
          details.SerializeAsString()};
}

Failure after_unknown(Failure latest, const Failure& earlier) {
  if (latest.outcome == Outcome::kUnknown) return latest;
  latest.outcome = Outcome::kUnknown;
  latest.dot = earlier.dot;
  latest.token = earlier.token;
  latest.session = earlier.session;
  latest.reached = true;
  latest.message += "; an earlier attempt may have been stored";
  return latest;
}

Verdict judge(const grpc::Status& status, RequestKind kind, const std::string& address) {
  const std::optional<v1::Failure> failure = packed_failure(status);
  return failure.has_value() ? judge_answer(*failure, kind)
                             : judge_transport(status, kind, address);
}

Verdict judge_reply(const Reply& reply, RequestKind kind, const std::string& address) {
  // A write that the node never received can be retried as freely as a read.
  Verdict verdict = judge(reply.status, reply.is_unsent ? RequestKind::kRead : kind, address);
  if (reply.is_unsent)
    verdict.failure.message =
        absl::StrCat(address, " did not accept the request: ", reply.status.error_message());
  verdict.is_shared_failure = reply.is_shared_failure;
  return verdict;
}

}  // namespace kv::client
