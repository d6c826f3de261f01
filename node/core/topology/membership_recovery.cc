// Giving up regions. With a majority left that is a change like any other. Without one it is
// forced: all survivors decide it, in the same vote as the next version (voting.h).
//
// The lost side may be alive, and may come back at any moment. So a node that has accepted a forced
// document is bound: it follows only the survivors, and proposes that document itself until
// something is decided (docs/design/membership.md#giving-up-a-region).
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/core/topology/membership.h"
#include "node/ring/recovery.h"
#include "node/ring/topology_codec.h"

namespace kv {
namespace {

// Whoever began a forced proposal has so long to end it before others join in and outbid it.
constexpr std::int64_t kFinishForcedAfterMs = 2000;

}  // namespace

std::optional<Topology> Membership::forced_in(const std::string& document) const {
  if (document.empty() || !names_regions(ring().topology())) return std::nullopt;
  auto proposed = decode_topology(document);
  if (!proposed.ok() || proposed->recoveries.size() <= ring().topology().recoveries.size() ||
      !proposed->recoveries.back().is_forced)
    return std::nullopt;
  return *std::move(proposed);
}

std::vector<NodeIndex> Membership::survivors_of(const Topology& recovery) const {
  std::vector<NodeIndex> survivors;
  for (const Member& member : recovery.members)
    if (const auto node = ring().find(member.id); node.has_value() && !member.is_lost)
      survivors.push_back(*node);
  return survivors;
}

const Member* Membership::reached_among_lost(const Topology& recovery) const {
  for (const Member& member : ring().topology().members)
    if (live_member(recovery, member.id) == nullptr && peer_states_.is_up(*ring().find(member.id)))
      return &member;
  return nullptr;
}

std::string Membership::unreached_survivors(const Topology& recovery) const {
  std::string ids;
  for (const NodeIndex node : survivors_of(recovery))
    if (!peer_states_.is_up(node))
      absl::StrAppend(&ids, ids.empty() ? "" : ", ", ring().node_id(node));
  return ids;
}

// A voter that has lost its disk may need the lost region to vote again.
bool Membership::has_majority_without(const std::set<std::string>& regions) const {
  const std::set<NodeIndex> forgetful = voting_.recovering();
  const auto left = std::ranges::count_if(ring().voters(), [&](NodeIndex voter) {
    return !regions.contains(ring().region_of(voter)) && !forgetful.contains(voter);
  });
  return 2 * static_cast<std::size_t>(left) > ring().voters().size();
}

absl::StatusOr<Topology> Membership::recovery_by(const Topology& now, const ClientChange& change,
                                                 WallMs wall) const {
  const std::string& self = ring().node_id(peer_states_.self);
  const bool is_forced = !has_majority_without(change.without);
  auto next = recovered(now, change.without, is_forced, wall.ms);
  if (!next.ok()) return next;
  if (const Member* const alive = reached_among_lost(*next); alive != nullptr)
    return not_lost(*alive, self);
  if (const std::string silent = unreached_survivors(*next); is_forced && !silent.empty())
    return absl::UnavailableError(absl::StrCat(
        "without a majority every remaining node must agree, and ", self, " cannot reach ", silent,
        ". Start what is down, with an empty data directory if its disk is lost"));
  return next;
}

// True: the first request is being forced.
bool Membership::force_asked(Step& step) {
  while (!asked_.empty()) {
    Asked& asked = asked_.front();
    if (asked.change.kind != ClientChange::Kind::kRecover || asked.made.has_value()) break;
    if (asked.is_forced && voting_.is_forcing()) return true;
    if (!ring().is_member(peer_states_.self) || has_majority_without(asked.change.without)) break;
    const auto next = made_by(asked.change, step.now.wall);
    if (next.ok()) {
      asked.document = encode_topology(*next);
      asked.is_forced = true;
      voting_.force(asked.document, survivors_of(*next), step.now);
      return true;
    }
    answer(step, asked, next.status());
    asked_.pop_front();
  }
  return false;
}

// True: this node is bound, and proposes nothing else.
bool Membership::finish_forced(Step& step) {
  const std::optional<Topology> accepted = forced_in(voting_.accepted());
  if (!accepted.has_value()) return false;
  if (!voting_.is_forcing() && after_ms(forced_at_, kFinishForcedAfterMs) <= step.now.mono) {
    forced_at_ = step.now.mono;
    voting_.force(voting_.accepted(), survivors_of(*accepted), step.now);
  }
  return true;
}

// A survivor that has another version was not bound, and never will be: the document has failed.
bool Membership::is_bound_against(const Topology& later, std::optional<NodeIndex> from) const {
  if (KV_PLANTED(kForcedVoteDropped)) return false;
  if (heard_.has_value()) return false;
  const std::optional<Topology> accepted = forced_in(voting_.accepted());
  if (!accepted.has_value() || descends_from(later, *accepted)) return false;
  return !from.has_value() || live_member(*accepted, ring().node_id(*from)) == nullptr;
}

void Membership::on_vote_request(Step& step, NodeIndex from, const VoteRequest& request) {
  if (request.version != voting_.version() || request.document.empty())
    return voting_.on_request(from, request);
  const std::optional<Topology> proposed = forced_in(request.document);
  const bool is_bound = forced_in(voting_.accepted()).has_value();
  if (!proposed.has_value()) {
    if (!is_bound) voting_.on_request(from, request);
    return;
  }
  if (heard_.has_value()) return;  // too late to be bound
  // Only a proposal that needs this node has seen what it accepted.
  const bool survives = live_member(*proposed, ring().node_id(peer_states_.self)) != nullptr;
  if (is_bound && !survives && request.document != voting_.accepted()) return;
  forced_at_ = step.now.mono;
  const bool objects = reached_among_lost(*proposed) != nullptr;
  voting_.on_request(from, request, objects ? Voting::Forced::kObjected : Voting::Forced::kAgreed);
}

}  // namespace kv
