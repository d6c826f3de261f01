// Lists. Elements that nodes push at the same time are all there; one that two nodes pop at the same time is popped twice.
#include <algorithm>
#include <cstdlib>
#include <functional>
#include <optional>
#include <utility>

#include "node/redis/key/position.h"
#include "node/redis/table/commands.h"
#include "node/ring/topology.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;
using Span = Order::Span;

RedisReply length(std::size_t size) { return RedisReply::of(static_cast<std::int64_t>(size)); }

// A key exists as long as it holds something, and its time goes with it.
void remove_positions(Key& key, const std::vector<std::string>& positions) {
  if (key.writes().must_clear_when_empty() && positions.size() == key.list().positions().size())
    return key.writes().clear_key();
  for (const std::string& position : positions) key.list().remove(position);
}

std::vector<std::string> positions_in(Key& key, Span span) {
  std::vector<std::string> positions;
  for (Order::Element& element : key.list().positions().in(span))
    positions.push_back(std::move(element.name));
  return positions;
}

// The position at a place; none: there is no such place.
std::optional<std::string> position_at(Key& key, std::int64_t place) {
  const Span span = span_of(place, place, key.list().positions().size());
  if (span.size() == 0) return std::nullopt;
  return key.list().positions().at(span.first).name;
}

// ---- At the ends ------------------------------------------------------------------------------------------------------

RedisReply push(Call& call, bool at_end, bool only_present) {
  if (call.key.view().is_other_than(KeyType::kList)) return wrong_type();
  const Order& order = call.key.list().positions();
  const std::size_t size = order.size();
  if (size == 0 && only_present) return length(0);
  std::string next;
  if (size > 0) next = order.at(at_end ? size - 1 : 0).name;
  // Until all nodes use the time, the pushes of those that do would always count as the newest.
  const KeyView& view = call.key.view();
  const WallMs now =
      view.keyspace().replica().voted_format() >= kMergeFormat ? view.now() : WallMs{};
  for (std::size_t i = 2; i < call.args.size(); ++i) {
    next = position_of_push(next, at_end, now, call.rng);
    call.key.list().put(next, call.args[i]);
  }
  return length(size + call.args.size() - 2);
}
RedisReply lpush(Call& call) { return push(call, false, false); }
RedisReply rpush(Call& call) { return push(call, true, false); }
RedisReply lpushx(Call& call) { return push(call, false, true); }
RedisReply rpushx(Call& call) { return push(call, true, true); }

RedisReply replace_list(Call& call) {
  call.key.writes().clear_key();
  std::string next;
  for (std::size_t i = 2; i < call.args.size(); ++i) {
    next = position_between(next, "", call.rng);
    call.key.list().put(next, call.args[i]);
  }
  return length(call.args.size() - 2);
}

// Of the first elements, or of the last, backwards: without those that are being moved elsewhere.
std::vector<std::string> free_positions(Key& key, bool at_end, std::size_t count) {
  std::vector<std::string> found;
  const Order& order = key.list().positions();
  for (std::size_t i = 0; i < order.size() && found.size() < count; ++i) {
    std::string position = order.at(at_end ? order.size() - 1 - i : i).name;
    if (!key.list().is_reserved(position)) found.push_back(std::move(position));
  }
  return found;
}

// For moving an element to another list: there first, then away from here.
RedisReply reserve(Call& call) {
  constexpr std::int64_t kReservedMs = 5000;
  if (call.key.view().is_other_than(KeyType::kList)) return wrong_type();
  const auto found = free_positions(call.key, is_word(call.args[2], "RIGHT"), 1);
  if (found.empty()) return {};
  call.key.list().reserve(found.front(), kReservedMs);
  return RedisReply::list(Kind::kArray, {RedisReply::of(found.front()),
                                         RedisReply::of(call.key.list().get(found.front()))});
}
RedisReply remove_reserved(Call& call) {
  const Order& order = call.key.list().positions();
  const std::size_t rank = order.count_before(0, call.args[2]);
  if (rank < order.size() && order.at(rank).name == call.args[2])
    remove_positions(call.key, {call.args[2]});
  call.key.list().reserve(call.args[2], 0);
  return RedisReply::ok();
}
RedisReply free_reserved(Call& call) {
  call.key.list().reserve(call.args[2], 0);
  return RedisReply::ok();
}

RedisReply pop_ends(Call& call, bool at_end) {
  if (call.args.size() > 3) return wrong_number_of_arguments(call.args[0]);
  const bool is_one = call.args.size() == 2;
  const auto count = is_one ? std::optional<std::int64_t>(1) : to_number(call.args[2]);
  if (!count.has_value() || *count < 0)
    return RedisReply::error("ERR value is out of range, must be positive");
  if (call.key.view().is_other_than(KeyType::kList)) return wrong_type();
  const std::vector<std::string> positions =
      free_positions(call.key, at_end, static_cast<std::size_t>(*count));
  if (positions.empty() && (*count > 0 || call.key.view().type() == KeyType::kNone))
    return is_one ? RedisReply{} : no_array();
  std::vector<std::string> elements;
  elements.reserve(positions.size());
  for (const std::string& position : positions) elements.push_back(call.key.list().get(position));
  if (!positions.empty()) remove_positions(call.key, positions);
  return is_one ? RedisReply::of(std::move(elements.front()))
                : RedisReply::texts(Kind::kArray, std::move(elements));
}
RedisReply lpop(Call& call) { return pop_ends(call, false); }
RedisReply rpop(Call& call) { return pop_ends(call, true); }

// ---- Reads ------------------------------------------------------------------------------------------------------------

RedisReply llen(Call& call) {
  if (call.key.view().is_other_than(KeyType::kList)) return wrong_type();
  return length(call.key.list().positions().size());
}

RedisReply lrange(Call& call) {
  const auto first = to_number(call.args[2]);
  const auto last = to_number(call.args[3]);
  if (!first.has_value() || !last.has_value()) return not_a_number();
  if (call.key.view().is_other_than(KeyType::kList)) return wrong_type();
  const Span span = span_of(*first, *last, call.key.list().positions().size());
  return RedisReply::list(Kind::kArray, call.key.list().values_in(span));
}

RedisReply lindex(Call& call) {
  const auto place = to_number(call.args[2]);
  if (!place.has_value()) return not_a_number();
  if (call.key.view().is_other_than(KeyType::kList)) return wrong_type();
  const auto position = position_at(call.key, *place);
  return position.has_value() ? RedisReply::of(call.key.list().get(*position)) : RedisReply{};
}

struct PosWords {
  std::int64_t rank = 1;  // the first one found is this; from the end if it is negative
  std::optional<std::int64_t> count{};
  std::int64_t most = 0;  // elements that are compared; 0: all
};

RedisReply read_pos_words(const Args& args, PosWords& words) {
  for (std::size_t i = 3; i < args.size(); i += 2) {
    if (i + 1 == args.size()) return syntax_error();
    const auto number = to_number(args[i + 1]);
    if (!number.has_value()) return not_a_number();
    if (is_word(args[i], "RANK")) {
      if (*number == 0)
        return RedisReply::error(
            "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or "
            "use negative to start from the end of the list");
      words.rank = *number;
    } else if (is_word(args[i], "COUNT")) {
      if (*number < 0) return RedisReply::error("ERR COUNT can't be negative");
      words.count = *number;
    } else if (is_word(args[i], "MAXLEN")) {
      if (*number < 0) return RedisReply::error("ERR MAXLEN can't be negative");
      words.most = *number;
    } else {
      return syntax_error();
    }
  }
  return {};
}

// Until `visit` returns false, or has had `most`: in their order, or from the end. Many are read
// over several turns.
void visit_elements(Key& key, bool from_end,
                    const std::function<bool(std::size_t place, const std::string& element)>& visit,
                    std::size_t most = kNoLimit) {
  constexpr std::size_t kNearby = 256;  // where most are found that are looked for
  const std::size_t size = key.list().positions().size();
  const auto place = [&](std::size_t i) { return from_end ? size - 1 - i : i; };
  const std::size_t count = std::min(size, most);
  for (std::size_t i = 0; i < std::min(count, kNearby); ++i)
    if (!visit(place(i), key.list().get(key.list().positions().at(place(i)).name))) return;
  if (count <= kNearby) return;
  const Span rest = from_end ? Span{size - count, size - kNearby} : Span{kNearby, count};
  const auto elements = key.elements().in_span(rest, layout::kListField);
  for (std::size_t i = kNearby; i < kNearby + elements.size(); ++i)
    if (!visit(place(i), elements[place(i) - rest.first].second)) return;
}

RedisReply lpos(Call& call) {
  PosWords words;
  if (RedisReply error = read_pos_words(call.args, words); error.is_error()) return error;
  if (call.key.view().is_other_than(KeyType::kList)) return wrong_type();
  std::int64_t to_skip = std::abs(words.rank) - 1;
  std::vector<RedisReply> found;
  const auto compare = [&](std::size_t place, const std::string& element) {
    if (element == call.args[2] && to_skip-- <= 0) found.push_back(length(place));
    const std::int64_t wanted = words.count.value_or(1);
    const bool is_enough = wanted > 0 && static_cast<std::int64_t>(found.size()) == wanted;
    return !is_enough;
  };
  visit_elements(call.key, words.rank < 0, compare,
                 words.most == 0 ? kNoLimit : static_cast<std::size_t>(words.most));
  if (words.count.has_value()) return RedisReply::list(Kind::kArray, std::move(found));
  return found.empty() ? RedisReply{} : std::move(found.front());
}

// ---- In the middle ----------------------------------------------------------------------------------------------------

RedisReply lset(Call& call) {
  const auto place = to_number(call.args[2]);
  if (!place.has_value()) return not_a_number();
  if (call.key.view().is_other_than(KeyType::kList)) return wrong_type();
  if (call.key.list().positions().size() == 0) return RedisReply::error("ERR no such key");
  const auto position = position_at(call.key, *place);
  if (!position.has_value()) return RedisReply::error("ERR index out of range");
  call.key.list().put(*position, call.args[3]);
  return RedisReply::ok();
}

RedisReply linsert(Call& call) {
  const bool after = is_word(call.args[2], "AFTER");
  if (!after && !is_word(call.args[2], "BEFORE")) return syntax_error();
  if (call.key.view().is_other_than(KeyType::kList)) return wrong_type();
  const std::size_t size = call.key.list().positions().size();
  if (size == 0) return length(0);
  std::optional<std::size_t> next;
  visit_elements(call.key, false, [&](std::size_t place, const std::string& element) {
    if (element == call.args[3]) next = after ? place + 1 : place;
    return !next.has_value();
  });
  if (!next.has_value()) return RedisReply::of(-1);
  const auto position = [&](std::size_t place) {
    return call.key.list().positions().at(place).name;
  };
  call.key.list().put(position_between(*next == 0 ? "" : position(*next - 1),
                                       *next == size ? "" : position(*next), call.rng),
                      call.args[4]);
  return length(size + 1);
}

// The first `count` that are equal; from the end if it is negative; all if it is 0.
RedisReply lrem(Call& call) {
  const auto count = to_number(call.args[2]);
  if (!count.has_value()) return not_a_number();
  if (call.key.view().is_other_than(KeyType::kList)) return wrong_type();
  std::vector<std::string> equal;
  visit_elements(call.key, *count < 0, [&](std::size_t place, const std::string& element) {
    if (element == call.args[3]) equal.push_back(call.key.list().positions().at(place).name);
    return *count == 0 || static_cast<std::int64_t>(equal.size()) < std::abs(*count);
  });
  if (!equal.empty()) remove_positions(call.key, equal);
  return length(equal.size());
}

RedisReply ltrim(Call& call) {
  const auto first = to_number(call.args[2]);
  const auto last = to_number(call.args[3]);
  if (!first.has_value() || !last.has_value()) return not_a_number();
  if (call.key.view().is_other_than(KeyType::kList)) return wrong_type();
  const std::size_t size = call.key.list().positions().size();
  const Span kept = span_of(*first, *last, size);
  std::vector<std::string> gone = positions_in(call.key, {0, kept.first});
  for (std::string& position : positions_in(call.key, {kept.end, size}))
    gone.push_back(std::move(position));
  if (!gone.empty()) remove_positions(call.key, gone);
  return RedisReply::ok();
}

}  // namespace

std::vector<Command> list_commands() {
  return {
      {"LPUSH", -3, kWrite, lpush},
      {"RPUSH", -3, kWrite, rpush},
      {"LPUSHX", -3, kWrite, lpushx, "lpush"},
      {"RPUSHX", -3, kWrite, rpushx, "rpush"},
      {"LPOP", -2, kWrite | kFreesSpace, lpop},
      {"RPOP", -2, kWrite | kFreesSpace, rpop},
      {"LLEN", 2, kRead, llen},
      {"LRANGE", 4, kRead, lrange},
      {"LINDEX", 3, kRead, lindex},
      {"LPOS", -3, kRead, lpos},
      {"LSET", 4, kWrite, lset},
      {"LINSERT", 5, kWrite, linsert},
      {"LREM", 4, kWrite | kFreesSpace, lrem},
      {"LTRIM", 4, kWrite | kFreesSpace, ltrim},
      {kPutBackLeft, -3, kWrite | kFreesSpace, lpush},
      {kPutBackRight, -3, kWrite | kFreesSpace, rpush},
      {kReplaceList, -3, kWrite, replace_list, "sortstore"},
      {kReserve, 3, kWrite | kNoEvent | kAddsNoData, reserve},
      {kRemoveReserved, 3, kWrite | kPreauthorized | kFreesSpace, remove_reserved},
      {kFreeReserved, 3, kWrite | kNoEvent | kPreauthorized | kFreesSpace, free_reserved},
  };
}

}  // namespace kv::redis
