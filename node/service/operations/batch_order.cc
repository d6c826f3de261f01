#include "node/service/operations/batch_order.h"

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

// What decides whether an operation has to wait for the one before it on its key.
struct OrderTraits {
  bool is_get = false;
  bool asks_first = false;  // it may ask other replicas before it writes
  bool commutes = false;    // with other writes that do
  bool overwrites = false;  // the key's value afterwards does not depend on earlier writes
};

OrderTraits order_traits(const BatchOperation& operation, PolicyKind kind) {
  if (operation.has_get()) return {.is_get = true};
  const auto may_be_retry = [](const auto& write) {
    return !write.request_id().empty() && !write.first_attempt();
  };
  if (operation.has_update()) {
    const bool adds = operation.update().has_add();
    return {.asks_first = !adds || may_be_retry(operation.update()),
            .commutes = adds,
            .overwrites = !adds};
  }
  const auto of = [&](const auto& write, bool is_put) -> OrderTraits {
    if (kind == PolicyKind::kRedis) return {};  // it becomes a command
    const Policy& rules = policy(kind);
    if (write.condition() == v1::IF_ABSENT || write.condition() == v1::IF_CURRENT ||
        (is_put && rules.first_wins()))
      return {.asks_first = true};
    const bool merges = is_put && rules.any_order();
    const bool needs_state = !rules.is_ordered() && !(is_put && rules.keeps_each());
    return {.asks_first = needs_state || may_be_retry(write),
            .commutes = merges && write.token().empty(),
            .overwrites = !merges && write.token().empty()};
  };
  return operation.has_put() ? of(operation.put(), true) : of(operation.delete_(), false);
}

// For each of the operations on one key, whether it waits until all earlier ones are answered.
std::vector<bool> round_starts(const std::vector<OrderTraits>& operations) {
  std::vector<bool> starts{true};
  bool round_asks = operations.front().asks_first;
  for (std::size_t i = 1; i < operations.size(); ++i) {
    const OrderTraits& previous = operations[i - 1];
    const OrderTraits& current = operations[i];
    // In a series of overwrites the last one decides the value, so only that one has to wait.
    const bool is_inside_series = previous.overwrites && current.overwrites && current.asks_first &&
                                  i + 1 < operations.size() && operations[i + 1].overwrites;
    const bool may_overtake = is_inside_series || (previous.commutes && current.commutes);
    starts.push_back(previous.is_get != current.is_get || (round_asks && !may_overtake));
    round_asks = current.asks_first || (round_asks && !starts.back());
  }
  return starts;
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
    // Operations in an unknown bucket fail, and strict keys have a queue of their own.
    if (kind == policies.end() || kind->second == PolicyKind::kStrict) continue;
    std::vector<OrderTraits> traits;
    traits.reserve(key.places.size());
    for (const int place : key.places)
      traits.push_back(order_traits(request_.operations(place), kind->second));
    const std::vector<bool> starts = round_starts(traits);
    const std::size_t first_round = rounds_.size();
    for (std::size_t i = 0; i < key.places.size(); ++i) {
      const int place = key.places[i];
      if (starts[i]) rounds_.emplace_back();
      const std::size_t round = rounds_.size() - 1;
      round_of_[place] = round;
      ++rounds_[round].unanswered;
      if (round > first_round) {
        rounds_[round - 1].successors.push_back(place);
        waiting.insert(place);
      }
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
