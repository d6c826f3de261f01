#include "client/src/batch_failover.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <array>
#include <numeric>
#include <string>
#include <utility>

#include "client/src/messages.h"

namespace kv::client {
namespace {

// The bucket, key and leaf that an operation is about.
using OperationSubject = std::array<std::string, 3>;

OperationSubject subject_of(const v1::BatchRequest::Operation& operation) {
  const auto of = [&](const auto& request) -> OperationSubject {
    return {request.bucket().empty() ? "default" : request.bucket(), request.key(),
            operation.update().leaf().SerializeAsString()};
  };
  if (operation.has_get()) return of(operation.get());
  if (operation.has_put()) return of(operation.put());
  return operation.has_update() ? of(operation.update()) : of(operation.delete_());
}

bool is_in_doubt(const v1::BatchResponse::Result& result) {
  return result.has_failure() && result.failure().outcome() != v1::Failure::NOT_APPLIED;
}

}  // namespace

BatchFailover::BatchFailover(Cluster& cluster, const Call& call, v1::BatchRequest request)
    : cluster_(cluster),
      call_(call),
      pending_(std::move(request)),
      places_(static_cast<std::size_t>(pending_.operations_size())) {
  std::iota(places_.begin(), places_.end(), 0);
}

Result<v1::BatchResponse> BatchFailover::run() && {
  std::optional<Failure> failure = cluster_.run(
      call_,
      [this](Node::Stubs& stubs, grpc::ClientContext& context) { return attempt(stubs, context); });
  if (malformed_.has_value()) return *malformed_;
  if (answers_ == 0) return *std::move(failure);
  // What one node has rejected, another whose answer was lost may have applied.
  for (const int place : unanswered_)
    if (results_.results(place).has_failure())
      results_.mutable_results(place)->mutable_failure()->set_outcome(v1::Failure::UNKNOWN);
  return std::move(results_);
}

grpc::Status BatchFailover::attempt(Node::Stubs& stubs, grpc::ClientContext& context) {
  v1::BatchResponse answer;
  grpc::Status status = stubs.key_value->Batch(&context, pending_, &answer);
  if (!status.ok()) {
    if (judge(status, call_.kind, "").failure.outcome == Outcome::kUnknown) {
      unanswered_.insert(places_.begin(), places_.end());
      clear_first_attempts(pending_);
    }
    return status;
  }
  if (answer.results_size() != pending_.operations_size()) {
    malformed_ = Failure{
        .code = absl::StatusCode::kInternal,
        .message = absl::StrCat("the node answered ", answer.results_size(), " of ",
                                pending_.operations_size(), " operations of a batch"),
        .outcome = call_.kind == RequestKind::kRead ? Outcome::kNotApplied : Outcome::kUnknown};
    return status;
  }
  ++answers_;
  const std::vector<int> answered = places_;
  const bool has_failure = std::any_of(answer.results().begin(), answer.results().end(),
                                       [](const auto& result) { return result.has_failure(); });
  // One round of the nodes is the limit, because the finished operations wait for the others.
  if (has_failure && answers_ < cluster_.nodes().size()) status = keep_unfinished(answer);
  record(std::move(answer), answered);
  return status;
}

void BatchFailover::record(v1::BatchResponse answer, const std::vector<int>& places) {
  if (results_.results().empty()) return results_.Swap(&answer);
  for (std::size_t i = 0; i < places.size(); ++i) {
    v1::BatchResponse::Result& latest = *answer.mutable_results(static_cast<int>(i));
    v1::BatchResponse::Result& result = *results_.mutable_results(places[i]);
    // A later rejection says nothing about an earlier attempt of unknown outcome.
    if (!latest.has_failure() || !is_in_doubt(result)) result.Swap(&latest);
  }
}

grpc::Status BatchFailover::keep_unfinished(const v1::BatchResponse& answer) {
  grpc::Status reason;
  std::vector<int> unfinished;
  // An operation must not be applied after a later one on the same subject, so the last is first.
  std::set<OperationSubject> closed;
  for (int i = answer.results_size() - 1; i >= 0; --i) {
    const v1::Failure& failure = answer.results(i).failure();
    OperationSubject subject = subject_of(pending_.operations(i));
    if (failure.code() == 0 || failure.left_out() || closed.contains(subject) ||
        judge(to_status(failure), call_.kind, "").next == Next::kReturn) {
      closed.insert(std::move(subject));
      continue;
    }
    // If it was applied already, its request id keeps that place in the order.
    const int place = places_[static_cast<std::size_t>(i)];
    if (is_in_doubt(answer.results(i)) || unanswered_.contains(place))
      closed.insert(std::move(subject));
    reason = to_status(failure);
    unfinished.push_back(i);
  }
  v1::BatchRequest rest;
  std::vector<int> places;
  bool may_be_applied = false;
  for (auto i = unfinished.rbegin(); i != unfinished.rend(); ++i) {
    rest.add_operations()->Swap(pending_.mutable_operations(*i));
    places.push_back(places_[static_cast<std::size_t>(*i)]);
    may_be_applied |= is_in_doubt(answer.results(*i));
  }
  if (may_be_applied) clear_first_attempts(rest);
  pending_ = std::move(rest);
  places_ = std::move(places);
  return reason;
}

}  // namespace kv::client
