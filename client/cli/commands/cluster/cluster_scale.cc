#include "client/cli/commands/cluster/cluster_scale.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include "client/cli/commands/cluster/probes.h"
#include "client/cli/commands/cluster/scale_bucket.h"
#include "client/cli/commands/io/output.h"

namespace kv::cli {
namespace {

client::Failure still_waiting(std::string why) {
  return {.code = absl::StatusCode::kUnavailable, .message = std::move(why)};
}

std::string copy_progress(const Scaler::State& state) {
  return absl::StrCat(
      state.copies_done, " of ", state.copies, " replicas copied",
      state.waits_for.empty() ? "" : "; unreachable: ", absl::StrJoin(state.waits_for, ", "));
}

// The node that has answered comes first.
std::vector<std::string> reachable_addresses(const Scaler::State& state) {
  std::vector<std::string> all;
  for (const Scaler::State::Member& member : state.members)
    if (member.is_reachable && !member.client_address.empty())
      all.insert(member.id == state.id ? all.begin() : all.end(), member.client_address);
  return all;
}

}  // namespace

Scaler::Round Scaler::connect_to_members() {
  if (auto failure = connect(options_.endpoints)) return *failure;
  Round state = client_->cluster(options_.timeout);
  if (!state.ok()) return state;
  if (!state->is_member) return still_waiting("no member of the cluster answers");
  if (auto failure = connect(reachable_addresses(*state))) return *failure;
  return state;
}

Scaler::Round Scaler::run_round() {
  Round state = connect_to_members();
  if (!state.ok()) return state;
  const client::ClusterPlan plan = plan_for(*state);
  const bool changes = !plan.add.empty() || !plan.remove.empty();
  const bool is_running = state->plan == "running";
  if (!wish_.removes && !changes && !is_running) return state;
  if (wish_.removes && !is_stored_)
    if (auto failure = store_number()) return *failure;
  if (auto failure = check_number()) return *failure;
  if (is_running) return still_waiting(copy_progress(*state));
  if (state->version < committed_)
    return still_waiting(state->id + " has not heard of the plan yet");
  if (!changes && committed_ > 0) return state;
  if (!wish_.adds_first_members && member_ordinals(*state).empty())
    return still_waiting(
        absl::StrCat("all nodes of ", wish_.group,
                     " were removed; only `kv cluster scale` or a plan adds them again"));
  // A plan that waits for a dead node would block the way back.
  for (const State::Member& member : state->members)
    if (changes && member.state == "member" && !member.is_reachable)
      return still_waiting(member.id + " is unreachable, and a change needs every member");
  // Two runs would keep replacing each other's plans.
  if (state->plan == "planned" && std::exchange(yielded_to_, state->version) != state->version)
    return still_waiting("another plan is not committed yet");
  return begin(plan, *state);
}

bool Scaler::is_final(const client::Failure& failure) const {
  return is_superseded_ || client::is_denial(failure) ||
         failure.code == absl::StatusCode::kInvalidArgument;
}

std::optional<client::Failure> Scaler::connect(const std::vector<std::string>& endpoints) {
  auto made = client::Client::create({.endpoints = endpoints, .credentials = options_.credentials});
  if (!made.ok()) return still_waiting(std::string(made.status().message()));
  client_ = *std::move(made);
  return std::nullopt;
}

std::string Scaler::id_of(std::uint32_t ordinal) const {
  return absl::StrCat(wish_.group, "-", ordinal);
}

std::set<std::uint32_t> Scaler::member_ordinals(const State& state) const {
  std::set<std::uint32_t> present;
  for (const State::Member& member : state.members)
    if (std::uint32_t ordinal = 0;
        absl::SimpleAtoi(member.id.substr(member.id.rfind('-') + 1), &ordinal) &&
        member.id == id_of(ordinal) && member.state == "member")
      present.insert(ordinal);
  return present;
}

client::ClusterPlan Scaler::plan_for(const State& state) const {
  const std::set<std::uint32_t> present = member_ordinals(state);
  client::ClusterPlan plan;
  for (const std::uint32_t ordinal : present)
    if (wish_.removes && ordinal >= wish_.nodes) plan.remove.push_back(id_of(ordinal));
  // Nodes go only if all that are to stay are members, or become members by the same plan.
  const bool adds = wish_.adds || !plan.remove.empty();
  const std::string rest = absl::StrCat(wish_.domain.empty() ? "" : ".", wish_.domain, ":7101");
  for (std::uint32_t ordinal = 0; adds && ordinal < wish_.nodes; ++ordinal)
    if (!present.contains(ordinal)) plan.add.push_back({id_of(ordinal), id_of(ordinal) + rest});
  plan.replicas = static_cast<std::uint32_t>(state.replicas) +
                  (adds && present.empty() ? wish_.region_replicas : 0);
  return plan;
}

std::optional<client::Failure> Scaler::store_desired_nodes() {
  const Round state = connect_to_members();
  if (!state.ok()) return state.failure();
  return store_number();
}

std::optional<client::Failure> Scaler::store_number() {
  const auto bucket =
      client_->create_bucket({.name = kScaleBucket, .policy = "strict"}, options_.timeout);
  if (!bucket.ok()) return bucket.failure();
  const auto put = client_->put(wish_.group, absl::StrCat(wish_.nodes),
                                {.bucket = kScaleBucket, .timeout = options_.timeout});
  if (!put.ok()) return put.failure();
  is_stored_ = true;
  return std::nullopt;
}

std::optional<client::Failure> Scaler::check_number() {
  const auto got = client_->get(wish_.group, {.bucket = kScaleBucket, .timeout = options_.timeout});
  if (!got.ok()) return got.failure();
  const std::string stored = got->values.empty() ? "not set" : got->values.front();
  if (stored == absl::StrCat(wish_.nodes)) return std::nullopt;
  is_superseded_ = is_stored_;
  return client::Failure{.code = absl::StatusCode::kAborted,
                         .message = absl::StrCat("the desired number of ", wish_.group, " is ",
                                                 stored, " now, not ", wish_.nodes)};
}

Scaler::Round Scaler::begin(const client::ClusterPlan& plan, const State& before) {
  Round planned = client_->plan_change(plan, options_.timeout);
  if (!planned.ok()) return planned;
  // Otherwise the plan rests on an old state, or the answer shows somebody else's.
  if (planned->version != before.version + 1)
    return still_waiting("the cluster has changed meanwhile");
  if (auto failure = check_number()) return *failure;
  Round begun = client_->commit_change(planned->version, {}, options_.timeout);
  if (!begun.ok()) return begun;
  committed_ = begun->version;
  if (plan.add.empty() && plan.remove.empty() && begun->plan == "done") return begun;
  return still_waiting(copy_progress(*begun));
}

client::Result<client::ClusterState> scale(const Scaling& wish, const std::string& while_resolves,
                                           const Options& options, Console& console) {
  Scaler scaler(wish, options);
  std::string said;
  bool has_resolved = false;  // A new name may take a while to appear.
  while (true) {
    const NameLookup name = look_up(while_resolves);
    if (has_resolved && name == NameLookup::kNoSuchName)
      return client::Failure{.code = absl::StatusCode::kAborted,
                             .message = while_resolves + " no longer exists"};
    has_resolved |= name == NameLookup::kFound;
    const auto began = std::chrono::steady_clock::now();
    Scaler::Round round = scaler.run_round();
    if (round.ok() || scaler.is_final(round.failure())) return round;
    if (std::exchange(said, round.failure().message) != round.failure().message)
      console.err << remark_line("waiting: " + said, options.output) << std::flush;
    // Over a slow link, too, another run gets the time to commit its plan.
    std::this_thread::sleep_for(std::chrono::seconds(1) +
                                (std::chrono::steady_clock::now() - began));
  }
}

}  // namespace kv::cli
