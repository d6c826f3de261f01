#include "jepsen-style-tests/simulation/lifetimes/window_judge.h"

#include <algorithm>
#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "node/resolution/undo_marks.h"

namespace kv::sim {
namespace {

std::int64_t number_stored_in(const Version& version) { return std::stoll(version.value.value()); }

bool was_sent_with(const IssuedWrite& write, std::int64_t number) {
  return write.is_put() && static_cast<std::int64_t>(write.request.value().value) == number;
}

// Returns how often each amount counts in the sum. A wrong correction can make that negative.
std::map<std::int64_t, std::int64_t> increments_in(std::int64_t sum) {
  std::map<std::int64_t, std::int64_t> times;
  for (std::int64_t amount = 1; times.size() < kIncrementsPerKey; amount *= kIncrementBase) {
    std::int64_t digit = (sum % kIncrementBase + kIncrementBase) % kIncrementBase;
    if (digit > kIncrementBase / 2) digit -= kIncrementBase;
    times[amount] = digit;
    sum = (sum - digit) / kIncrementBase;
  }
  return times;
}

}  // namespace

// A delete of one attempt also removes the others, so any delete after the first attempt counts.
bool WindowJudge::may_be_deleted(const IssuedWrite& write) const {
  const auto first = std::ranges::find_if(history_, [&](const IssuedWrite& other) {
    return other.is_put() && other.request.value().request == write.request.value().request;
  });
  return std::any_of(first, history_.end(), [](const IssuedWrite& other) {
    return !is_value(other.version) && undone_in({other.version}).empty();
  });
}

void WindowJudge::check_issued(const IssuedWrite& write, const TrueTime& time) const {
  const Version& version = write.version;
  if (!is_value(version)) return;
  const auto shares_window = [&](const IssuedWrite& other) {
    return other.version.expires == version.expires;
  };
  if (std::ranges::none_of(history_, shares_window)) return check_new_window(write, time);
  if (write.is_put() && is_expired(version, time.earliest()))
    violate_(Check::kWindowCounts,
             absl::StrCat(to_string(version.dot), " joins a window that has ended"));
  if (!policy_.adds()) return;
  for (const auto& increment : increments_in(number_stored_in(version))) {
    const auto adds_it = [&](const IssuedWrite& other) {
      return was_sent_with(other, increment.first) && shares_window(other);
    };
    if (increment.second != 0 && !adds_it(write) && std::ranges::none_of(history_, adds_it))
      violate_(Check::kWindowCounts,
               absl::StrCat(to_string(version.dot), " adds or subtracts ", increment.first,
                            ", which belongs to another window"));
  }
}

void WindowJudge::check_new_window(const IssuedWrite& write, const TrueTime& time) const {
  const std::string begins = absl::StrCat(to_string(write.version.dot), " begins a window");
  if (!was_sent_with(write, number_stored_in(write.version)))
    return violate_(Check::kWindowFixed, absl::StrCat(begins, " with numbers of an earlier one"));
  const WallMs began{write.version.expires.ms - write.request.value().ttl_ms};
  if (began < time.earliest() || began > time.latest())
    violate_(Check::kWindowFixed, absl::StrCat(begins, " of another length than its TTL"));
  for (const IssuedWrite& other : history_)
    if (other.is_put() && other.is_visible_to(write) && !is_expired(other.version, time.latest()) &&
        !may_be_deleted(other))
      violate_(Check::kWindowFixed,
               absl::StrCat(begins, " during that of ", to_string(other.version.dot)));
}

void WindowJudge::check_reading(const KeyReading& reading) const {
  if (!policy_.adds()) return check_extreme(reading);
  for (const auto& [amount, times] :
       increments_in(reading.value.has_value() ? number_stored_in(*reading.value) : 0))
    check_increment(amount, times, reading);
}

// Until the replicas have met, each attempt may count. Then only one does, in its own window.
void WindowJudge::check_increment(std::int64_t amount, std::int64_t times,
                                  const KeyReading& reading) const {
  std::int64_t most = 0;
  bool is_seen = false;
  bool may_be_gone = false;
  for (const IssuedWrite& attempt : history_) {
    if (!was_sent_with(attempt, amount)) continue;
    const bool is_deleted = std::ranges::any_of(history_, [&](const IssuedWrite& other) {
      return other.is_delete() && attempt.is_visible_to(other) && reading.must_see(other);
    });
    if (!is_deleted && !is_expired(attempt.version, reading.earliest)) ++most;
    is_seen |= reading.must_see(attempt);
    may_be_gone |= is_expired(attempt.version, reading.latest) || may_be_deleted(attempt);
  }
  if (reading.is_settled) most = std::min<std::int64_t>(most, 1);
  const std::int64_t least = is_seen && !may_be_gone ? 1 : 0;
  if (times < least || times > most)
    violate_(Check::kWindowCounts, absl::StrCat("the increment ", amount, " counts ", times,
                                                " times instead of ", least, " to ", most));
}

void WindowJudge::check_extreme(const KeyReading& reading) const {
  const std::int64_t sign = policy_.name() == "max" ? 1 : -1;
  bool is_alive = false;
  for (const IssuedWrite& write : history_) {
    if (!write.is_put()) continue;
    is_alive |= reading.value.has_value() && write.version.value == reading.value->value &&
                !is_expired(write.version, reading.earliest);
    if (!reading.must_see(write) || is_expired(write.version, reading.latest) ||
        may_be_deleted(write))
      continue;
    const auto sent = static_cast<std::int64_t>(write.request.value().value);
    if (!reading.value.has_value() || sign * number_stored_in(*reading.value) < sign * sent)
      violate_(Check::kWindowCounts, absl::StrCat(sent, " is gone before the end of its window"));
  }
  if (reading.value.has_value() && !is_alive)
    violate_(Check::kWindowCounts, "a get returns a number whose window has ended");
}

}  // namespace kv::sim
