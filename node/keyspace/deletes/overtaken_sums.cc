#include "node/keyspace/deletes/overtaken_sums.h"

#include <algorithm>

#include "node/resolution/sums.h"

namespace kv {
namespace {

constexpr std::size_t kMaxOvertakenSums = 20'000;

// True if the object has a later version of this sum.
bool continues_sum(const Object& object, const Version& sum) {
  return std::any_of(object.versions.begin(), object.versions.end(), [&](const Version& each) {
    return is_value(each) && each.dot.actor == sum.dot.actor &&
           each.dot.counter > sum.dot.counter && sum_in(each).began == sum_in(sum).began;
  });
}

}  // namespace

void OvertakenSums::note(std::string_view storage_key, const Object& before, const Object& after,
                         const Clock& deleted) {
  for (const Version& sum : before.versions)
    if (is_value(sum) && deleted.contains(sum.dot) && continues_sum(after, sum) &&
        entries_.size() < kMaxOvertakenSums)
      entries_.push_back({std::string(storage_key), sum});
}

absl::Status OvertakenSums::write_resets(Transaction& tx, HlcClock& hlc, std::size_t& budget) {
  for (; !entries_.empty() && budget > 0; entries_.pop_back()) {
    const auto& [key, sum] = entries_.back();
    const ByteCharge charge(replica_, budget);
    spend_budget(budget, kLeafCost);
    const auto stored = replica_.read(tx.view, key);
    if (!stored.ok()) return stored.status();
    if (!continues_sum(*stored, sum) || dots_of(*stored).contains(sum.dot)) continue;
    // A delete resets only the versions that it finds, so the old sum is put back within this batch.
    Object with_sum = *stored;
    with_sum.versions.push_back(sum);
    sort_by_dot(with_sum.versions);
    replica_.rewrite(tx, key, *stored, with_sum);
    const absl::Status reset =
        sweeper_.write(tx, hlc, {.key = key, .token = Token{Clock{sum.dot}, {}}});
    if (!reset.ok()) {
      replica_.rewrite(tx, key, with_sum, *stored);
      return reset;
    }
  }
  return absl::OkStatus();
}

}  // namespace kv
