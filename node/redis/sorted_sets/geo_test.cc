#include "node/redis/sorted_sets/geo.h"

#include <gtest/gtest.h>

#include "node/redis/testing/multi_key.h"

namespace kv::redis::geo_test {
namespace {

TEST(Geo, PlacesAreAddedAndFound) {
  Database db;
  EXPECT_EQ(run_any(db, "GEOADD s 13.361389 38.115556 Palermo 15.087269 37.502669 Catania"), "2");
  EXPECT_EQ(run_any(db, "ZSCORE s Palermo"), "\"3479099956230698\"");
  EXPECT_EQ(run_any(db, "GEODIST s Palermo Catania"), "\"166274.1516\"");
  EXPECT_EQ(run_any(db, "GEODIST s Palermo Catania km"), "\"166.2742\"");
  EXPECT_EQ(run_any(db, "GEODIST s Palermo Rome"), "nil");
  EXPECT_EQ(run_any(db, "GEOHASH s Palermo Catania Rome"), "[\"sqc8b49rny0\" \"sqdtr74hyu0\" nil]");
  EXPECT_EQ(run_any(db, "GEOPOS s Palermo Rome"),
            "[[\"13.36138933897018433\" \"38.11555639549629859\"] nil]");
  EXPECT_EQ(run_any(db, "GEOSEARCH s FROMLONLAT 15 37 BYRADIUS 200 km ASC WITHDIST"),
            "[[\"Catania\" \"56.4413\"] [\"Palermo\" \"190.4424\"]]");
  EXPECT_EQ(run_any(db, "GEOSEARCH s FROMMEMBER Catania BYBOX 100 100 km"), "[\"Catania\"]");
  EXPECT_EQ(run_any(db, "GEORADIUS s 15 37 200 km COUNT 1 WITHHASH"),
            "[[\"Catania\" 3479447370796909]]");
  EXPECT_EQ(run_any(db, "GEORADIUS s 15 37 200 km COUNT 2 ANY ASC"), "[\"Catania\" \"Palermo\"]");
  EXPECT_EQ(run_any(db, "GEORADIUSBYMEMBER s Palermo 1 m"), "[\"Palermo\"]");
}

TEST(Geo, WhatIsFoundIsStored) {
  Database db;
  run_any(db, "GEOADD s 13.361389 38.115556 Palermo 15.087269 37.502669 Catania");
  EXPECT_EQ(run_any(db, "GEOSEARCHSTORE t s FROMLONLAT 15 37 BYRADIUS 100 km"), "1");
  EXPECT_EQ(run_any(db, "ZRANGE t 0 -1 WITHSCORES"), "[\"Catania\" \"3479447370796909\"]");
  EXPECT_EQ(run_any(db, "GEORADIUS s 15 37 200 km STOREDIST t"), "2");
  EXPECT_EQ(run_any(db, "ZRANGE t 0 0"), "[\"Catania\"]");
  EXPECT_EQ(run_any(db, "GEORADIUS s 15 37 1 km STORE t"), "0");
  EXPECT_EQ(run_any(db, "EXISTS t"), "0");
}

TEST(Geo, ErrorsAreThoseOfRedis) {
  Database db;
  run_any(db, "GEOADD s 1 1 a");
  run_any(db, "SET text a");
  EXPECT_EQ(run_any(db, "GEOADD s 200 100 a"),
            "ERR invalid longitude,latitude pair 200.000000,100.000000");
  EXPECT_EQ(run_any(db, "GEOADD s NX XX 1 1 a"), "ERR syntax error");
  EXPECT_EQ(run_any(db, "GEORADIUS s 1 1 1 m STORE t WITHDIST"),
            "ERR STORE option in GEORADIUS is not compatible with WITHDIST, WITHHASH and WITHCOORD "
            "options");
  EXPECT_EQ(run_any(db, "GEORADIUS_RO s 1 1 1 m STORE t"), "ERR syntax error");
  EXPECT_EQ(run_any(db, "GEOSEARCH s FROMMEMBER b BYRADIUS 1 m"),
            "ERR could not decode requested zset member");
  EXPECT_EQ(run_any(db, "GEOSEARCH s BYRADIUS 1 m ASC WITHDIST"),
            "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for geosearch");
  EXPECT_EQ(run_any(db, "GEODIST s a a parsec"),
            "ERR unsupported unit provided. please use M, KM, FT, MI");
  EXPECT_EQ(run_any(db, "GEOPOS text a"),
            "WRONGTYPE Operation against a key holding the wrong kind of value");
}

}  // namespace
}  // namespace kv::redis::geo_test
