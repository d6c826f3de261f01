#include "node/strict/voter.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/replica/requests/strict_archive.h"
#include "node/strict/fence_floor.h"

namespace kv::strict {
namespace {

// So far ahead ballots are reserved, and again when half of it is left.
constexpr std::int64_t kReserveMs = 2'000;
// A promise that no proposal has followed by then becomes one for all keys of the partition, and
// takes no memory.
constexpr std::int64_t kPromiseMs = 10'000;

Hlc later_by(Hlc time, std::int64_t ms) { return hlc_from_wall(WallMs{time.wall_ms() + ms}); }

void warn_of_failed_read(Step& step, const absl::Status& status) {
  step.effects.warnings.push_back(absl::StrCat("strict key: ", status.ToString()));
}

}  // namespace

Voter::OfPartition& Voter::of(const Replica& replica) {
  OfPartition& known = partitions_[replica.partition()];
  if (known.actor == replica.actor()) return known;
  known = {replica.actor(),
           replica.state().reserved,
           std::max(known.latest, replica.state().reserved),
           {}};
  if (KV_PLANTED(kStrictReserve)) known.floor = known.latest = {};
  return known;
}

void Voter::hear(const Replica& replica, Hlc ballot) {
  Hlc& latest = of(replica).latest;
  latest = std::max(latest, ballot);
}

void Voter::refuse_up_to(Replica& replica, Hlc ballot) {
  hear(replica, ballot);
  Hlc& floor = of(replica).floor;
  floor = std::max(floor, ballot);
  replica.reserve(ballot);
}

Hlc Voter::floor_of(const Replica& replica) {
  if (KV_PLANTED(kStrictFloor)) return of(replica).floor;
  return std::max(of(replica).floor, replica.state().floor);
}

std::uint64_t Voter::reserve(Replica& replica, Hlc ballot) {
  OfPartition& known = of(replica);
  if (known.sync <= syncs_ended_) known.on_disk = replica.state().reserved;
  if (later_by(ballot, kReserveMs / 2) > replica.state().reserved) {
    replica.reserve(later_by(ballot, kReserveMs));
    known.sync = next_sync();
  }
  return ballot <= known.on_disk ? 0 : known.sync;
}

std::optional<Object> Voter::held_by(Step& step, NodeIndex from, const Replica& replica,
                                     std::uint64_t round, const std::string& key) {
  if (replica.may_vote()) {
    auto object = replica.read(step.tx.view, key);
    if (object.ok()) return *std::move(object);
    warn_of_failed_read(step, object.status());
  }
  refuse(from, replica, round, StrictVerdict::kUnable);
  return std::nullopt;
}

void Voter::on_prepare(Step& step, NodeIndex from, Replica& replica, const StrictPrepare& ask) {
  if (auto object = held_by(step, from, replica, ask.round, ask.key); object.has_value())
    promise(step, from, replica, ask, *std::move(object));
}

void Voter::on_accept(Step& step, NodeIndex from, Replica& replica, const StrictAccept& take) {
  if (auto object = held_by(step, from, replica, take.round, take.key); object.has_value())
    vote(step, from, replica, take, *object);
}

bool Voter::promise(Step& step, NodeIndex from, Replica& replica, const StrictPrepare& ask,
                    Object object) {
  const Hlc held = greatest_hlc(object);
  hear(replica, held);
  auto archived = find_archived(replica.requests(), step.tx.view, ask.request_names);
  if (!archived.ok()) {
    warn_of_failed_read(step, replica.record_if_corrupt(archived.status()));
    return refuse(from, replica, ask.round, StrictVerdict::kUnable);
  }
  auto& keys = of(replica).keys;
  std::uint64_t sync = 0;
  if (ask.ballot != Hlc{}) {
    OfKey& known = keys[ask.key];
    // An equal one is refused, too: so no two proposals have the same ballot.
    if (ask.ballot <= std::max({known.promised, held, floor_of(replica)}))
      return refuse(from, replica, ask.round, StrictVerdict::kSuperseded);
    known.promised = ask.ballot;
    if (KV_PLANTED(kStrictPromise)) known.promised = {};
    known.kept_until = after_ms(step.now.mono, kPromiseMs);
    hear(replica, ask.ballot);
    sync = std::max(known.sync, reserve(replica, ask.ballot));
  } else if (const auto known = keys.find(ask.key); known != keys.end()) {
    sync = known->second.sync;
  }
  StrictAnswer answer{ask.round, StrictVerdict::kGranted, latest(replica), held,
                      object.versions.empty() || object.voted == held};
  if (KV_PLANTED(kStrictVote)) answer.has_voted = true;
  answer.requests = *std::move(archived);
  if (held > ask.has) answer.version = std::move(object.versions.front());
  answer_after(sync, {from, replica.partition(), std::move(answer)});
  return true;
}

bool Voter::is_barred(const Replica& replica, const std::string& key, Hlc ballot) {
  if (ballot <= floor_of(replica)) return true;
  const auto& keys = of(replica).keys;
  const auto known = keys.find(key);
  return known != keys.end() && ballot < known->second.promised;
}

bool Voter::vote(Step& step, NodeIndex from, Replica& replica, const StrictAccept& take,
                 const Object& object) {
  const Version& version = take.version;
  hear(replica, greatest_hlc(object));
  if (is_low_on_disk_ && version.value.has_value())
    return refuse(from, replica, take.round, StrictVerdict::kUnable);
  const bool holds_it = !object.versions.empty() && object.versions.front().dot == version.dot;
  const bool is_replaced =
      !holds_it && (version.hlc <= greatest_hlc(object) || replica.clock().contains(version.dot));
  if (is_replaced || is_barred(replica, take.key, version.hlc))
    return refuse(from, replica, take.round, StrictVerdict::kSuperseded);
  hear(replica, version.hlc);
  if (raises_floor(take.key)) refuse_up_to(replica, Hlc{version.hlc.bits - 1});
  if (const absl::Status status = replica.vote(step.tx, take.key, object, version); !status.ok()) {
    warn_of_failed_read(step, status);
    return refuse(from, replica, take.round, StrictVerdict::kUnable);
  }
  OfKey& known = of(replica).keys[take.key];
  known = {{}, {}, next_sync()};  // the version keeps the promise from now on
  if (KV_PLANTED(kStrictUnsynced)) known.sync = 0;
  answer_after(known.sync,
               {from,
                replica.partition(),
                {take.round, StrictVerdict::kGranted, latest(replica), version.hlc, true}});
  return true;
}

bool Voter::refuse(NodeIndex to, const Replica& replica, std::uint64_t round, StrictVerdict why) {
  ready_.push_back({to, replica.partition(), {round, why, latest(replica)}});
  return false;
}

void Voter::answer_after(std::uint64_t sync, Answer answer) {
  (sync <= syncs_ended_ ? ready_ : waiting_[sync]).push_back(std::move(answer));
}

void Voter::on_synced() {
  auto due = waiting_.extract(++syncs_ended_);
  if (!due.empty()) std::move(due.mapped().begin(), due.mapped().end(), std::back_inserter(ready_));
}

void Voter::forget_old(Instant now) {
  for (auto& [partition, known] : partitions_)
    std::erase_if(known.keys, [&, &floor = known.floor](const auto& entry) {
      const OfKey& key = entry.second;
      if (key.kept_until > now || key.sync > syncs_ended_) return false;
      floor = std::max(floor, key.promised);
      return true;
    });
}

}  // namespace kv::strict
