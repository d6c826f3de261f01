// Sorted sets. The score of a member is a value that can be added to, so that concurrent ZINCRBYs all count.
#include <algorithm>
#include <cmath>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "node/redis/generic/pick.h"
#include "node/redis/key/fractions.h"
#include "node/redis/key/names.h"
#include "node/redis/table/commands.h"
#include "node/ring/topology.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;
using Element = Order::Element;
using Span = Order::Span;

RedisReply score_reply(double score) { return {Kind::kDouble, from_score(score)}; }

RedisReply listed(std::vector<Element> elements, bool with_scores) {
  std::vector<RedisReply> items;
  items.reserve(elements.size() * (with_scores ? 2 : 1));
  for (Element& element : elements) {
    items.push_back(RedisReply::of(std::move(element.name)));
    if (with_scores) items.push_back(score_reply(element.score));
  }
  return RedisReply::list(with_scores ? Kind::kPairs : Kind::kArray, std::move(items));
}

// A key exists as long as it holds something, and its time goes with it.
void remove(Key& key, const std::vector<Element>& elements) {
  if (key.writes().must_clear_when_empty() && elements.size() == key.sorted_set().scores().size())
    return key.writes().clear_key();
  for (const Element& element : elements) key.sorted_set().remove(score_place(element.name));
}

// ---- Ranges -----------------------------------------------------------------------------------------------------------

enum class By { kRank, kScore, kName };

RedisReply not_a_limit(By by) {
  return by == By::kRank    ? not_a_number()
         : by == By::kScore ? RedisReply::error("ERR min or max is not a float")
                            : RedisReply::error("ERR min or max not valid string range item");
}

// The number of elements before a limit: "5", "(5" or "-inf"; "[a", "(a", "-" or "+". An element that the limit names is one of them if
// `after` says so, unless the limit begins with "(".
std::optional<std::size_t> place_of(const Order& order, By by, const std::string& limit,
                                    bool after) {
  const bool excludes = limit.starts_with('(');
  if (by == By::kScore) {
    const auto score = to_score(std::string_view(limit).substr(excludes ? 1 : 0));
    if (!score.has_value()) return std::nullopt;
    if (after == excludes) return order.count_before(*score, "");
    return *score == HUGE_VAL ? order.size()
                              : order.count_before(std::nextafter(*score, HUGE_VAL), "");
  }
  if (limit == "-") return 0;
  if (limit == "+") return order.size();
  if (!excludes && !limit.starts_with('[')) return std::nullopt;
  const std::string name = stored_name(limit.substr(1));
  // Their scores are taken to be equal, so that the names ascend.
  std::size_t before = 0;
  for (std::size_t end = order.size(); before < end;) {
    const std::size_t middle = before + (end - before) / 2;
    const std::string found = order.at(middle).name;
    if (found < name || (found == name && after != excludes))
      before = middle + 1;
    else
      end = middle;
  }
  return before;
}

std::optional<Span> ranks(const std::string& first, const std::string& last, std::size_t size) {
  const auto from = to_number(first);
  const auto to = to_number(last);
  if (!from.has_value() || !to.has_value()) return std::nullopt;
  return span_of(*from, *to, size);
}

struct Range {
  By by = By::kRank;
  bool is_reversed = false;
  bool with_scores = false;
  std::int64_t offset = 0;
  std::int64_t count = -1;  // negative: all
};

// What follows the two limits; an error, or null.
RedisReply read_words(const Args& args, std::size_t at, bool may_choose, Range& range) {
  bool has_limit = false;
  for (; at < args.size(); ++at) {
    if (is_word(args[at], "WITHSCORES") && range.by != By::kName) {
      range.with_scores = true;
    } else if (may_choose && is_word(args[at], "BYSCORE")) {
      range.by = By::kScore;
    } else if (may_choose && is_word(args[at], "BYLEX") && !range.with_scores) {
      range.by = By::kName;
    } else if (may_choose && is_word(args[at], "REV")) {
      range.is_reversed = true;
    } else if (is_word(args[at], "LIMIT") && at + 2 < args.size()) {
      const auto offset = to_number(args[at + 1]);
      const auto count = to_number(args[at + 2]);
      if (!offset.has_value() || !count.has_value()) return not_a_number();
      range.offset = *offset;
      range.count = *count;
      has_limit = true;
      at += 2;
    } else {
      return syntax_error();
    }
  }
  if (has_limit && range.by == By::kRank)
    return RedisReply::error(
        "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
  return {};
}

// None: a limit cannot be read.
std::optional<Span> places_of(const Order& order, const Range& range, const std::string& first,
                              const std::string& last) {
  Span span;
  if (range.by == By::kRank) {
    const auto found = ranks(first, last, order.size());
    if (!found.has_value()) return std::nullopt;
    span = range.is_reversed && found->size() > 0
               ? Span{order.size() - found->end, order.size() - found->first}
               : *found;
  } else {
    const auto begin = place_of(order, range.by, range.is_reversed ? last : first, false);
    const auto end = place_of(order, range.by, range.is_reversed ? first : last, true);
    if (!begin.has_value() || !end.has_value()) return std::nullopt;
    if (*begin < *end) span = {*begin, *end};
  }
  const std::size_t skipped = range.offset < 0
                                  ? span.size()
                                  : std::min(span.size(), static_cast<std::size_t>(range.offset));
  const std::size_t left = span.size() - skipped;
  const std::size_t taken =
      range.count < 0 ? left : std::min(left, static_cast<std::size_t>(range.count));
  return range.is_reversed ? Span{span.end - skipped - taken, span.end - skipped}
                           : Span{span.first + skipped, span.first + skipped + taken};
}

// By their stored names, in the order of the answer. None: a limit cannot be read.
std::optional<std::vector<Element>> find(const Order& order, const Range& range,
                                         const std::string& first, const std::string& last) {
  const std::optional<Span> span = places_of(order, range, first, last);
  if (!span.has_value()) return std::nullopt;
  std::vector<Element> elements = order.in(*span);
  if (range.is_reversed) std::reverse(elements.begin(), elements.end());
  return elements;
}

RedisReply show(Call& call, Range range, bool may_choose = false) {
  if (RedisReply error = read_words(call.args, 4, may_choose, range); error.is_error())
    return error;
  if (call.key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  auto found = find(call.key.sorted_set().scores(), range, call.args[2], call.args[3]);
  return found.has_value()
             ? listed(call.key.elements().with_full_names(*std::move(found)), range.with_scores)
             : not_a_limit(range.by);
}
RedisReply zrange(Call& call) { return show(call, {}, true); }
RedisReply zrevrange(Call& call) { return show(call, {By::kRank, true}); }
RedisReply zrangebyscore(Call& call) { return show(call, {By::kScore}); }
RedisReply zrevrangebyscore(Call& call) { return show(call, {By::kScore, true}); }
RedisReply zrangebylex(Call& call) { return show(call, {By::kName}); }
RedisReply zrevrangebylex(Call& call) { return show(call, {By::kName, true}); }

RedisReply count_or_remove(Call& call, By by, bool removes) {
  if (call.key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  const Order& order = call.key.sorted_set().scores();
  const std::optional<Span> found = places_of(order, {by}, call.args[2], call.args[3]);
  if (!found.has_value()) return not_a_limit(by);
  if (removes && found->size() > 0)
    remove(call.key, call.key.elements().with_full_names(order.in(*found)));
  return RedisReply::of(static_cast<std::int64_t>(found->size()));
}
RedisReply zcount(Call& call) { return count_or_remove(call, By::kScore, false); }
RedisReply zlexcount(Call& call) { return count_or_remove(call, By::kName, false); }
RedisReply zremrangebyrank(Call& call) { return count_or_remove(call, By::kRank, true); }
RedisReply zremrangebyscore(Call& call) { return count_or_remove(call, By::kScore, true); }
RedisReply zremrangebylex(Call& call) { return count_or_remove(call, By::kName, true); }

// ---- Members ----------------------------------------------------------------------------------------------------------

RedisReply zcard(Call& call) {
  if (call.key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  return RedisReply::of(static_cast<std::int64_t>(call.key.sorted_set().scores().size()));
}

RedisReply score_or_null(Key& key, const std::string& member) {
  const auto score = to_score(key.sorted_set().get(score_place(member)).value_or(""));
  return score.has_value() ? score_reply(*score) : RedisReply{};
}

RedisReply zscore(Call& call) {
  if (call.key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  return score_or_null(call.key, call.args[2]);
}

RedisReply zmscore(Call& call) {
  if (call.key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  std::vector<RedisReply> scores;
  for (std::size_t i = 2; i < call.args.size(); ++i)
    scores.push_back(score_or_null(call.key, call.args[i]));
  return RedisReply::list(Kind::kArray, std::move(scores));
}

RedisReply rank(Call& call, bool from_end) {
  const bool with_score = call.args.size() == 4 && is_word(call.args[3], "WITHSCORE");
  if (call.args.size() > 3 && !with_score) return syntax_error();
  if (call.key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  const Order& order = call.key.sorted_set().scores();
  const std::string member = stored_name(call.args[2]);
  const auto score = to_score(call.key.sorted_set().get(score_place(call.args[2])).value_or(""));
  if (!score.has_value()) return {};
  const std::size_t before = order.count_before(*score, member);
  RedisReply place =
      RedisReply::of(static_cast<std::int64_t>(from_end ? order.size() - 1 - before : before));
  if (!with_score) return place;
  return RedisReply::list(Kind::kArray, {std::move(place), score_reply(*score)});
}
RedisReply zrank(Call& call) { return rank(call, false); }
RedisReply zrevrank(Call& call) { return rank(call, true); }

RedisReply zrem(Call& call) {
  if (call.key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  std::vector<Element> there;
  for (std::string& name : members_in(call.args))
    if (call.key.sorted_set().get(score_place(name)).has_value())
      there.push_back({0, std::move(name)});
  if (!there.empty()) remove(call.key, there);
  return RedisReply::of(static_cast<std::int64_t>(there.size()));
}

// ---- Scores -----------------------------------------------------------------------------------------------------------

bool has_merge_format(Key& key) {
  return key.view().keyspace().replica().voted_format() >= kMergeFormat;
}

RedisReply add_to(Key& key, const Place& member, double by) {
  const std::optional<std::string> stored = key.sorted_set().get(member);
  const double before = to_score(stored.value_or("0")).value_or(0);
  const double score = before + by;
  if (std::isnan(score)) return RedisReply::error("ERR resulting score is not a number (NaN)");
  RedisReply reply = score_reply(score);
  // The counters of earlier formats hold only integers.
  constexpr double kMostExact = 9e15;  // beyond, not every whole number has a double
  if (!has_merge_format(key) && std::isfinite(before) && std::trunc(by) == by &&
      std::abs(by) < kMostExact)
    key.sorted_set().increment(member, static_cast<std::int64_t>(by));
  else if (!increment_to(key, member, stored, reply.text))
    key.sorted_set().set(member, reply.text);
  return reply;
}

RedisReply zincrby(Call& call) {
  const auto by = to_score(call.args[2]);
  if (!by.has_value()) return not_a_decimal();
  if (call.key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  return add_to(call.key, score_place(call.args[3]), *by);
}

struct AddWords {
  bool only_new = false;
  bool only_present = false;
  bool only_greater = false;
  bool only_less = false;
  bool counts_changed = false;
  bool adds = false;

  bool admits(std::optional<double> before, double score) const {
    if (!before.has_value()) return !only_present;
    return !only_new && (!only_greater || score > *before) && (!only_less || score < *before);
  }
  Preference preference() const {
    if (only_greater) return Preference::kGreater;
    return only_less ? Preference::kLess : Preference::kLatest;
  }
};

// Returns the place of the first score.
std::size_t read_add_words(const Args& args, AddWords& words) {
  for (std::size_t at = 2; at < args.size(); ++at) {
    if (is_word(args[at], "NX"))
      words.only_new = true;
    else if (is_word(args[at], "XX"))
      words.only_present = true;
    else if (is_word(args[at], "GT"))
      words.only_greater = true;
    else if (is_word(args[at], "LT"))
      words.only_less = true;
    else if (is_word(args[at], "CH"))
      words.counts_changed = true;
    else if (is_word(args[at], "INCR"))
      words.adds = true;
    else
      return at;
  }
  return args.size();
}

RedisReply check_add(const Args& args, const AddWords& words, std::size_t first) {
  if (first == args.size() || (args.size() - first) % 2 != 0) return syntax_error();
  if (words.only_new && words.only_present)
    return RedisReply::error("ERR XX and NX options at the same time are not compatible");
  if (words.only_new + words.only_greater + words.only_less > 1)
    return RedisReply::error("ERR GT, LT, and/or NX options at the same time are not compatible");
  if (words.adds && args.size() - first > 2)
    return RedisReply::error("ERR INCR option supports a single increment-element pair");
  for (std::size_t at = first; at < args.size(); at += 2)
    if (!to_score(args[at]).has_value()) return not_a_decimal();
  return {};
}

RedisReply zadd(Call& call) {
  const Args& args = call.args;
  AddWords words;
  const std::size_t first = read_add_words(args, words);
  if (RedisReply error = check_add(args, words, first); error.is_error()) return error;
  if (call.key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  const bool is_new = call.key.view().type() == KeyType::kNone;
  const Preference preference =
      has_merge_format(call.key) ? words.preference() : Preference::kLatest;
  std::map<std::string_view, double> changed;  // by this command
  std::int64_t added = 0;
  std::int64_t moved = 0;
  for (std::size_t at = first; at < args.size(); at += 2) {
    const std::string& member = args[at + 1];
    const double given = *to_score(args[at]);
    const Place place = score_place(member);
    std::optional<double> before;
    if (const auto earlier = changed.find(member); earlier != changed.end())
      before = earlier->second;
    else if (!is_new)
      before = to_score(call.key.sorted_set().get(place).value_or(""));
    const double score = words.adds ? before.value_or(0) + given : given;
    if (!words.admits(before, score)) {
      if (words.adds) return {};
      continue;
    }
    if (words.adds) return add_to(call.key, place, given);
    // Another region may have changed it already, and that must not undo this command.
    if (before != score || call.key.region() != 0)
      call.key.sorted_set().set(place, from_score(score), preference);
    if (before == score) continue;
    if (at + 2 < args.size()) changed[member] = score;
    before.has_value() ? ++moved : ++added;
  }
  return RedisReply::of(words.counts_changed ? added + moved : added);
}

// ---- Some of them -----------------------------------------------------------------------------------------------------

RedisReply pop(Call& call, bool from_end) {
  const bool is_one = call.args.size() == 2;
  const auto count = is_one ? std::optional<std::int64_t>(1) : to_number(call.args[2]);
  if (call.args.size() > 3) return syntax_error();
  if (!count.has_value() || *count < 0)
    return RedisReply::error("ERR value is out of range, must be positive");
  if (call.key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  std::vector<Element> popped = call.key.elements().with_full_names(
      *find(call.key.sorted_set().scores(), {By::kRank, from_end, true, 0, *count}, "0", "-1"));
  if (!popped.empty()) remove(call.key, popped);
  RedisReply reply = listed(std::move(popped), true);
  if (is_one) reply.kind = Kind::kArray;
  return reply;
}
RedisReply zpopmin(Call& call) { return pop(call, false); }
RedisReply zpopmax(Call& call) { return pop(call, true); }

RedisReply zrandmember(Call& call) {
  const bool with_scores = call.args.size() == 4 && is_word(call.args[3], "WITHSCORES");
  if (call.args.size() > 3 && !with_scores) return syntax_error();
  if (call.key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  const Order& order = call.key.sorted_set().scores();
  if (call.args.size() == 2) {
    if (order.size() == 0) return {};
    return RedisReply::of(
        call.key.elements().with_full_names({order.at(call.rng.below(order.size()))}).front().name);
  }
  const auto count = to_number(call.args[2]);
  if (!count.has_value()) return not_a_number();
  const auto places = pick(*count, order.size(), call.rng);
  if (!places.has_value()) return out_of_range();
  std::vector<Element> picked;
  for (const std::size_t place : *places) picked.push_back(order.at(place));
  return listed(call.key.elements().with_full_names(std::move(picked)), with_scores);
}

RedisReply zscan(Call& call) {
  return call.key.view().is_other_than(KeyType::kSortedSet) ? wrong_type()
                                                            : scanned(call, layout::kSortedField);
}

}  // namespace

std::vector<Command> sorted_set_commands() {
  return {
      {"ZADD", -4, kWrite, zadd},
      {kPutBackScored, -4, kWrite | kFreesSpace, zadd},
      {"ZINCRBY", 4, kWrite, zincrby, "zincr"},
      {"ZREM", -3, kWrite | kFreesSpace, zrem},
      {"ZCARD", 2, kRead, zcard},
      {"ZSCORE", 3, kRead, zscore},
      {"ZMSCORE", -3, kRead, zmscore},
      {"ZRANK", -3, kRead, zrank},
      {"ZREVRANK", -3, kRead, zrevrank},
      {"ZCOUNT", 4, kRead, zcount},
      {"ZLEXCOUNT", 4, kRead, zlexcount},
      {"ZRANGE", -4, kRead, zrange},
      {"ZREVRANGE", -4, kRead, zrevrange},
      {"ZRANGEBYSCORE", -4, kRead, zrangebyscore},
      {"ZREVRANGEBYSCORE", -4, kRead, zrevrangebyscore},
      {"ZRANGEBYLEX", -4, kRead, zrangebylex},
      {"ZREVRANGEBYLEX", -4, kRead, zrevrangebylex},
      {"ZREMRANGEBYRANK", 4, kWrite | kFreesSpace, zremrangebyrank},
      {"ZREMRANGEBYSCORE", 4, kWrite | kFreesSpace, zremrangebyscore},
      {"ZREMRANGEBYLEX", 4, kWrite | kFreesSpace, zremrangebylex},
      {"ZPOPMIN", -2, kWrite | kFreesSpace, zpopmin},
      {"ZPOPMAX", -2, kWrite | kFreesSpace, zpopmax},
      {"ZRANDMEMBER", -2, kRead, zrandmember},
      {"ZSCAN", -3, kRead, zscan},
  };
}

}  // namespace kv::redis
