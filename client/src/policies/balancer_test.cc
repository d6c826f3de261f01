#include "client/src/policies/balancer.h"

#include <gtest/gtest.h>

#include <map>

namespace kv::client::balancer_test {
namespace {

std::vector<Balancer::Endpoint> three() { return {{.name = "n1"}, {.name = "n2"}, {.name = "n3"}}; }

Balancer::Endpoints all_of(std::vector<Balancer::Endpoint>& endpoints) {
  Balancer::Endpoints all;
  all.reserve(endpoints.size());
  for (Balancer::Endpoint& endpoint : endpoints) all.push_back(&endpoint);
  return all;
}

std::string chosen(Balancer& balancer, std::vector<Balancer::Endpoint>& endpoints, int times) {
  std::string all;
  for (int i = 0; i < times; ++i) all += std::to_string(1 + balancer.choose(all_of(endpoints)));
  return all;
}

TEST(Balancer, RoundRobinTakesOneAfterAnother) {
  auto endpoints = three();
  Balancer balancer(Balancing::kRoundRobin, 1);
  EXPECT_EQ(chosen(balancer, endpoints, 5), "12312");
  // However they are listed.
  const Balancer::Endpoints some = {&endpoints[1], &endpoints[0]};
  EXPECT_EQ(balancer.choose(some), 1U);
  EXPECT_EQ(balancer.choose(some), 0U);
}

TEST(Balancer, WeightsAreSpreadEvenly) {
  auto endpoints = three();
  endpoints[0].weight = 4;
  Balancer balancer(Balancing::kWeightedRoundRobin, 1);
  EXPECT_EQ(chosen(balancer, endpoints, 12), "112131112131");
}

TEST(Balancer, LeastOutstandingTakesTheIdlest) {
  auto endpoints = three();
  Balancer balancer(Balancing::kLeastOutstanding, 1);
  Balancer::begin(endpoints[0]);
  Balancer::begin(endpoints[1]);
  EXPECT_EQ(chosen(balancer, endpoints, 1), "3");
  Balancer::end(endpoints[0], 100);
  EXPECT_EQ(chosen(balancer, endpoints, 1), "1");
}

TEST(Balancer, StickyKeepsAUsersEndpointWhenAnotherGoes) {
  auto endpoints = three();
  Balancer balancer(Balancing::kSticky, 1);
  std::map<std::string, std::string> before;
  for (int i = 0; i < 300; ++i) {
    const std::string user = "user" + std::to_string(i);
    before[user] = endpoints[balancer.choose(all_of(endpoints), user)].name;
  }
  std::map<std::string, int> users;
  for (const auto& [user, name] : before) ++users[name];
  for (const auto& [name, count] : users) EXPECT_GT(count, 60) << name;
  endpoints.pop_back();
  for (const auto& [user, name] : before)
    if (name != "n3") {
      EXPECT_EQ(endpoints[balancer.choose(all_of(endpoints), user)].name, name) << user;
    }
}

TEST(Balancer, PowerOfTwoAvoidsTheSlowAndTheBusy) {
  auto endpoints = three();
  for (Balancer::Endpoint& endpoint : endpoints) endpoint.latency_us = 100;
  endpoints[1].latency_us = 10'000;
  endpoints[2].under_way = 50;
  Balancer balancer(Balancing::kPowerOfTwo, 1);
  std::map<char, int> times;
  for (const char one : chosen(balancer, endpoints, 300)) ++times[one];
  EXPECT_GT(times['1'], 150);
  EXPECT_EQ(times['2'], 0) << "it is always worse than the other of the two";
}

TEST(Balancer, RandomUsesAll) {
  auto endpoints = three();
  Balancer balancer(Balancing::kRandom, 7);
  std::map<char, int> times;
  for (const char one : chosen(balancer, endpoints, 300)) ++times[one];
  EXPECT_EQ(times.size(), 3U);
}

}  // namespace
}  // namespace kv::client::balancer_test
