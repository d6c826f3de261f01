// What the oracle knows of requests that come again, and of keys whose values are numbers: what was sent and acknowledged bounds
// what may be shown. While the two sides of a partition have not heard of each other a request may have been added twice; in the
// end it counts once. And that a node counts its keys right.
#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/storage/keys.h"

namespace kv::sim {

void Oracle::sent_number(const std::string& storage_key, std::int64_t number) {
  Numbers& numbers = numbers_[storage_key];
  numbers.sent_sum += number;
  numbers.attempted_sum += number;
  numbers.sent_max = std::max(numbers.sent_max, number);
}

void Oracle::sent_again(const std::string& storage_key, const std::string& value) {
  const auto numbers = numbers_.find(storage_key);
  std::int64_t number = 0;
  if (numbers == numbers_.end() || !absl::SimpleAtoi(value, &number))
    values_[value].again = true;
  else
    numbers->second.attempted_sum += number;
}

bool Oracle::may_forget_requests() const {
  if (window_ms_ < kRequestWindowMs) return true;
  return !has_true_timestamps() && clock_spread_ms() > window_ms_ / 4;
}

// A full transfer brings no requests.
bool Oracle::may_have_transferred() const {
  return lost_a_disk_ || renewed_an_actor_ || reached(simulation::Mark::kLogCut) > cuts_before_;
}

// In an ordered bucket a read may have brought a version alone. A dot whose commit failed is issued again, to another write.
void Oracle::check_request(const Delta& delta) {
  if (const auto failed = attempts_.extract(delta.version.dot); !failed.empty())
    std::erase(dots_of_request_[failed.mapped().request], delta.version.dot);
  if (!delta.request.has_value()) return;
  std::vector<Dot>& made = dots_of_request_[delta.request->name];
  const auto issuer = issuers_.find(delta.version.dot.actor);
  const bool excused = issuer == issuers_.end() || may_forget_requests() ||
                       may_have_transferred() || storage::policy_of(delta.key).is_ordered();
  // Where the latest write wins, a write that is ordered again takes the place of an earlier attempt.
  const bool is_ordered_again =
      delta.attempt.is_described() && storage::policy_of(delta.key).latest_wins() &&
      std::ranges::any_of(made, [&](Dot dot) { return delta.context.contains(dot); });
  for (const Dot dot : made)
    if (!excused && !is_ordered_again &&
        mirror(issuer->second, partition_of(delta.key)).clock.contains(dot))
      violate(Check::kRequestOnce,
              absl::StrCat("n", issuer->second + 1, " had processed ", to_string(dot), " and made ",
                           to_string(delta.version.dot), " of the same request"));
  made.push_back(delta.version.dot);
  const Hlc time = delta.attempt.is_described() ? delta.version.hlc : Hlc{};
  attempts_[delta.version.dot] = {
      delta.request->name, delta.key, {delta.attempt.kind, time, delta.version.dot}};
}

// Only the actor of a later attempt can undo it. So it excuses nothing if the actor of the earliest
// attempt is gone. A change of the members retires actors that the mirrors do not follow.
bool Oracle::may_keep_duplicate(const std::string& storage_key) {
  if (may_forget_requests() || lost_a_disk_ || reached(simulation::Mark::kLogCut) > cuts_before_)
    return true;
  if (!renewed_an_actor_) return false;
  if (cluster_->nodes().has_reformed()) return true;
  return std::ranges::any_of(attempts_, [&](const auto& entry) {
    const Actor actor = entry.first.actor;
    const MadeAttempt& made = entry.second;
    const auto is_earlier = [&](Dot other) { return attempts_.at(other).rank < made.rank; };
    if (made.key != storage_key || std::ranges::none_of(dots_of_request_[made.request], is_earlier))
      return false;
    const auto issuer = issuers_.find(actor);
    return issuer == issuers_.end() ||
           mirror(issuer->second, partition_of(storage_key)).actor != actor;
  });
}

void Oracle::acknowledged_number(const std::string& storage_key, std::int64_t number) {
  Numbers& numbers = numbers_[storage_key];
  numbers.acknowledged_sum += number;
  numbers.acknowledged_max = std::max(numbers.acknowledged_max, number);
}

void Oracle::check_not_above_sent(const ReadItem& item) {
  const auto numbers = numbers_.find(item.key);
  if (numbers == numbers_.end() || storage::policy_of(item.key).name() != "counter") return;
  for (const Version& version : item.versions)
    if (std::int64_t shown = 0; absl::SimpleAtoi(version.value.value_or(""), &shown) &&
                                shown > numbers->second.attempted_sum)
      violate(Check::kNumberRight, absl::StrCat("a read of ", item.key, " returned ", shown));
}

std::size_t Oracle::first_replica(Partition partition) const {
  return cluster_->ring().replicas(partition).front().value;
}

// By that node; 0 if there is nothing.
FixedPoint Oracle::number_shown(const std::string& storage_key, std::size_t node) const {
  const Object object = cluster_->inspect().object(node, {storage_key, partition_of(storage_key)});
  if (object.versions.empty()) return {};
  const auto shown = storage::policy_of(storage_key).shown(object.versions);
  const auto number = FixedPoint::parse(shown.empty() ? "0" : shown.front().value.value_or(""));
  KV_CHECK(number.has_value(), "numbers were written");
  return *number;
}

void Oracle::check_numbers() {
  if (lost_something_) return;
  for (const auto& [key, numbers] : numbers_) {
    if (of(key).deleted) continue;
    const std::int64_t number = number_shown(key, first_replica(partition_of(key))).to_int64();
    const bool sum = storage::policy_of(key).name() == "counter";
    const std::int64_t least = sum ? numbers.acknowledged_sum : numbers.acknowledged_max;
    const bool once = !may_keep_duplicate(key);
    const std::int64_t most = !sum   ? numbers.sent_max
                              : once ? numbers.sent_sum
                                     : numbers.attempted_sum;
    if (number < least || number > most)
      violate(Check::kNumberRight, absl::StrCat(key, " is ", number, "; from what was written, ",
                                                least, " to ", most, " were to be expected"));
  }
}

// Whatever was added and deleted where: exactly that counts which no delete had seen.
void Oracle::check_counters() {
  if (lost_something_) return;
  for (const OfKey* key : stored_keys()) {
    if (!storage::policy_of(*key->name).adds()) continue;
    // In format 1, a sharded database stores no resets.
    if (cluster_->options().voted_format < 2 && layout::is_in_sharded_database(*key->name))
      continue;
    const std::size_t first = first_replica(key->partition);
    const FixedPoint number = number_shown(*key->name, first);
    const auto right = additions_.total(*key->name, mirror(first, key->partition).clock);
    if (right.has_value() && number != *right)
      violate(Check::kNumberRight,
              absl::StrCat(*key->name, " is ", number.to_text(),
                           "; what was added and not deleted is ", right->to_text()));
  }
}

// The value of a put that was sent several times is there once.
void Oracle::check_repeated_puts() {
  if (lost_something_) return;
  for (const OfKey* key : stored_keys()) {
    if (!storage::policy_of(*key->name).keeps_each() || may_keep_duplicate(*key->name)) continue;
    const std::size_t first = cluster_->ring().replicas(key->partition).front().value;
    const Object object = cluster_->inspect().object(first, {*key->name, key->partition});
    std::set<std::string> values;
    for (const Version& version : object.versions)
      if (!values.insert(version.value.value_or("")).second)
        violate(Check::kWrittenOnce, absl::StrCat(*key->name, " holds ", *version.value, " twice"));
  }
}

// What survives whatever disks were lost is another check's business.
void Oracle::check_key_counts() {
  for (std::size_t node = 0; node < cluster_->size(); ++node) {
    if (!cluster_->nodes().is_member(node)) continue;
    std::uint64_t keys = 0;
    for (std::uint32_t p = 0; p < cluster_->ring().all_partitions(); ++p)
      if (const Partition partition{static_cast<std::uint16_t>(p)};
          partition != cluster_->ring().catalog())
        for (const auto& [key, versions] : cluster_->inspect().objects(node, partition))
          keys += versions.front().value.has_value() ? 1U : 0U;
    const std::uint64_t counted = cluster_->inspect().status(node).keys;
    if (keys != counted)
      violate(Check::kKeysCounted,
              absl::StrCat("n", node + 1, " counts ", counted, " keys and holds ", keys));
  }
}

}  // namespace kv::sim
