#include "jepsen-style-tests/checkers/sequential/judge.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace kv::sequential {
namespace {

// What a request can find in the cell: each value that is close to its expiry is there or not. The
// increments of a counter expire together.
std::vector<Cell> views_of(const Cell& cell, const std::string& policy, const Answer& answer) {
  std::vector<Cell> views{Cell{{}, cell.last_write}};
  for (const Stored& stored : cell.stored) {
    if (stored.expiry.latest_ms < answer.sent_ms) continue;
    for (std::size_t i = views.size(); i-- > 0;) {
      const bool follows_first = policy == "counter" && &stored != &cell.stored.front();
      if (follows_first && views[i].stored.empty()) continue;
      if (!follows_first && stored.expiry.earliest_ms <= answer.received_ms)
        views.push_back(views[i]);
      views[i].stored.push_back(stored);
    }
  }
  for (Cell& view : views) view.has_lost_value = view.stored.size() < cell.stored.size();
  return views;
}

bool merges(const Operation& write) {
  return write.policy() == "custom" && !write.removes() && !write.token.has_value();
}

// A merging put leaves a value alone that seems to have expired, since the node's clock may be ahead.
// A slower clock then shows that value until its own expiry.
Cell with_unmerged(Cell after, const Cell& before, const Cell& view, const Answer& answer) {
  for (const Stored& stored : before.stored)
    if (stored.expiry.latest_ms >= answer.sent_ms &&
        std::ranges::find(view.stored, stored) == view.stored.end())
      after.stored.insert(std::prev(after.stored.end()), stored);
  return after;
}

bool is_in_range(const Operation& operation, const Address& address) {
  const Address& from = operation.address;
  if (operation.verb == Verb::kScan)
    return address.key.starts_with(operation.prefix) && address.key >= from.key;
  return address.key == from.key && address.path.size() >= from.path.size() &&
         std::equal(from.path.begin(), from.path.end(), address.path.begin());
}

std::string compare(const std::string& got, const std::set<std::string>& expected) {
  if (expected.contains(got)) return "";
  return absl::StrCat("got ", got, ", but one server gives ", absl::StrJoin(expected, " or "));
}

std::string outcome_text(const std::string& code, const Values& sum) {
  return sum.empty() ? code : absl::StrCat(code, " ", to_string(sum));
}

}  // namespace

std::string Judge::check(const Operation& operation, const Answer& answer) {
  if (answer.is_unserved() && (operation.is_read() || !answer.is_unknown)) return "";
  if (operation.changes_bucket()) {
    if (operation.verb == Verb::kDeleteBucket) buckets_.erase(operation.bucket.name);
    return answer.is_unknown ? "" : compare(answer.code, {"OK"});
  }
  if (!operation.is_read() && operation.verb != Verb::kClear) return check_write(operation, answer);
  if (operation.verb == Verb::kClear && (answer.code == "OK" || answer.is_unknown)) {
    clear(operation, answer);
    return "";
  }
  if (answer.code != "OK") return compare(answer.code, {"OK"});
  if (operation.verb == Verb::kSize) return check_size(operation, answer);
  if (operation.verb == Verb::kList || operation.verb == Verb::kScan)
    return check_rows(operation, answer);
  return check_values(operation, operation.address, answer.values, answer);
}

// A read rules out no state: the next node may have another clock, or lack a write that failed.
std::string Judge::check_values(const Operation& read, const Address& address, Values values,
                                const Answer& answer) {
  const std::string& policy = address.type.empty() ? read.bucket.policy : address.type;
  std::set<std::string> expected;
  for (const Cell& cell : buckets_[read.bucket.name][address].cells)
    for (const Cell& view : views_of(cell, policy, answer))
      expected.insert(to_string(values_of(view, policy)));
  std::sort(values.begin(), values.end());
  return compare(to_string(values), expected);
}

std::string Judge::check_rows(const Operation& read, const Answer& answer) {
  if (read.limit > 0 && answer.rows.size() > read.limit) return "got more rows than the limit";
  std::map<Address, Values> rows;
  std::string last_key;
  const auto is_passed = [&](const std::string& key) {
    return !last_key.empty() && (read.is_reverse ? key > last_key : key < last_key);
  };
  for (const Row& row : answer.rows) {
    if (!is_in_range(read, row.address) || is_passed(row.address.key) || row.values.empty() ||
        !rows.emplace(row.address, row.values).second)
      return absl::StrCat(to_string(row.address),
                          " is out of range, out of order, empty or repeated");
    last_key = row.address.key;
  }
  const bool is_cut = read.limit > 0 && answer.rows.size() == read.limit;
  for (const auto& [address, possible] : buckets_[read.bucket.name])
    if (is_in_range(read, address) && (!is_cut || is_passed(address.key)))
      rows.try_emplace(address);
  for (const auto& [address, values] : rows)
    if (const std::string wrong = check_values(read, address, values, answer); !wrong.empty())
      return absl::StrCat(to_string(address), ": ", wrong);
  return "";
}

std::string Judge::check_size(const Operation& read, const Answer& answer) {
  std::size_t least = 0;
  std::size_t most = 0;
  for (const auto& [address, possible] : buckets_[read.bucket.name]) {
    if (!is_in_range(read, address)) continue;
    if (!check_values(read, address, {}, answer).empty()) ++least;
    if (check_values(read, address, {""}, answer).empty()) ++most;
  }
  std::set<std::string> expected;
  for (std::size_t size = least; size <= most; ++size)
    expected.insert(to_string(Values{std::to_string(size)}));
  return compare(to_string(answer.values), expected);
}

std::string Judge::check_write(const Operation& write, const Answer& answer) {
  std::set<Cell>& cells = buckets_[write.bucket.name][write.address].cells;
  // A counter returns its total only in a bucket with a TTL. The core leaves it out of a retry's answer.
  const bool returns_sum =
      write.verb == Verb::kAdd &&
      (write.policy() == "strict" || (write.bucket.has_windows() && !answer.values.empty()));
  const std::string got = outcome_text(answer.code, answer.values);
  std::set<std::string> expected;
  std::set<Cell> next;
  if (answer.is_unknown) next = cells;
  for (const Cell& cell : cells) {
    for (const Cell& view : views_of(cell, write.policy(), answer)) {
      for (const std::string& code : codes_for(view, write)) {
        const bool is_ok = code == "OK";
        const Cell after = is_ok ? after_write(view, write, expiry_of(view, write, answer)) : cell;
        const std::string outcome =
            outcome_text(code, is_ok && returns_sum ? values_of(after, write.policy()) : Values{});
        expected.insert(outcome);
        if (!answer.is_unknown && outcome != got) continue;
        next.insert(after);
        if (is_ok && view.has_lost_value && merges(write))
          next.insert(with_unmerged(after, cell, view, answer));
      }
    }
  }
  if (next.empty()) return compare(got, expected);
  cells = std::move(next);
  return "";
}

// A value that seemed to have expired is not removed, so a slower clock may show it once more.
void Judge::clear(const Operation& operation, const Answer& answer) {
  for (auto& [address, possible] : buckets_[operation.bucket.name]) {
    if (!is_in_range(operation, address)) continue;
    std::set<Cell> next;
    if (answer.is_unknown) next = possible.cells;
    for (Cell cell : possible.cells) {
      std::erase_if(cell.stored, [&](const Stored& stored) {
        return stored.expiry.earliest_ms > answer.received_ms;
      });
      next.insert(std::move(cell));
    }
    possible.cells = std::move(next);
  }
}

Expiry Judge::expiry_of(const Cell& before, const Operation& write, const Answer& answer) const {
  const std::int64_t late_ms =
      tolerance_.clocks_ms + (write.policy() == "strict" ? tolerance_.strict_delay_ms : 0);
  // A value whose expiry time passes while it is being written ends at once.
  const std::int64_t written_ms = answer.is_unknown ? INT64_MAX : answer.received_ms + late_ms;
  if (write.kept_expiry_ms != 0) {
    Expiry kept{0, written_ms};
    // The other policies show only the last value, and so only its expiry.
    const bool shows_all = write.policy() == "siblings" || write.policy() == "custom";
    for (const Stored& each : before.stored)
      if (shows_all || &each == &before.stored.back())
        kept = {std::max(kept.earliest_ms, each.expiry.earliest_ms),
                std::max(kept.latest_ms, each.expiry.latest_ms)};
    return kept;
  }
  const std::int64_t ttl_ms = write.ttl_ms > 0 ? write.ttl_ms : write.bucket.ttl_ms;
  if (ttl_ms == 0) return {};
  const std::int64_t earliest_ms = answer.sent_ms + ttl_ms - tolerance_.clocks_ms;
  if (write.is_ttl_absolute)
    return {earliest_ms, std::max(answer.sent_ms + ttl_ms + late_ms, written_ms)};
  return {earliest_ms, answer.is_unknown ? INT64_MAX : written_ms + ttl_ms};
}

}  // namespace kv::sequential
