#include "node/coordinator/scans/snapshot_reads.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"

namespace kv {
namespace {

constexpr std::int64_t kFirstAnswerWaitMs = 200;  // for an answer; it doubles
constexpr std::int64_t kTakeAgainMs = 10;

constexpr const char* kKnowsNoSnapshots = "runs a version without snapshots";

}  // namespace

void SnapshotReads::take(Step& step, ClientScan scan, const std::vector<Prepared>& replicas) {
  Pending pending{std::move(scan)};
  std::optional<NodeIndex>& holder = pending.scan.holder;
  for (const Prepared& replica : replicas) {
    if (!replica.reserved.has_value()) {
      holder = replica.node;
      return fail(step, pending_.emplace(next_request_++, std::move(pending)).first,
                  absl::StatusCode::kUnimplemented, kKnowsNoSnapshots);
    }
    pending.needs.join(replica.clock);
    pending.fence_floor = std::max(pending.fence_floor, *replica.reserved);
  }
  if (!holder.has_value()) {
    // Of several that lack equally little, the first to answer: this node, if it is one.
    const auto lacks_less = [&](const Prepared& a, const Prepared& b) {
      return pending.needs.minus(a.clock).count() < pending.needs.minus(b.clock).count();
    };
    holder = std::min_element(replicas.begin(), replicas.end(), lacks_less)->node;
  }
  begin(step, std::move(pending));
}

void SnapshotReads::start(Step& step, ClientScan scan) { begin(step, {std::move(scan)}); }

void SnapshotReads::begin(Step& step, Pending pending) {
  pending.patience_ms = kFirstAnswerWaitMs;
  const auto it = pending_.emplace(next_request_++, std::move(pending)).first;
  if (pending_.size() > max_pending_)
    return fail(step, it, absl::StatusCode::kResourceExhausted,
                "was not asked: too many reads are in progress; try again later");
  ask(step, it);
}

void SnapshotReads::ask(Step& step, Iterator it) {
  Pending& pending = it->second;
  const ClientScan& scan = pending.scan;
  // No other replica stands in for a primary: it may have half of a command.
  if (scan.use == SnapshotUse::kTakeAtPrimary) {
    const std::optional<NodeIndex> primary = held_.source().find_primary(step, scan.partition);
    pending.scan.holder = primary.value_or(peer_states_.self);
    if (!primary.has_value())
      return fail(step, it, absl::StatusCode::kUnavailable,
                  "finds no primary to take the snapshot; try again later");
  }
  const NodeIndex holder = *scan.holder;
  if (holder.value >= peer_states_.up.size() || !peer_states_.is_up(holder))
    return fail(step, it, absl::StatusCode::kUnavailable,
                "holds the snapshot and cannot be reached; start again");
  const ScanChunkRequest request{it->first,      scan.from, scan.end,      scan.max_items,
                                 scan.max_bytes, scan.use,  scan.snapshot, pending.needs};
  pending.ask_at = std::min(scan.deadline, after_ms(step.now.mono, pending.patience_ms));
  pending.patience_ms *= 2;
  next_wake_ = std::min(next_wake_, pending.ask_at);
  if (holder != peer_states_.self)
    step.effects.send(holder, scan.partition, request);
  else if (const auto reply = serve(step, holder, scan.partition, request); reply.has_value())
    return on_reply(step, holder, *reply);
  if (scan.use != SnapshotUse::kRelease) return;
  ClientReadReply released;
  released.id = scan.id;
  step.effects.replies.push_back(std::move(released));
  pending_.erase(it);
}

std::optional<ScanChunkReply> SnapshotReads::serve(Step& step, NodeIndex from, Partition partition,
                                                   const ScanChunkRequest& request) {
  if (request.use == SnapshotUse::kTake || request.use == SnapshotUse::kTakeAtPrimary)
    return held_.take(step, from, partition, request);
  if (request.use == SnapshotUse::kRead) return held_.read(step, partition, request);
  held_.release(partition, request.snapshot);
  return std::nullopt;
}

void SnapshotReads::on_request(Step& step, NodeIndex from, Partition partition,
                               const ScanChunkRequest& request) {
  if (auto reply = serve(step, from, partition, request); reply.has_value())
    step.effects.send(from, partition, *std::move(reply));
}

void SnapshotReads::on_reply(Step& step, NodeIndex from, const ScanChunkReply& reply) {
  const auto it = pending_.find(reply.request);
  Pending& pending = it->second;
  if (from != pending.scan.holder) return;
  switch (reply.state) {
    case SnapshotState::kNone:
      return fail(step, it, absl::StatusCode::kUnimplemented, kKnowsNoSnapshots);
    case SnapshotState::kTooMany:
      return fail(step, it, absl::StatusCode::kResourceExhausted,
                  absl::StrCat("holds ", kMaxSnapshots,
                               " snapshots of a partition, the limit; try again later"));
    case SnapshotState::kLost:
      return fail(
          step, it, absl::StatusCode::kUnavailable,
          absl::StrCat(
              "has lost the snapshot: the node restarted, its replica moved or is corrupt, or "
              "the snapshot expired (after ",
              kMaxSnapshotIdleMs / 60'000, " minutes without a read); start again"));
    case SnapshotState::kNotYet:
      pending.is_put_off = true;
      pending.patience_ms = kFirstAnswerWaitMs;
      pending.ask_at = std::min(pending.ask_at, after_ms(step.now.mono, kTakeAgainMs));
      next_wake_ = std::min(next_wake_, pending.ask_at);
      return;
    case SnapshotState::kReady:
      break;
  }
  ClientReadReply answer;
  answer.id = pending.scan.id;
  answer.replicas = {from};
  answer.snapshot = reply.snapshot;
  answer.fence_floor = std::max(pending.fence_floor, reply.reserved);
  join_scan({{&reply.items, reply.more, &reply.clock, reply.floor}}, step.tx.earliest(), answer,
            merge_strings_);
  step.effects.replies.push_back(std::move(answer));
  pending_.erase(it);
}

void SnapshotReads::expire(Step& step) {
  held_.expire(step.now.mono);
  if (step.now.mono < next_wake_) return;
  next_wake_ = kNever;
  for (auto next = pending_.begin(); next != pending_.end();) {
    const Iterator it = next++;
    const Pending& pending = it->second;
    if (step.now.mono < pending.ask_at)
      next_wake_ = std::min(next_wake_, pending.ask_at);
    else if (step.now.mono < pending.scan.deadline)
      ask(step, it);
    else
      fail(step, it, absl::StatusCode::kDeadlineExceeded,
           pending.is_put_off ? "could not take a snapshot in time: it lacks writes of other "
                                "replicas, is executing a large command, or is not yet the "
                                "primary; try again, with a longer timeout"
                              : "did not answer for its snapshot in time");
  }
}

Instant SnapshotReads::next_deadline() const {
  return std::min(pending_.empty() ? kNever : next_wake_, held_.next_deadline());
}

void SnapshotReads::fail(Step& step, Iterator it, absl::StatusCode code,
                         const std::string& what_holder_does) {
  const NodeIndex holder = *it->second.scan.holder;
  const bool is_known = holder.value < peer_states_.ring.nodes().size();
  ClientReadReply reply;
  reply.id = it->second.scan.id;
  reply.code = code;
  reply.message = absl::StrCat(is_known ? peer_states_.ring.node_id(holder) : "an unknown node",
                               " ", what_holder_does);
  step.effects.replies.push_back(std::move(reply));
  pending_.erase(it);
}

}  // namespace kv
