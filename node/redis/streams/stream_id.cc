#include "node/redis/streams/stream_id.h"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/base/hash.h"
#include "node/base/simulation.h"

namespace kv::redis {
namespace {

// As Redis reads it: also with zeros before it, or a plus.
std::optional<std::uint64_t> to_unsigned(std::string_view text) {
  if (text.empty() || text.size() > 64 || text.front() == '-') return std::nullopt;
  const std::string copy(text);
  char* end = nullptr;
  errno = 0;
  const std::uint64_t number = std::strtoull(copy.c_str(), &end, 10);
  if (errno != 0 || end != copy.c_str() + copy.size()) return std::nullopt;
  return number;
}

// The number of its digits comes first, as a letter.
std::string sorted_number(std::uint64_t number) {
  std::string digits = absl::StrCat(number);
  digits.insert(digits.begin(), static_cast<char>('a' + digits.size()));
  return digits;
}

std::optional<std::uint64_t> take_number(std::string_view& text) {
  if (text.empty() || text.front() <= 'a' || text.front() > 'a' + 20) return std::nullopt;
  const auto digits = static_cast<std::size_t>(text.front() - 'a');
  if (text.size() < 1 + digits) return std::nullopt;
  std::uint64_t number = 0;
  const char* from = text.data() + 1;
  const auto [end, error] = std::from_chars(from, from + digits, number);
  if (error != std::errc() || end != from + digits) return std::nullopt;
  text.remove_prefix(1 + digits);
  return number;
}

}  // namespace

std::string to_string(const StreamId& id) { return absl::StrCat(id.ms, "-", id.number); }

std::optional<StreamId> after(const StreamId& id) {
  if (id == kLastId) return std::nullopt;
  return id.number == kMostNumber ? StreamId{id.ms + 1, 0} : StreamId{id.ms, id.number + 1};
}

std::optional<StreamId> before(const StreamId& id) {
  if (id.is_zero()) return std::nullopt;
  return id.number == 0 ? StreamId{id.ms - 1, kMostNumber} : StreamId{id.ms, id.number - 1};
}

std::uint64_t region_number(const std::vector<std::string>& regions, const std::string& region) {
  // Above what a node without regions counts to in a millisecond.
  constexpr std::uint64_t kFirstOfLength = kRegionNumbers / 10;
  if (KV_PLANTED(kRegionsShareIds)) return kFirstOfLength;
  std::set<std::uint64_t> taken;
  const auto number_for = [&](const std::string& name) {
    std::uint64_t number = stable_hash(name) % (kRegionNumbers - kFirstOfLength);
    while (taken.contains(number)) number = (number + 1) % (kRegionNumbers - kFirstOfLength);
    return number;
  };
  for (const std::string& name : regions)
    if (name < region) taken.insert(number_for(name));
  return kFirstOfLength + number_for(region);
}

std::optional<StreamId> first_after(const StreamId& last, std::uint64_t ms, std::uint64_t region) {
  if (ms != last.ms) return ms > last.ms ? std::optional(StreamId{ms, region}) : std::nullopt;
  const std::uint64_t step =
      region == 0
          ? 1
          : 1 + (region + kRegionNumbers - 1 - last.number % kRegionNumbers) % kRegionNumbers;
  if (last.number > kMostNumber - step) return std::nullopt;
  return StreamId{ms, last.number + step};
}

std::optional<StreamId> to_id(std::string_view text, std::uint64_t number) {
  const std::size_t dash = text.find('-');
  const auto ms = to_unsigned(text.substr(0, dash));
  const auto given =
      dash == std::string_view::npos ? std::optional(number) : to_unsigned(text.substr(dash + 1));
  if (!ms.has_value() || !given.has_value()) return std::nullopt;
  return StreamId{*ms, *given};
}

std::optional<std::vector<StreamId>> to_ids(const std::vector<std::string>& args,
                                            std::size_t from) {
  std::vector<StreamId> ids;
  for (std::size_t i = from; i < args.size(); ++i) {
    const auto id = to_id(args[i]);
    if (!id.has_value()) return std::nullopt;
    ids.push_back(*id);
  }
  std::sort(ids.begin(), ids.end());
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  return ids;
}

RedisReply not_an_id() {
  return RedisReply::error("ERR Invalid stream ID specified as stream command argument");
}

namespace {

IdLimit to_limit(std::string_view text, std::uint64_t number, const char* word,
                 std::optional<StreamId> (*inwards)(const StreamId&)) {
  if (text == "-") return {{}};
  if (text == "+") return {kLastId};
  const bool excludes = text.size() > 1 && text.front() == '(';
  const auto id = to_id(excludes ? text.substr(1) : text, number);
  if (!id.has_value()) return {{}, not_an_id()};
  const auto limit = excludes ? inwards(*id) : id;
  if (limit.has_value()) return {*limit};
  return {{}, RedisReply::error(absl::StrCat("ERR invalid ", word, " ID for the interval"))};
}

}  // namespace

IdLimit to_first_id(std::string_view text) { return to_limit(text, 0, "start", after); }
IdLimit to_last_id(std::string_view text) { return to_limit(text, kMostNumber, "end", before); }

std::vector<std::string_view> words_in(std::string_view text, char separator, std::size_t most) {
  std::vector<std::string_view> words;
  while (words.size() + 1 < most) {
    const std::size_t end = text.find(separator);
    if (end == std::string_view::npos) break;
    words.push_back(text.substr(0, end));
    text.remove_prefix(end + 1);
  }
  words.push_back(text);
  return words;
}

std::string sorted_text(const StreamId& id) {
  return sorted_number(id.ms) + sorted_number(id.number);
}

std::optional<StreamId> take_sorted(std::string_view& text) {
  const auto ms = take_number(text);
  const auto number = ms.has_value() ? take_number(text) : std::nullopt;
  return number.has_value() ? std::optional(StreamId{*ms, *number}) : std::nullopt;
}

}  // namespace kv::redis
