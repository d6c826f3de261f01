// Changes of users in a simulated cluster whose network splits and whose nodes die.
#include <gtest/gtest.h>

#include <algorithm>
#include <bitset>
#include <set>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"
#include "node/service/auth/permissions.h"
#include "node/service/auth/testing/users.h"

namespace kv::auth::splits_test {
namespace {

class SplitCluster : public sim::Cluster {
 public:
  explicit SplitCluster(std::uint64_t seed) : sim::Cluster(options_with(seed)) { settle(); }

  void settle() {
    network().heal_all();
    run_for(1000);
    EXPECT_TRUE(run_until([&] { return inspect().clocks_are_equal(); }, 60'000));
  }

  // None: the node cannot know.
  std::optional<Records> records_at(std::size_t node) {
    const std::uint64_t id = clients().scan(node, ring().catalog(), Level::kOne, 100, 200);
    EXPECT_TRUE(run_until([&] { return clients().read_reply(id) != nullptr; }, 1000));
    if (clients().read_reply(id)->code != absl::StatusCode::kOk) return std::nullopt;
    return Records(clients().read_reply(id)->items);
  }

  Dot store(std::size_t node, const Records::Write& one) {
    const std::uint64_t id = clients().write(node, sim::Place{one.key, ring().catalog()}, one.value,
                                             {.level = Level::kOne, .token = one.token});
    EXPECT_TRUE(run_until([&] { return clients().write_result(id) != nullptr; }, 2000));
    EXPECT_EQ(clients().write_result(id)->outcome, Outcome::kApplied);
    return clients().write_result(id)->dot;
  }
  void make(std::size_t node, const Records::Change& change) {
    for (const Records::Write& one : change.writes) store(node, one);
  }
  void set(std::size_t node, const v1::SetUserRequest& request) {
    make(node, records_at(node).value().set(request, true).value());
  }
  v1::User ada_at(std::size_t node) { return records_at(node).value().users().at("ada"); }

 private:
  static sim::ClusterOptions options_with(std::uint64_t seed) {
    sim::ClusterOptions options;
    options.seed = seed;
    options.partitions = 1;
    return options;
  }
};

TEST(Splits, ARightTakenOnOneSideIsGoneAndSoIsAnOldPassword) {
  SplitCluster cluster(1);
  cluster.set(0, user_with("ada", "w=carts w=orders rate=5"));
  cluster.settle();
  cluster.network().isolate(0);
  v1::SetUserRequest less = user_with("ada", "w=carts rate=5");
  less.set_password_hash("new");
  cluster.set(0, less);
  cluster.run_for(1000);
  v1::SetUserRequest more = user_with("ada", "w=carts w=orders r=profiles");
  more.clear_secret();
  cluster.set(1, more);
  cluster.settle();
  EXPECT_EQ(in_words(cluster.ada_at(2).permissions()), "write carts, 5 requests per second");
  EXPECT_EQ(cluster.ada_at(2).password_hash(), "new");
  EXPECT_EQ(cluster.ada_at(2).conflicting_size(), 2);

  cluster.set(2, user_with("ada", "r=profiles"));
  EXPECT_EQ(in_words(cluster.ada_at(2).permissions()), "read profiles");
  EXPECT_EQ(cluster.ada_at(2).conflicting_size(), 0);
}

TEST(Splits, AUserKeepsOnlyTheChannelsThatBothSidesGive) {
  SplitCluster cluster(1);
  for (const auto& [one, other, both] : std::vector<std::array<const char*, 3>>{
           {"c=a:* c=b:1 c=c", "c=a:1* c=b:* c=d", "channel a:1*, channel b:1"},
           {"c=a", "c=b", "no permissions, no channels"},
           {"w=redis0 c=a", "w=redis0", "write redis0, channel a"},
           {"w=redis0/k c=a", "w=redis0/k", "write redis0/k, no channels"},
           {"r=redis0 c=a", "r=redis0", "read redis0, no channels"},
           {"r=redis0 c=a", "admin c=b", "read redis0, channel a"},
           {"r=redis0", "admin c=b", "read redis0"}}) {
    cluster.network().isolate(0);
    cluster.set(0, user_with("ada", one));
    cluster.set(1, user_with("ada", other));
    cluster.settle();
    v1::Permissions merged = cluster.ada_at(2).permissions();
    if (merged.has_channels()) {
      auto& patterns = *merged.mutable_channels()->mutable_patterns();
      std::sort(patterns.begin(), patterns.end());
    }
    EXPECT_EQ(in_words(merged), both) << one << " and " << other;
  }
}

TEST(Splits, ALoginIsRequiredIfOneSideSaysSoAndAnEmptyNodeDoesNotSayOtherwise) {
  SplitCluster cluster(1);
  cluster.network().isolate(0);
  cluster.make(0, cluster.records_at(0)->set_login(true));
  cluster.run_for(1000);
  cluster.make(1, cluster.records_at(1)->set_login(false));
  cluster.settle();
  cluster.network().isolate(2);
  cluster.processes().crash(2, sim::Disk::kWiped);
  ASSERT_TRUE(cluster.processes().start(2));
  EXPECT_FALSE(cluster.records_at(2).has_value());
  cluster.settle();
  EXPECT_TRUE(cluster.records_at(2).value().is_login_required());
}

TEST(Splits, NodesThatAreShortOfDiskSpaceStillTakeRightsAway) {
  SplitCluster cluster(1);
  cluster.set(0, user_with("ada", "w=carts w=orders"));
  cluster.settle();
  cluster.network().isolate(2);  // this one learns of it by anti-entropy
  for (std::size_t node = 0; node < 3; ++node) cluster.nodes().set_low_disk(node, "disk full");
  cluster.set(0, user_with("ada", "w=carts"));
  cluster.settle();
  for (std::size_t node = 0; node < 3; ++node)
    EXPECT_EQ(in_words(cluster.ada_at(node).permissions()), "write carts") << node;
}

// What ada may do, question by question.
using Answers = std::bitset<32>;

Answers answers_of(const v1::Permissions& permissions) {
  Answers answers;
  std::size_t next = 0;
  answers[next++] = !permissions.removed();
  answers[next++] = permissions.admin();
  for (const char* bucket : {"x", "y", "z"})
    for (const char* key : {"", "a", "ab", "b"})
      for (const bool writes : {false, true})
        answers[next++] = permits(permissions, bucket, key, writes);
  return answers;
}

// Who had seen which change is taken from the replicas' clocks, and not from the tokens and versions that are being tested.
class RandomChanges {
 public:
  explicit RandomChanges(std::uint64_t seed) : rng_(seed), cluster_(seed) {}

  void step() {
    const std::size_t node = rng_.below(3);
    const std::uint64_t what = rng_.below(10);
    if (what < 2) cluster_.network().isolate(node);
    if (what == 2) cluster_.network().cut(node, (node + 1) % 3);
    if (what == 3) cluster_.network().heal_all();
    if (what == 4) {
      cluster_.processes().crash(node, sim::Disk::kKept);
      cluster_.processes().restart(node, true);
    }
    if (what > 4) change_at(node);
    cluster_.run_for(rng_.between(0, 500));
    check();
  }
  void end() {
    cluster_.settle();
    check();
  }
  int conflicts() const { return conflicts_; }

 private:
  struct Made {
    Dot dot;
    Clock had_seen;
    Answers answers;
  };

  std::pair<Clock, Records> look_at(std::size_t node) {
    const auto clock = [&] {
      return cluster_.inspect().replica(node, cluster_.ring().catalog()).clock;
    };
    for (;;) {
      const Clock before = clock();
      const Records records = cluster_.records_at(node).value();
      if (before == clock()) return {before, records};
    }
  }

  void change_at(std::size_t node) {
    std::string words = rng_.below(6) == 0 ? "admin" : "";
    for (std::uint64_t i = rng_.below(5); i > 0; --i) {
      words += std::array{" r=", " w="}[rng_.below(2)];
      words += std::array{"x/", "y/", "*/"}[rng_.below(3)];
      words += std::array{"", "a", "ab", "b"}[rng_.below(4)];
    }
    const auto [seen, records] = look_at(node);
    const auto change = rng_.below(6) == 0 ? records.remove("ada", true)
                                           : records.set(user_with("ada", words), true);
    if (!change.ok()) return;
    for (const Records::Write& one : change->writes) {
      const Dot dot = cluster_.store(node, one);
      if (one.key.ends_with("rights/ada"))
        made_.push_back({dot, seen, answers_of(change->user.permissions())});
    }
  }

  // Those that the node has heard of, and of which it knows no successor, however indirect.
  std::vector<Answers> in_force(const Clock& heard) const {
    std::vector<Answers> found;
    Clock superseded;
    for (auto it = made_.rbegin(); it != made_.rend(); ++it) {
      const bool is_over = superseded.contains(it->dot);
      if (!is_over && !heard.contains(it->dot)) continue;
      if (!is_over) found.push_back(it->answers);
      superseded.join(it->had_seen);
    }
    return found;
  }

  void check() {
    for (std::size_t node = 0; node < cluster_.size(); ++node) {
      const auto [heard, records] = look_at(node);
      const std::vector<Answers> changes = in_force(heard);
      Answers expected = changes.empty() ? Answers() : changes.front();
      for (const Answers& each : changes) expected &= each;
      conflicts_ += changes.size() > 1 ? 1 : 0;
      const auto ada = records.users().find("ada");
      EXPECT_EQ(ada == records.users().end() ? Answers() : answers_of(ada->second.permissions()),
                expected)
          << "at node " << node;
    }
  }

  Rng rng_;
  SplitCluster cluster_;
  std::vector<Made> made_;
  int conflicts_ = 0;
};

TEST(Splits, NeverMoreRightsThanEveryChangeInForceGivesAndNeverFewer) {
  int conflicts = 0;
  for (std::uint64_t seed = 1; seed <= 40 && !HasFailure(); ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    RandomChanges changes(seed);
    for (int i = 0; i < 30; ++i) changes.step();
    changes.end();
    conflicts += changes.conflicts();
  }
  EXPECT_GT(conflicts, 100) << "or it shows little";
}

}  // namespace
}  // namespace kv::auth::splits_test
