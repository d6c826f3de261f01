#include "node/primary/failover/tail_scan.h"

#include <algorithm>
#include <cstdint>

#include "node/base/simulation.h"

namespace kv {

absl::StatusOr<bool> TailScan::advance(const Replica& replica, const storage::View& view) {
  constexpr std::uint64_t kEntriesPerStep = 16'384;
  if (const Clock cut = replica.pruned().minus(scanned_); !cut.empty()) {
    dots_.join(cut);
    scanned_.join(cut);
    needs_full_transfer_ = true;
    keys_.clear();
  }
  const Clock missing = replica.clock().minus(scanned_);
  std::uint64_t left = kEntriesPerStep;
  for (Clock::Run run : missing.runs()) {
    if (left == 0) break;
    run.last = std::min(run.last, run.first + left - 1);
    std::uint64_t named = 0;
    absl::Status status =
        replica.log().visit(view, run, [&](Dot dot, const storage::LogEntry& entry) {
          ++named;
          if (!replica.transactional().contains(entry.storage_key) || dots_.contains(dot))
            return true;
          ++named_writes_;
          dots_.add(dot);
          add_key(entry.storage_key);
          return true;
        });
    if (status.ok() && named != run.last - run.first + 1)
      status = absl::DataLossError("the dot log lacks entries");
    if (!status.ok()) return replica.record_if_corrupt(status);
    scanned_.add_run(run);
    left -= named;
  }
  return missing.count() <= kEntriesPerStep;
}

void TailScan::add_key(std::string_view key) {
  if (KV_PLANTED(kRollbackMissesKeys) && !keys_.empty()) return;
  if (needs_full_transfer_ || !keys_.emplace(key).second) return;
  needs_full_transfer_ = key.size() > key_bytes_left_;
  if (needs_full_transfer_)
    keys_.clear();
  else
    key_bytes_left_ -= key.size();
}

Clock TailScan::enclosing_ranges() const {
  Clock ranges;
  for (Clock::Run run : dots_.runs()) {
    if (!ranges.empty() && ranges.runs().back().actor == run.actor)
      run.first = ranges.runs().back().first;
    ranges.add_run(run);
  }
  return ranges;
}

Rollback TailScan::rollback_from(NodeIndex source, Clock source_has) const {
  return {.source = source,
          .dots = dots_,
          .source_has = std::move(source_has),
          .keys = {keys_.begin(), keys_.end()},
          .is_full = needs_full_transfer_};
}

}  // namespace kv
