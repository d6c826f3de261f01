#include "node/primary/promises.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/replica/offered_clock.h"
#include "node/storage/keys.h"

namespace kv {

// A replica whose promise is corrupt is in the position of one that has lost its disk.
Promises::Record& Promises::record_of(const storage::View& view, Partition partition) {
  Record& record = records_[partition];
  if (record.epoch != kUnknown) return record;
  const auto stored = view.get(storage::Family::kMeta, storage::promise_key(partition));
  if (!stored.ok() && !absl::IsDataLoss(stored.status())) return record;
  record.epoch = 0;
  if (stored.ok() && !stored->has_value()) return record;
  const std::string text = stored.ok() ? **stored : "";
  const std::size_t space = text.find(' ');
  if (Epoch epoch = 0;
      space != std::string::npos && absl::SimpleAtoi(text.substr(0, space), &epoch))
    record = {epoch, text.substr(space + 1)};
  else if (const auto here = replicas_.find(partition); here != replicas_.end())
    here->second.record_if_corrupt(absl::DataLossError("the promised epoch cannot be read"))
        .IgnoreError();
  return record;
}

bool Promises::promise(Step& step, Partition partition, Epoch epoch, NodeIndex node) {
  if (step.now.mono < full_until_) return false;
  Record& record = record_of(step.tx.view, partition);
  KV_CHECK(epoch > record.epoch, "promises ascend");
  record = {epoch, peer_states_.ring.node_id(node)};
  step.tx.batch.put(storage::Family::kMeta, storage::promise_key(partition),
                    absl::StrCat(record.epoch, " ", record.node));
  unsynced_[partition] = {node};
  return true;
}

void Promises::on_claim(Step& step, NodeIndex from, Partition partition,
                        const election::Claim& claim, bool follows_another) {
  using Verdict = election::Promise::Verdict;
  if (!replicas_.contains(partition)) return;
  const Record& record = record_of(step.tx.view, partition);
  if (record.epoch == kUnknown) return;  // The claim will be repeated.
  if (claim.epoch == record.epoch && record.node == peer_states_.ring.node_id(from)) {
    if (is_synced(partition)) answer(step, from, partition, claim, Verdict::kGranted);
  } else if (follows_another) {
    answer(step, from, partition, claim, Verdict::kOtherPrimary);
  } else if (claim.epoch <= record.epoch) {
    answer(step, from, partition, claim, Verdict::kTooLow);
  } else if (!promise(step, partition, claim.epoch, from)) {
    answer(step, from, partition, claim, Verdict::kUnable);
  }
}

void Promises::answer(Step& step, NodeIndex to, Partition partition, const election::Claim& claim,
                      election::Promise::Verdict verdict) {
  const Replica& here = replicas_.at(partition);
  election::Promise reply{claim.epoch, promised(step.tx.view, partition), verdict,
                          here.is_in_sync()};
  reply.is_in_repair =
      here.transactional().is_installing() || here.transactional().is_staging_nearby();
  const Clock has = offered_clock(here);
  step.effects.send(to, partition, ElectionMessage{router_.next_number(), reply, has});
  if (!claim.wants_durable) return;
  reply.is_durable = true;
  step.effects.send(to, partition,
                    ElectionMessage{router_.next_number(), reply, has.intersect(here.durable())});
  step.outbox.wants_sync = true;
}

void Promises::stamp_acknowledgements(Step& step) {
  if (peer_states_.ring.format() < kOrderFormat) return;
  // A batch that erases a partition cannot be read through, so a promise may have to stay unknown.
  const bool may_read = !step.tx.batch.erases_live_range();
  for (Envelope& envelope : step.effects.messages)
    if (auto* const ack = std::get_if<Ack>(&envelope.message.body))
      ack->promised = may_read ? promised(step.tx.view, envelope.message.partition)
                               : records_[envelope.message.partition].epoch;
}

bool Promises::awaits_sync() const {
  return std::ranges::any_of(unsynced_, [](const auto& each) { return !each.second.is_syncing; });
}

void Promises::on_sync_begun() {
  for (auto& [partition, unsynced] : unsynced_) unsynced.is_syncing = true;
}

void Promises::on_synced(Step& step) {
  for (const auto& [partition, unsynced] : unsynced_)
    if (unsynced.is_syncing && unsynced.claimant != peer_states_.self &&
        replicas_.contains(partition))
      answer(step, unsynced.claimant, partition, {records_.at(partition).epoch},
             election::Promise::Verdict::kGranted);
  std::erase_if(unsynced_, [](const auto& each) { return each.second.is_syncing; });
}

}  // namespace kv
