#include "node/redis/sorted_sets/geo.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <numbers>

namespace kv::redis {
namespace {

constexpr int kMostSteps = 26;
constexpr double kEarthRadius = 6372797.560856;  // the quadratic mean
constexpr double kHalfEquator = 20037726.37;     // of the map's projection

struct Degrees {
  double least = 0;
  double most = 0;
  double size() const { return most - least; }
};
constexpr Degrees kLongitudes{-180, 180};
constexpr Degrees kLatitudes{-85.05112878, 85.05112878};

double to_radians(double degrees) { return degrees * (std::numbers::pi / 180); }
double to_degrees(double radians) { return radians / (std::numbers::pi / 180); }

// One of the squares that the map is cut into: 2^step in each direction.
struct Square {
  std::uint32_t x = 0;  // from west to east
  std::uint32_t y = 0;  // from south to north
  int step = 0;
};

std::uint32_t place_of(double degrees, const Degrees& all, int step) {
  return static_cast<std::uint32_t>((degrees - all.least) / all.size() *
                                    static_cast<double>(std::uint64_t{1} << step));
}
Square square_of(const GeoPoint& point, int step, const Degrees& latitudes = kLatitudes) {
  return {place_of(point.longitude, kLongitudes, step), place_of(point.latitude, latitudes, step),
          step};
}

Degrees degrees_of(std::uint32_t place, const Degrees& all, int step) {
  const auto places = static_cast<double>(std::uint64_t{1} << step);
  return {all.least + place / places * all.size(), all.least + (place + 1) / places * all.size()};
}

// Puts a zero before each bit, and takes it out again.
std::uint64_t spread(std::uint64_t bits) {
  bits = (bits | bits << 16) & 0x0000ffff0000ffff;
  bits = (bits | bits << 8) & 0x00ff00ff00ff00ff;
  bits = (bits | bits << 4) & 0x0f0f0f0f0f0f0f0f;
  bits = (bits | bits << 2) & 0x3333333333333333;
  return (bits | bits << 1) & 0x5555555555555555;
}
std::uint32_t gathered(std::uint64_t bits) {
  bits &= 0x5555555555555555;
  bits = (bits | bits >> 1) & 0x3333333333333333;
  bits = (bits | bits >> 2) & 0x0f0f0f0f0f0f0f0f;
  bits = (bits | bits >> 4) & 0x00ff00ff00ff00ff;
  bits = (bits | bits >> 8) & 0x0000ffff0000ffff;
  return static_cast<std::uint32_t>(bits | bits >> 16);
}
std::uint64_t bits_of(const Square& square) { return spread(square.x) << 1 | spread(square.y); }

// Beyond the edge of the map is its other side.
std::uint32_t moved(std::uint32_t place, int by, int step) {
  return by == 0 ? place
                 : (place + static_cast<std::uint32_t>(by)) & ((std::uint32_t{1} << step) - 1);
}
Square beside(const Square& square, int x, int y) {
  return {moved(square.x, x, square.step), moved(square.y, y, square.step), square.step};
}

double latitude_distance(double a, double b) {
  return kEarthRadius * std::abs(to_radians(b) - to_radians(a));
}

// How small squares may be if the nine around the centre are to hold it all. Towards the poles they are narrower.
int steps_for(double radius, double latitude) {
  if (radius == 0) return kMostSteps;
  int steps = -1;
  for (; radius < kHalfEquator; radius *= 2) ++steps;
  if (std::abs(latitude) > 66) --steps;
  if (std::abs(latitude) > 80) --steps;
  return std::clamp(steps, 1, kMostSteps);
}

struct Bounds {
  Degrees longitudes;
  Degrees latitudes;
};

Bounds bounds_of(const GeoShape& shape) {
  const GeoPoint& centre = shape.centre;
  const double height = shape.is_box ? shape.height / 2 : shape.radius;
  const double width = shape.is_box ? shape.width / 2 : shape.radius;
  const double up = to_degrees(height / kEarthRadius);
  const double nearer_pole = centre.latitude < 0 ? centre.latitude - up : centre.latitude + up;
  const double aside = to_degrees(width / kEarthRadius / std::cos(to_radians(nearer_pole)));
  return {{centre.longitude - aside, centre.longitude + aside},
          {centre.latitude - up, centre.latitude + up}};
}

}  // namespace

bool is_geo_point(const GeoPoint& point) {
  return point.longitude >= kLongitudes.least && point.longitude <= kLongitudes.most &&
         point.latitude >= kLatitudes.least && point.latitude <= kLatitudes.most;
}

std::uint64_t geo_score(const GeoPoint& point) { return bits_of(square_of(point, kMostSteps)); }

std::optional<GeoPoint> geo_point(double score) {
  constexpr double kScoreLimit = 1ULL << 62;
  if (!(score >= 0 && score < kScoreLimit)) return std::nullopt;
  const auto bits = static_cast<std::uint64_t>(score);
  const auto middle = [](std::uint32_t place, const Degrees& all) {
    const Degrees degrees = degrees_of(place, all, kMostSteps);
    return std::clamp((degrees.least + degrees.most) / 2, all.least, all.most);
  };
  return GeoPoint{middle(gathered(bits >> 1), kLongitudes), middle(gathered(bits), kLatitudes)};
}

// Others count latitudes from pole to pole. The last letter would need 55 bits.
std::string geohash(const GeoPoint& point) {
  constexpr char kLetters[] = "0123456789bcdefghjkmnpqrstuvwxyz";
  const std::uint64_t bits = bits_of(square_of(point, kMostSteps, {-90, 90}));
  std::string text;
  for (int shift = 2 * kMostSteps - 5; shift > 0; shift -= 5) text += kLetters[bits >> shift & 31];
  return text + kLetters[0];
}

double geo_distance(const GeoPoint& a, const GeoPoint& b) {
  const double across = std::sin((to_radians(b.longitude) - to_radians(a.longitude)) / 2);
  if (across == 0) return latitude_distance(a.latitude, b.latitude);
  const double from = to_radians(a.latitude);
  const double to = to_radians(b.latitude);
  const double along = std::sin((to - from) / 2);
  return 2 * kEarthRadius *
         std::asin(std::sqrt(along * along + std::cos(from) * std::cos(to) * across * across));
}

std::optional<double> GeoShape::distance_within(const GeoPoint& point) const {
  if (is_box) {
    const GeoPoint beside{centre.longitude, point.latitude};
    if (latitude_distance(point.latitude, centre.latitude) > height / 2 ||
        geo_distance(point, beside) > width / 2)
      return std::nullopt;
  }
  const double distance = geo_distance(centre, point);
  return is_box || distance <= radius ? std::optional(distance) : std::nullopt;
}

std::vector<GeoScores> scores_around(const GeoShape& shape) {
  const Bounds bounds = bounds_of(shape);
  const double radius =
      shape.is_box
          ? std::sqrt(shape.width / 2 * (shape.width / 2) + shape.height / 2 * (shape.height / 2))
          : shape.radius;
  Square middle = square_of(shape.centre, steps_for(radius, shape.centre.latitude));
  const auto longitudes = [&](int x) {
    return degrees_of(beside(middle, x, 0).x, kLongitudes, middle.step);
  };
  const auto latitudes = [&](int y) {
    return degrees_of(beside(middle, 0, y).y, kLatitudes, middle.step);
  };
  const bool is_covered = latitudes(1).most >= bounds.latitudes.most &&
                          latitudes(-1).least <= bounds.latitudes.least &&
                          longitudes(1).most >= bounds.longitudes.most &&
                          longitudes(-1).least <= bounds.longitudes.least;
  if (!is_covered && middle.step > 1) middle = square_of(shape.centre, middle.step - 1);
  // Whether the shape reaches beyond the square in the middle, in each direction.
  const auto reaches = [](const Degrees& all, const Degrees& square, int by) {
    return by == 0 || (by > 0 ? square.most <= all.most : square.least >= all.least);
  };
  constexpr std::array<std::array<int, 2>, 9> kAround = {
      {{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}}};
  std::vector<GeoScores> scores;
  for (const auto& [x, y] : kAround) {
    const bool is_needed = middle.step < 2 || (reaches(bounds.longitudes, longitudes(0), x) &&
                                               reaches(bounds.latitudes, latitudes(0), y));
    if (!is_needed) continue;
    const std::uint64_t bits = bits_of(beside(middle, x, y));
    const int shift = 2 * (kMostSteps - middle.step);
    const GeoScores found{bits << shift, (bits + 1) << shift};
    const auto is_same = [&](const GeoScores& each) { return each.first == found.first; };
    if (std::none_of(scores.begin(), scores.end(), is_same)) scores.push_back(found);
  }
  return scores;
}

}  // namespace kv::redis
