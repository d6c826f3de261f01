#include "node/core/topology/membership.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "node/base/simulation.h"
#include "node/ring/recovery.h"
#include "node/ring/topology_codec.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// Partitions that are ready wait so long for others, to go on with the same version.
constexpr std::int64_t kGatherMs = 500;
constexpr std::size_t kMaxAsked = 16;
constexpr std::size_t kToldByOne = 16;  // members, of a new version

}  // namespace

absl::StatusOr<std::optional<Topology>> stored_topology(const storage::Engine& engine) {
  const auto bytes = engine.get(storage::Family::kMeta, storage::topology_key());
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value()) return std::optional<Topology>();
  auto topology = decode_topology(**bytes);
  if (!topology.ok()) return topology.status();
  return std::optional<Topology>(*std::move(topology));
}

absl::Status Membership::recover(const storage::Engine& engine, bool may_forget,
                                 storage::WriteBatch& batch) {
  const auto stored = stored_topology(engine);
  if (!stored.ok()) return stored.status();
  is_stored_ = stored->has_value();
  const absl::Status recovered = voting_.recover(engine, may_forget);
  if (!recovered.ok()) return recovered;
  voting_.begin(ring().version() + 1, peer_states_.self, ring().voters());
  if (may_forget) voting_.put_record(batch);
  return absl::OkStatus();
}

std::string not_a_member_error(const std::string& node_id) {
  return absl::StrCat(node_id, " is not a member of the cluster: ask one that is");
}

// ---- What others say ------------------------------------------------------------------------------------------------

bool Membership::handle(Step& step, NodeIndex from, const Message& message) {
  if (const auto* request = std::get_if<VoteRequest>(&message.body)) {
    on_vote_request(step, from, *request);
  } else if (const auto* reply = std::get_if<VoteReply>(&message.body)) {
    on_vote_reply(step, from, *reply);
  } else if (const auto* news = std::get_if<TopologyNews>(&message.body)) {
    if (!news->document.empty())
      hear(step, news->document, from);
    else if (message.version < ring().version())
      step.effects.send(from, Partition{0}, TopologyNews{encode_topology(ring().topology())});
  } else if (const auto* report = std::get_if<MoveReport>(&message.body)) {
    for (const MoveReport::Entry& entry : report->entries)
      reports_[{entry.partition.value, from}] = entry;
  } else if (const auto* directory = std::get_if<FormatReport>(&message.body)) {
    if (message.version == ring().version() &&
        reported_formats_.try_emplace(from, directory->format).second)
      go_on(step);
  } else {
    return false;
  }
  return true;
}

void Membership::on_vote_reply(Step& step, NodeIndex from, VoteReply reply) {
  // Nobody here knows what the lost nodes have decided. The next generation lies above it.
  if (voting_.is_forcing() && !forced_in(reply.document).has_value()) reply.document.clear();
  const auto decided = voting_.on_reply(from, reply, step.now);
  const std::optional<NodeIndex> objector = voting_.take_objector();
  if (objector.has_value() && !asked_.empty() && asked_.front().is_forced) {
    answer(step, asked_.front(),
           absl::FailedPreconditionError(absl::StrCat(
               "the region is not lost: ", ring().node_id(*objector),
               " is connected to one of its nodes. Repair the network, or stop those nodes")));
    asked_.pop_front();
  }
  if (!decided.has_value()) return;
  const auto latest = decode_topology(*decided);
  if (latest.ok() && !is_bound_against(*latest, std::nullopt)) tell(step, *latest, std::nullopt);
  hear(step, *decided);
}

void Membership::on_peer_up(Step& step, NodeIndex peer) {
  reported_formats_.erase(peer);  // it may have another directory or release now
  voting_.on_peer_up(peer, step.now);
}

// Whoever has brought about a decision tells the first members, and those that are none any more. Each member tells some that come
// later, by its own place among them. Who is left out, because somebody between is down, hears of it by any other message.
void Membership::tell(Step& step, const Topology& latest, std::optional<std::size_t> place) const {
  const std::size_t first = place.has_value() ? kToldByOne * (*place + 1) : 0;
  if (place.has_value() && first >= latest.members.size()) return;
  std::map<std::string_view, std::size_t> places;
  for (const Member& member : latest.members) places.emplace(member.id, places.size());
  const std::string document = encode_topology(latest);
  for (std::size_t i = 0; i < ring().nodes().size(); ++i) {
    const NodeIndex node{static_cast<std::uint16_t>(i)};
    if (node == peer_states_.self || !peer_states_.is_up(node)) continue;
    const auto found = places.find(ring().node_id(node));
    const bool is_due = found == places.end()
                            ? !place.has_value()
                            : found->second >= first && found->second < first + kToldByOne;
    if (is_due) step.effects.send(node, Partition{0}, TopologyNews{document});
  }
}

void Membership::hear(Step& step, const std::string& document, std::optional<NodeIndex> from) {
  auto topology = decode_topology(document);
  if (!topology.ok()) {
    step.effects.warnings.push_back(absl::StrCat("topology: ", topology.status().ToString()));
    return;
  }
  const Topology& latest = heard_.has_value() ? *heard_ : ring().topology();
  if (!descends_from(*topology, latest) || is_bound_against(*topology, from)) return;
  for (Asked& asked : asked_)
    if (asked.document == document) asked.made = topology->version;
  if (!succeeds(*topology, latest, ring().node_id(peer_states_.self))) return;
  written_ = document;
  written_format_ = topology->format;
  heard_ = *std::move(topology);
}

void Membership::on_taken(Step& step) {
  taken_at_ = step.now.mono;
  is_stored_ = true;
  if (heard_.has_value() && heard_->version <= ring().version()) heard_.reset();
  voting_.begin(ring().version() + 1, peer_states_.self, ring().voters());
  reported_formats_.clear();
  std::erase_if(reports_, [&](const auto& entry) {
    const Partition partition{entry.first.first};
    return partition.value >= ring().all_partitions() || ring().move_of(partition) == nullptr;
  });
  const Topology& latest = ring().topology();
  if (const Member* const self = ring().member(peer_states_.self); self != nullptr)
    tell(step, latest, static_cast<std::size_t>(self - latest.members.data()));
  go_on(step);
}

// ---- The disk -------------------------------------------------------------------------------------------------------

void Membership::flush(Step& step) {
  for (Voting::Outgoing& request : voting_.take_requests())
    step.effects.send(request.to, Partition{0}, std::move(request.body));
  auto replies = voting_.take_replies();
  if (voting_.has_record()) voting_.put_record(step.effects.batch);
  if (!written_.empty()) {
    step.effects.batch.require_format(written_format_);
    step.effects.batch.put(storage::Family::kMeta, storage::topology_key(), written_);
  }
  // The first version is kept once this node knows that it is the cluster's: from then on its configuration adds to it.
  if (!is_stored_ && written_.empty() && !voting_.is_new()) {
    is_stored_ = true;
    step.effects.batch.put(storage::Family::kMeta, storage::topology_key(),
                           encode_topology(ring().topology()));
    report_format(step);
  }
  std::move(replies.begin(), replies.end(), std::back_inserter(replies_));
}

void Membership::on_sync_begun() {
  std::move(replies_.begin(), replies_.end(), std::back_inserter(syncing_replies_));
  replies_.clear();
  if (!written_.empty()) syncing_ = std::exchange(written_, "");
}

void Membership::on_synced(Step& step) {
  for (Voting::Outgoing& reply : std::exchange(syncing_replies_, {}))
    step.effects.send(reply.to, Partition{0}, std::move(reply.body));
  if (!syncing_.empty()) step.effects.topology = std::exchange(syncing_, "");
}

// ---- What is asked for ----------------------------------------------------------------------------------------------

void Membership::start(Step& step, ClientChange change) {
  Asked asked{std::move(change)};
  if (asked_.size() >= kMaxAsked)
    return answer(step, asked,
                  absl::ResourceExhaustedError("too many changes of the cluster are in progress"));
  // Other changes may wait for the very region.
  const bool goes_first = asked.change.kind == ClientChange::Kind::kRecover;
  asked_.insert(goes_first ? asked_.begin() : asked_.end(), std::move(asked));
  go_on(step);
}

void Membership::answer(Step& step, const Asked& asked, const absl::Status& status) {
  step.effects.replies.push_back(ClientChangeReply{
      asked.change.id, status.code(), std::string(status.message()), asked.made.value_or(0)});
}

std::string Membership::too_few_voters() const {
  std::string silent;
  std::size_t up = 0;
  for (const NodeIndex voter : ring().voters()) {
    if (peer_states_.is_up(voter))
      ++up;
    else
      absl::StrAppend(&silent, silent.empty() ? "" : ", ", ring().node_id(voter));
  }
  const std::size_t majority = ring().voters().size() / 2 + 1;
  if (up >= majority) return "";
  return absl::StrCat("a change needs ", majority, " of the cluster's ", ring().voters().size(),
                      " nodes, and ", up, up == 1 ? " is" : " are", " reachable from ",
                      ring().node_id(peer_states_.self), " (not: ", silent, ")");
}

std::string Membership::why_late() const {
  if (voting_.is_forcing())
    return "not all remaining nodes have agreed in time to give up a region; that may still "
           "happen when they are connected: `kv cluster status`";
  std::vector<std::string> ids;
  for (const NodeIndex node : voting_.recovering())
    if (peer_states_.is_up(node)) ids.emplace_back(ring().node_id(node));
  const std::string recovering =
      ids.empty() ? ""
                  : absl::StrCat(" (", absl::StrJoin(ids, ", "),
                                 " started empty or from a copy, and cannot vote before more of "
                                 "the other nodes have answered)");
  return absl::StrCat("no majority of the nodes has agreed in time", recovering,
                      "; the change may still be made: `kv cluster status`");
}

// Those that it names know where the first members are; who joins without a file does not.
void Membership::add_addresses(Topology& topology) const {
  if (configured_ == nullptr) return;
  for (Member& member : topology.members)
    for (const Member& known : configured_->members)
      if (known.id == member.id && member.peer_address.empty()) {
        member.client_address = known.client_address;
        member.peer_address = known.peer_address;
      }
}

// A majority is not enough: a member that is down may run an older release, and could not return.
absl::Status Membership::check_upgrade(const ClientChange& change) const {
  std::vector<std::string> older;
  std::vector<std::string> silent;
  for (const Member& member : ring().topology().members) {
    const NodeIndex node = *ring().find(member.id);
    if (node == peer_states_.self || member.is_lost) continue;
    const auto known = change.known_formats.find(member.id);
    if (!peer_states_.is_up(node) || known == change.known_formats.end())
      silent.push_back(member.id);
    else if (known->second < kLatestFormat)
      older.push_back(member.id);
  }
  if (older.empty() && silent.empty()) return absl::OkStatus();
  std::string why = absl::StrCat("disk format ", kLatestFormat, " needs every member to know it");
  if (!older.empty())
    absl::StrAppend(&why,
                    ". Upgrade the nodes that run an older release: ", absl::StrJoin(older, ", "));
  if (!silent.empty())
    absl::StrAppend(&why, ". Start or remove the nodes that ", ring().node_id(peer_states_.self),
                    " cannot reach: ", absl::StrJoin(silent, ", "));
  return older.empty() ? absl::UnavailableError(why) : absl::FailedPreconditionError(why);
}

absl::StatusOr<Topology> Membership::made_by(const ClientChange& change, WallMs wall) const {
  // Without addresses, so that those of the configuration still count.
  if (change.kind == ClientChange::Kind::kPin) return pinned(ring().topology(), change.pin);
  Topology now = ring().topology();
  add_addresses(now);
  if (change.kind == ClientChange::Kind::kRecover) return recovery_by(now, change, wall);
  if (change.kind == ClientChange::Kind::kPlan) return planned(now, change.change);
  if (change.kind == ClientChange::Kind::kAbort) return aborted(now, wall.ms);
  if (change.kind == ClientChange::Kind::kUpgrade) {
    if (const absl::Status ready = check_upgrade(change); !ready.ok()) return ready;
    return upgraded(now);
  }
  if (change.version != now.version)
    return absl::AbortedError(absl::StrCat(
        "the cluster is at version ", now.version, ", not ", change.version,
        ". Look at it with `kv cluster status`: commit the plan that it shows, or plan again"));
  for (const std::string& id : change.lost)
    if (const auto node = ring().find(id); node.has_value() && peer_states_.is_up(*node))
      return absl::FailedPreconditionError(absl::StrCat(
          id, " is not lost: ", ring().node_id(peer_states_.self), " is connected to it"));
  return committed(now, change.lost, wall.ms);
}

// One proposal at a time, and none before the last version is shown here.
void Membership::go_on(Step& step) {
  while (!asked_.empty() && asked_.front().made.has_value() &&
         *asked_.front().made <= ring().version()) {
    answer(step, asked_.front(), absl::OkStatus());
    asked_.pop_front();
  }
  if (heard_.has_value() || force_asked(step) || finish_forced(step)) return;
  if (voting_.is_proposing() || voting_.is_new()) return;
  propose_asked(step);
  if (!voting_.is_proposing()) propose_configured(step);
  if (!voting_.is_proposing()) propose_advance(step);
  if (!voting_.is_proposing()) propose_format(step);
}

void Membership::propose_asked(Step& step) {
  while (!asked_.empty() && !voting_.is_proposing()) {
    Asked& asked = asked_.front();
    if (asked.made.has_value()) return;  // and soon shown
    if (asked.change.kind == ClientChange::Kind::kUpgrade && ring().format() == kLatestFormat) {
      asked.made = ring().version();
      answer(step, asked, absl::OkStatus());
      asked_.pop_front();
      continue;
    }
    // A node that was just removed still has connections, but no voter will answer it.
    const std::string missing = ring().is_member(peer_states_.self)
                                    ? too_few_voters()
                                    : not_a_member_error(ring().node_id(peer_states_.self));
    const auto next = made_by(asked.change, step.now.wall);
    if (next.ok() && missing.empty() && next->version == ring().version()) {  // it is so already
      asked.made = next->version;
      answer(step, asked, absl::OkStatus());
      asked_.pop_front();
      continue;
    }
    if (next.ok() && missing.empty()) {
      asked.is_forced = false;
      asked.document = encode_topology(*next);
      voting_.propose(asked.document, step.now);
      return;
    }
    answer(step, asked, next.ok() ? absl::UnavailableError(missing) : next.status());
    asked_.pop_front();
  }
}

// What the configuration has learnt since this cluster began becomes a plan, which begins with the version that has it. If it waited to
// be committed, nodes whose files differ would go on replacing each other's.
void Membership::propose_configured(Step& step) {
  const Topology& now = ring().topology();
  if (configured_ == nullptr || now.plan.state == Plan::State::kRunning) return;
  const MemberChange missing = missing_from(now, *configured_);
  if (missing == MemberChange{} || !too_few_voters().empty()) return;
  auto plan = planned(now, missing);
  if (!plan.ok()) return;
  plan->version = now.version;
  const auto next = committed(*plan, {}, step.now.wall.ms);
  if (next.ok()) voting_.propose(encode_topology(*next), step.now);
}

// ---- The format of a new cluster ----------------------------------------------------------------

// Not while this voter recovers: a vote would make it begin again. Nor while a plan waits, which
// its operator commits by the version, and which may add a node of an older release.
bool Membership::wants_format() const {
  return ring().format() < format_ && !voting_.is_new() && ring().is_member(peer_states_.self) &&
         ring().topology().plan.state != Plan::State::kPlanned;
}

void Membership::report_format(Step& step) const {
  const NodeIndex first = ring().voters().front();
  if (wants_format() && first != peer_states_.self && peer_states_.is_up(first))
    step.effects.send(first, Partition{0}, FormatReport{format_});
}

// Without addresses, so that those of the configuration still count.
void Membership::propose_format(Step& step) {
  const Topology& now = ring().topology();
  if (!wants_format() || reported_formats_.size() + 1 < now.members.size()) return;
  std::uint32_t oldest = format_;
  for (const Member& member : now.members) {
    const NodeIndex node = *ring().find(member.id);
    if (node == peer_states_.self) continue;
    const auto reported = reported_formats_.find(node);
    if (!peer_states_.is_up(node) || reported == reported_formats_.end()) return;
    oldest = std::min(oldest, reported->second);
  }
  if (oldest > now.format) voting_.propose(encode_topology(upgraded(now, oldest)), step.now);
}

// ---- Moving on ------------------------------------------------------------------------------------------------------

bool Membership::drives() const {
  const auto& voters = ring().voters();
  const auto first = std::find_if(voters.begin(), voters.end(),
                                  [&](NodeIndex voter) { return peer_states_.is_up(voter); });
  return first != voters.end() && *first == peer_states_.self;
}

// Copying: every new replica is filled. After that: each has all that any old one held after it had heard of the phase. Nobody waits
// for who is lost.
bool Membership::is_ready(const Move& move) const {
  const Topology& now = ring().topology();
  const Places& from = now.replicas[move.partition];
  return std::all_of(move.to.begin(), move.to.end(), [&](std::uint16_t to) {
    if (now.members[to].is_lost) return true;
    const auto report = reports_.find({move.partition, ring().node_at(to)});
    if (report == reports_.end() || report->second.since != move.since) return false;
    if (move.phase == Phase::kCopying) return report->second.is_fit;
    if (KV_PLANTED(kStrictAfter)) return true;
    if (KV_PLANTED(kReadsTooSoon) && move.phase == Phase::kJoining) return true;
    if (KV_PLANTED(kMoveEndsTooSoon) && move.phase == Phase::kReading) return true;
    const auto& covered = report->second.covered;
    return std::all_of(from.begin(), from.end(), [&](std::uint16_t old) {
      return old == to || now.members[old].is_lost ||
             std::find(covered.begin(), covered.end(), old) != covered.end();
    });
  });
}

void Membership::propose_advance(Step& step) {
  const Topology& now = ring().topology();
  if (now.moves.empty() || !drives()) return;
  std::set<std::uint16_t> ready;
  for (const Move& move : now.moves)
    if (is_ready(move)) ready.insert(move.partition);
  const bool waits =
      ready.size() < now.moves.size() && elapsed_us(taken_at_, step.now.mono) < kGatherMs * 1000;
  if (ready.empty() || waits) return;
  KV_MARK(kMoveAdvanced);
  voting_.propose(encode_topology(advanced(now, ready, step.now.wall.ms)), step.now);
}

void Membership::tick(Step& step) {
  voting_.tick(step.now);
  for (auto it = asked_.begin(); it != asked_.end();) {
    if (it->change.deadline > step.now.mono) {
      ++it;
      continue;
    }
    answer(step, *it, absl::DeadlineExceededError(why_late()));
    if (it->is_forced && voting_.is_forcing()) voting_.withdraw();
    it = asked_.erase(it);
  }
  report_format(step);
  go_on(step);
}

Instant Membership::next_wake() const {
  Instant next = voting_.next_wake();
  for (const Asked& asked : asked_) next = std::min(next, asked.change.deadline);
  return next;
}

}  // namespace kv
