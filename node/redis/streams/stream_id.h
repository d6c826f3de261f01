// What the entries of a stream are known by: a time in milliseconds, and a number among those of the same one.
#pragma once

#include <compare>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/messages/redis_reply.h"

namespace kv::redis {

struct StreamId {
  std::uint64_t ms = 0;
  std::uint64_t number = 0;
  auto operator<=>(const StreamId&) const = default;
  bool is_zero() const { return ms == 0 && number == 0; }
};

constexpr std::uint64_t kMostNumber = std::numeric_limits<std::uint64_t>::max();
constexpr StreamId kLastId{kMostNumber, kMostNumber};

std::string to_string(const StreamId& id);  // "1526919030474-55"
inline RedisReply reply_of(const StreamId& id) { return RedisReply::of(to_string(id)); }

inline RedisReply reply_of_count(std::size_t count) {
  return RedisReply::of(static_cast<std::int64_t>(count));
}

std::optional<StreamId> after(const StreamId& id);  // none: it is the last one there can be
std::optional<StreamId> before(const StreamId& id);

// With regions, the numbers that XADD chooses end in the six digits of its region. They follow from
// the region's name, so they stay when other regions come and go. `regions`: all, sorted.
constexpr std::uint64_t kRegionNumbers = 1'000'000;
std::uint64_t region_number(const std::vector<std::string>& regions, const std::string& region);
// The first id after `last` that has this time and is the region's (0: there are no regions); none:
// there is no such id.
std::optional<StreamId> first_after(const StreamId& last, std::uint64_t ms, std::uint64_t region);

// As clients write it. `number`: if it is left out.
std::optional<StreamId> to_id(std::string_view text, std::uint64_t number = 0);
RedisReply not_an_id();
// Of all arguments from that place on: ascending, each once. None: one of them is no id.
std::optional<std::vector<StreamId>> to_ids(const std::vector<std::string>& args, std::size_t from);

// One end of a range: "-", "+", an id, or "(" and an id that is not part of it.
struct IdLimit {
  StreamId id{};
  RedisReply error{};
};
IdLimit to_first_id(std::string_view text);
IdLimit to_last_id(std::string_view text);

// What a stored text is made of; the last of `most` words is all that is left.
std::vector<std::string_view> words_in(std::string_view text, char separator,
                                       std::size_t most = std::numeric_limits<std::size_t>::max());

// A text that is ordered as ids are.
std::string sorted_text(const StreamId& id);
// Takes it off the beginning; none: there is no such text.
std::optional<StreamId> take_sorted(std::string_view& text);

}  // namespace kv::redis
