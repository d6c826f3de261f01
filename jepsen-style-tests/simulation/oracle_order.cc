// Which of two writes came later, as their clients know it; and what is written when nobody waits for it any more.
#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "node/storage/keys.h"

namespace kv::sim {

void Oracle::has_until(const std::string& value, Instant deadline) {
  Fate& fate = values_[value];
  fate.until = std::max(fate.until, deadline);
}

// A replica writes a value again only to put it after a version that would hide it.
void Oracle::check_value(const OfKey& key, const Delta& delta) {
  if (!delta.version.value.has_value() || !keeps_values(*key.name)) return;
  const auto fate = values_.find(*delta.version.value);
  if (fate == values_.end()) return;
  for (const auto& written : fate->second.issued) {
    if (!delta.context.contains(written.first)) continue;
    // The first is among them.
    const bool was_hidden = std::count_if(key.issued.begin(), key.issued.end(), [&](Hlc other) {
                              return other >= written.second && other < delta.version.hlc;
                            }) > 1;
    // From format 4 on, the new dot keeps the request id.
    if (was_hidden && (!delta.request.has_value() || delta.attempt.is_described()))
      made_again_.insert(delta.version.dot);
  }
  fate->second.issued.emplace_back(delta.version.dot, delta.version.hlc);
  const Instant until = fate->second.until;
  if (until == Instant{} || cluster_->now() < until || made_again_.contains(delta.version.dot))
    return;
  // Nodes tell each other by their clocks, of which one may have been set since it was heard.
  note_offsets();
  if (cluster_->now() >= after_ms(until, max_skew_ms_ + 1 + greatest_offset_ms_ - least_offset_ms_))
    violate(Check::kInTime,
            absl::StrCat(*delta.version.value, " was written ",
                         elapsed_us(until, cluster_->now()) / 1000, " ms after its client's time"));
}

// What is left in the end must not have been answered before another began that was acknowledged, too.
void Oracle::check_later(const OfKey& key, Dot winner) {
  const auto written = writes_.find(winner);
  if (written == writes_.end() || !written->second.value.has_value()) return;
  if (lost_a_disk_ || may_forget_requests() || !keeps_values(*key.name)) return;
  const auto fate = values_.find(*written->second.value);
  if (fate == values_.end()) return;
  const auto is_winner = [&](const Acknowledged& one) {
    return std::find(fate->second.dots.begin(), fate->second.dots.end(), one.dot) !=
           fate->second.dots.end();
  };
  const auto first = std::find_if(key.acknowledged.begin(), key.acknowledged.end(), is_winner);
  if (first == key.acknowledged.end()) return;
  const auto place = static_cast<std::size_t>(first - key.acknowledged.begin());
  for (const Acknowledged& other : key.acknowledged)
    if (other.before > place && !other.degraded && !first->degraded && !is_winner(other) &&
        overlap(key.partition, first->reach, other.reach))
      return violate(other.reach.level == Level::kLocal ? Check::kLocalOrder : Check::kLaterWins,
                     absl::StrCat(std::string(storage::user_key_of(*key.name)), " is ",
                                  *written->second.value, ", and ", to_string(other.dot),
                                  " was written after that had been acknowledged"));
}

}  // namespace kv::sim
