// Places in a sorted set: GEOADD, GEOSEARCH and the like. Each is a member whose score says where it is (geo.h).
#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/sorted_sets/geo.h"
#include "node/redis/table/commands.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;

// ---- What is given ------------------------------------------------------------------------------------------------------

// Each of these reads arguments from a place on: an error, or null.
RedisReply read_point(const Args& args, std::size_t at, GeoPoint& point) {
  const auto longitude = to_score(args[at]);
  const auto latitude = to_score(args[at + 1]);
  if (!longitude.has_value() || !latitude.has_value()) return not_a_decimal();
  point = {*longitude, *latitude};
  if (is_geo_point(point)) return {};
  return RedisReply::error(absl::StrFormat("ERR invalid longitude,latitude pair %f,%f",
                                           point.longitude, point.latitude));
}

RedisReply read_unit(const std::string& word, double& metres) {
  metres = is_word(word, "M")    ? 1
           : is_word(word, "KM") ? 1000
           : is_word(word, "FT") ? 0.3048
           : is_word(word, "MI") ? 1609.34
                                 : 0;
  return metres > 0 ? RedisReply{}
                    : RedisReply::error("ERR unsupported unit provided. please use M, KM, FT, MI");
}

struct GeoSearch {
  std::optional<std::string> member{};  // in the centre; none: the shape has it
  GeoShape shape{};
  double unit = 1;  // in metres
  bool has_centre = false;
  bool has_shape = false;
  bool with_distance = false;
  bool with_score = false;
  bool with_point = false;
  std::size_t count = 0;  // 0: all
  bool takes_any = false;
  bool is_sorted = false;
  bool is_descending = false;
  std::optional<std::string> target{};
  bool stores_distance = false;
};

RedisReply read_radius(const Args& args, std::size_t at, GeoSearch& search) {
  const auto radius = to_score(args[at]);
  if (!radius.has_value()) return RedisReply::error("ERR need numeric radius");
  if (*radius < 0) return RedisReply::error("ERR radius cannot be negative");
  RedisReply error = read_unit(args[at + 1], search.unit);
  search.shape.radius = *radius * search.unit;
  return error;
}

RedisReply read_box(const Args& args, std::size_t at, GeoSearch& search) {
  const auto width = to_score(args[at]);
  if (!width.has_value()) return RedisReply::error("ERR need numeric width");
  const auto height = to_score(args[at + 1]);
  if (!height.has_value()) return RedisReply::error("ERR need numeric height");
  if (*width < 0 || *height < 0) return RedisReply::error("ERR height or width cannot be negative");
  RedisReply error = read_unit(args[at + 2], search.unit);
  search.shape.is_box = true;
  search.shape.width = *width * search.unit;
  search.shape.height = *height * search.unit;
  return error;
}

// A word of any of these commands, which `at` then moves behind.
RedisReply read_search_word(const Args& args, std::size_t& at, GeoSearch& search) {
  const bool is_search = args[0].starts_with("GEOSEARCH");
  const bool may_store = args[0] == "GEORADIUS" || args[0] == "GEORADIUSBYMEMBER";
  const std::size_t more = args.size() - at - 1;
  const std::string word = absl::AsciiStrToUpper(args[at++]);
  if (word == "WITHDIST") return search.with_distance = true, RedisReply{};
  if (word == "WITHHASH") return search.with_score = true, RedisReply{};
  if (word == "WITHCOORD") return search.with_point = true, RedisReply{};
  if (word == "ANY") return search.takes_any = true, RedisReply{};
  if (word == "ASC" || word == "DESC") {
    search.is_sorted = true;
    search.is_descending = word == "DESC";
    return {};
  }
  if (word == "COUNT" && more > 0) {
    const auto count = to_number(args[at++]);
    if (!count.has_value()) return not_a_number();
    if (*count <= 0) return RedisReply::error("ERR COUNT must be > 0");
    search.count = static_cast<std::size_t>(*count);
    return {};
  }
  if ((word == "STORE" || word == "STOREDIST") && may_store && more > 0) {
    search.target = args[at++];
    search.stores_distance = word == "STOREDIST";
    return {};
  }
  if (word == "STOREDIST" && args[0] == "GEOSEARCHSTORE")
    return search.stores_distance = true, RedisReply{};
  if (!is_search) return syntax_error();
  if (word == "FROMMEMBER" && more > 0 && (!search.has_centre || search.member.has_value())) {
    search.has_centre = true;
    search.member = args[at++];
    return {};
  }
  if (word == "FROMLONLAT" && more > 1 && !search.member.has_value()) {
    search.has_centre = true;
    at += 2;
    return read_point(args, at - 2, search.shape.centre);
  }
  if (word == "BYRADIUS" && more > 1 && !search.shape.is_box) {
    search.has_shape = true;
    at += 2;
    return read_radius(args, at - 2, search);
  }
  if (word == "BYBOX" && more > 2 && (!search.has_shape || search.shape.is_box)) {
    search.has_shape = true;
    at += 3;
    return read_box(args, at - 3, search);
  }
  return syntax_error();
}

// Of GEOSEARCH, GEORADIUS and GEORADIUSBYMEMBER, and those that are made of them.
RedisReply read_search(const Args& args, GeoSearch& search) {
  std::size_t at = 2;
  const bool is_search = args[0].starts_with("GEOSEARCH");
  if (args[0] == "GEOSEARCHSTORE") search.target = args[at++ - 1];
  if (!is_search) {
    const bool is_by_member = args[0].starts_with("GEORADIUSBYMEMBER");
    if (is_by_member) search.member = args[at];
    RedisReply error = is_by_member ? RedisReply{} : read_point(args, at, search.shape.centre);
    at += is_by_member ? 1 : 2;
    if (!error.is_error()) error = read_radius(args, at, search);
    if (error.is_error()) return error;
    at += 2;
  }
  while (at < args.size())
    if (RedisReply error = read_search_word(args, at, search); error.is_error()) return error;
  const std::string name = absl::AsciiStrToLower(args[0]);
  if (search.target.has_value() && (search.with_distance || search.with_score || search.with_point))
    return RedisReply::error(
        absl::StrCat("ERR ", is_search ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS",
                     " is not compatible with WITHDIST, WITHHASH and WITHCOORD options"));
  if (is_search && !search.has_centre)
    return RedisReply::error(
        absl::StrCat("ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for ", name));
  if (is_search && !search.has_shape)
    return RedisReply::error(
        absl::StrCat("ERR exactly one of BYRADIUS and BYBOX can be specified for ", name));
  if (search.takes_any && search.count == 0)
    return RedisReply::error("ERR the ANY argument requires COUNT argument");
  return {};
}

// ---- What is found ------------------------------------------------------------------------------------------------------

std::optional<double> score_in(Key& key, const std::string& member) {
  return to_score(key.sorted_set().get(score_place(member)).value_or(""));
}
std::optional<GeoPoint> point_in(Key& key, const std::string& member) {
  const auto score = score_in(key, member);
  return score.has_value() ? geo_point(*score) : std::nullopt;
}

struct FoundPlace {
  Order::Element element;
  GeoPoint point;
  double distance = 0;
};

std::vector<FoundPlace> find_places(const Order& order, const GeoSearch& search) {
  const std::size_t enough = search.takes_any ? search.count : SIZE_MAX;
  std::vector<FoundPlace> found;
  for (const GeoScores& scores : scores_around(search.shape)) {
    const std::size_t first = order.count_before(static_cast<double>(scores.first), "");
    const std::size_t end = order.count_before(static_cast<double>(scores.end), "");
    for (Order::Element& element : order.in({first, std::max(first, end)})) {
      if (found.size() == enough) break;
      const auto point = geo_point(element.score);
      const auto distance = point.has_value() ? search.shape.distance_within(*point) : std::nullopt;
      if (distance.has_value()) found.push_back({std::move(element), *point, *distance});
    }
  }
  const bool is_sorted = search.is_sorted || (search.count > 0 && !search.takes_any);
  if (is_sorted)
    std::stable_sort(found.begin(), found.end(), [&](const FoundPlace& a, const FoundPlace& b) {
      return search.is_descending ? a.distance > b.distance : a.distance < b.distance;
    });
  if (search.count > 0 && found.size() > search.count) found.resize(search.count);
  return found;
}

RedisReply reply_of(const GeoPoint& point) {
  return RedisReply::list(Kind::kArray, {{Kind::kDouble, from_decimal(point.longitude)},
                                         {Kind::kDouble, from_decimal(point.latitude)}});
}

// With four digits behind the point.
RedisReply reply_of_distance(double distance) {
  constexpr std::int64_t kParts = 10'000;
  const auto parts = static_cast<std::int64_t>(std::llrint(distance * kParts));
  return RedisReply::of(absl::StrFormat("%d.%04d", parts / kParts, parts % kParts));
}

RedisReply describe(const FoundPlace& place, const GeoSearch& search) {
  std::vector<RedisReply> items{RedisReply::of(place.element.name)};
  if (search.with_distance) items.push_back(reply_of_distance(place.distance / search.unit));
  if (search.with_score)
    items.push_back(RedisReply::of(static_cast<std::int64_t>(place.element.score)));
  if (search.with_point) items.push_back(reply_of(place.point));
  return items.size() == 1 ? items.front() : RedisReply::list(Kind::kArray, std::move(items));
}

// What it answers, or members and scores for its target.
RedisReply search_places(Key& key, const Args& args) {
  if (key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  GeoSearch search;
  if (RedisReply error = read_search(args, search); error.is_error()) return error;
  std::vector<RedisReply> items;
  if (key.view().type() == KeyType::kNone) return RedisReply::list(Kind::kArray, {});
  if (search.member.has_value()) {
    const auto centre = point_in(key, *search.member);
    if (!centre.has_value()) return RedisReply::error("ERR could not decode requested zset member");
    search.shape.centre = *centre;
  }
  for (FoundPlace& place : find_places(key.sorted_set().scores(), search)) {
    place.element.name = key.elements().full_name(std::move(place.element.name));
    if (!search.target.has_value()) {
      items.push_back(describe(place, search));
      continue;
    }
    const double score =
        search.stores_distance ? place.distance / search.unit : place.element.score;
    items.push_back(RedisReply::of(std::move(place.element.name)));
    items.push_back(RedisReply::of(from_score(score)));
  }
  return RedisReply::list(Kind::kArray, std::move(items));
}

RedisReply geosearch(Call& call) { return search_places(call.key, call.args); }
RedisReply geosearch_for_several(Call& call) {
  return search_places(call.key, Args(call.args.begin() + 2, call.args.end()));
}

// ---- One by one ---------------------------------------------------------------------------------------------------------

RedisReply geoadd(Call& call) {
  const Args& args = call.args;
  std::size_t first = 2;
  while (first < args.size() &&
         (is_word(args[first], "NX") || is_word(args[first], "XX") || is_word(args[first], "CH")))
    ++first;
  if ((args.size() - first) % 3 != 0) return syntax_error();
  const auto is_given = [&](const char* word) {
    return std::any_of(args.begin() + 2, args.begin() + static_cast<std::ptrdiff_t>(first),
                       [&](const std::string& each) { return is_word(each, word); });
  };
  if (is_given("NX") && is_given("XX")) return syntax_error();
  Args add(args.begin(), args.begin() + static_cast<std::ptrdiff_t>(first));
  add.front() = "ZADD";
  for (std::size_t at = first; at < args.size(); at += 3) {
    GeoPoint point;
    if (RedisReply error = read_point(args, at, point); error.is_error()) return error;
    add.push_back(std::to_string(geo_score(point)));
    add.push_back(args[at + 2]);
  }
  Call adding{add, call.key, call.rng, call.cursors};
  return find_command("ZADD")->run(adding);
}

RedisReply geodist(Call& call) {
  const Args& args = call.args;
  double unit = 1;
  if (args.size() > 5) return syntax_error();
  if (args.size() == 5)
    if (RedisReply error = read_unit(args[4], unit); error.is_error()) return error;
  if (call.key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  const auto from = point_in(call.key, args[2]);
  const auto to = point_in(call.key, args[3]);
  if (!from.has_value() || !to.has_value()) return {};
  return reply_of_distance(geo_distance(*from, *to) / unit);
}

// Of each member that is named; `none`: of one that is not there.
template <typename Show>
RedisReply show_points(Call& call, const RedisReply& none, const Show& show) {
  if (call.key.view().is_other_than(KeyType::kSortedSet)) return wrong_type();
  std::vector<RedisReply> items;
  for (std::size_t i = 2; i < call.args.size(); ++i) {
    const auto point = point_in(call.key, call.args[i]);
    items.push_back(point.has_value() ? show(*point) : none);
  }
  return RedisReply::list(Kind::kArray, std::move(items));
}
RedisReply geopos(Call& call) {
  return show_points(call, no_array(), [](const GeoPoint& point) { return reply_of(point); });
}
RedisReply geohashes(Call& call) {
  return show_points(call, {},
                     [](const GeoPoint& point) { return RedisReply::of(geohash(point)); });
}

// ---- Into another key ---------------------------------------------------------------------------------------------------

void search_and_store(const Runner& runner, const Args& args, const Runner::Done& done) {
  GeoSearch search;
  const bool is_bad = read_search(args, search).is_error();
  Args find{kFindPlaces, args[args[0] == "GEOSEARCHSTORE" ? 2 : 1]};
  find.insert(find.end(), args.begin(), args.end());
  const bool is_source = search.target == find[1];
  runner.run(std::move(find),
             [runner, target = search.target, is_bad, is_source, done](RedisReply found) {
               if (found.is_error() || is_bad || !target.has_value()) return done(std::move(found));
               const auto size = static_cast<std::int64_t>(found.items.size() / 2);
               Args store{"DEL", *target};
               if (size > 0) store = filling(*target, KeyType::kSortedSet, is_source);
               for (RedisReply& item : found.items) store.push_back(std::move(item.text));
               runner.run(std::move(store), [done, size](RedisReply stored) {
                 done(stored.is_error() ? std::move(stored) : RedisReply::of(size));
               });
             });
}

}  // namespace

std::vector<Command> geo_commands() {
  return {
      {"GEOADD", -5, kWrite, geoadd, "zadd"},
      {"GEODIST", -4, kRead, geodist},
      {"GEOHASH", -2, kRead, geohashes},
      {"GEOPOS", -2, kRead, geopos},
      {"GEOSEARCH", -7, kRead, geosearch},
      {"GEORADIUS_RO", -6, kRead, geosearch},
      {"GEORADIUSBYMEMBER_RO", -5, kRead, geosearch},
      {kFindPlaces, -7, kRead, geosearch_for_several},
      {"GEORADIUS", -6, kWrite | kReadsFirstKey, search_and_store, kKeyAndStore, "georadiusstore"},
      {"GEORADIUSBYMEMBER", -5, kWrite | kReadsFirstKey, search_and_store, kKeyAndStore,
       "georadiusstore"},
      {"GEOSEARCHSTORE", -8, kWrite | kWritesFirstKey, search_and_store, kTwoKeys},
  };
}

}  // namespace kv::redis
