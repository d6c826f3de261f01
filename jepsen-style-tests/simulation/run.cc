#include "jepsen-style-tests/simulation/run.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/judges/indexes.h"

namespace kv::sim {
namespace {

constexpr std::uint64_t kMaxEvents = 20'000'000;  // long runs have a million

}  // namespace

Run::Run(const Plan& plan, bool with_transcript)
    : plan_(plan),
      oracle_(outcome_.violations, plan.cluster.core),
      cluster_(cluster_options(), this),
      watchers_(outcome_.violations, cluster_, plan.seed,
                plan.watchers ? plan.cluster.kept_changes : 0),
      rng_(stream(plan.seed, "end")),
      log_(plan, cluster_, outcome_, with_transcript),
      history_(plan.history ? std::make_unique<ClientHistory>(plan) : nullptr),
      process_judge_(log_),
      commands_(plan, cluster_, oracle_, log_),
      control_(plan, cluster_, oracle_, commands_, process_judge_),
      local_judge_(plan, cluster_, oracle_, log_),
      answer_judge_(plan, cluster_, oracle_, control_, local_judge_, log_),
      clients_(plan, cluster_, oracle_, watchers_, history_.get(), answer_judge_, log_),
      network_faults_(cluster_, log_),
      disk_faults_(plan, cluster_, oracle_, watchers_, commands_, control_, process_judge_),
      changes_(plan, cluster_, commands_, control_, log_),
      faults_(cluster_, oracle_, control_, network_faults_, disk_faults_, changes_, log_),
      mender_(plan, cluster_, oracle_, commands_, control_),
      bounds_judge_(plan, cluster_, log_),
      topology_judge_(log_),
      format_judge_(cluster_, log_),
      bank_judge_(plan, cluster_, oracle_, commands_, log_),
      majority_judge_(plan, cluster_, oracle_, clients_, commands_, history_.get(), log_),
      scrub_judge_(plan, cluster_, oracle_, log_),
      final_judge_(plan, cluster_, oracle_, watchers_, clients_, commands_, bank_judge_,
                   history_.get(), log_) {
  cluster_.queue().limit_events(kMaxEvents);
  oracle_.attach(cluster_);
  if (plan.wrong_clock.has_value()) oracle_.judge_by_true_time(*plan.wrong_clock);
  if (plan.one_server)
    one_server_faults_.emplace(cluster_, *commands_.one_database(), faults_, process_judge_, log_);
}

ClusterOptions Run::cluster_options() {
  ClusterOptions options = plan_.cluster;
  if (plan_.bank.has_value())
    options.core.run_script = [this](const std::string& source, const redis::Args&,
                                     const redis::Args& arguments, const redis::RunCommand& call) {
      return commands_.bank()->run_script(source, arguments, call);
    };
  return options;
}

Outcome Run::play() {
  chaos();
  if (plan_.regions && plan_.cluster.topology_has_regions) region_alone();
  majority();
  mend_and_rest();
  if (plan_.regions)
    log_.say([&] {
      return cluster_.ring().has_regions() ? "it ends with regions" : "it ends without regions";
    });
  outcome_.trace = cluster_.queue().trace();
  outcome_.simulated_us = cluster_.now().us;
  return std::move(outcome_);
}

// ---- Phases ---------------------------------------------------------------------------------------------------------

void Run::chaos() {
  constexpr std::size_t kActionsPerRecount = 16;
  std::size_t actions = 0;
  for (Action action : plan_.actions) {
    cluster_.run_for(std::max<std::int64_t>(0, action.at_ms - log_.now_ms()));
    if (plan_.one_server) one_server_faults_->stop_who_has_left(0);
    if (commands_.regional() != nullptr && action.kind != Kind::kPut)
      commands_.regional()->before_fault(action);
    if (action.at_primary)
      action.node = static_cast<std::uint32_t>(commands_.bank() != nullptr
                                                   ? commands_.bank()->primary_near(action.node)
                                                   : commands_.one_database()->primary());
    if (static_cast<std::size_t>(action.kind) < kFirstFault) {
      start(action);
    } else if (apply(action)) {
      log_.say([&] { return to_string(action); });
      log_.count(action.kind);
    }
    oracle_.check_skew();
    watchers_.look_now_and_then();
    bounds_judge_.check_bounds();
    if (++actions % kActionsPerRecount == 0) check_indexes(cluster_, log_);
  }
  commands_.end_planned_actions();
}

void Run::start(const Action& operation) {
  if (cluster_.nodes().is_up(operation.node) && !commands_.start(operation))
    clients_.start(operation);
}

bool Run::apply(const Action& fault) {
  if (plan_.one_server) return one_server_faults_->apply(fault);
  return plan_.bank.has_value() ? faults_.apply_to_bank(fault) : faults_.apply(fault);
}

// One region is mended. The others stay as they are, cut off or silent.
void Run::region_alone() {
  constexpr std::int64_t kWithinMs = 20'000;
  // The last requests were promised a sound region, and this cuts inside the others.
  if (plan_.only_link_fails) cluster_.run_for(2 * plan_.cluster.region_delay_us / 1000 + 1);
  Rng rng = stream(plan_.seed, "region alone");
  const std::string region =
      cluster_.regions().sites()[rng.below(cluster_.regions().sites().size())];
  const bool silent = rng.below(2) == 0;
  std::vector<std::size_t> nodes;
  std::uint32_t members = 0;
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    if (cluster_.regions().site(node) != region || !cluster_.nodes().is_member(node)) continue;
    nodes.push_back(node);
    members |= 1U << node;
  }
  log_.say([&] {
    return absl::StrCat(region, " is mended, the rest is ", silent ? "silent" : "cut off");
  });
  mender_.mend_only(members, silent, nodes);
  if (commands_.bank() != nullptr && !silent) bank_judge_.check_served(nodes);
  if (nodes.empty()) return;
  local_judge_.set_region_alone(true);
  for (std::uint32_t key = 0; key < clients_.keys().size(); ++key) {
    for (const Kind kind : {Kind::kPut, Kind::kGet}) {
      start({.kind = kind,
             .node = static_cast<std::uint32_t>(nodes[rng.below(nodes.size())]),
             .client = plan_.clients + key,  // whose session needs no other region
             .key = key,
             .value = 200'000 + key,
             .level = Level::kLocal,
             .amount = kWithinMs});
      const auto is_answered = [&] {
        const auto& pending = clients_.pending();
        return pending.empty() || pending.rbegin()->second.action.client != plan_.clients + key;
      };
      cluster_.run_until(is_answered, kWithinMs + 1000);
    }
  }
  local_judge_.set_region_alone(false);
}

// More than half of the nodes are mended. The rest stays as it is, cut off; or worse, silent: nobody notices.
void Run::majority() {
  std::vector<std::size_t> nodes;
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if (cluster_.nodes().is_member(node)) nodes.push_back(node);
  for (std::size_t i = nodes.size(); i > 1; --i) std::swap(nodes[i - 1], nodes[rng_.below(i)]);
  nodes.resize(nodes.size() / 2 + 1);
  std::uint32_t members = 0;
  for (const std::size_t node : nodes) members |= 1U << node;
  const bool silent = rng_.below(2) == 0;
  log_.say([&] {
    return absl::StrCat("a majority is mended: ", members,
                        silent ? ", the rest is silent" : ", the rest is cut off");
  });
  mender_.mend_only(members, silent, nodes);
  bounds_judge_.check_logs(members);
  majority_judge_.check(members, silent, rng_);
  if (commands_.bank() == nullptr || silent) return;
  bank_judge_.check_served(nodes);
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if ((members >> node & 1U) == 0 && cluster_.nodes().is_up(node) &&
        !control_.has_low_disk(node) && cluster_.disks().engine(node).faults().commit.ok())
      bank_judge_.check_served({node});
}

void Run::mend_and_rest() {
  log_.say([] { return "all is mended"; });
  mender_.mend_all();
  final_judge_.check(rng_);
  if (outcome_.violations.empty()) scrub_judge_.check(rng_);
  if (history_ != nullptr && outcome_.violations.empty()) final_judge_.check_history();
}

// ---- What the cluster reports ---------------------------------------------------------------------------------------

void Run::on_commit(std::size_t node, const storage::WriteBatch& batch) {
  if (log_.tracer() != nullptr) log_.tracer()->on_commit(node, batch);
  const bool erases_replica = std::ranges::any_of(
      batch.ranges(), [](const auto& range) { return range.family != storage::Family::kMeta; });
  if (!erases_replica)
    watchers_.on_commit(
        node, batch,
        [&](Partition partition, Dot dot) {
          return oracle_.clock_of(node, partition).contains(dot);
        },
        [&](Partition partition, Dot dot) { return oracle_.deferrable(partition).contains(dot); },
        [&](Partition partition, const std::string& key, Dot dot) {
          return oracle_.is_in_context(node, partition, key, dot);
        });
  if (plan_.upgrades) format_judge_.check_format(node, batch);
  const bool discards = oracle_.on_commit(node, batch);
  if (discards) on_discarded(node);
  if (erases_replica) watchers_.start_anew(node);  // it holds other partitions
  if (commands_.bank() != nullptr) bank_judge_.check_commit(node, batch);
}

void Run::on_synced(std::size_t node) { oracle_.on_synced(node); }

void Run::on_event(std::size_t node, std::size_t shard, const Event& event) {
  if (log_.tracer() != nullptr) log_.tracer()->on_event(node, event);
  oracle_.on_event(node, shard, event);
  if (plan_.regions) network_faults_.note_far_write(node, event);
  if (const auto* shown = std::get_if<NewTopology>(&event); shown != nullptr && shard == 0) {
    log_.say([&] {
      return absl::StrCat("  n", node + 1, " shows ", version_and_moves(shown->ring->topology()));
    });
    topology_judge_.check_version(node, *shown->ring);
  }
  // What a node with an empty disk took before it heard of the others' version may belong elsewhere.
  if (std::holds_alternative<NewTopology>(event) && history_ != nullptr && shard == 0 &&
      !cluster_.inspect().remembers_votes(node))
    history_->disk_lost(node, cluster_.now());
  if (const auto* heard = std::get_if<FromPeer>(&event))
    if (const auto* page = std::get_if<SyncPage>(&heard->message.body)) {
      bounds_judge_.check_page(node, *page);
      oracle_.on_page(heard->message.partition, *page);
    }
}

void Run::on_disk_changed(std::size_t node) {
  oracle_.on_disk_changed(node);
  if (history_ != nullptr) history_->disk_lost(node, cluster_.now());
}

// The node has discarded a corrupt replica. To its clients, that is a lost disk.
void Run::on_discarded(std::size_t node) {
  if (commands_.strict() != nullptr) commands_.strict()->disk_lost(node);
  watchers_.start_anew(node);
  if (history_ != nullptr) history_->disk_lost(node, cluster_.now());
}

bool Run::on_reply(const ClientReply& reply) {
  if (commands_.on_strict_reply(reply)) return true;
  if (const auto* change = std::get_if<ClientChangeReply>(&reply)) {
    changes_.on_reply(*change);
    return true;
  }
  if (const auto* command = std::get_if<ClientCommandReply>(&reply))
    return commands_.on_reply(*command);
  return clients_.on_reply(reply);
}

}  // namespace kv::sim
