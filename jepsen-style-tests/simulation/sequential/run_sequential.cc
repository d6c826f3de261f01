#include "jepsen-style-tests/simulation/sequential/run_sequential.h"

#include "jepsen-style-tests/checkers/sequential/client.h"
#include "jepsen-style-tests/simulation/sequential/retrying_client.h"

namespace kv::sim {
namespace {

// One node is far from all others, and so is any other direction of a link by chance. Returns the
// longest delay in milliseconds.
std::int64_t set_unequal_delays(Cluster& cluster, Rng& rng) {
  const std::int64_t longest_ms = rng.between(2, 40);
  const std::size_t far = rng.below(cluster.size());
  for (std::size_t from = 0; from < cluster.size(); ++from) {
    for (std::size_t to = 0; to < cluster.size(); ++to) {
      if (from != far && to != far && rng.below(4) != 0) continue;
      const std::int64_t us = rng.between(1'000, 1'000 * longest_ms);
      cluster.network().set_link_faults(from, to, {.min_delay_us = us / 2, .max_delay_us = us});
    }
  }
  return longest_ms;
}

Kind counted_as(const sequential::Operation& operation) {
  if (operation.verb == sequential::Verb::kGet || operation.verb == sequential::Verb::kHas)
    return Kind::kGet;
  if (operation.is_read()) return Kind::kScan;
  return operation.removes() ? Kind::kDelete : Kind::kPut;
}

}  // namespace

Plan make_sequential_plan(std::uint64_t seed) {
  Rng rng = stream(seed, "sequential");
  Plan plan;
  plan.seed = plan.cluster.seed = seed;
  plan.sequential = true;
  plan.clients = 1;
  plan.sessions = seed % 3 == 0;
  const std::uint64_t nodes = rng.below(2) == 0 ? 3 : 4 + rng.below(2);
  plan.cluster.shards.assign(nodes, static_cast<std::uint32_t>(1 + rng.below(2)));
  if (rng.below(2) == 0) plan.cluster.n = static_cast<std::uint32_t>(nodes);
  plan.cluster.partitions = 1U << rng.below(4);
  plan.uses_format_4 = workload_of(seed) == "sequential-4";
  if (plan.uses_format_4 || rng.below(4) != 0)
    plan.cluster.voted_format = plan.cluster.core.format = kLatestFormat;
  if (rng.below(2) == 0) plan.cluster.core.maintenance_interval_ms = rng.between(20, 200);
  if (rng.below(4) != 0) plan.clocks_apart_ms = rng.below(2) == 0 ? 50 : 300;
  const sequential::Settings settings{.uses_format_4 = plan.uses_format_4};
  for (const sequential::Bucket& bucket : sequential::buckets_for(settings))
    if (bucket.policy != "lww") plan.policies.push_back(bucket.policy + ":");
  for (const sequential::Step& step : sequential::make_steps(seed, 8, settings))
    plan.actions.push_back({.key = step.key, .value = step.seed});
  return plan;
}

Outcome play_sequential(const Plan& plan, bool with_transcript) {
  Cluster cluster(plan.cluster);
  Rng rng = stream(plan.seed, "delays");
  const std::int64_t delay_ms = set_unequal_delays(cluster, rng);
  for (std::size_t node = 0; node < cluster.size(); ++node)
    cluster.clocks().set_wall_offset(node, rng.between(0, plan.clocks_apart_ms));
  cluster.run_for(3'000);  // the nodes connect and bootstrap

  Outcome outcome;
  // A stalled node would acknowledge a write at ONE, which no other node could then show.
  RetryingClient client(cluster, CoreApi(cluster, plan.uses_format_4), stream(plan.seed, "retries"),
                        delay_ms, !plan.sessions);
  const auto send = [&](const sequential::Operation& operation) {
    sequential::Answer answer = client.send(operation);
    ++outcome.done[static_cast<std::size_t>(counted_as(operation))];
    if (!operation.is_read() && answer.code == "OK") ++outcome.acknowledged;
    return answer;
  };
  std::vector<sequential::Step> steps;
  steps.reserve(plan.actions.size());
  for (const Action& action : plan.actions) steps.push_back({action.key, action.value});
  const sequential::Settings settings{.nodes = cluster.size(),
                                      .in_session = plan.sessions,
                                      .tolerance = {plan.clocks_apart_ms + 2, 2 * delay_ms + 5},
                                      .has_absolute_expiry = true,
                                      .uses_format_4 = plan.uses_format_4};
  sequential::Report report = sequential::run_client(steps, settings, send);

  if (!report.violation.empty())
    outcome.violations.add(Check::kSequential, cluster.now().us / 1000, report.violation);
  if (with_transcript) outcome.transcript = std::move(report.transcript);
  outcome.trace = cluster.queue().trace();
  outcome.simulated_us = cluster.now().us;
  return outcome;
}

}  // namespace kv::sim
