// The member functions of Client that read sets and maps.
#include <absl/strings/match.h>

#include "client/src/calls.h"
#include "client/src/messages.h"
#include "client/src/stream/exchange.h"
#include "kv/client.h"

namespace kv::client {

Result<std::uint64_t> Client::leaves(absl::string_view key, const std::vector<std::string>& path,
                                     const ReadOptions& options,
                                     const std::function<bool(LeafEntry&&)>& visit) {
  if (absl::Status status = check_key_call(key, options); !status.ok()) return to_failure(status);
  v1::LeavesRequest request = leaves_request(key, path, options);
  std::uint64_t visited = 0;
  while (true) {
    if (options.session != nullptr) request.set_session(options.session->bytes);
    v1::LeavesResponse page;
    std::optional<Failure> failure =
        cluster_->run({RequestKind::kRead, options.timeout, options.bucket, key, options.sticky_to},
                      [&](Node::Stubs& stubs, grpc::ClientContext& context) {
                        page.Clear();
                        return stubs.key_value->Leaves(&context, request, &page);
                      });
    if (failure.has_value()) return *std::move(failure);
    note_session(options.session, page.session());
    for (v1::LeavesResponse::Entry& entry : *page.mutable_entries()) {
      ++visited;
      if (!visit(to_entry(std::move(entry)))) return visited;
    }
    if (page.next().empty()) return visited;
    request.set_after(page.next());
  }
}

Result<bool> Client::has(absl::string_view key, const Leaf& leaf, const ReadOptions& options) {
  if (absl::Status status = check_key_call(key, options); !status.ok()) return to_failure(status);
  if (absl::Status status = check_text("name of a policy", leaf.policy); !status.ok())
    return to_failure(status);
  Exchange exchange;
  *exchange.request.mutable_get() = get_request(key, options);
  *exchange.request.mutable_get()->mutable_leaf() = to_message(leaf);
  std::optional<Failure> failure = cluster_->execute(
      {RequestKind::kRead, options.timeout, options.bucket, key, options.sticky_to}, exchange);
  const v1::GetResponse& response = exchange.result.get();
  // An older node overlooks the leaf. It rejects the get of a whole set or map, and answers others.
  if (failure.has_value() ? absl::StrContains(failure->message, "piece by piece")
                          : !response.of_leaf())
    return needs_upgrade("look up an element or field");
  if (failure.has_value()) return *std::move(failure);
  note_session(options.session, response.session());
  return !response.values().empty();
}

Result<std::uint64_t> Client::size(absl::string_view key, const std::vector<std::string>& path,
                                   const ReadOptions& options) {
  if (absl::Status status = check_key_call(key, options); !status.ok()) return to_failure(status);
  v1::CountLeavesRequest request;
  request.set_bucket(options.bucket);
  request.set_key(std::string(key));
  request.set_level(to_message(options.level));
  for (const std::string& field : path) request.add_path(field);
  const Call call{RequestKind::kRead, options.timeout, options.bucket, key, options.sticky_to};
  std::uint64_t count = 0;
  do {
    if (options.session != nullptr) request.set_session(options.session->bytes);
    v1::CountLeavesResponse part;
    std::optional<Failure> failure =
        run_new_method(*cluster_, call, "count what a set or map holds",
                       [&](Node::Stubs& stubs, grpc::ClientContext& context) {
                         return stubs.key_value->CountLeaves(&context, request, &part);
                       });
    if (failure.has_value()) return *std::move(failure);
    note_session(options.session, part.session());
    count += part.count();
    request.set_cursor(part.cursor());
  } while (!request.cursor().empty());
  return count;
}

}  // namespace kv::client
