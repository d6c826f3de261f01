// Three replicas, a command at each, and every way in which they can have heard of each other before and hear of the rest after: in the
// end all hold the same.
#include <gtest/gtest.h>

#include <array>

#include "node/redis/testing/database.h"

namespace kv::redis::interleavings_test {
namespace {

constexpr std::size_t kReplicas = 3;

const std::array<Args, 10> kCommands = {{{"SET", "k", "7"},
                                         {"INCRBY", "k", "2"},
                                         {"DEL", "k"},
                                         {"PEXPIRE", "k", "5000"},
                                         {"HSET", "k", "f", "1"},
                                         {"SADD", "k", "m"},
                                         {"RPUSH", "k", "a", "b"},
                                         {"LPOP", "k"},
                                         {"ZINCRBY", "k", "3", "m"},
                                         {"XADD", "k", "MAXLEN", "1", "*", "f", "1"}}};

// Which of the other two each has heard before its own command, and whether the rest comes in the opposite order.
constexpr unsigned kWays = 16;

class Interleaving {
 public:
  // `leaves_at_once`: of its databases.
  explicit Interleaving(unsigned way, std::size_t leaves_at_once = 2048)
      : way_(way),
        databases_{Database(0, kReplicas, leaves_at_once), Database(1, kReplicas, leaves_at_once),
                   Database(2, kReplicas, leaves_at_once)} {}

  void run(std::size_t at, const Args& command) {
    for (std::size_t from = 0; from < at; ++from)
      if ((way_ >> (at == 1 ? 0 : 1 + from) & 1U) != 0) hear(at, from);
    databases_.at(at).run(command);
    deltas_.at(at) = databases_.at(at).deltas();
  }
  void hear_all() {
    for (std::size_t at = 0; at < kReplicas; ++at)
      for (std::size_t i = 0; i < kReplicas; ++i)
        hear(at, (way_ & 8U) != 0 ? kReplicas - 1 - i : i);
  }
  std::string held_by(std::size_t at) { return say(databases_.at(at).run(Args{kDump, "k"})); }

 private:
  // A delta that comes again changes nothing.
  void hear(std::size_t at, std::size_t from) {
    if (at != from) databases_.at(at).apply(deltas_.at(from));
  }

  const unsigned way_;
  std::array<Database, kReplicas> databases_;
  std::array<std::vector<Delta>, kReplicas> deltas_;
};

void expect_same(std::size_t leaves_at_once, unsigned step) {
  for (const Args& first : kCommands)
    for (const Args& second : kCommands)
      for (const Args& third : kCommands)
        for (unsigned way = 0; way < kWays; way += step) {
          Interleaving all(way, leaves_at_once);
          all.run(0, first);
          all.run(1, second);
          all.run(2, third);
          all.hear_all();
          const std::string held = all.held_by(0);
          for (std::size_t at = 1; at < kReplicas; ++at)
            ASSERT_EQ(all.held_by(at), held)
                << first[0] << ", " << second[0] << ", " << third[0] << ", way " << way;
        }
}

TEST(Interleavings, InTheEndAllReplicasHoldTheSame) { expect_same(2048, 1); }
TEST(Interleavings, InTheEndAllReplicasHoldTheSameOfALargeKey) { expect_same(1, 3); }

TEST(Interleavings, WhateverHasBeenHeardAllAdditionsCount) {
  for (unsigned way = 0; way < kWays; ++way) {
    Interleaving all(way);
    for (std::size_t at = 0; at < kReplicas; ++at)
      all.run(at, {"INCRBY", "k", std::to_string(1 << at)});
    all.hear_all();
    EXPECT_EQ(all.held_by(1), "[\"string\" \"0\" \"7\"]") << way;
  }
}

}  // namespace
}  // namespace kv::redis::interleavings_test
