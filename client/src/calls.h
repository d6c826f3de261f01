// The steps that the member functions of Client share.
#pragma once

#include <absl/strings/str_cat.h>

#include <optional>
#include <string>
#include <utility>

#include "client/src/cluster.h"
#include "kv/limits.h"

namespace kv::client {

// Names a write that has no request id, if the cluster does that; otherwise it is sent once.
template <typename Request>
RequestKind prepare_write(Cluster& cluster, Request& request) {
  if (!request.request_id().empty()) return RequestKind::kRepeatableWrite;
  std::string id = cluster.new_request_id();
  if (id.empty()) return RequestKind::kWrite;
  request.set_request_id(std::move(id));
  request.set_first_attempt(true);
  return RequestKind::kRepeatableWrite;
}

// What all requests that name a bucket say.
template <typename Options>
absl::Status check_bucket_call(const Options& options) {
  if (absl::Status status = check_timeout(options.timeout); !status.ok()) return status;
  return check_text("bucket name", options.bucket);
}

// What an answer that carries a session makes of the request's.
inline void note_session(Session* session, const std::string& bytes) {
  if (session != nullptr && !bytes.empty()) session->bytes = bytes;
}

template <typename Options>
absl::Status check_key_call(absl::string_view key, const Options& options) {
  if (absl::Status status = check_bucket_call(options); !status.ok()) return status;
  if (absl::Status status = check_key(key); !status.ok()) return status;
  return check_session(options.session);
}

// `action` completes "which cannot".
inline Failure needs_upgrade(absl::string_view action) {
  return {.code = absl::StatusCode::kUnimplemented,
          .message = absl::StrCat("the node runs an older version, which cannot ", action,
                                  ": upgrade all nodes first")};
}

// Like Cluster::run(), but the first node that lacks the method ends it with needs_upgrade(), so
// that the caller has time for a fallback.
inline std::optional<Failure> run_new_method(Cluster& cluster, const Call& call,
                                             absl::string_view action, Cluster::Attempt attempt) {
  bool is_missing = false;
  std::optional<Failure> failure =
      cluster.run(call, [&](Node::Stubs& stubs, grpc::ClientContext& context) {
        const grpc::Status status = attempt(stubs, context);
        is_missing = status.error_code() == grpc::StatusCode::UNIMPLEMENTED &&
                     status.error_message().empty();
        return is_missing ? grpc::Status::OK : status;
      });
  if (is_missing) failure = needs_upgrade(action);
  return failure;
}

}  // namespace kv::client
