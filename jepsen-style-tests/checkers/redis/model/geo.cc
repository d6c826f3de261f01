// Geospatial commands: sorted sets whose scores are geohashes. Distances are in km.
#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <numbers>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/checkers/redis/model/words.h"

namespace kv::check::model {
namespace {

constexpr int kBitsOfAxis = 26;
constexpr double kMostLatitude = 85.05112878;
constexpr double kEarthRadiusKm = 6372.797560856;

struct Place {
  double longitude = 0;
  double latitude = 0;
};

Place place_at(const Words& args, std::size_t at) {
  return {std::stod(args[at]), std::stod(args[at + 1])};
}

// Each bit halves the range of the longitude or the latitude, in turn.
std::int64_t geohash(Place place, double most_latitude) {
  const auto cell = [](double degrees, double most) {
    return static_cast<std::int64_t>((degrees + most) / (2 * most) * (1 << kBitsOfAxis));
  };
  const std::int64_t x = cell(place.longitude, 180);
  const std::int64_t y = cell(place.latitude, most_latitude);
  std::int64_t hash = 0;
  for (int bit = kBitsOfAxis - 1; bit >= 0; --bit)
    hash = 4 * hash + 2 * (x >> bit & 1) + (y >> bit & 1);
  return hash;
}

// The middle of the cell.
Place place_of(const std::string& score) {
  const std::int64_t hash = number(score);
  const auto degrees = [hash](int axis, double most) {
    std::int64_t cell = 0;
    for (int bit = kBitsOfAxis - 1; bit >= 0; --bit)
      cell = 2 * cell + (hash >> (2 * bit + axis) & 1);
    return (static_cast<double>(cell) + 0.5) / (1 << kBitsOfAxis) * 2 * most - most;
  };
  return {degrees(1, 180), degrees(0, kMostLatitude)};
}

double km_between(Place a, Place b) {
  constexpr double kRadians = std::numbers::pi / 180;
  const double u = std::sin((b.latitude - a.latitude) * kRadians / 2);
  const double v = std::sin((b.longitude - a.longitude) * kRadians / 2);
  const double narrowing = std::cos(a.latitude * kRadians) * std::cos(b.latitude * kRadians);
  return 2 * kEarthRadiusKm * std::asin(std::sqrt(u * u + narrowing * v * v));
}

// The last digits depend on how a server rounds.
std::string near(double exact, std::string_view told) {
  std::string text(told);
  return std::abs(std::strtod(text.c_str(), nullptr) - exact) < 0.001 ? text : absl::StrCat(exact);
}

std::string add_places(const Call& call) {
  const Words& args = call.args;
  Items& scores = call.keys.make(args[1], Type::kSorted).items;
  const std::size_t before = scores.size();
  for (std::size_t i = 2; i < args.size(); i += 3)
    scores[args[i + 2]] = absl::StrCat(geohash(place_at(args, i), kMostLatitude));
  return absl::StrCat(scores.size() - before);
}

// GEOPOS and GEOHASH name one member.
std::string show_place(const Call& call) {
  const Words& args = call.args;
  Items scores = call.keys.copy_of(args[1], Type::kSorted).items;
  if (args[0] == "GEODIST") {
    if (!scores.contains(args[2]) || !scores.contains(args[3])) return kNil;
    return near(km_between(place_of(scores[args[2]]), place_of(scores[args[3]])), call.told);
  }
  if (!scores.contains(args[2])) return listed({kNil});
  const Place place = place_of(scores[args[2]]);
  if (args[0] == "GEOPOS") {
    const Words places = items_in(call.told);
    Words told = items_in(places.empty() ? std::string_view() : places[0]);
    told.resize(2);
    return listed({listed({near(place.longitude, told[0]), near(place.latitude, told[1])})});
  }
  constexpr std::string_view kDigits = "0123456789bcdefghjkmnpqrstuvwxyz";
  std::string text;
  for (int shift = 2 * kBitsOfAxis - 5; shift >= 0; shift -= 5)
    text += kDigits[static_cast<std::size_t>(geohash(place, 90) >> shift & 31)];
  return listed({text + "0"});
}

// Within a circle, in any order.
std::string search_places(const Call& call) {
  const Words& args = call.args;
  const std::string& name = args[0];
  const bool is_search = name.starts_with("GEOSEARCH");
  const std::size_t from = name == "GEOSEARCHSTORE" ? 2 : 1;
  const std::size_t at = from + (is_search ? 2 : 1);
  Items scores = call.keys.copy_of(args[from], Type::kSorted).items;
  if (!scores.empty()) {
    const bool is_member = name.starts_with("GEORADIUSBYMEMBER") || has_word(args, "FROMMEMBER");
    if (is_member && !scores.contains(args[at])) throw Unfit("no such member");
    const Place middle = is_member ? place_of(scores[args[at]]) : place_at(args, at);
    const double km = std::stod(behind(args, "km", -1));
    std::erase_if(scores,
                  [&](const auto& item) { return km_between(middle, place_of(item.second)) > km; });
  }
  if (from == 2 || has_word(args, "STORE"))
    return call.keys.store(from == 2 ? args[1] : args.back(),
                           {.type = Type::kSorted, .items = scores});
  Words told = items_in(call.told);
  std::sort(told.begin(), told.end());
  return !told.empty() && told == names_of(scores) ? std::string(call.told)
                                                   : listed(names_of(scores));
}

}  // namespace

std::vector<Family> geo_commands() {
  return {{add_places, "", "GEOADD"},
          {show_place, "GEODIST GEOHASH GEOPOS"},
          {search_places, "GEORADIUSBYMEMBER_RO GEORADIUS_RO GEOSEARCH",
           "GEORADIUS GEORADIUSBYMEMBER GEOSEARCHSTORE"}};
}

}  // namespace kv::check::model
