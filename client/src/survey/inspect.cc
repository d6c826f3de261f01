// The questions that need every node's answer: who holds a write, whether replicas are equal, what each holds of a key.
#include <map>
#include <set>
#include <thread>

#include "client/src/messages.h"
#include "client/src/regions.h"
#include "client/src/survey/members.h"
#include "kv/client.h"

namespace kv::client {
namespace {

constexpr std::chrono::milliseconds kLookEvery{50};
constexpr std::chrono::milliseconds kLeastLook{
    100};  // with less time a node that is well may look silent

std::vector<MemberAnswer<v1::HoldsResponse>> ask_holds(Survey& survey, const v1::HoldsRequest& dots,
                                                       std::chrono::milliseconds timeout) {
  return survey.ask<v1::HoldsResponse>(
      timeout, [&](Node::Stubs& stubs, grpc::ClientContext& context, v1::HoldsResponse& response) {
        return stubs.admin->Holds(&context, dots, &response);
      });
}

// The last look may have had no time left. If it reached nobody, the one before it counts.
template <typename Response, typename Found>
Result<Found> after_last_look(const std::vector<MemberAnswer<Response>>& answers, Found found,
                              const std::optional<Found>& before) {
  std::optional<Failure> failure = check_reached(answers);
  if (!failure.has_value()) return found;
  if (!failure->reached && before.has_value()) return *before;
  return *std::move(failure);
}

// The time for one of several looks. The others get theirs also when a node hangs; the last takes what is left.
std::chrono::milliseconds look_time(Clock::time_point deadline) {
  return share_of(deadline, share_of(deadline, 1) > 4 * kLeastLook ? 2 : 1);
}

bool has_time_for_another(Clock::time_point deadline) {
  return Clock::now() + kLookEvery + kLeastLook < deadline;
}

Receipt receipt_of(const std::vector<MemberAnswer<v1::HoldsResponse>>& answers) {
  Receipt receipt;
  std::set<std::string> answered;
  std::map<std::string, bool> holders;  // by id; on disk
  for (const auto& answer : answers) {
    if (!answer.response.has_value() || answer.response->held_size() != 1) continue;
    answered.insert(answer.response->id());
    const v1::HoldsResponse::Held& held = answer.response->held(0);
    if (!held.applied()) continue;
    holders[answer.response->id()] = held.durable();
    receipt.known = true;
    receipt.partition = held.partition();
    if (receipt.replicas.empty())
      for (const std::string& id : held.replicas()) receipt.replicas.push_back({.id = id});
  }
  for (Receipt::Replica& replica : receipt.replicas) {
    const auto holder = holders.find(replica.id);
    replica.applied = holder != holders.end();
    replica.durable = replica.applied && holder->second;
    replica.reached = answered.contains(replica.id);
  }
  receipt.unreachable = silent_of(answers);
  return receipt;
}

std::size_t needed(Level level, std::size_t replicas) {
  return level == Level::kOne ? 1 : level == Level::kAll ? replicas : replicas / 2 + 1;
}

// Whose replicas count at LOCAL. Empty: all do.
std::string local_region(const Cluster& cluster, const Survey& survey) {
  std::vector<std::string> addresses;
  for (const std::shared_ptr<Node>& node : cluster.nodes()) addresses.push_back(node->address());
  const std::string first = first_region(survey.found(), addresses);
  return first.empty() || cluster.region().empty() ? first : cluster.region();
}

bool satisfied(const Receipt& receipt, Level level, Durability durability, const Survey& survey,
               const std::string& region) {
  std::size_t counted = 0;
  std::size_t have = 0;
  for (const Receipt::Replica& replica : receipt.replicas) {
    if (!region.empty() && region_of(survey.found(), replica.id) != region) continue;
    ++counted;
    have += durability == Durability::kDisk ? replica.durable : replica.applied;
  }
  return receipt.known && have >= needed(level, counted);
}

Convergence convergence_of(const std::vector<MemberAnswer<v1::ClocksResponse>>& answers) {
  struct Seen {
    std::set<std::string> expected;
    std::map<std::string, std::uint64_t> digests;  // by node
  };
  std::map<std::uint32_t, Seen> partitions;
  Convergence result;
  result.unreachable = silent_of(answers);
  for (const auto& answer : answers) {
    if (!answer.response.has_value()) continue;
    for (const v1::ClocksResponse::Replica& replica : answer.response->replicas()) {
      Seen& seen = partitions[replica.partition()];
      seen.expected.insert(replica.replicas().begin(), replica.replicas().end());
      seen.digests[answer.response->id()] = replica.applied();
    }
  }
  for (const auto& [partition, seen] : partitions) {
    bool equal = seen.digests.size() == seen.expected.size();
    for (const auto& [node, digest] : seen.digests) equal &= digest == seen.digests.begin()->second;
    if (!equal) result.partitions_behind.push_back(partition);
  }
  result.converged = result.partitions_behind.empty() && result.unreachable.empty();
  return result;
}

Explanation::Version to_version(const v1::ExplainResponse::Version& message) {
  return {.dot = {message.dot().actor(), message.dot().counter()},
          .hlc = message.hlc(),
          .value = message.marker() ? std::nullopt : std::optional(message.value()),
          .expires_ms = message.expires_ms()};
}

// Each replica's account, without what it lacks.
Explanation explanation_of(const std::vector<MemberAnswer<v1::ExplainResponse>>& answers) {
  Explanation result;
  std::map<std::string, Explanation::Replica> replicas;
  for (const auto& answer : answers) {
    if (!answer.response.has_value()) continue;
    result.policy = answer.response->policy();
    result.partition = answer.response->partition();
    for (const std::string& id : answer.response->replicas()) replicas[id].node = id;
  }
  for (const auto& answer : answers) {
    const std::string& id = answer.response.has_value() ? answer.response->id() : answer.id;
    const auto replica = replicas.find(id);
    if (replica == replicas.end()) continue;
    replica->second.failure = answer.failure;
    replica->second.reached = answer.response.has_value();
    if (!answer.response.has_value()) continue;
    replica->second.context_dots = answer.response->context_dots();
    for (const auto& version : answer.response->versions())
      replica->second.versions.push_back(to_version(version));
    for (const auto& version : answer.response->shown())
      replica->second.shown.push_back({version.dot().actor(), version.dot().counter()});
  }
  for (auto& [id, replica] : replicas) result.replicas.push_back(std::move(replica));
  return result;
}

// Which of all these versions each replica has not processed.
void add_lacks(Explanation& explanation, Survey& survey, std::chrono::milliseconds timeout) {
  std::vector<Dot> dots;
  v1::HoldsRequest request;
  for (const Explanation::Replica& replica : explanation.replicas) {
    for (const Explanation::Version& version : replica.versions) {
      if (std::find(dots.begin(), dots.end(), version.dot) != dots.end()) continue;
      if (dots.size() == kMaxBatchOperations) break;
      dots.push_back(version.dot);
      *request.add_dots() = to_message(version.dot);
    }
  }
  std::map<std::string, MemberAnswer<v1::HoldsResponse>> held;  // by id
  for (auto& answer : ask_holds(survey, request, timeout)) {
    const std::string id = answer.response.has_value() ? answer.response->id() : answer.id;
    held.emplace(id, std::move(answer));
  }
  for (Explanation::Replica& replica : explanation.replicas) {
    if (!replica.reached) continue;
    const MemberAnswer<v1::HoldsResponse>& answer = held[replica.node];
    if (!answer.response.has_value() ||
        answer.response->held_size() != static_cast<int>(dots.size())) {
      // What it lacks is not known, and without that its versions would be taken for all that it knows.
      replica = {.node = replica.node, .failure = answer.failure};
      continue;
    }
    for (std::size_t i = 0; i < dots.size(); ++i)
      if (!answer.response->held(static_cast<int>(i)).applied()) replica.lacks.push_back(dots[i]);
    replica.clock_covers_all = replica.lacks.empty();
  }
}

}  // namespace

Result<Receipt> Client::wait(const Dot& dot, Level level, Durability durability,
                             std::chrono::milliseconds timeout) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  const Clock::time_point deadline = Clock::now() + timeout;
  if (level == Level::kLocal)
    if (absl::Status status = cluster_->find_region(share_of(deadline, 2)); !status.ok())
      return to_failure(status);
  Survey survey(cluster_->nodes(), share_of(deadline, 2), Survey::Strangers::kAsked);
  const std::string region = level == Level::kLocal ? local_region(*cluster_, survey) : "";
  v1::HoldsRequest request;
  *request.add_dots() = to_message(dot);
  std::optional<Receipt> before;
  while (true) {
    const auto answers = ask_holds(survey, request, look_time(deadline));
    Receipt receipt = receipt_of(answers);
    receipt.satisfied = satisfied(receipt, level, durability, survey, region);
    if (receipt.satisfied) return receipt;
    if (!has_time_for_another(deadline) || is_denied(answers))
      return after_last_look(answers, std::move(receipt), before);
    before = count_answered(answers) > 0 ? std::optional(std::move(receipt)) : std::nullopt;
    std::this_thread::sleep_for(kLookEvery);
  }
}

Result<Convergence> Client::converged(std::chrono::milliseconds timeout, bool wait) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  const Clock::time_point deadline = Clock::now() + timeout;
  Survey survey(cluster_->nodes(), share_of(deadline, 2));
  std::optional<Convergence> before;
  while (true) {
    const auto answers = survey.ask<v1::ClocksResponse>(
        wait ? look_time(deadline) : share_of(deadline, 1),
        [](Node::Stubs& stubs, grpc::ClientContext& context, v1::ClocksResponse& response) {
          return stubs.admin->Clocks(&context, v1::ClocksRequest(), &response);
        });
    Convergence result = convergence_of(answers);
    if (result.converged) return result;
    if (!wait || !has_time_for_another(deadline) || is_denied(answers))
      return after_last_look(answers, std::move(result), before);
    before = count_answered(answers) > 0 ? std::optional(std::move(result)) : std::nullopt;
    std::this_thread::sleep_for(kLookEvery);
  }
}

Result<Explanation> Client::explain(absl::string_view key, const ReadOptions& options) {
  if (absl::Status status = check_timeout(options.timeout); !status.ok()) return to_failure(status);
  if (absl::Status status = check_text("bucket name", options.bucket); !status.ok())
    return to_failure(status);
  if (absl::Status status = check_key(key); !status.ok()) return to_failure(status);
  const Clock::time_point deadline = Clock::now() + options.timeout;
  Survey survey(cluster_->nodes(), share_of(deadline, 3));
  v1::ExplainRequest request;
  request.set_bucket(options.bucket);
  request.set_key(std::string(key));
  const auto answers = survey.ask<v1::ExplainResponse>(
      share_of(deadline, 2),
      [&](Node::Stubs& stubs, grpc::ClientContext& context, v1::ExplainResponse& response) {
        return stubs.admin->Explain(&context, request, &response);
      });
  if (auto failure = check_reached(answers); failure.has_value()) return *std::move(failure);
  Explanation explanation = explanation_of(answers);
  add_lacks(explanation, survey, share_of(deadline, 1));
  return explanation;
}

}  // namespace kv::client
