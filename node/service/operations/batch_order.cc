#include "node/service/operations/batch_order.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string_view>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "node/resolution/policy.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

using BatchOperation = v1::BatchRequest::Operation;

// The key, the bucket, and the element or field of a collection, which is empty for the whole key.
using BatchTarget = std::tuple<std::string_view, std::string_view, std::string>;

template <typename Request>
std::string leaf_name(const Request& request) {
  if (!request.has_leaf()) return "";
  const v1::Leaf& leaf = request.leaf();
  std::string name;
  for (const std::string& field : leaf.path()) absl::StrAppend(&name, field.size(), ":", field);
  // The policy "set" may be left out.
  return absl::StrCat(name, "/", leaf.policy() == "set" ? "" : leaf.policy(), "/", leaf.element());
}

BatchTarget target_of(const BatchOperation& operation) {
  const auto of = [&](const auto& request) -> BatchTarget {
    const bool is_default = request.bucket() == storage::default_bucket().name;
    return {request.key(), is_default ? std::string_view() : request.bucket(),
            operation.has_get() ? leaf_name(operation.get()) : leaf_name(operation.update())};
  };
  if (operation.has_put()) return of(operation.put());
  if (operation.has_delete_()) return of(operation.delete_());
  return operation.has_update() ? of(operation.update()) : of(operation.get());
}

// What decides whether an operation may share a round with the one before it on its key.
enum class OrderClass : std::uint8_t {
  kGet,
  kCommuting,  // a write that commutes with others of this class
  kOverwrite,  // the key's value afterwards does not depend on earlier writes
  kOther,
};

OrderClass order_class(const BatchOperation& operation, PolicyKind kind, bool is_addressed_whole) {
  if (operation.has_get()) return OrderClass::kGet;
  if (operation.has_update()) {
    if (operation.update().has_touch() || operation.update().has_delete_if_exists())
      return OrderClass::kOther;
    // Its neighbours may be about other leaves, which it does not overwrite.
    if (is_addressed_whole && operation.update().has_leaf()) return OrderClass::kOther;
    return operation.update().has_add() ? OrderClass::kCommuting : OrderClass::kOverwrite;
  }
  const auto of = [&](const auto& write, bool is_put) {
    const Policy& rules = policy(kind);
    if (write.condition() != v1::CONDITION_UNSPECIFIED || !write.token().empty() ||
        (is_put && rules.first_wins()))
      return OrderClass::kOther;
    return is_put && rules.any_order() ? OrderClass::kCommuting : OrderClass::kOverwrite;
  };
  return operation.has_put() ? of(operation.put(), true) : of(operation.delete_(), false);
}

// For each of the operations on one key, whether it waits until all earlier ones are answered.
std::vector<bool> round_starts(const std::vector<OrderClass>& operations) {
  std::vector<bool> starts{true};
  for (std::size_t i = 1; i < operations.size(); ++i) {
    const OrderClass current = operations[i];
    // In a series of overwrites the last one decides the value, so only that one has to wait.
    const bool ends_series = current == OrderClass::kOverwrite &&
                             (i + 1 == operations.size() || operations[i + 1] != current);
    starts.push_back(current != operations[i - 1] || current == OrderClass::kOther || ends_series);
  }
  return starts;
}

}  // namespace

BatchOrder::BatchOrder(const v1::BatchRequest& request) : request_(request) {
  std::map<BatchTarget, std::vector<int>> places_by_target;
  for (int place = 0; place < request.operations_size(); ++place)
    places_by_target[target_of(request.operations(place))].push_back(place);
  for (auto next = places_by_target.begin(); next != places_by_target.end();) {
    auto& [target, places] = *next++;
    const auto& [key, bucket, leaf] = target;
    // An operation on a whole key is also ordered with those on its leaves, which follow in the map.
    for (; leaf.empty() && next != places_by_target.end() && std::get<0>(next->first) == key &&
           std::get<1>(next->first) == bucket;
         ++next)
      places.insert(places.end(), next->second.begin(), next->second.end());
    if (places.size() < 2) continue;
    std::ranges::sort(places);
    shared_keys_.push_back({std::string(bucket), std::move(places), leaf.empty()});
  }
}

std::vector<std::string> BatchOrder::buckets_to_look_up() const {
  std::set<std::string> names;
  for (const SharedKey& key : shared_keys_) names.insert(key.bucket);
  return {names.begin(), names.end()};
}

void BatchOrder::plan(const std::map<std::string, PolicyKind>& policies) {
  std::set<int> waiting;
  for (std::size_t index = 0; index < shared_keys_.size(); ++index) {
    const SharedKey& key = shared_keys_[index];
    // If only the lookup has failed, the operations may still succeed, so they need an order too.
    const auto known = policies.find(key.bucket);
    const PolicyKind kind = known != policies.end() ? known->second : PolicyKind::kLww;
    std::vector<OrderClass> classes;
    classes.reserve(key.places.size());
    for (const int place : key.places)
      classes.push_back(order_class(request_.operations(place), kind, key.is_addressed_whole));
    const std::vector<bool> starts = round_starts(classes);
    if (std::count(starts.begin(), starts.end(), true) == 1) continue;
    const std::size_t first_round = rounds_.size();
    for (std::size_t i = 0; i < key.places.size(); ++i) {
      const int place = key.places[i];
      if (starts[i]) rounds_.push_back({.key = index});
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

std::optional<std::size_t> BatchOrder::ordered_key_of(int place) const {
  const auto index = round_of_.find(place);
  return index == round_of_.end() ? std::nullopt : std::optional(rounds_[index->second].key);
}

void BatchOrder::on_answered(int place) {
  const auto index = round_of_.find(place);
  if (index == round_of_.end()) return;
  Round& round = rounds_[index->second];
  if (--round.unanswered == 0)
    ready_.insert(ready_.end(), round.successors.begin(), round.successors.end());
}

}  // namespace kv
