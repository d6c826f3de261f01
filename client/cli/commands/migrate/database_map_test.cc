#include "client/cli/commands/migrate/database_map.h"

#include <gtest/gtest.h>

namespace kv::cli::migrate::database_map_test {
namespace {

TEST(DatabaseMaps, ChooseAndRenumber) {
  EXPECT_EQ(DatabaseMap().target_of(17), 17U);
  const auto map = DatabaseMap::parse("17:1,1:2,0:0", 16);
  ASSERT_TRUE(map.ok());
  EXPECT_EQ(map->target_of(17), 1U);
  EXPECT_EQ(map->target_of(1), 2U);
  EXPECT_EQ(map->target_of(2), std::nullopt);
  EXPECT_EQ(map->text(), "0,1:2,17:1");
}

TEST(DatabaseMaps, RejectMalformedAndAmbiguousLists) {
  for (const char* text : {"", "a", "1,", "-1", "1:", "1:2:3", "16", "0:16", "1,1:2", "1,2:1"})
    EXPECT_FALSE(DatabaseMap::parse(text, 16).ok()) << text;
}

TEST(DatabaseMaps, KnowTheBucketsOfDatabases) {
  EXPECT_EQ(database_of_bucket("redis12"), 12U);
  for (const char* name : {"redis", "12", "redis01", "redis1x"})
    EXPECT_EQ(database_of_bucket(name), std::nullopt) << name;
}

}  // namespace
}  // namespace kv::cli::migrate::database_map_test
