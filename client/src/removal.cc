// Client::remove(). The node removes the leaves, in as many requests as that takes.
#include <absl/strings/str_cat.h>
#include <absl/types/span.h>

#include <utility>

#include "client/src/calls.h"
#include "client/src/messages.h"
#include "client/src/single.h"
#include "kv/client.h"
#include "kv/limits.h"

namespace kv::client {
namespace {

// So many of the largest leaves, with the largest key, fit into one batch.
constexpr std::size_t kRemovalsPerBatch = 250;

// With a session, `leaves` is a single one: each write needs the session of the answer before.
std::vector<OperationResult> send_removals(Client& client, absl::string_view key,
                                           absl::Span<const Leaf> leaves,
                                           const WriteOptions& options) {
  const LeafChange removal{.kind = LeafChange::Kind::kRemove};
  if (options.session != nullptr)
    return {as_operation(client.update(key, leaves.front(), removal, options))};
  std::vector<Operation> operations;
  operations.reserve(leaves.size());
  for (const Leaf& leaf : leaves)
    operations.push_back({.kind = Operation::Kind::kUpdate,
                          .key = std::string(key),
                          .leaf = leaf,
                          .change = removal,
                          .request_id = options.request_id,
                          .first_attempt = options.first_attempt});
  auto results = client.batch(operations, {.bucket = options.bucket,
                                           .level = options.level,
                                           .timeout = options.timeout,
                                           .durability = options.durability});
  if (!results.ok()) return {OperationResult(results.failure())};
  return std::move(results).value();
}

// Once a leaf is removed, the call must not say that it has changed nothing.
Failure after_a_part(Failure failure) {
  if (failure.outcome == Outcome::kUnknown) return failure;
  failure.outcome = Outcome::kUnknown;
  failure.reached = true;
  failure.message =
      absl::StrCat("a part of what the key held was removed; of the rest: ", failure.message);
  return failure;
}

// For nodes before version 0.5.0.
Result<std::optional<WriteResult>> list_and_remove(Client& client, absl::string_view key,
                                                   const std::vector<std::string>& path,
                                                   const WriteOptions& options) {
  std::vector<Leaf> found;
  const ReadOptions read{.bucket = options.bucket,
                         .level = options.level,
                         .timeout = options.timeout,
                         .session = options.session,
                         .sticky_to = options.sticky_to,
                         .include_expired = true};
  const auto listed = client.leaves(key, path, read, [&](LeafEntry&& entry) {
    found.push_back(std::move(entry.leaf));
    return true;
  });
  if (!listed.ok()) return listed.failure();

  const std::size_t at_once = options.session != nullptr ? 1 : kRemovalsPerBatch;
  std::optional<WriteResult> latest;
  for (std::size_t from = 0; from < found.size(); from += at_once) {
    const auto some = absl::MakeConstSpan(found).subspan(from, at_once);
    std::optional<Failure> failure;
    for (const OperationResult& result : send_removals(client, key, some, options)) {
      if (result.ok())
        latest = std::get<WriteResult>(*result);
      else if (!failure.has_value() || result.failure().outcome == Outcome::kUnknown)
        failure = result.failure();
    }
    if (failure.has_value()) return latest.has_value() ? after_a_part(*failure) : *failure;
  }
  return latest;
}

}  // namespace

Result<std::optional<WriteResult>> Client::remove(absl::string_view key,
                                                  const std::vector<std::string>& path,
                                                  const WriteOptions& options) {
  if (!options.token.empty() || options.condition != Condition::kNone)
    return to_failure(absl::InvalidArgumentError(
        "a set or map has no token and takes no condition; call remove() without them"));
  if (absl::Status status = check_request_id(options.request_id); !status.ok())
    return to_failure(status);
  if (absl::Status status = check_key_call(key, options); !status.ok()) return to_failure(status);
  v1::DeleteLeavesRequest request = delete_leaves_request(key, path, options);
  const Call call{prepare_write(*cluster_, request), options.timeout, options.bucket, key,
                  options.sticky_to};
  bool may_have_removed = false;
  std::optional<WriteResult> latest;
  do {
    if (options.session != nullptr) request.set_session(options.session->bytes);
    v1::DeleteLeavesResponse part;
    const auto attempt = [&](Node::Stubs& stubs, grpc::ClientContext& context) {
      grpc::Status status = stubs.key_value->DeleteLeaves(&context, request, &part);
      if (!status.ok() && judge(status, call.kind, "").failure.outcome == Outcome::kUnknown) {
        request.clear_first_attempt();
        may_have_removed = true;
      }
      return status;
    };
    std::optional<Failure> failure =
        run_new_method(*cluster_, call, "delete a set or map", attempt);
    if (failure.has_value() && failure->code == absl::StatusCode::kUnimplemented) {
      WriteOptions rest = options;
      rest.first_attempt &= request.first_attempt();
      const auto removed = list_and_remove(*this, key, path, rest);
      if (removed.ok()) return removed->has_value() ? *removed : latest;
      failure = removed.failure();
    }
    if (failure.has_value()) return may_have_removed ? after_a_part(*failure) : *failure;
    note_session(options.session, part.session());
    if (part.has_last()) latest = to_result(std::move(*part.mutable_last()));
    may_have_removed |= latest.has_value();
    request.set_cursor(part.cursor());
  } while (!request.cursor().empty());
  return latest;
}

}  // namespace kv::client
