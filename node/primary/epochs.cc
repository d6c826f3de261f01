#include "node/primary/epochs.h"

#include <algorithm>
#include <utility>

#include "node/base/simulation.h"

namespace kv {
namespace {

// The acknowledgements of a push normally arrive within this time.
constexpr std::int64_t kAcknowledgedWithinMs = 20;
// The interval between claims starts at 2 ms, and doubles this many times.
constexpr int kClaimBackoffs = 6;
// After this many claims without progress, the voters are also made to fetch what they lack.
constexpr int kClaimsBeforeExchange = 2;
// A claim is dropped if no command has waited for it for this long.
constexpr std::int64_t kClaimWantedMs = 2000;
constexpr std::int64_t kFinishingMs = 300;
// A repair takes several rounds, and a voter reports none between two of them.
constexpr std::int64_t kBetweenRepairsMs = 3000;
// Acknowledgements leave gaps in a voter's clock. With more than these, it is collected anew.
constexpr std::size_t kMaxVoterGaps = 256;
// A partition needs at least this many versions of the topology to move away and back.
constexpr std::uint64_t kVersionsOfTwoMoves = 6;

std::set<std::set<NodeIndex>> replica_sets_of(const Ring& ring, Partition partition) {
  std::set<std::set<NodeIndex>> sets;
  sets.emplace(ring.sources(partition).begin(), ring.sources(partition).end());
  if (const Move* move = ring.move_of(partition); move != nullptr && move->phase != Phase::kCopying)
    sets.emplace(ring.targets(partition).begin(), ring.targets(partition).end());
  return sets;
}

}  // namespace

// ---- Opening ------------------------------------------------------------------------------------

Epoch Epochs::open(Step& step, Partition partition, bool is_half_done) {
  const auto it = tenures_.find(partition);
  if (it == tenures_.end() ||
      (it->second.stage == Stage::kClosed && it->second.pending == 0 && !is_half_done)) {
    claim(step, partition);
    return 0;
  }
  Tenure& tenure = it->second;
  if (tenure.stage == Stage::kClaimed) {
    tenure.wanted_at = step.now.mono;
    open_if_ready(partition, tenure);
  }
  return tenure.stage == Stage::kOpen ? tenure.epoch : 0;
}

bool Epochs::is_opening(Partition partition) const {
  const auto it = tenures_.find(partition);
  return it != tenures_.end() && it->second.stage == Stage::kClaimed;
}

void Epochs::claim(Step& step, Partition partition) {
  const Ring& ring = peer_states_.ring;
  const Epoch promised = promises_.promised(step.tx.view, partition);
  if (promised == Promises::kUnknown) return;
  const Epoch epoch = std::max(highest_[partition], promised) + 1;
  if (!promises_.promise(step, partition, epoch, peer_states_.self)) return;
  Tenure tenure{epoch, {ring, partition, peer_states_.self}, replica_sets_of(ring, partition)};
  tenure.wanted_at = step.now.mono;
  ask_voters(step, partition, tenure);
  tenures_.insert_or_assign(partition, std::move(tenure));
}

// A voter that is being rebuilt may lack writes that it once acknowledged, so it is no part of a
// majority. But if all voters have promised, the region has no other copy of such writes.
void Epochs::open_if_ready(Partition partition, Tenure& tenure) {
  if (!promises_.is_synced(partition)) return;
  const Clock& here = replicas_.at(partition).clock();
  const auto is_covered = [&](NodeIndex node) {
    if (node == peer_states_.self) return true;
    const Voter& voter = tenure.voters[node];
    return voter.promised_with.has_value() && voter.is_in_sync && here.covers(*voter.promised_with);
  };
  const auto has_nothing_more = [&](NodeIndex node) {
    return is_covered(node) || !tenure.voters[node].is_in_sync;
  };
  if (!tenure.majority.is_met(is_covered) &&
      !std::ranges::all_of(tenure.majority.voters(), has_nothing_more))
    return;
  KV_MARK(kEpochOpened);
  tenure.stage = Stage::kOpen;
  tenure.ask_at = kNever;
  tenure.attempts = 0;
}

void Epochs::close(Instant now, Tenure& tenure) {
  if (std::exchange(tenure.stage, Stage::kClosed) == Stage::kClosed) return;
  tenure.closed_at = now;
  if (tenure.pending == 0) tenure.ask_at = kNever;
}

void Epochs::ask_voters(Step& step, Partition partition, Tenure& tenure) {
  for (const NodeIndex voter : tenure.majority.voters()) {
    if (voter == peer_states_.self || !peer_states_.is_up(voter)) continue;
    ask(step, voter, partition, tenure);
    if (tenure.pending > 0 && tenure.attempts >= kClaimsBeforeExchange)
      step.outbox.exchanges.emplace_back(partition, voter);
  }
  tenure.ask_at = after_ms(step.now.mono, std::int64_t{2} << tenure.attempts);
  tenure.attempts = std::min(tenure.attempts + 1, kClaimBackoffs);
}

// The claim leaves after this turn's writes, so that the answer can include them.
void Epochs::ask(Step& step, NodeIndex voter, Partition partition, const Tenure& tenure) {
  const election::Claim body{tenure.epoch, tenure.pending_on_disk > 0};
  Envelope& envelope = step.outbox.messages.emplace_back();
  envelope.to = {voter};
  envelope.message.partition = partition;
  auto& message = envelope.message.body.emplace<ElectionMessage>();
  message.request = router_.next_number();
  message.body = body;
}

// ---- Confirming ---------------------------------------------------------------------------------

Epochs::Verdict Epochs::judge(const Result& result) const {
  if (KV_PLANTED(kDeposedPrimaryGrants)) return Verdict::kConfirmed;
  const auto it = tenures_.find(result.partition);
  const auto here = replicas_.find(result.partition);
  if (it == tenures_.end() || it->second.epoch != result.epoch || here == replicas_.end())
    return Verdict::kDeposed;
  const Tenure& tenure = it->second;
  const bool needs_disk = result.durability == Durability::kDisk;
  const bool is_held = tenure.majority.is_met([&](NodeIndex node) {
    if (node == peer_states_.self) return !needs_disk || here->second.durable().covers(result.dots);
    const auto voter = tenure.voters.find(node);
    return voter != tenure.voters.end() &&
           (needs_disk ? voter->second.durable : voter->second.applied).covers(result.dots);
  });
  return is_held ? Verdict::kConfirmed : Verdict::kPending;
}

void Epochs::await(Instant now, const Result& result, bool were_pushed) {
  Tenure& tenure = tenures_.at(result.partition);
  ++tenure.pending;
  if (result.durability == Durability::kDisk) ++tenure.pending_on_disk;
  // While the voters make no progress, a new result is no reason to ask them sooner.
  if (tenure.attempts < kClaimsBeforeExchange || tenure.pending == 1)
    tenure.ask_at = std::min(tenure.ask_at, after_ms(now, were_pushed ? kAcknowledgedWithinMs : 0));
}

void Epochs::release(Instant now, const Result& result) {
  const auto it = tenures_.find(result.partition);
  if (it == tenures_.end() || it->second.epoch != result.epoch) return;
  Tenure& tenure = it->second;
  --tenure.pending;
  if (result.durability == Durability::kDisk) --tenure.pending_on_disk;
  tenure.attempts = 0;
  tenure.ask_at =
      tenure.pending == 0 ? kNever : std::min(tenure.ask_at, after_ms(now, kAcknowledgedWithinMs));
}

bool Epochs::awaits_repair(Instant now, Partition partition) const {
  const auto it = tenures_.find(partition);
  return it != tenures_.end() && now < it->second.awaits_repair_until;
}

bool Epochs::is_finishing(Instant now, Partition partition) const {
  const auto it = tenures_.find(partition);
  return it != tenures_.end() && it->second.stage == Stage::kClosed && it->second.pending > 0 &&
         now < after_ms(it->second.closed_at, kFinishingMs);
}

// ---- Events -------------------------------------------------------------------------------------

// Declining keeps two primaries that cannot reach each other from outbidding each other for ever.
// A voter that is no replica takes no part in elections, so its idea of the primary may be outdated.
void Epochs::on_claim(Step& step, NodeIndex from, Partition partition,
                      const election::Claim& claim) {
  if (!peer_states_.is_near(from) || !replicas_.contains(partition)) return;
  const bool follows_another = election_.known(partition).value_or(from) != from &&
                               peer_states_.ring.is_replica(partition, peer_states_.self);
  promises_.on_claim(step, from, partition, claim, follows_another);
  const auto own = tenures_.find(partition);
  if (own != tenures_.end() && own->second.epoch < promises_.promised(step.tx.view, partition))
    tenures_.erase(own);
}

void Epochs::on_promise(Step& step, NodeIndex from, Partition partition,
                        const election::Promise& promise, const Clock& has) {
  using Answer = election::Promise::Verdict;
  const auto it = tenures_.find(partition);
  if (it == tenures_.end() || it->second.epoch != promise.claimed) return;
  Tenure& tenure = it->second;
  if (promise.is_in_repair) tenure.awaits_repair_until = after_ms(step.now.mono, kBetweenRepairsMs);
  if (tenure.stage == Stage::kClaimed && !promise.is_durable) {
    Voter& voter = tenure.voters[from];
    voter.follows_another = promise.verdict == Answer::kOtherPrimary;
    if (promise.verdict == Answer::kGranted) {
      // Writes that came after the promise are not needed, and writes that it has lost cannot be had.
      const bool is_repeat = voter.promised_with.has_value() && voter.is_in_sync;
      voter.promised_with = is_repeat ? voter.promised_with->intersect(has) : has;
      voter.is_in_sync = promise.is_in_sync;
    } else if (promise.verdict == Answer::kTooLow) {
      close(step.now.mono, tenure);
    } else if (is_blocked_by(tenure, &Voter::follows_another)) {
      close(step.now.mono, tenure);
      election_.stand_again(step, partition);
    }
  }
  note_report(step.now.mono, from, partition, promise.promised, has, promise.is_durable);
}

void Epochs::on_acknowledged(Instant now, NodeIndex from, Partition partition, const Ack& ack) {
  if (tenures_.contains(partition) && peer_states_.is_near(from))
    note_report(now, from, partition, ack.promised, ack.dots, ack.durable);
}

void Epochs::note_report(Instant now, NodeIndex from, Partition partition, Epoch promised,
                         const Clock& dots, bool is_durable) {
  const auto here = replicas_.find(partition);
  if (here == replicas_.end() || promised == Promises::kUnknown) return;
  Tenure& tenure = tenures_.at(partition);
  Voter& voter = tenure.voters[from];
  if (promised > tenure.epoch) {
    highest_[partition] = std::max(highest_[partition], promised);
    voter.has_moved_on = true;
    close(now, tenure);
    if (is_blocked_by(tenure, &Voter::has_moved_on)) tenures_.erase(partition);
    return;
  }
  const auto add_to = [&](Clock& known) {
    if (known.runs().size() > here->second.clock().runs().size() + kMaxVoterGaps) known = {};
    known.join(dots);
  };
  add_to(voter.applied);
  if (is_durable) add_to(voter.durable);
}

bool Epochs::is_blocked_by(const Tenure& tenure, bool Voter::*flag) const {
  const auto has_flag = [&](NodeIndex node) {
    const auto voter = tenure.voters.find(node);
    return voter != tenure.voters.end() && voter->second.*flag;
  };
  return std::ranges::any_of(tenure.majority.voters(), has_flag) &&
         !tenure.majority.is_met(
             [&](NodeIndex node) { return peer_states_.is_up(node) && !has_flag(node); });
}

// The answer shows whether there was another epoch meanwhile, usually before a command finds out.
void Epochs::on_peer_up(Step& step, NodeIndex peer) {
  for (const auto& [partition, tenure] : tenures_)
    if ((tenure.stage != Stage::kClosed || tenure.pending > 0) &&
        std::ranges::count(tenure.majority.voters(), peer) > 0)
      ask(step, peer, partition, tenure);
}

void Epochs::on_peer_down() {
  std::erase_if(tenures_,
                [&](const auto& each) { return is_blocked_by(each.second, &Voter::has_moved_on); });
}

// Pending results survive as long as each majority includes one of a replica set that has promised
// their epoch. A voter that has promised a rival under a later topology cannot mislead this node,
// because its messages wait until this node has that topology too.
void Epochs::on_new_ring(Instant now) {
  const Ring& ring = peer_states_.ring;
  if (ring.version() >= std::exchange(ring_version_, ring.version()) + kVersionsOfTwoMoves)
    tenures_.clear();
  std::erase_if(tenures_, [&](const auto& each) { return !replicas_.contains(each.first); });
  for (auto it = tenures_.begin(); it != tenures_.end();) {
    Tenure& tenure = it->second;
    const RegionalMajority majority(ring, it->first, peer_states_.self);
    const auto sets = replica_sets_of(ring, it->first);
    if (std::exchange(tenure.majority, majority) != majority) close(now, tenure);
    if (tenure.stage != Stage::kClosed) tenure.replica_sets = sets;
    const bool overlaps = std::ranges::any_of(
        sets, [&](const std::set<NodeIndex>& set) { return tenure.replica_sets.contains(set); });
    it = overlaps ? std::next(it) : tenures_.erase(it);
  }
}

void Epochs::tick(Step& step) {
  const Instant now = step.now.mono;
  for (auto& [partition, tenure] : tenures_) {
    const bool is_unwanted =
        tenure.stage == Stage::kClaimed && after_ms(tenure.wanted_at, kClaimWantedMs) <= now;
    if (is_unwanted || !election_.is_here(partition)) close(now, tenure);
    if (tenure.ask_at <= now) ask_voters(step, partition, tenure);
  }
}

Instant Epochs::next_deadline() const {
  Instant next = kNever;
  for (const auto& [partition, tenure] : tenures_) next = std::min(next, tenure.ask_at);
  return next;
}

}  // namespace kv
