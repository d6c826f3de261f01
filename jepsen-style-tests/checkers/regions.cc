#include "jepsen-style-tests/checkers/checkers.h"

namespace kv::check {
namespace {

// The region as a cluster of its own. Other writes may reach it at any time, so none of its replicas is certain to have them.
history::History seen_in(const history::History& all, const std::string& region) {
  history::History seen{.setup = all.setup, .conditions = all.conditions, .rests = all.rests};
  seen.setup.replicas = all.setup.replicas_in.at(region);
  for (const history::DiskLoss& loss : all.disk_losses)
    if (region_of(all.setup, loss.node) == region) seen.disk_losses.push_back(loss);
  for (const history::Operation& op : all.operations) {
    const bool is_own =
        op.level == history::Level::kLocal && region_of(all.setup, op.node) == region;
    if (!is_own && !is_write(op)) continue;
    history::Operation& copy = seen.operations.emplace_back(op);
    copy.acks = is_own ? std::min(op.acks, needed_by(all.setup, op)) : 0;
  }
  return seen;
}

}  // namespace

void check_regions(const history::History& history, const Rules& rules, Verdict& verdict) {
  for (const auto& [region, replicas] : history.setup.replicas_in) {
    const history::History seen = seen_in(history, region);
    for (const KeyOperations& key : by_key(seen)) check_reads(seen, key, rules, verdict);
  }
}

}  // namespace kv::check
