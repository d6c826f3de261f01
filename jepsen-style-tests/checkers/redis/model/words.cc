#include "jepsen-style-tests/checkers/redis/model/words.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"

namespace kv::check::model {

std::int64_t number(const std::string& text) {
  std::int64_t value = 0;
  if (!absl::SimpleAtoi(text, &value) || absl::StrCat(value) != text) throw Unfit("no number");
  return value;
}

std::string added(const std::string& text, std::int64_t amount) {
  std::int64_t sum = 0;
  if (__builtin_add_overflow(number(text), amount, &sum)) throw Unfit("overflow");
  return absl::StrCat(sum);
}

std::string added_decimals(const std::string& text, const std::string& amount) {
  char* end = nullptr;
  const long double value = std::strtold(text.c_str(), &end);
  if (text.empty() || *end != '\0') throw Unfit("no number");
  std::string sum = absl::StrFormat("%.17f", value + std::stold(amount));
  sum.erase(sum.find_last_not_of('0') + 1);
  if (sum.back() == '.') sum.pop_back();
  return sum;
}

bool is_among(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

bool has_word(const Words& args, std::string_view word) {
  return std::find(args.begin(), args.end(), word) != args.end();
}

const std::string& behind(const Words& args, std::string_view option, std::ptrdiff_t places) {
  return *(std::find(args.begin(), args.end(), option) + places);
}

Words range_of(const Words& items, const std::string& first, const std::string& last) {
  const auto size = static_cast<std::int64_t>(items.size());
  const auto place = [size](const std::string& word) {
    return number(word) + (word[0] == '-' ? size : 0);
  };
  const std::int64_t begin = std::clamp<std::int64_t>(place(first), 0, size);
  return {items.begin() + begin, items.begin() + std::clamp(place(last) + 1, begin, size)};
}

Words limited(const Words& items, const Words& args) {
  if (!has_word(args, "LIMIT")) return items;
  const std::string& first = behind(args, "LIMIT");
  return range_of(items, first, added(first, number(behind(args, "LIMIT", 2)) - 1));
}

Words names_of(const Items& items) {
  Words names;
  names.reserve(items.size());
  for (const auto& [name, item] : items) names.push_back(name);
  return names;
}

std::string one_if(bool is_so) { return is_so ? "1" : "0"; }

std::string listed(const Words& items) { return absl::StrCat("[", absl::StrJoin(items, " "), "]"); }

Words items_in(std::string_view answer) {
  if (answer.size() <= 2 || answer.front() != '[') return {};
  Words items(1);
  int depth = 0;
  for (const char letter : answer.substr(1, answer.size() - 2)) {
    if (letter == '[') ++depth;
    if (letter == ']') --depth;
    if (letter == ' ' && depth == 0)
      items.emplace_back();
    else
      items.back() += letter;
  }
  return items;
}

std::string as_word(std::string_view bytes) {
  std::string word;
  for (const char letter : bytes) {
    const auto byte = static_cast<unsigned char>(letter);
    if (absl::ascii_isgraph(byte) && letter != '[' && letter != ']' && letter != '%')
      word += letter;
    else
      absl::StrAppendFormat(&word, "%%%02x", byte);
  }
  return word;
}

Words picked(const Words& all, const Call& call) {
  const bool has_count = call.args.size() > 2;
  const std::int64_t count = has_count ? number(call.args[2]) : 1;
  const Words told = has_count ? items_in(call.told) : Words{std::string(call.told)};
  Words left = all;
  Words chosen;
  while (!left.empty() && chosen.size() < static_cast<std::size_t>(std::abs(count))) {
    const bool is_possible = chosen.size() < told.size() && has_word(left, told[chosen.size()]);
    chosen.push_back(is_possible ? told[chosen.size()] : left.front());
    if (count > 0) std::erase(left, chosen.back());  // a negative count allows repetitions
  }
  return chosen;
}

}  // namespace kv::check::model
