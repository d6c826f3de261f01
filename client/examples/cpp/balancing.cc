// Load balancing and caching, in numbers: where 600 reads go by each way of balancing, and what a cache saves.
//
//   example_balancing HOST:PORT
//
// The nodes n1, n2 and n3 have the weights 3, 2 and 1.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <iostream>
#include <string>
#include <thread>
#include <utility>

#include "kv/cache.h"
#include "kv/client.h"

using kv::client::Balancing;
using kv::client::Cache;
using kv::client::CacheStatistics;
using kv::client::Client;
using kv::client::ClientCounters;
using kv::client::Failure;
using kv::client::Level;
using kv::client::Writing;

namespace {

constexpr int kReads = 600;

int fail(const std::string& why) {
  std::cerr << "balancing: " << why << "\n";
  return 1;
}

// connect() waits only briefly for the other nodes, and one that answers later would get fewer reads.
void wait_for_all_nodes(const Client& client) {
  for (int look = 0; look < 100; ++look) {
    const auto nodes = client.counters().nodes;
    if (std::all_of(nodes.begin(), nodes.end(), [](const auto& node) { return node.is_well; }))
      return;
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
}

}  // namespace

int main(int argc, char** argv) {
  const std::string address = argc > 1 ? argv[1] : "127.0.0.1:7101";
  const std::pair<const char*, Balancing> ways[] = {
      {"round robin", Balancing::kRoundRobin},
      {"weighted round robin", Balancing::kWeightedRoundRobin},
      {"least outstanding", Balancing::kLeastOutstanding},
      {"sticky to 192.0.2.7", Balancing::kSticky},
      {"random", Balancing::kRandom},
      {"power of two choices", Balancing::kPowerOfTwo}};
  for (const auto& [name, balancing] : ways) {
    const auto client = Client::connect(
        address,
        {.balancing = balancing, .weights = {{"n1", 3}, {"n2", 2}, {"n3", 1}}, .hedges = 0});
    if (!client.ok()) return fail(std::string(client.status().message()));
    wait_for_all_nodes(**client);
    for (int i = 0; i < kReads; ++i) {
      const auto got = (*client)->get("user:" + std::to_string(i),
                                      {.level = Level::kOne, .sticky_to = "192.0.2.7"});
      if (!got.ok()) return fail(got.failure().message);
    }
    std::printf("%-22s", name);
    for (const ClientCounters::Node& node : (*client)->counters().nodes)
      std::printf(" %s %3llu ", node.id.c_str(), static_cast<unsigned long long>(node.answers));
    std::printf("\n");
  }

  const auto client = Client::connect(address);
  if (!client.ok()) return fail(std::string(client.status().message()));
  const auto cache = Cache::make(**client, {.watch = false});
  if (!cache.ok()) return fail(std::string(cache.status().message()));
  for (const char* user : {"1", "2", "3"})
    if (const auto written = (*client)->put(user, "User " + std::string(user)); !written.ok())
      return fail(written.failure().message);
  for (const char* user : {"1", "2", "1", "3", "1", "2", "1", "3"})
    if (const auto got = (*cache)->get(user); !got.ok()) return fail(got.failure().message);
  const CacheStatistics read = (*cache)->statistics();
  std::printf(
      "cache: %llu hits, %llu misses, %llu keys\n", static_cast<unsigned long long>(read.hits),
      static_cast<unsigned long long>(read.misses), static_cast<unsigned long long>(read.keys));

  const auto back = Cache::make(
      **client, {.watch = false,
                 .writing = Writing::kBack,
                 .write_every = std::chrono::minutes(1),
                 .on_lost = [](const std::string& key, const auto&, const Failure& why) {
                   std::cerr << "balancing: " << key << " is lost: " << why.message << "\n";
                 }});
  if (!back.ok()) return fail(std::string(back.status().message()));
  for (int score = 1; score <= 1000; ++score)
    if (const auto put = (*back)->put("score", std::to_string(score)); !put.ok())
      return fail(put.failure().message);
  const std::size_t left = (*back)->flush();
  std::printf("writing back: 1000 puts, %llu write to the store, %llu left\n",
              static_cast<unsigned long long>((*back)->statistics().written),
              static_cast<unsigned long long>(left));
}
