#include "jepsen-style-tests/checkers/sequential/plain_server.h"

#include <algorithm>

namespace kv::sequential {
namespace {

std::string sum_of(const Values& numbers) {
  std::int64_t sum = 0;
  for (const std::string& number : numbers) sum += std::stoll(number);
  return std::to_string(sum);
}

bool is_smaller(const std::string& a, const std::string& b) { return std::stod(a) < std::stod(b); }

bool has_seen_all(const Token& token, const Cell& cell) {
  return std::all_of(cell.stored.begin(), cell.stored.end(),
                     [&](const Stored& each) { return token.has_seen(each.write); });
}

bool is_current(const Cell& cell, const Operation& write) {
  const Token& token = *write.token;
  const Values values = values_of(cell, write.policy());
  return has_seen_all(token, cell) &&
         (token.values.has_value() ? values == *token.values : !values.empty());
}

// Whether the write takes the place of a stored value.
bool replaces(const Operation& write, const Stored& old) {
  const std::string& policy = write.policy();
  if (policy == "lww" || policy == "strict") return true;
  if (!write.removes()) {
    if (policy == "max" || policy == "min") return true;
    if (policy == "counter" || (policy == "siblings" && !write.token.has_value())) return false;
  }
  return !write.token.has_value() || write.token->has_seen(old.write);
}

// What a put, an addition or a strict touch stores. Some policies combine it with the current value.
Stored stored_by(const Cell& cell, const Operation& write, Expiry expiry) {
  const std::string& policy = write.policy();
  Stored stored{write.number, write.value, expiry};
  Values both = values_of(cell, policy);
  both.push_back(write.value);
  if (policy == "max") stored.value = *std::max_element(both.begin(), both.end(), is_smaller);
  if (policy == "min") stored.value = *std::min_element(both.begin(), both.end(), is_smaller);
  if (policy == "custom" && !write.token.has_value()) stored.value = merge_letters(both);
  if (policy == "strict" && write.verb == Verb::kAdd) stored.value = sum_of(both);
  if (write.verb == Verb::kTouch) stored.value = both.front();
  // Only the first write of a number says when it expires.
  if ((write.verb == Verb::kAdd || write.bucket.holds_numbers()) && !cell.stored.empty())
    stored.expiry = cell.stored.back().expiry;
  return stored;
}

}  // namespace

std::string merge_letters(const Values& values) {
  std::set<char> letters;
  for (const std::string& value : values) letters.insert(value.begin(), value.end());
  return {letters.begin(), letters.end()};
}

Values values_of(const Cell& cell, const std::string& policy) {
  Values values;
  values.reserve(cell.stored.size());
  for (const Stored& each : cell.stored) values.push_back(each.value);
  if (values.empty()) return values;
  if (policy == "counter") return {sum_of(values)};
  if (policy == "custom") return {merge_letters(values)};
  if (policy != "siblings") return {values.back()};
  std::sort(values.begin(), values.end());
  return values;
}

std::set<std::string> codes_for(const Cell& cell, const Operation& write) {
  const bool has_value = !cell.stored.empty();
  const bool if_current = write.condition == "if_current";
  const bool if_absent =
      write.condition == "if_absent" || (write.policy() == "fww" && write.verb == Verb::kPut);
  std::set<std::string> codes;
  if (if_absent && has_value) codes.insert("ALREADY_EXISTS");
  if ((write.verb == Verb::kTouch || write.condition == "if_exists") && !has_value)
    codes.insert("NOT_FOUND");
  if (if_current && !is_current(cell, write)) codes.insert("ABORTED");
  if (codes.empty()) codes.insert("OK");
  // A write or an expiry may count as a change of the value, even if it reads the same as before.
  if (if_current && has_value && (!write.token->has_seen(cell.last_write) || cell.has_lost_value))
    codes.insert("ABORTED");
  // A counter need not keep its increments apart.
  if (write.policy() == "counter" && write.token.has_value() && !has_seen_all(*write.token, cell))
    codes.insert("ABORTED");
  return codes;
}

Cell after_write(Cell cell, const Operation& write, Expiry expiry) {
  if (write.verb == Verb::kTouch && write.policy() == "lww") {  // Tokens stay valid.
    cell.stored.back().expiry = expiry;
    return cell;
  }
  std::optional<Stored> added;
  if (!write.removes()) added = stored_by(cell, write, expiry);
  std::erase_if(cell.stored, [&](const Stored& old) { return replaces(write, old); });
  if (added.has_value()) cell.stored.push_back(*added);
  cell.last_write = write.number;
  cell.has_lost_value = false;
  return cell;
}

}  // namespace kv::sequential
