// Faults of regions, and what a region must serve by itself.
#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/run.h"
#include "node/coordinator/validate.h"

namespace kv::sim {
namespace {

bool carries_writes(const Message& message) {
  return std::holds_alternative<Group>(message.body) || std::holds_alternative<Delta>(message.body);
}

// Empty if the request was served, which includes a no to what it asked.
std::string failure_in(const ClientReply& reply) {
  if (const auto* read = std::get_if<ClientReadReply>(&reply))
    return read->code == absl::StatusCode::kOk ? "" : "failed: " + read->message;
  const WriteResult& result = std::get<ClientWriteReply>(reply).result;
  const bool is_served = result.outcome == kv::Outcome::kApplied ||
                         (result.outcome == kv::Outcome::kNotApplied && is_refusal(result.code));
  return is_served ? "" : "failed: " + result.message;
}

}  // namespace

bool Run::apply_to_regions(const Action& action) {
  const std::string here = cluster_.site(action.node);
  const std::string there = cluster_.site(action.other);
  switch (action.kind) {
    case Kind::kCutRegions:
      cluster_.cut_regions(here, there);
      return true;
    case Kind::kSilenceRegions:
      for (std::size_t a = 0; a < cluster_.size(); ++a) {
        for (std::size_t b = 0; b < cluster_.size(); ++b) {
          if (cluster_.site(a) != here || cluster_.site(b) != there) continue;
          cluster_.block(a, b, true);
          cluster_.block(b, a, true);
        }
      }
      return true;
    case Kind::kNarrow:
      cluster_.set_region_bandwidth(action.amount);
      return true;
    default:  // kKillRelay, which counts once it has hit
      far_write_.reset();
      cluster_.crash_after_commit([this](std::size_t node, const Effects& effects) {
        if (!is_relaying(node, effects)) return false;
        say([&] { return absl::StrCat("n", node + 1, " dies between commit and relay"); });
        ++outcome_.done[static_cast<std::size_t>(Kind::kKillRelay)];
        return true;
      });
      return false;
  }
}

void Run::note_far_write(std::size_t node, const Event& event) {
  const auto* heard = std::get_if<FromPeer>(&event);
  far_write_.reset();
  if (heard != nullptr && carries_writes(heard->message) &&
      cluster_.distance_us(node, heard->from.value) > 0)
    far_write_.emplace(node, heard->message.partition);
}

// It has just committed a write from another region, and is about to send writes of that partition to its own.
bool Run::is_relaying(std::size_t node, const Effects& effects) {
  const auto far_write = std::exchange(far_write_, std::nullopt);
  if (far_write == std::nullopt || far_write->first != node || effects.batch.empty()) return false;
  return std::any_of(effects.messages.begin(), effects.messages.end(), [&](const Envelope& sent) {
    return carries_writes(sent.message) && sent.message.partition == far_write->second &&
           cluster_.distance_us(node, sent.to.front().value) == 0;
  });
}

// Of the members that are to stay.
bool Run::is_last_of_region(std::size_t node) const {
  for (std::size_t other = 0; other < cluster_.size(); ++other)
    if (other != node && cluster_.site(other) == cluster_.site(node) && cluster_.is_member(other) &&
        !cluster_.ring().member(index_of(other))->leaves && !given_up_.contains(other))
      return false;
  return plan_.regions;
}

// Every node is given its region, and no region goes.
MemberChange Run::fitted_to_regions(MemberChange change) const {
  if (!plan_.regions) return change;
  const auto node_of = [&](const std::string& id) { return cluster_.ring().find(id)->value; };
  for (Member& member : change.adds) member.region = cluster_.site(node_of(member.id));
  for (const Member& member : cluster_.ring().topology().members)
    if (member.region.empty()) change.regions[member.id] = cluster_.site(node_of(member.id));
  std::erase_if(change.removes,
                [&](const std::string& id) { return is_last_of_region(node_of(id)); });
  return change;
}

// One region is mended. The others stay as they are, cut off or silent.
void Run::region_alone() {
  constexpr std::int64_t kWithinMs = 20'000;
  // The last requests were promised a sound region, and this cuts inside the others.
  if (plan_.only_link_fails) cluster_.run_for(2 * plan_.cluster.region_delay_us / 1000 + 1);
  Rng rng = stream(plan_.seed, "region alone");
  const std::string region = cluster_.sites()[rng.below(cluster_.sites().size())];
  const bool silent = rng.below(2) == 0;
  std::vector<std::size_t> nodes;
  std::uint32_t members = 0;
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    if (cluster_.site(node) != region || !cluster_.is_member(node)) continue;
    nodes.push_back(node);
    members |= 1U << node;
  }
  say([&] {
    return absl::StrCat(region, " is mended, the rest is ", silent ? "silent" : "cut off");
  });
  mend_only(members, silent, nodes);
  if (bank_.has_value() && !silent) check_bank_served(nodes);
  is_region_alone_ = !nodes.empty();
  for (std::uint32_t key = 0; is_region_alone_ && key < keys_.size(); ++key) {
    for (const Kind kind : {Kind::kPut, Kind::kGet}) {
      start({.kind = kind,
             .node = static_cast<std::uint32_t>(nodes[rng.below(nodes.size())]),
             .client = plan_.clients + key,  // whose session needs no other region
             .key = key,
             .value = 200'000 + key,
             .level = Level::kLocal,
             .amount = kWithinMs});
      const auto is_answered = [&] {
        return pending_.empty() || pending_.rbegin()->second.action.client != plan_.clients + key;
      };
      cluster_.run_until(is_answered, kWithinMs + 1000);
    }
  }
  is_region_alone_ = false;
}

bool Run::must_serve_local(const Operation& operation) const {
  const Action& action = operation.action;
  const bool is_asked_alone = is_region_alone_ && action.client >= plan_.clients;
  if (!plan_.only_link_fails && !is_asked_alone) return false;
  // Clients must stop retrying when the window ends. After that only some replicas may know the
  // request, and "unknown" is better than a write that undoes a later one.
  if (operation.is_late_retry) return false;
  // A node that cannot check its clock rejects a write whose result depends on whether a value has
  // expired. A guess could replace a value that is alive.
  const bool depends_on_value =
      operation.is_conditional ||
      (action.kind == Kind::kPut && storage::policy_of(operation.key).first_wins());
  if (operation.is_clock_unchecked && depends_on_value &&
      !oracle_.expired_dots(operation.key).empty())
    return false;
  const Ring& ring = cluster_.ring();
  if (!ring.topology().moves.empty() || oracle_.is_rotten(operation.partition)) return false;
  bool has_replica = false;
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    if (cluster_.distance_us(node, action.node) > 0 || !cluster_.is_member(node)) continue;
    if (!cluster_.is_up(node) || cluster_.version(node) != ring.version() ||
        cluster_.is_skewed(node))
      return false;
    if (!cluster_.is_replica(node, operation.partition)) continue;
    has_replica = true;
    // What an empty replica lacks may be in other regions only.
    if (!cluster_.is_fit(node, operation.partition) && is_asked_alone) return false;
  }
  return has_replica && cluster_.is_member(action.node);
}

void Run::check_local(const Operation& operation, const ClientReply& reply) {
  const std::int64_t round_trip_us = 2 * plan_.cluster.region_delay_us;
  if (operation.action.amount * 1000 < round_trip_us || !must_serve_local(operation)) return;
  std::string wrong = failure_in(reply);
  // A forwarded request states its deadline by the receiver's clock. Until the sender has heard that
  // this clock was set, the receiver cannot tell the request from one that was stalled, and rejects it.
  const auto was_just_set = [&](const Action& fault) {
    const std::int64_t ago_ms = operation.began.us / 1000 - fault.at_ms;
    return fault.kind == Kind::kClockJump && fault.node != operation.action.node &&
           cluster_.is_replica(fault.node, operation.partition) &&
           cluster_.distance_us(fault.node, operation.action.node) == 0 &&
           fault.at_ms <= now_ms() && ago_ms <= 2 * plan_.cluster.heartbeat_interval_ms;
  };
  if (absl::StrContains(wrong, "deadline passed before") &&
      std::ranges::any_of(plan_.actions, was_just_set))
    return;
  const std::int64_t took_us = elapsed_us(operation.began, cluster_.now());
  // After other faults a disk may still be slow.
  if (wrong.empty() && plan_.only_link_fails && took_us >= round_trip_us)
    wrong = absl::StrCat("took ", took_us / 1000, " ms");
  if (!wrong.empty())
    violate(Check::kLocalServed, absl::StrCat(to_string(operation.action), " ", wrong));
}

}  // namespace kv::sim
