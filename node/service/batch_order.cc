#include "node/service/batch_order.h"

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <tuple>

#include "node/storage/keys.h"

namespace kv {
namespace {

// Key, bucket, and the element or field of a collection.
using BatchTarget = std::tuple<std::string_view, std::string_view, std::string>;

// Operations on one target that agree in all of this take the same path, and so keep their order.
struct OperationKind {
  int method = 0;
  int level = 0;
  int variant = 0;  // the condition, or what an update does
  bool has_token = false;
  bool operator==(const OperationKind&) const = default;
};

template <typename Request>
BatchTarget target_of(const Request& request, std::string leaf = {}) {
  const bool is_default = request.bucket() == storage::default_bucket().name;
  return {request.key(), is_default ? std::string_view() : request.bucket(), std::move(leaf)};
}

std::pair<BatchTarget, OperationKind> classify(const v1::BatchRequest::Operation& operation) {
  const int method = operation.kind_case();
  const auto of_write = [method](const auto& write) {
    return std::pair(target_of(write), OperationKind{method, write.level(), write.condition(),
                                                     !write.token().empty()});
  };
  if (operation.has_put()) return of_write(operation.put());
  if (operation.has_delete_()) return of_write(operation.delete_());
  if (!operation.has_update()) return {target_of(operation.get()), {method}};
  const v1::UpdateRequest& update = operation.update();
  std::string leaf = update.leaf().element();
  for (const std::string& field : update.leaf().path()) leaf.append(1, '\0').append(field);
  const bool removes = update.has_present() && !update.present();
  return {target_of(update, std::move(leaf)),
          {method, update.level(), removes ? v1::UpdateRequest::kRemove : update.operation_case()}};
}

}  // namespace

std::vector<BatchStep> order_batch(const v1::BatchRequest& request) {
  struct Latest {
    OperationKind kind;
    int round = 0;
  };
  std::map<BatchTarget, Latest> latest_by_target;
  std::vector<BatchStep> steps;
  steps.reserve(static_cast<std::size_t>(request.operations_size()));
  for (int place = 0; place < request.operations_size(); ++place) {
    auto [target, kind] = classify(request.operations(place));
    Latest& latest = latest_by_target.try_emplace(std::move(target), Latest{kind}).first->second;
    if (latest.kind != kind) latest = {kind, latest.round + 1};
    steps.push_back({place, latest.round});
  }
  std::stable_sort(steps.begin(), steps.end(),
                   [](BatchStep a, BatchStep b) { return a.round < b.round; });
  return steps;
}

}  // namespace kv
