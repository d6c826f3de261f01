#include "client/src/connected/places.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

namespace kv::client::places_test {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Two partitions: the first at members 0 and 1, the second at 2 and 0.
v1::LayoutResponse layout() {
  v1::LayoutResponse layout;
  layout.set_partitions(2);
  for (int i = 0; i < 3; ++i) layout.add_members();
  auto* space = layout.add_spaces();
  space->set_n(2);
  for (const std::uint32_t member : {0U, 1U, 2U, 0U}) space->add_replicas(member);
  auto* plain = layout.add_buckets();
  plain->set_name("default");
  plain->set_prefix("ldefault");
  plain->set_n(2);
  auto* sets = layout.add_buckets();
  sets->set_name("sets");
  sets->set_prefix("tsets");
  sets->set_suffix("x");
  sets->set_n(2);
  auto* of_three = layout.add_buckets();
  of_three->set_name("of three");
  of_three->set_n(3);
  return layout;
}

TEST(Places, EachKeyHasItsNodes) {
  const Places places(layout(), {10, 11, 12});
  std::set<std::vector<std::size_t>> all;
  for (int i = 0; i < 20; ++i) {
    const auto nodes = places.of("default", "key" + std::to_string(i));
    all.emplace(nodes.begin(), nodes.end());
  }
  EXPECT_THAT(all, ElementsAre(ElementsAre(10, 11), ElementsAre(12, 10)));
}

TEST(Places, WhatIsNotKnownIsNobodys) {
  const Places places(layout(), {10, 11, 12});
  EXPECT_THAT(places.of("none", "k"), IsEmpty());
  EXPECT_THAT(places.of("default", ""), IsEmpty()) << "a request without a key";
  EXPECT_THAT(places.of("of three", "k"), IsEmpty()) << "there is no such space";
  EXPECT_EQ(places.of("sets", "k").size(), 2U);
  EXPECT_THAT(places.of("sets", absl::string_view("k\0k", 3)), IsEmpty());
  EXPECT_THAT(Places().of("default", "k"), IsEmpty());
}

TEST(Places, AKeyGroupIsWhereItsFirstPartIs) {
  v1::LayoutResponse grouped = layout();
  v1::LayoutResponse::Bucket& events = *grouped.add_grouped_buckets();
  events = grouped.buckets(0);
  events.set_name("events");
  events.set_separator("::");
  const Places places(grouped, {10, 11, 12});
  for (int i = 0; i < 20; ++i) {
    const std::string group = "user:" + std::to_string(i);
    EXPECT_EQ(places.of("events", group + "::a::b"), places.of("default", group));
    EXPECT_EQ(places.of_prefix("events", group + "::"), places.of("default", group));
    EXPECT_THAT(places.of_prefix("events", group), IsEmpty());
  }
  EXPECT_THAT(places.of_prefix("default", "a::"), IsEmpty());
}

}  // namespace
}  // namespace kv::client::places_test
