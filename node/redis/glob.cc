#include "node/redis/glob.h"

#include <algorithm>
#include <cstddef>

#include "node/base/limits.h"

namespace kv::redis {
namespace {

// Shards match patterns, so one that needs more steps than these matches nothing.
constexpr std::size_t kStepsOfAnyMatch = 1 << 18;
constexpr std::size_t kStepsPerByte = 16;  // of the text

// Takes what stands for one byte off the pattern, and says whether it stands for this one. An open bracket that is never closed ends
// with the pattern, as in Redis.
bool take_one(std::string_view& pattern, char byte) {
  const char first = pattern.front();
  pattern.remove_prefix(1);
  if (first == '?') return true;
  if (first == '\\' && !pattern.empty()) {
    const bool is_same = pattern.front() == byte;
    pattern.remove_prefix(1);
    return is_same;
  }
  if (first != '[') return first == byte;
  const bool is_negated = !pattern.empty() && pattern.front() == '^';
  if (is_negated) pattern.remove_prefix(1);
  bool is_among = false;
  while (!pattern.empty() && pattern.front() != ']') {
    if (pattern.front() == '\\' && pattern.size() >= 2) pattern.remove_prefix(1);
    const char from = pattern.front();
    char to = from;
    if (pattern.size() >= 3 && pattern[1] == '-') {
      to = pattern[2];
      pattern.remove_prefix(2);
    }
    pattern.remove_prefix(1);
    is_among |= std::min(from, to) <= byte && byte <= std::max(from, to);
  }
  if (!pattern.empty()) pattern.remove_prefix(1);
  return is_among != is_negated;
}

// Takes the bytes that stand for themselves off the front of the pattern.
std::string take_literal(std::string_view& pattern, std::size_t most) {
  std::string text;
  for (; !pattern.empty() && text.size() < most; pattern.remove_prefix(1)) {
    if (pattern.front() == '*' || pattern.front() == '?' || pattern.front() == '[') break;
    if (pattern.front() == '\\' && pattern.size() > 1) pattern.remove_prefix(1);
    text.push_back(pattern.front());
  }
  return text;
}

}  // namespace

// Only the last star need be tried again: an earlier one could take no more than it leaves for this one. So it takes at most
// pattern times text.
bool matches(std::string_view pattern, std::string_view text) {
  if (pattern.size() > kStepsOfAnyMatch) return false;
  const std::size_t most_steps = kStepsOfAnyMatch + kStepsPerByte * text.size();
  std::size_t steps = 0;
  std::string_view after_star;
  std::string_view text_at_star;
  bool has_star = false;
  while (!text.empty() || !pattern.empty()) {
    if (steps > most_steps) return false;
    if (!pattern.empty() && pattern.front() == '*') {
      pattern.remove_prefix(1);
      after_star = pattern;
      text_at_star = text;
      has_star = true;
      continue;
    }
    const std::size_t before = pattern.size();
    const bool fits = !pattern.empty() && !text.empty() && take_one(pattern, text.front());
    steps += before - pattern.size();
    if (fits) {
      text.remove_prefix(1);
      continue;
    }
    if (!has_star || text_at_star.empty()) return false;
    text_at_star.remove_prefix(1);
    pattern = after_star;
    text = text_at_star;
  }
  return true;
}

std::string literal_prefix(std::string_view pattern) { return take_literal(pattern, kMaxKeyBytes); }

bool covers(std::string_view pattern, std::string_view other) {
  if (pattern == other) return true;
  const std::string start = take_literal(other, kMaxKeyBytes);
  if (other.empty()) return matches(pattern, start);
  const std::string text = take_literal(pattern, kMaxKeyBytes);
  return pattern == "*" && start.starts_with(text);
}

}  // namespace kv::redis
