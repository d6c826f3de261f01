#include "node/ring/plan.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/ring/pins.h"
#include "node/ring/preference.h"

namespace kv {
namespace {

using Lists = std::vector<std::vector<NodeIndex>>;

auto find_member(const Topology& topology, const std::string& id) {
  return std::find_if(topology.members.begin(), topology.members.end(),
                      [&](const Member& member) { return member.id == id; });
}

std::vector<std::string> ids_of(const std::vector<Member>& members) {
  std::vector<std::string> ids;
  ids.reserve(members.size());
  for (const Member& member : members) ids.push_back(member.id);
  return ids;
}

absl::Status unknown_member(const Topology& topology, const std::string& id) {
  return absl::NotFoundError(absl::StrCat(id, " is not a member; the members are ",
                                          absl::StrJoin(ids_of(topology.members), ", ")));
}

std::string in_words(const Plan& plan) {
  std::vector<std::string> parts;
  if (!plan.adds.empty()) parts.push_back("adds " + absl::StrJoin(ids_of(plan.adds), ", "));
  if (!plan.removes.empty()) parts.push_back("removes " + absl::StrJoin(plan.removes, ", "));
  if (!plan.regions.empty()) parts.push_back("sets regions");
  if (plan.replicas > 0) parts.push_back(absl::StrCat("sets replicas to ", plan.replicas));
  if (!plan.bucket_n.empty()) parts.push_back("offers buckets other numbers of replicas");
  return absl::StrJoin(parts, " and ");
}

// The nodes that stay, by id, each with its place among the members.
struct Staying {
  std::vector<RingNode> nodes;
  Places places;
  std::map<std::uint16_t, NodeIndex> of_place;
};

Staying staying_in(const Topology& topology) {
  std::vector<std::pair<RingNode, std::uint16_t>> all;
  for (std::size_t place = 0; place < topology.members.size(); ++place)
    if (const Member& member = topology.members[place]; !member.leaves && !member.is_lost)
      all.push_back({{member.id, member.zone, member.region}, static_cast<std::uint16_t>(place)});
  std::sort(all.begin(), all.end(),
            [](const auto& a, const auto& b) { return a.first.id < b.first.id; });
  Staying staying;
  for (auto& [node, place] : all) {
    staying.of_place[place] = NodeIndex{static_cast<std::uint16_t>(staying.nodes.size())};
    staying.places.push_back(place);
    staying.nodes.push_back(std::move(node));
  }
  return staying;
}

// One key space, which begins with this partition.
void place_space(const Topology& topology, const Staying& staying, std::size_t first, std::size_t n,
                 std::vector<Places>& out) {
  Lists current;
  const bool is_new = topology.replicas.size() <= first || topology.replicas[first].empty();
  for (std::size_t p = 0; !is_new && p < topology.partitions; ++p) {
    std::vector<NodeIndex>& list = current.emplace_back();
    for (const std::uint16_t place : topology.replicas[first + p])
      if (const auto it = staying.of_place.find(place); it != staying.of_place.end())
        list.push_back(it->second);
  }
  // The loss of a region may leave fewer nodes than a bucket has replicas.
  const Lists lists = make_preference_lists(staying.nodes, topology.partitions,
                                            std::min(n, staying.nodes.size()), current);
  for (std::size_t p = 0; p < topology.partitions; ++p)
    for (const NodeIndex node : lists[p]) out[first + p].push_back(staying.places[node.value]);
}

bool is_same_set(Places a, Places b) {
  std::sort(a.begin(), a.end());
  std::sort(b.begin(), b.end());
  return a == b;
}

// Returns the first of `places` in each region. Primaries return to these members.
std::map<std::string, std::uint16_t> owners_among(const Topology& topology, const Places& places) {
  std::map<std::string, std::uint16_t> owners;
  for (const std::uint16_t place : places)
    owners.try_emplace(topology.members[place].region, place);
  return owners;
}

// Replicas that are to be made.
std::uint64_t copies_of(const Places& from, const Places& to) {
  return static_cast<std::uint64_t>(std::count_if(to.begin(), to.end(), [&](std::uint16_t place) {
    return std::find(from.begin(), from.end(), place) == from.end();
  }));
}

absl::Status check_members(const Topology& now, const MemberChange& change) {
  std::set<std::string> seen;
  for (const Member& member : change.adds) {
    if (member.id.empty()) return absl::InvalidArgumentError("a node that has no id");
    if (!seen.insert(member.id).second)
      return absl::InvalidArgumentError(absl::StrCat(member.id, " is named twice"));
    if (find_member(now, member.id) != now.members.end())
      return absl::AlreadyExistsError(absl::StrCat(member.id, " is a member already"));
  }
  for (const std::string& id : change.removes) {
    if (!seen.insert(id).second)
      return absl::InvalidArgumentError(absl::StrCat(id, " is named twice"));
    if (find_member(now, id) == now.members.end()) return unknown_member(now, id);
  }
  const std::size_t left = now.members.size() + change.adds.size() - change.removes.size();
  if (left == 0) return absl::InvalidArgumentError("no node would be left");
  if (left > kMaxNodes)
    return absl::InvalidArgumentError(
        absl::StrCat("the cluster would have ", left, " nodes; the limit is ", kMaxNodes));
  std::set<std::uint32_t> bucket_n = now.bucket_n;
  bucket_n.insert(change.bucket_n.begin(), change.bucket_n.end());
  const bool only_grows = left >= now.members.size() && change.bucket_n.empty();
  if (!bucket_n.empty() && *bucket_n.rbegin() > left && !only_grows)
    return absl::FailedPreconditionError(
        absl::StrCat("buckets may have ", *bucket_n.rbegin(), " replicas, and ", left,
                     left == 1 ? " node" : " nodes", " would be left"));
  return absl::OkStatus();
}

absl::Status check_regions(const Topology& now, const MemberChange& change) {
  RegionsById all;
  for (const Member& member : now.members) all[member.id] = member.region;
  for (const Member& member : change.adds) all[member.id] = member.region;
  for (const auto& [id, region] : change.regions) {
    if (!all.contains(id))
      return absl::NotFoundError(
          absl::StrCat(id, " is not a member, and the plan does not add it; the members are ",
                       absl::StrJoin(ids_of(now.members), ", ")));
    all[id] = region;
  }
  std::vector<std::string> without;
  for (const auto& [id, region] : all)
    if (region.empty()) without.push_back(id);
  if (without.size() == all.size()) return absl::OkStatus();
  if (!without.empty())
    return absl::InvalidArgumentError(absl::StrCat(
        "all nodes have a region, or none, and ", absl::StrJoin(without, ", "),
        " would have none; name it in the same plan, as in --region ", without.front(), "=eu"));
  if (!names_regions(now) && now.format < kRegionsFormat)
    return absl::FailedPreconditionError(
        absl::StrCat("regions need disk format ", kRegionsFormat,
                     ", which shuts older releases out: run `kv cluster upgrade` first"));
  return absl::OkStatus();
}

void set_regions(std::vector<Member>& members, const RegionsById& regions) {
  for (Member& member : members)
    if (const auto named = regions.find(member.id); named != regions.end())
      member.region = named->second;
}

// The first of each group, then the second of each, and so on.
std::vector<Member*> in_turns(const std::map<std::string, std::vector<Member*>>& groups) {
  std::size_t longest = 0;
  for (const auto& [name, group] : groups) longest = std::max(longest, group.size());
  std::vector<Member*> all;
  for (std::size_t turn = 0; turn < longest; ++turn)
    for (const auto& [name, group] : groups)
      if (turn < group.size()) all.push_back(group[turn]);
  return all;
}

// Places are where members stand in the list, so they change when some go.
void drop_members(Topology& topology) {
  std::vector<int> new_place;
  std::vector<Member> left;
  for (Member& member : topology.members) {
    new_place.push_back(member.leaves ? -1 : static_cast<int>(left.size()));
    if (member.leaves)
      topology.removed.push_back(member.id);
    else
      left.push_back(std::move(member));
  }
  topology.members = std::move(left);
  for (Places& places : topology.replicas)
    for (std::uint16_t& place : places) {
      KV_CHECK(new_place[place] >= 0, "who leaves holds nothing any more");
      place = static_cast<std::uint16_t>(new_place[place]);
    }
}

bool are_lost(const Topology& topology, const Places& places) {
  return std::all_of(places.begin(), places.end(),
                     [&](std::uint16_t place) { return topology.members[place].is_lost; });
}

// A partition whose move must not take another way: clients read from its new replicas already, or nobody else has it.
bool goes_on(const Topology& topology, const Move& move) {
  return move.phase == Phase::kReading || are_lost(topology, topology.replicas[move.partition]);
}

// Partitions that are not where they are to be begin to move there. Those that have to get somewhere else first follow later.
void begin_moves(Topology& next) {
  Topology then = next;
  for (const Move& move : next.moves) then.replicas[move.partition] = move.to;
  std::vector<Places> to = place_replicas(then);
  next.replicas.resize(to.size());
  std::map<std::size_t, Move> under_way;
  for (Move& move : next.moves) under_way.emplace(move.partition, std::move(move));
  next.moves.clear();
  for (std::size_t p = 0; p < to.size(); ++p) {
    const auto before = under_way.find(p);
    if (before != under_way.end() &&
        (goes_on(next, before->second) || is_same_set(before->second.to, to[p]))) {
      next.moves.push_back(std::move(before->second));
      continue;
    }
    Places& from = next.replicas[p];
    if (from.empty()) from = to[p];  // a key space that nobody has used
    // A new owner alone copies nothing, but needs a move: the first replica also decides conditions.
    const bool changes_owner = next.format >= kOrderFormat && p != next.partitions &&
                               owners_among(next, from) != owners_among(next, to[p]);
    if (is_same_set(from, to[p]) && !changes_owner) continue;
    next.plan.copies += copies_of(from, to[p]);
    next.moves.push_back(
        {static_cast<std::uint16_t>(p), Phase::kCopying, next.version, std::move(to[p])});
  }
}

void end_if_done(Topology& topology, std::int64_t wall_ms) {
  if (topology.plan.state != Plan::State::kRunning || !topology.moves.empty()) return;
  drop_members(topology);
  choose_voters(topology.members);
  topology.plan.state = Plan::State::kDone;
  topology.plan.ended_ms = wall_ms;
}

}  // namespace

std::vector<Places> place_replicas(const Topology& topology) {
  const Staying staying = staying_in(topology);
  const std::size_t n = std::min<std::size_t>(topology.replicas_wished, staying.nodes.size());
  std::set<std::uint32_t> spaces = topology.bucket_n;
  // One that is there keeps its keys.
  if (topology.replicas.empty()) spaces.erase(static_cast<std::uint32_t>(n));
  const std::size_t partitions = topology.partitions;
  std::size_t all = partitions + 1;
  if (!spaces.empty())
    all += partitions * std::max<std::size_t>(*spaces.rbegin(), topology.replicas.empty() ? n : 0);
  std::vector<Places> replicas(std::max(all, topology.replicas.size()));
  place_space(topology, staying, 0, n, replicas);
  replicas[partitions] = staying.places;
  for (const std::uint32_t each : spaces) {
    const std::size_t first = partitions + 1 + (each - 1) * partitions;
    const bool is_there = first < topology.replicas.size() && !topology.replicas[first].empty();
    if (is_there || each != n) place_space(topology, staying, first, each, replicas);
  }
  return replicas;
}

std::map<std::string, std::size_t> replicas_by_region(const Topology& topology,
                                                      std::uint32_t bucket_n) {
  return region_shares(staying_in(topology).nodes,
                       bucket_n == 0 ? topology.replicas_wished : bucket_n);
}

void choose_voters(std::vector<Member>& members) {
  std::map<std::string, std::map<std::string, std::vector<Member*>>> zones;  // by region
  for (const bool votes : {true, false})
    for (Member& member : members)
      if (member.votes == votes && !member.is_lost)
        zones[member.region][member.zone].push_back(&member);
  std::map<std::string, std::vector<Member*>> regions;
  for (const auto& [region, own] : zones) regions[region] = in_turns(own);
  for (Member& member : members) member.votes = false;
  const std::vector<Member*> order = in_turns(regions);
  for (std::size_t i = 0; i < std::min(order.size(), kMaxVoters); ++i) order[i]->votes = true;
}

absl::StatusOr<Topology> planned(const Topology& now, const MemberChange& change) {
  if (now.plan.state == Plan::State::kRunning)
    return absl::FailedPreconditionError(
        absl::StrCat("a plan is in progress, which ", in_words(now.plan),
                     "; wait for its end, or abort it: `kv cluster status`"));
  if (change == MemberChange{}) return absl::InvalidArgumentError("there is nothing to change");
  if (change.replicas > kMaxReplicas)
    return absl::InvalidArgumentError(
        absl::StrCat(change.replicas, " replicas; the most are ", kMaxReplicas));
  if (const absl::Status members = check_members(now, change); !members.ok()) return members;
  if (const absl::Status regions = check_regions(now, change); !regions.ok()) return regions;
  Topology next = now;
  ++next.version;
  next.plan = {Plan::State::kPlanned, change.adds,         change.removes,
               change.replicas,       now.replicas_wished, change.bucket_n};
  set_regions(next.plan.adds, change.regions);
  for (const Member& member : now.members)
    if (const auto named = change.regions.find(member.id); named != change.regions.end()) {
      next.plan.regions.insert(*named);
      next.plan.regions_before[member.id] = member.region;
    }
  // For the operator, who may want to think again.
  const auto tried = committed(next, {}, 0);
  if (!tried.ok()) return tried.status();
  next.plan.copies = tried->plan.copies;
  return next;
}

absl::StatusOr<Topology> committed(const Topology& now, const std::vector<std::string>& lost,
                                   std::int64_t wall_ms) {
  if (now.plan.state == Plan::State::kRunning) return given_up(now, lost, wall_ms);
  if (now.plan.state != Plan::State::kPlanned)
    return absl::FailedPreconditionError(
        "there is no plan to be committed; make one with `kv cluster plan`");
  Topology next = now;
  ++next.version;
  Plan& plan = next.plan;
  for (const std::string& id : plan.removes)
    next.members[static_cast<std::size_t>(find_member(now, id) - now.members.begin())].leaves =
        true;
  for (const std::string& id : lost) {
    const auto found = find_member(now, id);
    if (found == now.members.end() ||
        std::find(plan.removes.begin(), plan.removes.end(), id) == plan.removes.end())
      return absl::InvalidArgumentError(absl::StrCat(
          id,
          " is not removed by the plan, so it is still needed. A node that comes back with an "
          "empty disk needs no plan"));
    Member& member = next.members[static_cast<std::size_t>(found - now.members.begin())];
    member.is_lost = true;
    member.votes = false;
  }
  for (Member member : plan.adds) {
    member.since = next.version;
    member.votes = false;
    std::erase(next.removed, member.id);
    next.given_up.erase(member.id);
    next.members.push_back(std::move(member));
  }
  if (plan.replicas > 0) next.replicas_wished = plan.replicas;
  next.bucket_n.insert(plan.bucket_n.begin(), plan.bucket_n.end());
  set_regions(next.members, plan.regions);
  if (const absl::Status pins = check_pins(next); !pins.ok()) return pins;
  plan.copies = 0;
  begin_moves(next);
  plan.state = Plan::State::kRunning;
  plan.began_ms = wall_ms;
  plan.ended_ms = 0;
  plan.is_read = false;
  end_if_done(next, wall_ms);
  return next;
}

namespace {

// Clients read this partition from its new replicas, and some of those are lost. The others are to have all that the old ones have by
// now. If there are no others, the old ones are read again: they have been told of every write.
void lose_some(Topology& next, Move& move) {
  if (std::none_of(move.to.begin(), move.to.end(),
                   [&](std::uint16_t place) { return next.members[place].is_lost; }))
    return;
  move.since = next.version;
  if (!are_lost(next, move.to)) return;
  std::swap(next.replicas[move.partition], move.to);
  move.phase = Phase::kJoining;
}

}  // namespace

absl::StatusOr<Topology> given_up(const Topology& now, const std::vector<std::string>& lost,
                                  std::int64_t wall_ms) {
  if (lost.empty())
    return absl::FailedPreconditionError(
        "the plan is in progress already; if it waits for a node that will not return, name it "
        "with --lost");
  Topology next = now;
  ++next.version;
  for (const std::string& id : lost)
    if (find_member(now, id) == now.members.end()) return unknown_member(now, id);
  const auto left =
      static_cast<std::size_t>(std::ranges::count_if(now.members, [&](const Member& member) {
        return !member.leaves && std::ranges::count(lost, member.id) == 0;
      }));
  const std::size_t fewest = next.bucket_n.empty() ? 1 : std::max(1U, *next.bucket_n.rbegin());
  if (left < fewest)
    return absl::FailedPreconditionError(absl::StrCat(
        "buckets may have ", fewest, " replicas, and ", left, left == 1 ? " node" : " nodes",
        " would be left; start the lost node with an empty disk instead"));
  next = continued_without(std::move(next), lost, wall_ms);
  if (const absl::Status pins = check_pins(next); !pins.ok()) return pins;
  return next;
}

Topology continued_without(Topology next, const std::vector<std::string>& lost,
                           std::int64_t wall_ms) {
  const std::vector<std::string> added = ids_of(next.plan.adds);
  for (const std::string& id : lost) {
    Member& member = *std::ranges::find(next.members, id, &Member::id);
    if (!member.leaves && std::ranges::count(added, id) == 0) next.plan.removes.push_back(id);
    member.leaves = member.is_lost = true;
    member.votes = false;
  }
  for (Move& move : next.moves)
    if (move.phase == Phase::kReading) lose_some(next, move);
  begin_moves(next);
  end_if_done(next, wall_ms);
  return next;
}

absl::StatusOr<Topology> aborted(const Topology& now, std::int64_t wall_ms) {
  Topology next = now;
  ++next.version;
  next.plan.ended_ms = wall_ms;
  next.plan.state = Plan::State::kAborted;
  if (now.plan.state == Plan::State::kPlanned) return next;
  if (now.plan.state != Plan::State::kRunning)
    return absl::FailedPreconditionError("no plan is in progress");
  if (std::ranges::any_of(now.members,
                          [&](const Member& member) { return now.given_up.contains(member.id); }))
    return absl::FailedPreconditionError(
        "a region that was given up cannot be taken back; when this plan is done, add its nodes "
        "with empty data directories");
  if (now.plan.is_read)
    return absl::FailedPreconditionError(
        "some partitions are read from their new replicas already, so this plan runs to its end; "
        "then plan the way back");
  // They are the last, so the places of the others stay as they are.
  const std::size_t before = next.members.size() - next.plan.adds.size();
  for (const Places& places : next.replicas)
    if (std::any_of(places.begin(), places.end(), [&](auto place) { return place >= before; }))
      return absl::FailedPreconditionError(
          "the plan has offered buckets other numbers of replicas, and new nodes hold them "
          "already; it runs to its end, then plan the way back");
  next.moves.clear();
  next.replicas_wished = next.plan.replicas_before;
  std::erase_if(next.members, [&](const Member& member) {
    return std::any_of(next.plan.adds.begin(), next.plan.adds.end(),
                       [&](const Member& added) { return added.id == member.id; });
  });
  for (const Member& member : next.plan.adds) next.removed.push_back(member.id);
  for (Member& member : next.members) member.leaves = member.is_lost = false;
  set_regions(next.members, next.plan.regions_before);
  if (const absl::Status pins = check_pins(next); !pins.ok()) return pins;
  choose_voters(next.members);
  return next;
}

Topology advanced(const Topology& now, const std::set<std::uint16_t>& ready, std::int64_t wall_ms) {
  Topology next = now;
  ++next.version;
  std::vector<Move> left;
  bool holds_leaving = false;  // who was given up when this partition was read from it
  for (Move& move : next.moves) {
    if (!ready.contains(move.partition)) {
      left.push_back(std::move(move));
      continue;
    }
    if (move.phase == Phase::kReading) {
      next.replicas[move.partition] = std::move(move.to);
      for (const std::uint16_t place : next.replicas[move.partition])
        holds_leaving |= next.members[place].leaves;
      continue;
    }
    move.phase = move.phase == Phase::kCopying ? Phase::kJoining : Phase::kReading;
    next.plan.is_read |= move.phase == Phase::kReading;
    move.since = next.version;
    left.push_back(std::move(move));
  }
  next.moves = std::move(left);
  if (holds_leaving) begin_moves(next);
  end_if_done(next, wall_ms);
  return next;
}

Topology upgraded(const Topology& now, std::uint32_t format) {
  Topology next = now;
  ++next.version;
  next.format = format;
  return next;
}

bool has_first_members(const Topology& topology) {
  return topology.version == 1 ||
         (topology.format > 1 && topology.plan.state == Plan::State::kNone);
}

std::string_view to_string(Plan::State state) {
  switch (state) {
    case Plan::State::kNone:
      return "none";
    case Plan::State::kPlanned:
      return "planned";
    case Plan::State::kRunning:
      return "running";
    case Plan::State::kDone:
      return "done";
    case Plan::State::kAborted:
      return "aborted";
  }
  return "none";
}

MemberChange missing_from(const Topology& now, const Topology& configured) {
  MemberChange change;
  for (const Member& member : configured.members)
    if (find_member(now, member.id) == now.members.end() &&
        std::find(now.removed.begin(), now.removed.end(), member.id) == now.removed.end())
      change.adds.push_back(member);
  std::set_difference(configured.bucket_n.begin(), configured.bucket_n.end(), now.bucket_n.begin(),
                      now.bucket_n.end(), std::inserter(change.bucket_n, change.bucket_n.end()));
  return change;
}

}  // namespace kv
