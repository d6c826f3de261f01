// Whether what Redis clients were told has an order that a single server could have given: each command at one moment between its
// request and its answer, and the commands of a connection in the order in which they were sent (linearizability; the search is that of
// Wing and Gong, with Lowe's memory of what was tried).
//
// Thread-safety: pure. Time: grows fast with the connections that wait at the same time, not with the number of commands.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "jepsen-style-tests/checkers/redis/one_server.h"

namespace kv::check {

struct Asked {
  // Several: a transaction, which is answered with all answers. None: it was rejected.
  std::vector<OneServer::Args> commands{};
  std::string answer{};  // in the words of OneServer
  bool is_known = true;  // else it may have been executed at any time since, or not at all
  std::int64_t start_us = 0;
  std::int64_t end_us = 0;
  std::uint64_t connection = 0;  // 0: one of its own
  std::int64_t id_suffix = 0;    // as in model::Keyspace
};

enum class Order : std::uint8_t { kFound, kNone, kNotKnown };  // the last: too many ways to try

struct Search {
  Order order = Order::kFound;
  std::string why_none{};  // for people: the end of the longest order, and what cannot follow it
};

// `all`: began with keys that did not exist; those of a connection are in its order.
// `clocks_apart_ms`: within this time of its expiry a key may exist for one node and not for another.
Search look_for_order(const std::vector<Asked>& all, std::int64_t clocks_apart_ms);

// As they stood at that time: what was under way has an unknown outcome.
std::vector<Asked> until(std::vector<Asked> all, std::int64_t us);

std::string in_words(const Asked& asked);

}  // namespace kv::check
