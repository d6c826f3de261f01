#include "client/src/connected/course.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <utility>

namespace kv::client {

void Course::could_not_connect(std::size_t node, std::string why) {
  tried_.push_back(node);
  reasons_[node] = std::move(why);
}

bool Course::may_send(RetryBudget& budget) {
  if (!latest_.has_value() || is_paid_) return true;
  is_paid_ = budget.take();
  if (!is_paid_) latest_->message += "; not retried, because too many requests are being retried";
  return is_paid_;
}

Course::Then Course::after(std::size_t node, Verdict verdict, Time now) {
  const bool is_unknown = verdict.failure.outcome == Outcome::kUnknown;
  if (is_unknown && (!unknown_.has_value() || verdict.failure.dot.has_value()))
    unknown_ = verdict.failure;
  latest_ = std::move(verdict.failure);
  is_paid_ = latest_->retry_after.count() > 0;  // the node has said when it wants it again
  is_paid_ |= verdict.is_shared_failure;
  tried_.push_back(node);
  // It was given a part of the time only, and may reach fewer replicas than another.
  const bool was_late = latest_->code == absl::StatusCode::kDeadlineExceeded;
  if (was_late && kind_ != RequestKind::kWrite) verdict.next = Next::kNextEndpoint;
  if (verdict.next == Next::kReturn || now >= deadline_) return Then::kEnd;
  return verdict.next == Next::kBackoff ? Then::kPause : Then::kElsewhere;
}

std::optional<Course::Time> Course::pause(Time now) {
  const auto asked_for = latest_.has_value() ? latest_->retry_after : Backoff::Milliseconds(0);
  const Time until = now + backoff_.next();
  if (until + time_to_obey(asked_for) >= deadline_) return std::nullopt;
  tried_.clear();
  return until + asked_for;
}

Failure Course::failure() const {
  if (!latest_.has_value())
    return {.code = absl::StatusCode::kUnavailable,
            .message = absl::StrCat("no node could be reached: ",
                                    absl::StrJoin(reasons_, "; ",
                                                  [](std::string* out, const auto& reason) {
                                                    out->append(reason.second);
                                                  })),
            .reached = false};
  return unknown_.has_value() ? after_unknown(*latest_, *unknown_) : *latest_;
}

}  // namespace kv::client
