// What every policy owes, and what each means.
#include "node/resolution/policy.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <functional>

#include "node/base/limits.h"
#include "node/resolution/model_replicas.h"

namespace kv::policies_test {
namespace {

const Policy& kLww = policy(PolicyKind::kLww);
const Policy& kSiblings = policy(PolicyKind::kSiblings);
const Policy& kCustom = policy(PolicyKind::kCustom);
const Policy& kFww = policy(PolicyKind::kFww);
const Policy& kMax = policy(PolicyKind::kMax);
const Policy& kMin = policy(PolicyKind::kMin);
const Policy& kCounter = policy(PolicyKind::kCounter);
const Policy& kRegister = policy(PolicyKind::kRegister);
const Policy& kSet = policy(PolicyKind::kSet);

const Policy* const kAll[] = {&kLww, &kSiblings, &kFww,      &kMax,
                              &kMin, &kCounter,  &kRegister, &kCustom};

const Dot kNext{Actor{1}, 9};

// ---- Every policy ---------------------------------------------------------------------------------------------------

TEST(Policies, AreFoundByTheirNamesAndKinds) {
  for (const PolicyEntry& entry : kPolicies) {
    EXPECT_EQ(find_policy(entry.name), entry.kind);
    EXPECT_EQ(policy(entry.kind).name(), entry.name);
    EXPECT_TRUE(is_policy(static_cast<char>(entry.kind)));
  }
  EXPECT_EQ(kPolicies.size(), std::size(kAll) + 5)
      << "flag, set, map and redis are registers, and strict resolves as lww";
  EXPECT_FALSE(find_policy("LWW").has_value());
  EXPECT_FALSE(is_policy('?'));
}

RC_GTEST_PROP(Policies, ReplicasThatKnowEverythingHoldWhatNoWriteSupersedes, ()) {
  for (const Policy* policy : kAll) {
    ModelCluster cluster(policy);
    cluster.run_random_history();
    cluster.converge();
    for (const std::string key : {"key", "other"})
      for (const ModelReplica& replica : cluster.replicas) {
        RC_ASSERT(replica.state(key).object.versions == survivors(*policy, cluster.deltas, key));
        RC_ASSERT(replica.state(key).object.context.empty());
      }
  }
}

// ---- register, flag, set --------------------------------------------------------------------------------------------

TEST(Register, APutReplacesWhatIsSeenAndOfConcurrentOnesTheLatestIsShown) {
  ModelReplica x(1, &kRegister), y(2, &kRegister);
  y.apply(x.write("k", "first", {}, WallMs{1}));
  const auto from_x = x.write("k", "x", {}, WallMs{2});
  const auto from_y = y.write("k", "y", {}, WallMs{3});
  EXPECT_EQ(x.state("k").object.versions.size(), 1U);
  x.apply(from_y);
  y.apply(from_x);
  EXPECT_EQ(x.state("k").object.versions.size(), 2U);
  EXPECT_EQ(shown_at(x, kRegister), "y");
  EXPECT_EQ(shown_at(y, kRegister), "y");
  x.write("k", "both seen", {}, WallMs{1});
  EXPECT_EQ(x.state("k").object.versions.size(), 1U);
}

TEST(Set, AnElementThatIsAddedWhileItIsRemovedStays) {
  ModelReplica x(1, &kSet), y(2, &kSet);
  y.apply(x.write("k", "", {}, WallMs{1}));
  const auto removed = x.write("k", std::nullopt, {}, WallMs{9});
  const auto added = y.write("k", "", {}, WallMs{2});
  x.apply(added);
  y.apply(removed);
  EXPECT_EQ(x.state("k").object.versions.size(), 1U);
  EXPECT_TRUE(same(x.state("k"), y.state("k")));
  y.write("k", std::nullopt, {}, WallMs{3});
  EXPECT_TRUE(y.state("k").object.versions.empty()) << "and leaves nothing behind";
}

// ---- siblings -------------------------------------------------------------------------------------------------------

TEST(Siblings, ConcurrentPutsAreBothKept) {
  ModelReplica x(1, &kSiblings), y(2, &kSiblings);
  const auto from_x = x.write("k", "x", {}, WallMs{1});
  const auto from_y = y.write("k", "y", {}, WallMs{2});
  x.apply(from_y);
  y.apply(from_x);
  EXPECT_EQ(shown_at(x, kSiblings), "x y");
  EXPECT_EQ(shown_at(y, kSiblings), "x y");
}

TEST(Siblings, AWriteWithTheTokenOfAReadSupersedesExactlyWhatThatReadSaw) {
  ModelReplica x(1, &kSiblings);
  x.write("k", "a", {}, WallMs{1});
  const ModelToken read = x.read("k");
  x.write("k", "b", {}, WallMs{2});
  x.write("k", "a2", read, WallMs{3});
  EXPECT_EQ(shown_at(x, kSiblings), "b a2");
}

TEST(Siblings, ADeleteRemovesWhatItSawAndLeavesNothing) {
  ModelReplica x(1, &kSiblings), y(2, &kSiblings);
  y.apply(x.write("k", "seen", {}, WallMs{1}));
  const auto concurrent = y.write("k", "concurrent", {}, WallMs{2});
  const auto del = x.write("k", std::nullopt, {}, WallMs{3});
  EXPECT_TRUE(x.state("k").object.versions.empty());
  x.apply(concurrent);
  y.apply(del);
  EXPECT_EQ(shown_at(x, kSiblings), "concurrent");
  EXPECT_EQ(shown_at(y, kSiblings), "concurrent");
}

TEST(Siblings, TheirNumberAndSizeAreBoundedByARefusal) {
  ModelReplica x(1, &kSiblings);
  for (std::size_t i = 0; i < kMaxSiblings; ++i) x.write("k", "v", {}, WallMs{1});
  const Object full = x.state("k").object;
  const auto refused = kSiblings.admit(full, kNext, "one more", nullptr);
  EXPECT_EQ(refused.status().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(refused.status().message(),
            "the key would have 101 siblings of 108 bytes; the limits are 100 and 4194304 bytes. "
            "Read it and write with the token of that read");
  const ModelToken read = x.read("k");
  EXPECT_TRUE(kSiblings.admit(full, kNext, "merged", &read.context).ok());
  EXPECT_TRUE(kSiblings.admit(full, kNext, std::nullopt, nullptr).ok());
  const Object large{{{{Actor{1}, 1}, Hlc{1}, std::string(kMaxSiblingBytes, 'v')}}, {}};
  EXPECT_FALSE(kSiblings.admit(large, kNext, "v", nullptr).ok());
  EXPECT_TRUE(kSiblings.admit({}, kNext, std::string(kMaxValueBytes, 'v'), nullptr).ok());
}

// ---- fww ------------------------------------------------------------------------------------------------------------

TEST(Fww, APutWhereThereIsAValueIsRefusedWithOrWithoutAToken) {
  ModelReplica x(1, &kFww);
  x.write("k", "first", {}, WallMs{1});
  EXPECT_FALSE(x.try_write("k", "second", {}, WallMs{2}).has_value());
  EXPECT_FALSE(x.try_write("k", "third", x.read("k"), WallMs{3}).has_value());
  EXPECT_EQ(kFww.admit(x.state("k").object, kNext, "v", nullptr).status().code(),
            absl::StatusCode::kAlreadyExists);
  x.write("k", std::nullopt, {}, WallMs{4});
  x.write("k", "of the next round", {}, WallMs{5});
  EXPECT_EQ(shown_at(x, kFww), "of the next round");
}

TEST(Fww, OfConcurrentPutsTheEarlierIsShown) {
  for (const bool x_is_first : {true, false}) {
    ModelReplica x(1, &kFww), y(2, &kFww);
    const auto from_x = x.write("k", "x", {}, WallMs{x_is_first ? 10 : 20});
    const auto from_y = y.write("k", "y", {}, WallMs{x_is_first ? 20 : 10});
    x.apply(from_y);
    y.apply(from_x);
    EXPECT_EQ(shown_at(x, kFww), x_is_first ? "x" : "y");
    EXPECT_EQ(shown_at(y, kFww), x_is_first ? "x" : "y");
  }
}

// ---- max and min ----------------------------------------------------------------------------------------------------

TEST(Extreme, TheBestOfAllPutsIsShownWhateverTheirOrderAndOneVersionIsLeft) {
  for (const Policy* policy : {&kMax, &kMin}) {
    ModelReplica x(1, policy), y(2, policy);
    for (const char* value : {"5", "-3", "12.5", "12.4"}) x.write("k", value, {}, WallMs{1});
    const auto from_y = y.write("k", "7", {}, WallMs{900});
    x.apply(from_y);
    EXPECT_EQ(shown_at(x, *policy), policy == &kMax ? "12.5" : "-3");
    x.write("k", "8", {}, WallMs{1});
    EXPECT_EQ(x.state("k").object.versions.size(), 1U) << "a put sums up what it sees";
    EXPECT_EQ(shown_at(x, *policy), policy == &kMax ? "12.5" : "-3");
  }
}

TEST(Extreme, WhatIsNoNumberIsRefused) {
  const auto refused = kMax.admit({}, kNext, "1e9", nullptr);
  EXPECT_EQ(refused.status().code(), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(refused.status().message(),
            "the value is not a decimal number; a bucket of policy max takes digits with a sign "
            "and a point, up to 100 bytes");
}

TEST(Extreme, ADeleteStartsAnew) {
  ModelReplica x(1, &kMax);
  x.write("k", "100", {}, WallMs{1});
  x.write("k", std::nullopt, {}, WallMs{2});
  x.write("k", "7", {}, WallMs{3});
  EXPECT_EQ(shown_at(x, kMax), "7");
}

}  // namespace
}  // namespace kv::policies_test
