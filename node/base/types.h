// Small types that every folder shares.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>

namespace kv {

// A node's place in the list of all configured nodes sorted by id: the same on every node, checked at the handshake.
struct NodeIndex {
  std::uint16_t value = 0;
  auto operator<=>(const NodeIndex&) const = default;
};

struct Partition {
  std::uint16_t value = 0;
  auto operator<=>(const Partition&) const = default;
};

// kLocal: a majority of the replicas in the coordinator's region. The numbers are sent to peers, and say nothing about strength.
enum class Level : std::uint8_t { kOne = 1, kQuorum = 2, kAll = 3, kLocal = 4 };
enum class Durability : std::uint8_t { kOs = 1, kDisk = 2 };

// What names a write that its client may send again (node/coordinator/request_id.h).
struct RequestId {
  std::uint64_t name = 0;    // hash of the key and of the id that the client chose
  std::uint64_t digest = 0;  // hash of all that was asked: the same at every attempt
  auto operator<=>(const RequestId&) const = default;
};

// Of a proposal in a vote (node/core/topology/voting.h): the greater one wins.
struct Ballot {
  std::uint64_t round = 0;
  std::uint64_t by = 0;  // random, so that no two are equal
  auto operator<=>(const Ballot&) const = default;
};

// How many of n replicas a level needs. For kLocal, n counts those of one region.
std::size_t needed(Level level, std::size_t n);

constexpr const char* to_string(Level level) {
  switch (level) {
    case Level::kOne:
      return "ONE";
    case Level::kQuorum:
      return "QUORUM";
    case Level::kAll:
      return "ALL";
    case Level::kLocal:
      return "LOCAL";
  }
  return "?";
}

}  // namespace kv
