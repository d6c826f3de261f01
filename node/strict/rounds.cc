#include "node/strict/rounds.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/replica/requests/strict_archive.h"
#include "node/ring/topology.h"
#include "node/strict/fence_floor.h"

namespace kv::strict {
namespace {

constexpr Instant kAtOnce{};

// For answers; twice as long after each round that has failed, so that slow disks and lines get
// their time.
constexpr std::int64_t kPatienceMs = 500;
constexpr int kMostDoublings = 4;
// And longer for a large value, which would otherwise be sent again while it is still under way.
constexpr std::size_t kSlowBytesPerMs = 4096;
// For a replica that may be silent, where asking another one or asking again will do.
constexpr std::int64_t kShortPatienceMs = 50;
// Replicas that cannot vote are often about to. After so many rounds, about 0.1 s, that is not
// waited for any more.
constexpr int kTriesWithoutVoters = 7;

// Between regions a round takes so much longer, and two coordinators must pause as much longer.
constexpr std::int64_t kFarBackoffFactor = 16;

// For the first heartbeat of a new connection.
constexpr std::int64_t kClockPatienceMs = 10;

// A round is executed in one step, for which other clients wait, and keeps its answers until it
// ends.
constexpr std::size_t kMostRoundBytes = 4 << 20;
constexpr std::size_t kScriptBytes = kMostRoundBytes / 8;  // what its time counts as

std::size_t weight_of(const Commands& commands, const StrictOperation& operation,
                      const StrictResult& result, const Draft& draft) {
  const bool may_be_script = !operation.args.empty() && commands.is_compound(operation.args);
  return (may_be_script ? kScriptBytes : 0) + bytes_of(result.reply) +
         (draft.value().has_value() ? draft.value()->size() : 0);
}

Hlc time_of(const std::optional<Version>& version) {
  return version.has_value() ? version->hlc : Hlc{};
}

std::optional<Version> version_in(const Object& object) {
  if (object.versions.empty()) return std::nullopt;
  return object.versions.front();
}

}  // namespace

bool Rounds::Waiting::may_be_made() const {
  return std::any_of(attempts.begin(), attempts.end(),
                     [](const Attempt& each) { return each.changes; });
}

std::string Rounds::too_few(Partition partition) const {
  if (peer_states_.reaches_enough(Level::kQuorum, partition)) return "";
  return absl::StrCat("a strict key needs a majority: ",
                      peer_states_.too_few(partition, Level::kQuorum));
}

std::string Rounds::obstacle(Partition partition, Now now) const {
  const auto here = replicas_.find(partition);
  const std::string& self = peer_states_.ring.node_id(peer_states_.self);
  if (here == replicas_.end()) return absl::StrCat("the key has left ", self);
  if (!here->second.may_vote())
    return absl::StrCat("a strict key needs a majority, and the replica at ", self,
                        " is new or was corrupt: it votes once it has caught up with all others");
  if (peer_states_.clocks.is_off(now))
    return absl::StrCat(peer_states_.clock_off(now),
                        ", so it cannot tell what has expired; set its clock");
  return too_few(partition);
}

bool Rounds::is_majority(const Key& key, const NodeSet& replicas) const {
  const Ring& ring = peer_states_.ring;
  if (KV_PLANTED(kStrictMajority) && key.round.stage == Stage::kAccepting)
    return replicas.count() > 0;
  if (KV_PLANTED(kStrictBoth))
    return 2 * replicas.count_of(ring.replicas(key.partition)) >
           ring.replicas(key.partition).size();
  // A holder that has missed the vote on a floor could still follow up below it.
  if (key.round.stage == Stage::kAccepting && raises_floor(*key.name))
    for (const NodeIndex node : ring.holders(key.partition))
      if (ring.is_member(node) && !replicas.has(node)) return false;
  return Quorum(ring, key.partition, Level::kQuorum).would_suffice(replicas);
}

bool Rounds::may_succeed(const Key& key) const {
  NodeSet left;
  for (const NodeIndex node : peer_states_.ring.holders(key.partition))
    if (key.round.asked.has(node) && !key.round.refusing.has(node)) left.add(node);
  return is_majority(key, left);
}

NodeSet Rounds::voters_of_newest(const Round& round) {
  if (KV_PLANTED(kStrictDecided)) return round.granted;
  NodeSet voters;
  for (const auto& [node, time] : round.votes)
    if (time == time_of(round.newest)) voters.add(node);
  return voters;
}

// ---- Time ---------------------------------------------------------------------------------------

void Rounds::add(Task task) {
  const auto [it, is_new] =
      keys_.try_emplace({task.partition, task.operation.write.key}, Key{task.partition});
  Key& key = it->second;
  key.name = &it->first.second;
  deadlines_.emplace(std::pair(task.deadline, next_place_), &key);
  key.waiting.emplace(next_place_++, Waiting{std::move(task)});
  if (is_new) wake_at(key, kAtOnce);
}

void Rounds::wake_at(Key& key, Instant when) {
  auto entry = wakes_.extract(key.wake);
  key.wake = {when, next_wake_++};
  if (entry.empty()) {
    wakes_.emplace(key.wake, &key);
    return;
  }
  entry.key() = key.wake;
  wakes_.insert(std::move(entry));
}

void Rounds::pause(Key& key, Instant until) {
  by_round_.erase(key.round.number);
  key.round = {};
  wake_at(key, until);
}

void Rounds::begin_again(std::optional<Partition> partition) {
  follow_ups_.end(partition);
  for (auto& [name, key] : keys_)
    if (partition.value_or(key.partition) == key.partition) pause(key, kAtOnce);
}

Instant Rounds::next_wake() const {
  return std::min(wakes_.empty() ? kNever : wakes_.begin()->first.first,
                  deadlines_.empty() ? kNever : deadlines_.begin()->first.first);
}

void Rounds::resume(Step& step) {
  while (!deadlines_.empty() && deadlines_.begin()->first.first <= step.now.mono) {
    const auto [deadline, key] = *deadlines_.begin();
    end_undecided(*key, deadline.second, absl::StatusCode::kDeadlineExceeded,
                  "no majority of the key's replicas agreed in time");
    if (key->waiting.empty()) pause(*key, kAtOnce);
  }
  while (!wakes_.empty() && wakes_.begin()->first.first <= step.now.mono)
    wake(step, *wakes_.begin()->second);
}

void Rounds::wake(Step& step, Key& key) {
  if (key.round.stage == Stage::kLooking && send_ask(step, key, true)) return;
  if (key.round.stage != Stage::kPaused) return fail(step, key);
  if (!key.waiting.empty()) return begin(step, key);
  follow_ups_.note_undecided(key.partition, key.undecided);
  wakes_.erase(key.wake);
  keys_.erase({key.partition, *key.name});
}

// ---- Questions ----------------------------------------------------------------------------------

void Rounds::begin(Step& step, Key& key) {
  if (const std::string why = obstacle(key.partition, step.now); !why.empty())
    return give_up(key, why);
  Replica& replica = replicas_.at(key.partition);
  auto held = replica.read(step.tx.view, *key.name);
  if (!held.ok())
    return give_up(key,
                   absl::StrCat("the replica could not read the key: ", held.status().message()));
  Round& round = key.round;
  round.actor = replica.actor();
  round.newest = version_in(*held);
  if (lacks_clocks(key, step.now)) return pause(key, after_ms(step.now.mono, kClockPatienceMs));
  round.until = next_place_;
  if (const absl::Status status = look_up_requests(step, key, replica); !status.ok())
    return give_up(key,
                   absl::StrCat("the replica could not read its request ids: ", status.message()));
  const std::optional<Hlc> unprepared = follow_up(key, replica, *held, step.now);
  if (unprepared.has_value()) {
    round.ballot = *unprepared;
    round.is_newest_decided = follow_ups_.is_decided(key.partition, time_of(round.newest));
    if (Draft next = draft(step, key); next.changes() > 0) {
      KV_MARK(kStrictFollowedUp);
      return put_to_vote(step, key, std::move(next), *held);
    }
  }
  round.ballot = ballot_after(
      std::max({hlc_from_wall(step.tx.wall), voter_.latest(replica), time_of(round.newest)}));
  const bool looks = unprepared.has_value() || (!key.must_ask && !would_change(step, key));
  if (!looks) {
    for (auto it = key.waiting.begin(); it != key.waiting.end();)
      if (const auto& [place, waiting] = *it++; waiting.task.only_looks)
        end(key, place, std::nullopt);
    if (key.waiting.empty()) return pause(key, kAtOnce);
    if (voter_.is_full(step.now.mono))
      return give_up(key, absl::StrCat("a strict key needs a majority, and the disk of ",
                                       peer_states_.ring.node_id(peer_states_.self), " is full"));
  }
  enter(step, key, looks ? Stage::kLooking : Stage::kPreparing);
  const StrictPrepare own{round.number, *key.name, looks ? Hlc{} : round.ballot,
                          time_of(round.newest)};
  if (!voter_.promise(step, peer_states_.self, replica, own, *std::move(held)))
    return fail(step, key);
  send_ask(step, key, !looks);
}

// Searches the local archive, and limits the round to the operations whose ids it has looked up.
absl::Status Rounds::look_up_requests(Step& step, Key& key, const Replica& replica) {
  if (replica.voted_format() < kRequestsFormat) return absl::OkStatus();
  key.request_names.clear();
  std::size_t count = 0;
  for (const auto& [place, waiting] : key.waiting) {
    if (++count > kMostInProposal) {
      key.round.until = place;
      break;
    }
    if (const auto& id = waiting.task.operation.write.request; id.has_value())
      key.request_names.push_back(id->name);
  }
  auto found = find_archived(replica.requests(), step.tx.view, key.request_names);
  if (!found.ok()) return replica.record_if_corrupt(found.status());
  key.archived = *std::move(found);
  return absl::OkStatus();
}

// The ballot under which the waiting operations can be proposed at once.
std::optional<Hlc> Rounds::follow_up(const Key& key, const Replica& replica, const Object& held,
                                     Now now) {
  if (key.must_ask || key.waiting.size() > kMostInProposal ||
      !follow_ups_.may_follow(replica, held) || raises_floor(*key.name) || voter_.is_full(now.mono))
    return std::nullopt;
  const MajorityTime time = time_for(key, now);
  bool only_gets = true;
  for (const auto& [place, waiting] : key.waiting) {
    const StrictOperation& operation = waiting.task.operation;
    only_gets &= operation.kind == StrictOperation::Kind::kGet;
    if (!operation.write.request.has_value()) continue;
    if (replica.voted_format() < kRequestsFormat && !follow_ups_.are_known_to_all(key.partition))
      return std::nullopt;
    const Hlc elsewhere = archived_by_others(held.versions.front(), operation.is_first_attempt);
    if (!is_beyond_window(elsewhere, time, request_limits_.window_ms)) return std::nullopt;
  }
  if (only_gets) return std::nullopt;
  // An expiry may come before the operations.
  const std::optional<Hlc> ballot = follow_up_of(held.versions.front(), key.waiting.size() + 1);
  if (!ballot.has_value() || voter_.is_barred(replica, *key.name, *ballot) ||
      ballot->wall_ms() + most_lag_ms(request_limits_.window_ms) <= time.latest.ms)
    return std::nullopt;
  return ballot;
}

// True if the round involves a time to live or the age of a request id, and too few clocks are known.
bool Rounds::lacks_clocks(const Key& key, Now now) const {
  const auto depends_on_time = [](const auto& each) {
    const StrictOperation& operation = each.second.task.operation;
    return operation.kind == StrictOperation::Kind::kCommand || operation.write.ttl_ms > 0 ||
           operation.write.expires_ms != 0 || operation.write.request.has_value();
  };
  const std::optional<Version>& newest = key.round.newest;
  const bool has_requests =
      newest.has_value() && newest->lineage && !newest->lineage->requests.empty();
  const bool needs_them = has_requests || (newest.has_value() && newest->expires.ms != 0) ||
                          std::any_of(key.waiting.begin(), key.waiting.end(), depends_on_time);
  return needs_them && !majority_time(peer_states_, key.partition, now).has_value();
}

// Precondition: the round lacks no clocks.
MajorityTime Rounds::time_for(const Key& key, Now now) const {
  return majority_time(peer_states_, key.partition, now).value_or(MajorityTime{now.wall, now.wall});
}

// If the key is as the replica here has it.
bool Rounds::would_change(Step& step, Key& key) {
  const StrictOperation& first = key.waiting.begin()->second.task.operation;
  if (first.kind == StrictOperation::Kind::kWrite && first.write.condition == Condition::kAlways &&
      !first.write.renews)
    return true;
  if (first.kind == StrictOperation::Kind::kGet && key.waiting.size() == 1)
    return key.round.newest.has_value() &&
           is_expired(*key.round.newest, time_for(key, step.now).earliest);
  return draft(step, key).changes() > 0;
}

void Rounds::enter(Step& step, Key& key, Stage stage, const std::optional<std::string>& value) {
  const std::int64_t patience_ms =
      kPatienceMs +
      static_cast<std::int64_t>(value.has_value() ? value->size() / kSlowBytesPerMs : 0);
  Round& round = key.round;
  by_round_.erase(round.number);
  round = {stage,        router_.next_number(), round.actor,
           round.ballot, round.until,           std::move(round.newest)};
  by_round_.emplace(round.number, &key);
  round.asked.add(peer_states_.self);
  wake_at(key, after_ms(step.now.mono, patience_ms << std::min(key.failures, kMostDoublings)));
}

// Of those who have not been asked: all, or as many as make a majority, this region's first.
Envelope::Recipients Rounds::ask_more(Key& key, bool all) {
  Envelope::Recipients to;
  const auto ask = [&](bool near) {
    for (const NodeIndex node : peer_states_.ring.holders(key.partition)) {
      if (!all && is_majority(key, key.round.asked)) break;
      if (key.round.asked.has(node) || !peer_states_.is_up(node) ||
          peer_states_.is_near(node) != near)
        continue;
      key.round.asked.add(node);
      to.push_back(node);
    }
  };
  ask(true);
  if (peer_states_.ring.has_regions()) ask(false);
  return to;
}

// False: nobody is left to be asked.
bool Rounds::send_ask(Step& step, Key& key, bool all) {
  const Round& round = key.round;
  Envelope::Recipients to = ask_more(key, all);
  if (to.empty()) return false;
  const bool looks = round.stage == Stage::kLooking;
  step.effects.send(std::move(to), key.partition,
                    StrictPrepare{round.number, *key.name, looks ? Hlc{} : round.ballot,
                                  time_of(round.newest), key.request_names},
                    false);
  const bool has_spare = round.asked.count() < peer_states_.count_reachable(key.partition);
  if (looks) wake_at(key, after_ms(step.now.mono, has_spare ? kShortPatienceMs : kPatienceMs));
  return true;
}

// ---- Answers ------------------------------------------------------------------------------------

void Rounds::on_answer(Step& step, NodeIndex from, StrictAnswer answer) {
  const auto found = by_round_.find(answer.round);
  if (found == by_round_.end()) return;
  Key& key = *found->second;
  Round& round = key.round;
  if (round.granted.has(from)) return;
  if (answer.verdict != StrictVerdict::kGranted) {
    round.refusing.add(from);
    round.is_superseded |= answer.verdict == StrictVerdict::kSuperseded;
    return judge(step, key);
  }
  round.granted.add(from);
  if (KV_PLANTED(kStrictArchiveNotAsked)) answer.requests.clear();
  key.archived.insert(key.archived.end(), answer.requests.begin(), answer.requests.end());
  if (answer.has_voted && round.stage != Stage::kAccepting)
    round.votes.emplace_back(from, answer.held);
  if (KV_PLANTED(kStrictNewest)) answer.version.reset();
  if (time_of(answer.version) > time_of(round.newest)) round.newest = std::move(answer.version);
  judge(step, key);
}

void Rounds::on_peer_down(Step& step, NodeIndex peer) {
  for (auto& [name, key] : keys_)
    if (key.round.asked.has(peer))
      on_answer(step, peer, {key.round.number, StrictVerdict::kUnable});
}

void Rounds::judge(Step& step, Key& key) {
  const Round& round = key.round;
  const auto here = replicas_.find(key.partition);
  if (here == replicas_.end() || here->second.actor() != round.actor || !here->second.may_vote())
    return pause(key, kAtOnce);
  if (round.stage != Stage::kAccepting && peer_states_.clocks.is_off(step.now))
    return pause(key, kAtOnce);
  if (round.stage == Stage::kLooking) return judge_look(step, key);
  if (is_majority(key, round.granted))
    return round.stage == Stage::kPreparing ? propose(step, key) : decide(key, round.granted);
  if (!may_succeed(key)) return fail(step, key);
  if (round.is_superseded)
    wake_at(key, std::min(key.wake.first, after_ms(step.now.mono, kShortPatienceMs)));
}

void Rounds::judge_look(Step& step, Key& key) {
  const Round& round = key.round;
  if (const NodeSet voters = voters_of_newest(round); is_majority(key, voters)) {
    if (lacks_clocks(key, step.now)) return pause(key, after_ms(step.now.mono, kClockPatienceMs));
    if (draft(step, key).changes() > 0) return fail(step, key);
    KV_MARK(kStrictLooked);
    return decide(key, voters);
  }
  const bool all_answered = round.granted.count() + round.refusing.count() >= round.asked.count();
  if (all_answered && !send_ask(step, key, true)) return fail(step, key);
  if (is_majority(key, round.granted))
    wake_at(key, std::min(key.wake.first, after_ms(step.now.mono, kShortPatienceMs)));
}

void Rounds::propose(Step& step, Key& key) {
  Round& round = key.round;
  Replica& replica = replicas_.at(key.partition);
  auto held = replica.read(step.tx.view, *key.name);
  if (!held.ok()) return fail(step, key);
  // What this replica has processed and does not hold was replaced, perhaps by a marker that is
  // gone.
  if (greatest_hlc(*held) >= time_of(round.newest) || replica.clock().contains(round.newest->dot))
    round.newest = version_in(*held);
  if (lacks_clocks(key, step.now)) return pause(key, after_ms(step.now.mono, kClockPatienceMs));
  const NodeSet voters = voters_of_newest(round);
  round.is_newest_decided = is_majority(key, voters);
  Draft next = draft(step, key);
  // Only a later version makes sure that an earlier proposal cannot win any more.
  const bool is_first = key.waiting.begin()->second.attempts.empty();
  if (next.changes() == 0 && is_first && round.is_newest_decided) return decide(key, voters);
  if (next.changes() == 0) KV_MARK(kStrictProposedAgain);
  follow_ups_.note_promised(key.partition, round.ballot);
  put_to_vote(step, key, std::move(next), *held);
}

// `held`: by the replica here.
void Rounds::put_to_vote(Step& step, Key& key, Draft next, const Object& held) {
  Round& round = key.round;
  Replica& replica = replicas_.at(key.partition);
  if (next.changes() > 1) KV_MARK(kStrictShared);
  enter(step, key, Stage::kAccepting, next.value());
  StrictAccept take{round.number, *key.name, std::move(next).finish(replica.next_dot())};
  if (!voter_.vote(step, peer_states_.self, replica, take, held)) {
    round.is_superseded = voter_.latest(replica) >= round.ballot && !voter_.is_low_on_disk();
    return fail(step, key);
  }
  ++counters_.proposals;
  key.must_ask = true;  // until it is decided
  key.undecided = round.ballot;
  round.newest = Version{take.version.dot, round.ballot, {}};
  for (auto& [place, waiting] : key.waiting) {
    if (place >= round.until) break;
    waiting.attempts.push_back(*waiting.answer);
  }
  if (auto to = ask_more(key, true); !to.empty())
    step.effects.send(std::move(to), key.partition, std::move(take), false);
}

// Carries out the round's operations on its newest version, and notes their answers.
Draft Rounds::draft(Step& step, Key& key) {
  Round& round = key.round;
  const Replica& replica = replicas_.at(key.partition);
  Draft::Setting setting{round.ballot, replica.state().floor, time_for(key, step.now),
                         request_limits_.window_ms};
  if (replica.voted_format() >= kRequestsFormat)
    setting.archive = Draft::Archive{.found = key.archived,
                                     .batch = request_limits_.archive_batch,
                                     .is_full = replica.requests().size() >= request_limits_.most,
                                     .is_newest_decided = round.is_newest_decided,
                                     .coordinator = replica.actor()};
  Draft next(round.newest, setting);
  const bool has_expired = next.changes() > 0;
  std::size_t count = 0;
  std::size_t weight = 0;
  for (auto& [place, waiting] : key.waiting) {
    if (++count > kMostInProposal || weight >= kMostRoundBytes)
      round.until = std::min(round.until, place);
    if (place >= round.until) break;
    waiting.answer = execute(step, waiting, next, round.ballot);
    if (waiting.answer->result.busy_us > 0) waiting.task.operation.payer.requests_per_s = 0;
    weight += weight_of(commands_, waiting.task.operation, waiting.answer->result, next);
    if (has_expired && count == 1) commands_.tell_expired(*key.name, waiting.answer->published);
  }
  return next;
}

Rounds::Attempt Rounds::execute(Step& step, const Waiting& waiting, Draft& draft, Hlc ballot) {
  bool is_in_doubt = false;
  for (const Attempt& earlier : waiting.attempts) {
    const Draft::Fate fate = draft.fate_of(earlier.ballot);
    is_in_doubt |= earlier.changes && fate == Draft::Fate::kNotKnown;
    if (fate != Draft::Fate::kMade) continue;
    KV_MARK(kStrictFoundMade);
    return earlier;
  }
  if (is_in_doubt)
    return {ballot, false,
            unknown("others have written the key so often meanwhile that nobody can tell whether "
                    "this was applied")};
  const StrictOperation& operation = waiting.task.operation;
  const std::size_t before = draft.changes();
  Attempt attempt{ballot, false, {}};
  switch (operation.kind) {
    case StrictOperation::Kind::kGet:
      attempt.result = draft.get();
      break;
    case StrictOperation::Kind::kWrite:
      attempt.result = draft.write(operation.write, operation.is_first_attempt);
      break;
    case StrictOperation::Kind::kCommand:
      attempt.result = commands_.run(step.now.mono, operation, draft, attempt.published);
      if (waiting.answer.has_value()) attempt.result.busy_us += waiting.answer->result.busy_us;
      break;
  }
  attempt.changes = draft.changes() > before;
  return attempt;
}

// ---- Ends ---------------------------------------------------------------------------------------

void Rounds::decide(Key& key, const NodeSet& voters) {
  const Ring& ring = peer_states_.ring;
  const Dot dot = key.round.newest.has_value() ? key.round.newest->dot : Dot{};
  while (!key.waiting.empty() && key.waiting.begin()->first < key.round.until) {
    auto& [place, waiting] = *key.waiting.begin();
    StrictResult& result = waiting.answer->result;
    if (result.write.outcome == Outcome::kApplied) {
      result.write.dot = dot;
      result.write.acks = Quorum(ring, key.partition, Level::kQuorum).acks_of(voters);
    }
    if (result.shown.has_value()) result.shown->dot = dot;
    if (waiting.task.operation.kind == StrictOperation::Kind::kGet)
      for (const NodeIndex node : ring.holders(key.partition))
        if (voters.has(node)) result.replicas.push_back(ring.node_id(node));
    ++counters_.operations;
    end(key, place, std::move(result), std::move(waiting.answer->published));
  }
  key.failures = 0;
  key.must_ask = false;
  key.undecided = {};
  pause(key, kAtOnce);
}

void Rounds::fail(Step& step, Key& key) {
  key.must_ask = true;
  if (key.round.stage == Stage::kLooking) return pause(key, kAtOnce);
  // A prepare that fails leaves no doubt about the outcome, as a follow-up does.
  follow_ups_.end(key.partition);
  KV_MARK(kStrictRetried);
  ++counters_.retries;
  if (++key.failures >= kTriesWithoutVoters && !key.round.is_superseded && !may_succeed(key))
    return give_up(
        key, raises_floor(*key.name)
                 ? "raising the floor of fencing tokens needs the vote of every replica: start or "
                   "remove the nodes that are down (`kv status`)"
                 : "a strict key needs a majority, and too few of its replicas can vote: they are "
                   "new, corrupt or short of disk space (`kv status`)");
  // By chance, so that of two coordinators one gets through.
  std::int64_t most_us = 1000 << std::min(key.failures, kTriesWithoutVoters);
  if (key.round.is_superseded && peer_states_.ring.has_regions()) most_us *= kFarBackoffFactor;
  pause(key, after_us(step.now.mono, rng_.between(1, most_us)));
}

void Rounds::give_up(Key& key, const std::string& why) {
  while (!key.waiting.empty())
    end_undecided(key, key.waiting.begin()->first, absl::StatusCode::kUnavailable, why);
  pause(key, kAtOnce);
}

void Rounds::end_undecided(Key& key, std::uint64_t place, absl::StatusCode code,
                           const std::string& why) {
  end(key, place,
      key.waiting.at(place).may_be_made()
          ? unknown(absl::StrCat(why, "; it was proposed, and may still be applied"))
          : refused(code, why));
}

void Rounds::end(Key& key, std::uint64_t place, std::optional<StrictResult> result,
                 Publications published) {
  auto waiting = key.waiting.extract(place);
  deadlines_.erase({waiting.mapped().task.deadline, place});
  ended_.push_back({std::move(waiting.mapped().task), std::move(result), std::move(published)});
}

}  // namespace kv::strict
