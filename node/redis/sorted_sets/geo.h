// Places on the earth as the scores of a sorted set: 26 bits of the longitude and 26 of the latitude, in turns. What is near each other then
// has few ranges of scores. The numbers, and so all answers, are those of Redis.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace kv::redis {

struct GeoPoint {  // in degrees
  double longitude = 0;
  double latitude = 0;
};

bool is_geo_point(const GeoPoint& point);  // nothing at the poles
std::uint64_t geo_score(const GeoPoint& point);
std::optional<GeoPoint> geo_point(double score);  // none: it was never that of a place
std::string geohash(const GeoPoint& point);       // as others write it: 11 letters and digits
double geo_distance(const GeoPoint& a, const GeoPoint& b);  // in metres

// A circle, or a box whose sides go with the meridians.
struct GeoShape {
  GeoPoint centre;
  double radius = 0;  // in metres
  double width = 0;   // of a box, which has no radius
  double height = 0;
  bool is_box = false;

  std::optional<double> distance_within(const GeoPoint& point) const;  // none: it is outside
};

struct GeoScores {  // from the first on, and before the end
  std::uint64_t first = 0;
  std::uint64_t end = 0;
};
// In which the shape lies: where its centre is first, then what is north, south, east and west of that, and so on.
std::vector<GeoScores> scores_around(const GeoShape& shape);

}  // namespace kv::redis
