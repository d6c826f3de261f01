#include "node/service/watch/watch_sources.h"

#include <utility>

#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

constexpr std::int64_t kHoldReadMs = 700;  // then it is answered with newer cursors alone
constexpr std::int64_t kPassMs = 20;       // the watchers of this node wait meanwhile
constexpr std::int64_t kInUseAfterReadMs = 5'000;

}  // namespace

void WatchSources::add(ChangesRequest request, ChangesDone done) {
  if (reads_.size() >= max_reads_) return done({});
  const CorrectedTime at = corrected_now();
  in_use_until_ = after_ms(at.now.mono, kInUseAfterReadMs);
  reads_.push_back({ChangeRead(feed_, checkpoints_, std::move(request), at.earliest()),
                    std::move(done), after_ms(at.now.mono, kHoldReadMs)});
}

WatchSources::Pass WatchSources::serve(bool is_memory_short,
                                       absl::FunctionRef<std::size_t()> max_bytes) {
  const Instant pass_end = after_ms(monotonic_now(), kPassMs);
  Pass pass;
  for (std::size_t left = reads_.size(); left > 0; --left) {
    const CorrectedTime at = corrected_now();
    if (at.now.mono >= pass_end) return {.has_more = true};
    reads_.splice(reads_.end(), reads_, reads_.begin());  // the next pass begins with the others
    Read& one = reads_.back();
    const bool is_overdue = at.now.mono >= one.until;
    if (!is_overdue && is_memory_short) continue;
    const ChangeRead::Progress progress = one.read.look(at.earliest(), max_bytes());
    pass.is_held |= progress == ChangeRead::Progress::kHeld;
    pass.has_more |= progress == ChangeRead::Progress::kMore;
    if (progress != ChangeRead::Progress::kReady && !is_overdue) continue;
    one.done(one.read.finish(at.earliest()));
    reads_.pop_back();
  }
  return pass;
}

std::size_t WatchSources::bytes() const {
  std::size_t sum = 0;
  for (const Read& one : reads_) sum += one.read.bytes();
  return sum;
}

void WatchSources::take_checkpoint() { checkpoints_.take(corrected_now, is_in_use()); }

void WatchSources::fail_all() {
  for (const Read& one : std::exchange(reads_, {})) one.done({});
}

bool WatchSources::is_in_use() const { return !reads_.empty() || monotonic_now() < in_use_until_; }

}  // namespace kv
