// What is added to a counter, and what deletes take of it.
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "node/base/rng.h"
#include "node/resolution/model_replicas.h"
#include "node/resolution/policy.h"
#include "node/resolution/sums.h"

namespace kv::counter_test {
namespace {

const Policy& kAdding = policy(PolicyKind::kCounter);
const Dot kLater{Actor{1}, 9};

TEST(Counter, ConcurrentAdditionsAllCountOnceAndEachActorKeepsOneVersion) {
  ModelReplica x(1, &kAdding), y(2, &kAdding);
  std::vector<ModelDelta> deltas;
  for (int i = 0; i < 3; ++i) {
    deltas.push_back(x.write("k", "10", {}, WallMs{1}));
    deltas.push_back(y.write("k", "-1", {}, WallMs{1}));
  }
  for (int repeated = 0; repeated < 2; ++repeated)
    for (auto delta = deltas.rbegin(); delta != deltas.rend(); ++delta) {
      x.apply(*delta);
      y.apply(*delta);
    }
  EXPECT_EQ(shown_at(x, kAdding), "27");
  EXPECT_EQ(shown_at(y, kAdding), "27");
  EXPECT_EQ(x.state("k").object.versions.size(), 2U);
}

// Deltas are lost, and the next may arrive before anti-entropy brings what is missing.
TEST(Counter, ASumSupersedesAllEarlierSumsOfItsActor) {
  ModelReplica x(1, &kAdding), y(2, &kAdding);
  y.apply(x.write("k", "10", {}, WallMs{1}));
  const ModelDelta lost = x.write("k", "1", {}, WallMs{1});
  y.apply(x.write("k", "1", {}, WallMs{1}));
  EXPECT_EQ(shown_at(y, kAdding), "12");
  y.apply(lost);
  EXPECT_EQ(shown_at(y, kAdding), "12");
}

TEST(Counter, TakesWholeNumbersAndRefusesToOverflow) {
  const auto add = [](const Object& object, const char* value) {
    return kAdding.admit(object, kLater, value, nullptr).status();
  };
  for (const char* wrong : {"1,5", "1e3", "9223372036854775808"})
    EXPECT_EQ(add({}, wrong).code(), absl::StatusCode::kInvalidArgument) << wrong;
  const Object large{{{{kLater.actor, 1}, Hlc{1}, "9.0e35"}}, {}};
  EXPECT_TRUE(add(large, "1.5").ok());
  EXPECT_EQ(add(large, "9.0e35").code(), absl::StatusCode::kOutOfRange);
  const Object full{{{{Actor{1}, 1}, Hlc{1}, "9223372036854775807"}}, {}};
  EXPECT_EQ(add(full, "1").code(), absl::StatusCode::kOutOfRange);
  EXPECT_TRUE(add(full, "-1").ok());
  const auto shown =
      kAdding.shown({full.versions[0], {{Actor{2}, 1}, Hlc{2}, "9223372036854775807"}});
  EXPECT_EQ(shown.at(0).value, "9223372036854775807") << "beyond the range it stays at its end";
}

TEST(Counter, ADeleteTakesWhatItHasSeenFromWhoGoesOnCounting) {
  ModelReplica x(1, &kAdding), y(2, &kAdding);
  y.apply(x.write("k", "10", {}, WallMs{1}));
  x.apply(y.write("k", "100", {}, WallMs{1}));
  const auto reset = x.write("k", std::nullopt, {}, WallMs{2});
  EXPECT_EQ(shown_at(x, kAdding), "");
  const auto unseen = y.write("k", "1", {}, WallMs{3});  // its sum is 101
  x.apply(unseen);
  y.apply(reset);
  EXPECT_EQ(shown_at(x, kAdding), "1");
  EXPECT_EQ(shown_at(y, kAdding), "1");
  x.apply(y.write("k", "5", {}, WallMs{4}));
  EXPECT_EQ(shown_at(x, kAdding), "6");
  x.write("k", std::nullopt, {}, WallMs{5});
  EXPECT_EQ(shown_at(x, kAdding), "");
}

TEST(Counter, TwoDeletesTakeTheSameOnce) {
  ModelReplica x(1, &kAdding), y(2, &kAdding);
  y.apply(x.write("k", "10", {}, WallMs{1}));
  const auto here = x.write("k", std::nullopt, {}, WallMs{2});
  const auto there = y.write("k", std::nullopt, {}, WallMs{2});
  const auto begun = x.write("k", "3", {}, WallMs{3});
  for (const auto& delta : {here, begun}) y.apply(delta);
  x.apply(there);
  EXPECT_EQ(shown_at(x, kAdding), "3");
  EXPECT_EQ(shown_at(y, kAdding), "3");
}

TEST(Counter, WhatANodeOfAnEarlierVersionHasWrittenCountsAsItDidThere) {
  const Version sum{{Actor{2}, 7}, Hlc{1}, "12"};
  const auto reset = kAdding.admit({{{{Actor{2}, 5}, Hlc{1}, "10"}}, {}}, kLater, {}, nullptr);
  const Version taken{kLater, Hlc{2}, reset.value().value, reset.value().expires.value()};
  EXPECT_EQ(kAdding.shown({taken, sum}).at(0).value, "12");
  const std::string next =
      kAdding.admit({{sum}, {}}, {Actor{2}, 8}, "1", nullptr).value().value.value();
  EXPECT_EQ(next, "13") << "and is passed on as such";
}

TEST(Sums, AreTheNumberToWhoKnowsNoMore) {
  for (const std::uint64_t began : {0UL, 1UL, 5UL, 6UL, 36UL, 123456789UL, ~0UL}) {
    const std::string text = to_text(Sum{FixedPoint(-42), began});
    std::int64_t number = 0;
    EXPECT_TRUE(absl::SimpleAtoi(text, &number));
    EXPECT_EQ(number, -42);
    EXPECT_EQ(sum_in({{}, {}, text}).began, began);
  }
}

// Three replicas add and delete while deltas are late, lost and repeated. In the end exactly that counts which no delete had seen.
// Resets that are not needed any more go at some replicas earlier than at others.
class CounterHistory {
 public:
  explicit CounterHistory(std::uint64_t seed) : rng_(seed) {
    for (std::uint64_t actor = 1; actor <= 3; ++actor) replicas_.emplace_back(actor, &kAdding);
    known_.resize(replicas_.size());
  }

  void run() {
    for (int i = 0; i < 40; ++i) step();
    level();
    std::int64_t expected = 0;
    for (const auto& [dot, amount] : added_) expected += deleted_.contains(dot) ? 0 : amount;
    for (const ModelReplica& replica : replicas_) {
      const std::string shown = shown_at(replica, kAdding);
      EXPECT_EQ(shown.empty() ? "0" : shown, std::to_string(expected));
    }
  }

 private:
  struct Sent {
    ModelDelta delta;
    std::map<Actor, std::uint64_t> known;  // what it says of the additions of each
  };

  void step() {
    const std::size_t at = rng_.below(replicas_.size());
    const std::uint64_t what = rng_.below(20);
    if (what < 8)
      add(at);
    else if (what < 10)
      reset(at);
    else if (what < 17 && !sent_.empty())
      deliver(sent_[rng_.below(sent_.size())], at);
    else if (what < 19)
      sync(at, rng_.below(replicas_.size()));
    else
      forget();
  }

  void add(std::size_t at) {
    const auto amount = static_cast<std::int64_t>(rng_.below(9)) + 1;
    const ModelDelta delta = replicas_[at].write("k", std::to_string(amount), {}, WallMs{1});
    const Dot dot = delta.version.dot;
    added_[dot] = amount;
    known_[at][dot.actor] = dot.counter;
    sent_.push_back({delta, {{dot.actor, dot.counter}}});
  }

  void reset(std::size_t at) {
    for (const auto& [dot, amount] : added_)
      if (dot.counter <= known_[at][dot.actor]) deleted_.insert(dot);
    sent_.push_back({replicas_[at].write("k", std::nullopt, {}, WallMs{1}), {}});
  }

  void deliver(const Sent& sent, std::size_t at) {
    replicas_[at].apply(sent.delta);
    learn(at, sent.known);
  }

  void sync(std::size_t to, std::size_t from) {
    replicas_[to].sync_from(replicas_[from]);
    learn(to, known_[from]);
  }

  void learn(std::size_t at, const std::map<Actor, std::uint64_t>& news) {
    for (const auto& [actor, last] : news) known_[at][actor] = std::max(known_[at][actor], last);
  }

  void level() {
    for (int round = 0; round < 2; ++round)
      for (std::size_t to = 0; to < replicas_.size(); ++to)
        for (std::size_t from = 0; from < replicas_.size(); ++from) sync(to, from);
  }

  void forget() {
    level();
    sent_.clear();  // what is stable does not arrive again
    for (ModelReplica& replica : replicas_)
      if (rng_.below(2) == 0) replica.forget_resets("k");
  }

  Rng rng_;
  std::vector<ModelReplica> replicas_;
  std::vector<std::map<Actor, std::uint64_t>>
      known_;  // by replica: the last addition of each actor
  std::vector<Sent> sent_;
  std::map<Dot, std::int64_t> added_;
  std::set<Dot> deleted_;
};

TEST(Counter, ExactlyWhatNoDeleteHasSeenCountsInTheEnd) {
  for (std::uint64_t seed = 1; seed <= 2'000 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    CounterHistory(seed).run();
  }
}

}  // namespace
}  // namespace kv::counter_test
