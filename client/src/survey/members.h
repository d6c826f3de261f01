// Asks everybody who is in the cluster the same question.
#pragma once

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/src/cluster.h"
#include "client/src/survey/status.h"
#include "client/src/survey/strangers.h"
#include "client/src/survey/survey.h"
#include "kv/limits.h"

namespace kv::client {

template <typename Response>
struct MemberAnswer : NodeAnswer<Response> {
  std::string id;  // of the node; empty when nobody names it
};

// The endpoints and all that they name. Not thread-safe.
class Survey {
 public:
  // Endpoints that are silent and that no member names. One may be another way to a member, which is about to come back.
  enum class Strangers : std::uint8_t { kLeftOut, kAsked };

  // `timeout`: for finding out who they are, which takes two questions.
  Survey(const std::vector<std::shared_ptr<Node>>& endpoints, std::chrono::milliseconds timeout,
         Strangers strangers = Strangers::kLeftOut) {
    found_ = collect_status(endpoints, (timeout + Milliseconds(1)) / 2);
    if (strangers == Strangers::kLeftOut) take_strangers(found_);
    for (const NodeStatus& status : found_) {
      nodes_.push_back(std::make_unique<Node>(status.address, endpoints.front()->identity()));
      asked_.push_back(nodes_.back().get());
    }
  }

  template <typename Response, typename Call>
  std::vector<MemberAnswer<Response>> ask(std::chrono::milliseconds timeout, const Call& call) {
    auto answers = ask_nodes<Response>(asked_, timeout, call);
    std::vector<MemberAnswer<Response>> named;
    named.reserve(answers.size());
    for (std::size_t i = 0; i < answers.size(); ++i)
      named.push_back({std::move(answers[i]), found_[i].id});
    return named;
  }

  const std::vector<NodeStatus>& found() const { return found_; }

 private:
  using Milliseconds = std::chrono::milliseconds;

  std::vector<NodeStatus> found_;  // one for each of `nodes_`
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<Node*> asked_;
};

template <typename Response>
std::size_t count_answered(const std::vector<MemberAnswer<Response>>& answers) {
  return static_cast<std::size_t>(
      std::count_if(answers.begin(), answers.end(),
                    [](const auto& answer) { return answer.response.has_value(); }));
}

// Ids, or addresses where nobody names them, of those that did not answer.
template <typename Response>
std::vector<std::string> silent_of(const std::vector<MemberAnswer<Response>>& answers) {
  std::vector<std::string> silent;
  for (const auto& answer : answers)
    if (!answer.response.has_value())
      silent.push_back(answer.id.empty() ? answer.address : answer.id);
  return silent;
}

// A failure when nobody has answered the question: a node's own words if one has refused it.
template <typename Response>
std::optional<Failure> check_reached(const std::vector<MemberAnswer<Response>>& answers) {
  if (count_answered(answers) > 0) return std::nullopt;
  std::vector<std::string> reasons;
  for (const auto& answer : answers) {
    if (answer.refusal.has_value()) return answer.refusal;
    reasons.push_back(answer.failure);
  }
  return Failure{
      .code = absl::StatusCode::kUnavailable,
      .message = absl::StrCat("no node could be reached: ", absl::StrJoin(reasons, "; ")),
      .reached = false};
}

// If all that answer at all refuse the user, waiting will not help.
template <typename Response>
bool is_denied(const std::vector<MemberAnswer<Response>>& answers) {
  const std::optional<Failure> failure = check_reached(answers);
  return failure.has_value() && is_denial(*failure);
}

// The time for the next of so many questions that are asked one after another: an even share of what is left, so that a node that
// hangs uses up the time of one question only. No more than one request takes.
inline std::chrono::milliseconds share_of(Clock::time_point deadline, int questions) {
  const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(deadline - Clock::now());
  return std::clamp(left / questions, std::chrono::milliseconds(1),
                    std::chrono::milliseconds(kDefaultTimeout));
}

inline v1::Dot to_message(const Dot& dot) {
  v1::Dot message;
  message.set_actor(dot.actor);
  message.set_counter(dot.counter);
  return message;
}

}  // namespace kv::client
