#include "jepsen-style-tests/process/jepsen/membership_nemesis.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <set>
#include <thread>
#include <utility>

#include "jepsen-style-tests/faults/schedule.h"
#include "node/base/rng.h"

namespace kv::jepsen {
namespace {

constexpr std::chrono::milliseconds kBetweenSteps{100};
constexpr std::chrono::milliseconds kAnswerTime{2000};
constexpr std::uint64_t kStepsToAbort =
    10;  // on average, of a change that the operator does not want

}  // namespace

class MembershipNemesis::Operator {
 public:
  Operator(const std::map<std::string, std::string>& addresses,
           const client::Credentials& credentials, std::size_t number, std::uint64_t seed)
      : addresses_(addresses), number_(number), rng_(seed) {
    for (const auto& [node, address] : addresses_) {
      clients_[node] =
          client::Client::create({.endpoints = {address}, .credentials = credentials}).value();
      settled_.insert(node);
    }
    thread_ = std::thread([this] { run(); });
  }

  ~Operator() {
    is_stopping_ = true;
    thread_.join();
  }

  void remove(const std::string& node) {
    const std::lock_guard lock(mutex_);
    out_.insert(node);
    settled_.erase(node);
    has_changed_ = true;
  }

  void add(const std::string& node) {
    const std::lock_guard lock(mutex_);
    out_.erase(node);
  }

  bool is_settled(const std::string& node) const {
    const std::lock_guard lock(mutex_);
    return settled_.contains(node);
  }

 private:
  struct View {
    client::ClusterState state;
    client::Client* client;  // of the node that shows it
  };

  void run();
  // Asks for what is still to change, if it can be asked for now.
  void step();
  std::optional<View> look();
  client::ClusterPlan plan_for(const client::ClusterState& state);
  bool is_wanted(const client::ClusterState& running) const;

  const std::map<std::string, std::string> addresses_;
  const std::size_t number_;
  Rng rng_;  // of the thread, like the next
  std::map<std::string, std::unique_ptr<client::Client>> clients_;
  mutable std::mutex mutex_;
  std::set<std::string> out_;  // who is to be no member; under mutex_, like the next
  std::set<std::string> settled_;
  // From then on it goes on looking: a change that nobody answered in time may still come about.
  std::atomic<bool> has_changed_{false};
  std::atomic<bool> is_stopping_{false};
  std::thread thread_;
};

void MembershipNemesis::Operator::run() {
  while (!is_stopping_) {
    if (has_changed_) step();
    std::this_thread::sleep_for(kBetweenSteps);
  }
}

// The latest that members know, by a node that another operator does not ask if several know it. A node that was removed may not know
// more than that.
std::optional<MembershipNemesis::Operator::View> MembershipNemesis::Operator::look() {
  std::vector<View> latest;
  for (const auto& [node, client] : clients_) {
    auto state = client->cluster(kAnswerTime);
    if (!state.ok() || !state->is_member) continue;
    if (!latest.empty() && state->version > latest.front().state.version) latest.clear();
    if (latest.empty() || state->version == latest.front().state.version)
      latest.push_back({*std::move(state), client.get()});
  }
  if (latest.empty()) return std::nullopt;
  return std::move(latest[number_ % latest.size()]);
}

// Also notes which nodes need no change.
client::ClusterPlan MembershipNemesis::Operator::plan_for(const client::ClusterState& state) {
  std::set<std::string> members;
  for (const auto& member : state.members)
    if (member.state != "joins") members.insert(member.id);
  client::ClusterPlan plan;
  const std::lock_guard lock(mutex_);
  settled_.clear();
  for (const auto& [node, address] : addresses_) {
    const bool is_member = members.contains(node);
    const bool is_to_be = !out_.contains(node);
    if (is_member && is_to_be) settled_.insert(node);
    if (is_member && !is_to_be) plan.remove.push_back(node);
    if (!is_member && is_to_be) plan.add.push_back({.id = node, .address = address});
  }
  return plan;
}

// Whether this operator would have begun it.
bool MembershipNemesis::Operator::is_wanted(const client::ClusterState& running) const {
  const std::lock_guard lock(mutex_);
  const auto is_out = [this](const std::string& node) { return out_.contains(node); };
  return std::all_of(running.removes.begin(), running.removes.end(), is_out) &&
         std::none_of(running.adds.begin(), running.adds.end(), is_out);
}

void MembershipNemesis::Operator::step() {
  const std::optional<View> now = look();
  if (!now.has_value()) return;
  // Whatever becomes of what is asked for, the next step looks again.
  if (now->state.plan == "running") {
    if (!is_wanted(now->state) && rng_.below(kStepsToAbort) == 0)
      static_cast<void>(now->client->abort_change(kAnswerTime));
    return;
  }
  const client::ClusterPlan plan = plan_for(now->state);
  if (plan.add.empty() && plan.remove.empty()) return;
  const auto planned = now->client->plan_change(plan, kAnswerTime);
  if (planned.ok())
    static_cast<void>(now->client->commit_change(planned->version, {}, kAnswerTime));
}

MembershipNemesis::MembershipNemesis(const std::map<std::string, std::string>& addresses,
                                     const client::Credentials& credentials, std::uint64_t seed) {
  for (std::size_t i = 0; i < fault::kOperators; ++i)
    operators_.push_back(std::make_unique<Operator>(addresses, credentials, i, seed + i));
}

MembershipNemesis::~MembershipNemesis() = default;

void MembershipNemesis::remove(const std::string& node, std::size_t number) {
  operators_.at(number)->remove(node);
}

void MembershipNemesis::add(const std::string& node) {
  for (const auto& one : operators_) one->add(node);
}

bool MembershipNemesis::is_settled(const std::string& node) const {
  return std::all_of(operators_.begin(), operators_.end(),
                     [&node](const auto& one) { return one->is_settled(node); });
}

namespace {

// What all nodes know alike. Who is reachable and how far copies are is for each node to say.
std::string shared_part(const client::ClusterState& state) {
  std::string text = absl::StrCat("version ", state.version, ", plan ", state.plan, ", members");
  for (const auto& member : state.members)
    absl::StrAppend(&text, " ", member.id, "=", member.client_address, ":", member.state, ":",
                    member.replicas);
  return text;
}

}  // namespace

std::string disagreement(const std::map<std::string, client::ClusterState>& states) {
  for (const auto& [node, state] : states) {
    if (!state.is_member || state.members.size() != states.size() || state.plan == "running")
      return absl::StrCat(node,
                          " does not know all nodes as members at rest: ", shared_part(state));
    const auto& [first, other] = *states.begin();
    if (shared_part(state) != shared_part(other))
      return absl::StrCat(first, " knows ", shared_part(other), "; ", node, " knows ",
                          shared_part(state));
  }
  return "";
}

}  // namespace kv::jepsen
