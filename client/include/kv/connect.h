// What a client made by Client::connect() does by itself, and how to set it.
//
// Finding nodes    One address that answers is enough: the client learns from it all members, and which of them hold which keys, and
//                  follows changes. A request goes to a node that holds its key. If the members cannot be reached from here, as behind a
//                  load balancer, all goes to the addresses that were given.
// Regions          Requests stay in one region. One goes to another region only if no node there is well, or all have failed to serve it.
//                  Later requests return as soon as one is well. Hedges stay in the region.
// Balancing        Among the key's nodes that are well, as Balancing says. A node is well while the standard health service says so and
//                  requests get answers. With the default, concurrent operations gather at one node while it answers promptly, because
//                  they then share the messages of its stream.
// Repetition       What failed is sent again, to another node, after exponentially growing pauses with full jitter: reads, and writes too,
//                  since each write gets a request id, by which it counts once however often it arrives. Only a share of all requests may
//                  be repetitions: so an overloaded cluster is not kept down by those that try again.
//                  If a node names a time to wait, as for a user's limit, the request is sent again after it, beside that share.
//                  A broken stream counts as one repetition and one failure, however many operations it carried.
// Slow links       An attempt that can be repeated gets half of the time that is left. A get whose answer has begun to arrive gets all
//                  of it. So does a write or batch of more than 64 KiB, if its node answers a health check on another connection.
// Circuit breaker  A node that fails so many times in a row gets no more requests for a while, unless the health service says earlier that
//                  it is well; then a few are tried. If no node takes any, a request fails at once. That a node did not answer within less
//                  than half a second counts only if it does not answer the health service either.
// Hedging          A get that takes longer than 95 % of the last ones is sent to a second node too, and the first answer counts.
//
// No call takes longer than its timeout. See also kv/async.h for many calls at once, and kv/cache.h for values kept near.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "kv/credentials.h"
#include "kv/types.h"

namespace kv::client {

// Which of several nodes gets the next call.
enum class Balancing : std::uint8_t {
  kRoundRobin,
  kWeightedRoundRobin,  // likewise, each as often as its weight says, and spread evenly
  kLeastOutstanding,    // the one with the fewest calls under way
  kSticky,  // of those that hold the key, the same for the same text (ReadOptions::sticky_to)
  kRandom,
  kPowerOfTwo,  // the better of two that are drawn, by calls under way and how long answers took lately
};

struct BreakerOptions {
  std::uint32_t failures_to_open = 5;          // in a row
  std::chrono::milliseconds open_for{60'000};  // unless the node is found to be well earlier
  std::uint32_t successes_to_close = 2;        // of calls that were tried after that, one at a time
};

struct ConnectOptions {
  std::chrono::milliseconds timeout = kDefaultTimeout;  // until the first node has answered
  Balancing balancing = Balancing::kPowerOfTwo;
  std::map<std::string, std::uint32_t>
      weights{};  // of weighted round robin, by id of the node, 1 to 1000; others have 1
  BreakerOptions breaker{};
  double repetitions = 0.2;  // at most so many for each request, on average; 0: nothing is repeated
  double hedges = 0.05;      // at most so many for each get; 0: none
  // Without, a write that was sent is not sent again, and costs the nodes less: docs/design/request-ids.md.
  bool request_ids = true;
  // Gets a line about each change: a node that is left alone, or back, or new. Called from any thread, several at once; must not call
  // the client.
  std::function<void(const std::string& line)> log{};
  Credentials credentials{};
  // Where this client is. Empty: in that of the first node that answers. connect() fails with kInvalidArgument if the cluster has only
  // other regions.
  std::string region{};
  // Never open a shared stream: for proxies that must see or balance each call.
  bool unary_only = false;
};

struct ClientCounters {
  std::uint64_t calls = 0;        // that were made
  std::uint64_t failures = 0;     // calls that failed in the end
  std::uint64_t repetitions = 0;  // requests that were sent again
  std::uint64_t held_back = 0;    // that were not, because too many were
  std::uint64_t refused = 0;      // calls that failed at once, because no node took any
  std::uint64_t hedges = 0;       // gets that were sent to a second node
  std::uint64_t hedges_won = 0;   // whose answer came first

  struct Node {
    std::string id{};  // empty: the address that was given, where it is no member's
    std::string address{};
    bool is_well = false;
    std::string breaker{};             // "closed", "open" or "half-open"
    std::uint32_t under_way = 0;       // calls
    std::chrono::microseconds took{};  // an answer, lately on average; 0: not known
    std::uint64_t answers = 0;
    std::uint64_t failures = 0;  // without an answer
  };
  std::vector<Node> nodes{};

  std::uint64_t streamed = 0;  // attempts that used a shared stream instead of a unary call
};

}  // namespace kv::client
