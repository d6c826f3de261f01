#include "node/service/batch_order.h"

#include <set>
#include <string_view>
#include <tuple>

#include "node/resolution/policy.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

using BatchOperation = v1::BatchRequest::Operation;

// The key, the bucket, and the element or field of a collection.
using BatchTarget = std::tuple<std::string_view, std::string_view, std::string>;

BatchTarget target_of(const BatchOperation& operation) {
  std::string leaf = operation.update().leaf().element();
  for (const std::string& field : operation.update().leaf().path())
    leaf.append(1, '\0').append(field);
  const auto of = [&](const auto& request) -> BatchTarget {
    const bool is_default = request.bucket() == storage::default_bucket().name;
    return {request.key(), is_default ? std::string_view() : request.bucket(), std::move(leaf)};
  };
  if (operation.has_put()) return of(operation.put());
  if (operation.has_delete_()) return of(operation.delete_());
  return operation.has_update() ? of(operation.update()) : of(operation.get());
}

bool is_conditional(const BatchOperation& operation) {
  const v1::Condition condition =
      operation.has_put() ? operation.put().condition() : operation.delete_().condition();
  return condition == v1::IF_ABSENT || condition == v1::IF_CURRENT;
}

// Whether the operation may read its key at other replicas before it writes. Strict keys have a
// queue of their own, and the puts and deletes of a Redis database are commands.
bool may_read_first(const BatchOperation& operation, PolicyKind kind) {
  if (operation.has_get() || operation.update().has_add() || kind == PolicyKind::kStrict)
    return false;
  if (kind == PolicyKind::kRedis) return operation.has_update();
  if (is_conditional(operation)) return true;
  return kind != PolicyKind::kLww && !(operation.has_put() && policy(kind).keeps_each());
}

// Puts of a max or min give the same result in any order.
bool is_commutative(const BatchOperation& operation, PolicyKind kind) {
  return operation.has_put() && policy(kind).takes_numbers() && !is_conditional(operation);
}

}  // namespace

BatchOrder::BatchOrder(const v1::BatchRequest& request) : request_(request) {
  std::map<BatchTarget, std::vector<int>> places_by_target;
  for (int place = 0; place < request.operations_size(); ++place)
    places_by_target[target_of(request.operations(place))].push_back(place);
  for (auto& [target, places] : places_by_target)
    if (places.size() > 1)
      shared_keys_.push_back({std::string(std::get<1>(target)), std::move(places)});
}

std::vector<std::string> BatchOrder::buckets_to_look_up() const {
  std::set<std::string> names;
  for (const SharedKey& key : shared_keys_) names.insert(key.bucket);
  return {names.begin(), names.end()};
}

void BatchOrder::plan(const std::map<std::string, PolicyKind>& policies) {
  std::set<int> waiting;
  for (const SharedKey& key : shared_keys_) {
    const auto kind = policies.find(key.bucket);
    if (kind == policies.end()) continue;  // its operations will fail
    const std::size_t first_round = rounds_.size();
    const BatchOperation* previous = nullptr;
    for (const int place : key.places) {
      const BatchOperation& operation = request_.operations(place);
      const bool begins_round =
          previous == nullptr ||
          (may_read_first(*previous, kind->second) &&
           !(is_commutative(*previous, kind->second) && is_commutative(operation, kind->second)));
      if (begins_round) rounds_.emplace_back();
      const std::size_t round = rounds_.size() - 1;
      round_of_[place] = round;
      ++rounds_[round].unanswered;
      if (round > first_round) {
        rounds_[round - 1].successors.push_back(place);
        waiting.insert(place);
      }
      previous = &operation;
    }
  }
  for (int place = 0; place < request_.operations_size(); ++place)
    if (!waiting.contains(place)) ready_.push_back(place);
}

std::optional<int> BatchOrder::next() const {
  return ready_.empty() ? std::nullopt : std::optional(ready_.front());
}

void BatchOrder::on_answered(int place) {
  const auto index = round_of_.find(place);
  if (index == round_of_.end()) return;
  Round& round = rounds_[index->second];
  if (--round.unanswered == 0)
    ready_.insert(ready_.end(), round.successors.begin(), round.successors.end());
}

}  // namespace kv
