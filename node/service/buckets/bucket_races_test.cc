// Buckets of one name that are made at the same time with different definitions, or left half made: without gRPC, on the shards
// of one node. What two nodes make of it is tested on real processes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>
#include <thread>

#include "node/runtime/shard/clock.h"
#include "node/service/testing/shards_in_memory.h"

namespace kv::bucket_races_test {
namespace {

using testing::HasSubstr;

constexpr int kOk = 0;
constexpr int kNotFound = static_cast<int>(absl::StatusCode::kNotFound);
constexpr int kAborted = static_cast<int>(absl::StatusCode::kAborted);
constexpr int kAlreadyExists = static_cast<int>(absl::StatusCode::kAlreadyExists);

v1::Bucket definition(const std::string& name, const std::string& policy, bool proposed = false) {
  v1::Bucket bucket;
  bucket.set_name(name);
  bucket.set_policy(policy);
  bucket.set_proposed(proposed);
  return bucket;
}

class BucketRaces : public testing::Test {
 protected:
  static Instant soon() { return after_ms(monotonic_now(), 30'000); }

  static v1::Failure create(const Buckets& buckets, const v1::Bucket& bucket) {
    std::promise<v1::Failure> made;
    buckets.create(bucket, soon(), [&](const storage::Bucket&, const v1::Failure& failure) {
      made.set_value(failure);
    });
    return made.get_future().get();
  }

  static std::pair<v1::DropBucketResponse, v1::Failure> drop(const Buckets& buckets,
                                                             const std::string& name) {
    std::promise<std::pair<v1::DropBucketResponse, v1::Failure>> dropped;
    buckets.drop(name, soon(), [&](const v1::DropBucketResponse& response, const v1::Failure& why) {
      dropped.set_value({response, why});
    });
    return dropped.get_future().get();
  }

  // As a node finds it that has not heard of it yet: its policy, or why not.
  std::string found(const std::string& name) const {
    const Operations other(shards_.shards(), shards_.ring());
    return known_to(other.buckets(), name);
  }

  static std::string known_to(const Buckets& buckets, const std::string& name) {
    std::promise<std::string> answer;
    buckets.find(name, soon(), [&](const storage::Bucket& bucket, const v1::Failure& failure) {
      answer.set_value(failure.code() == kOk         ? std::string(policy(bucket.policy).name())
                       : failure.code() == kNotFound ? "none"
                                                     : failure.message());
    });
    return answer.get_future().get();
  }

  // A write to the catalog as some other node made it.
  void write(const v1::Bucket& bucket) const {
    const Partition catalog = shards_.ring().catalog();
    std::promise<Outcome> written;
    shards_.shards().of(catalog).submit(
        ClientWrite{{.key = storage::storage_key({PolicyKind::kSiblings, "catalog"}, bucket.name()),
                     .value = bucket.SerializeAsString()},
                    0,
                    catalog,
                    soon()},
        [&](const ClientWriteReply& reply) { written.set_value(reply.result.outcome); });
    EXPECT_EQ(written.get_future().get(), Outcome::kApplied);
  }

  // The definition as the catalog has it.
  v1::Bucket stored(const std::string& name) const {
    const Partition catalog = shards_.ring().catalog();
    std::promise<ClientReadReply> read;
    shards_.shards().of(catalog).submit(
        ClientGet{0, catalog, storage::storage_key({PolicyKind::kSiblings, "catalog"}, name),
                  Level::kQuorum, soon()},
        [&](const ClientReadReply& reply) { read.set_value(reply); });
    v1::Bucket bucket;
    EXPECT_TRUE(
        bucket.ParseFromString(read.get_future().get().items.at(0).versions.at(0).value.value()));
    return bucket;
  }

  const Buckets& buckets() const { return shards_.operations().buckets(); }

  ShardsInMemory shards_;
};

TEST_F(BucketRaces, OfTwoDefinitionsAtMostOneIsMade) {
  for (int i = 0; i < 40; ++i) {
    const std::string name = "b" + std::to_string(i);
    const Operations other(shards_.shards(), shards_.ring());
    v1::Failure there;
    std::thread at_other([&] { there = create(other.buckets(), definition(name, "max")); });
    const v1::Failure here = create(buckets(), definition(name, "min"));
    at_other.join();
    EXPECT_FALSE(here.code() == kOk && there.code() == kOk) << name;
    EXPECT_EQ(found(name), here.code() == kOk ? "min" : there.code() == kOk ? "max" : "none");
    for (const v1::Failure& refused : {here, there})
      EXPECT_TRUE(refused.code() == kOk || refused.code() == kAborted ||
                  refused.code() == kAlreadyExists)
          << refused.message();
    if (here.code() != kOk && there.code() != kOk) {
      EXPECT_EQ(create(buckets(), definition(name, "min")).code(), kOk) << "nothing is in its way";
    }
  }
}

TEST_F(BucketRaces, TheSameDefinitionIsMadeByBoth) {
  for (int i = 0; i < 20; ++i) {
    const std::string name = "b" + std::to_string(i);
    const Operations other(shards_.shards(), shards_.ring());
    v1::Failure there;
    std::thread at_other([&] { there = create(other.buckets(), definition(name, "max")); });
    EXPECT_EQ(create(buckets(), definition(name, "max")).code(), kOk);
    at_other.join();
    EXPECT_EQ(there.code(), kOk) << there.message();
    EXPECT_EQ(found(name), "max");
  }
}

// As when the first commands of a new database arrive together: a key of the catalog has room for 100 proposals.
TEST_F(BucketRaces, HundredsThatWantTheSameBucketAtOnceGetIt) {
  constexpr std::size_t kMany = 300;
  std::vector<std::promise<v1::Failure>> made(kMany);
  for (std::promise<v1::Failure>& each : made)
    buckets().create(
        definition("b", "max"), soon(),
        [&each](const storage::Bucket&, const v1::Failure& failure) { each.set_value(failure); });
  std::size_t refused = 0;
  std::string why;
  for (std::promise<v1::Failure>& each : made) {
    const v1::Failure failure = each.get_future().get();
    if (failure.code() == kOk) continue;
    ++refused;
    why = failure.message();
  }
  EXPECT_EQ(refused, 0U) << why;
  EXPECT_EQ(found("b"), "max");
}

TEST_F(BucketRaces, WhatADeadMakerHasProposedIsNoBucketAndTheSameOneFinishesIt) {
  write(definition("half", "max", true));
  EXPECT_EQ(found("half"), "none");
  const v1::Failure refused = create(buckets(), definition("half", "min"));
  EXPECT_EQ(refused.code(), kAborted);
  EXPECT_EQ(refused.outcome(), v1::Failure::NOT_APPLIED);
  EXPECT_THAT(refused.message(),
              HasSubstr("a bucket \"half\" of policy max is being made at the same "
                        "time, or was left half made"));
  EXPECT_EQ(found("half"), "none");
  EXPECT_EQ(create(buckets(), definition("half", "max")).code(), kOk);
  EXPECT_EQ(found("half"), "max");
}

TEST_F(BucketRaces, ADatabaseThatWasLeftHalfMadeIsFinishedAsItWasMeant) {
  write(definition("half", "redis", true));
  EXPECT_EQ(create(buckets(), definition("half", "redis")).code(), kOk);
  EXPECT_EQ(stored("half").whole(), 0U) << "it was to be spread";
}

v1::Bucket spread_database(const std::string& name) {
  v1::Bucket bucket = definition(name, "redis");
  bucket.set_spread(true);
  return bucket;
}

TEST_F(BucketRaces, ADatabaseWithSlotsWaitsForItsDiskFormat) {
  ASSERT_LT(shards_.ring().format(), kSlotsFormat);
  v1::Bucket asked = definition("asked", "redis");
  asked.set_slots(true);
  buckets().declare_slots({"declared"});
  for (const v1::Bucket& bucket : {asked, definition("declared", "redis")}) {
    EXPECT_THAT(create(buckets(), bucket).message(), HasSubstr("needs disk format 3"));
    EXPECT_EQ(found(bucket.name()), "none");
  }
  asked.set_spread(true);
  EXPECT_THAT(create(buckets(), asked).message(), HasSubstr("choose one"));
}

TEST_F(BucketRaces, ADatabaseIsInOnePartitionUnlessItIsToBeSpread) {
  EXPECT_EQ(create(buckets(), definition("whole", "redis")).code(), kOk);
  EXPECT_EQ(create(buckets(), spread_database("spread")).code(), kOk);
  for (const auto& [name, is_spread] : {std::pair{"whole", false}, {"spread", true}}) {
    const Operations other(shards_.shards(), shards_.ring());
    std::promise<v1::Bucket> answer;
    other.buckets().find(name, soon(), [&](const storage::Bucket& bucket, const v1::Failure&) {
      answer.set_value(to_proto(bucket));
    });
    const v1::Bucket told = answer.get_future().get();
    EXPECT_EQ(told.policy(), "redis");
    EXPECT_EQ(told.spread(), is_spread);
    EXPECT_EQ(told.merge(), "");
    EXPECT_EQ(create(buckets(), definition(name, "redis")).code(), kOk) << "either will do";
  }
  EXPECT_EQ(create(buckets(), spread_database("spread")).code(), kOk);
  const v1::Failure refused = create(buckets(), spread_database("whole"));
  EXPECT_EQ(refused.code(), kAlreadyExists);
  EXPECT_THAT(refused.message(), HasSubstr("with all keys in one partition"));
  EXPECT_NE(create(buckets(),
                   [] {
                     v1::Bucket sets = definition("sets", "set");
                     sets.set_spread(true);
                     return sets;
                   }())
                .code(),
            kOk);
}

// They look at the first fields alone: a proposal that they cannot finish stands in the way of others of its name.
TEST_F(BucketRaces, NodesThatKnowNoDatabaseInOnePartitionLeaveItAlone) {
  const auto older = [](Buckets::Novelty what) {
    return std::string(what == Buckets::Novelty::kWhole ? "n2" : "");
  };
  const Operations beside_older(shards_.shards(), shards_.ring(), older);
  EXPECT_EQ(create(beside_older.buckets(), definition("b", "redis")).code(), kOk);
  EXPECT_FALSE(stored("b").proposed());
  EXPECT_EQ(stored("b").whole(), 0U) << "it is spread";
  EXPECT_EQ(create(buckets(), definition("whole", "redis")).code(), kOk);
  EXPECT_TRUE(stored("whole").proposed());
  EXPECT_EQ(stored("whole").policy(), "redis");
  EXPECT_NE(stored("whole").merge(), "");
}

TEST_F(BucketRaces, AMapRejectsCountersOnlyIfAllNodesWould) {
  const Operations beside_older(shards_.shards(), shards_.ring(), [](Buckets::Novelty what) {
    return std::string(what == Buckets::Novelty::kRejectedCounters ? "n2" : "");
  });
  v1::Bucket map = definition("b", "map");
  map.set_ttl_ms(1000);
  EXPECT_TRUE(buckets().preview(map)->rejects_counters);
  EXPECT_EQ(create(beside_older.buckets(), map).code(), kOk);
  EXPECT_EQ(create(buckets(), map).code(), kOk);
  EXPECT_TRUE(stored("b").lasting_counters());
}

TEST_F(BucketRaces, ADroppedBucketIsGoneWhereItWasKnownAndItsNameIsFree) {
  const Operations other(shards_.shards(), shards_.ring());
  ASSERT_EQ(create(buckets(), definition("b", "max")).code(), kOk);
  EXPECT_EQ(known_to(other.buckets(), "b"), "max");
  const auto [dropped, failure] = drop(buckets(), "b");
  EXPECT_EQ(failure.code(), kOk) << failure.message();
  EXPECT_TRUE(dropped.name_is_free()) << dropped.waiting();
  EXPECT_EQ(known_to(other.buckets(), "b"), "none");
  EXPECT_EQ(drop(buckets(), "b").second.code(), kNotFound);
  EXPECT_EQ(create(buckets(), definition("b", "min")).code(), kOk);
  EXPECT_EQ(known_to(other.buckets(), "b"), "min");
}

TEST_F(BucketRaces, OfOtherBucketsADropChangesNothing) {
  ASSERT_EQ(create(buckets(), definition("kept", "max")).code(), kOk);
  ASSERT_EQ(create(buckets(), definition("b", "max")).code(), kOk);
  ASSERT_EQ(drop(buckets(), "b").second.code(), kOk);
  EXPECT_EQ(known_to(buckets(), "kept"), "max");
  EXPECT_EQ(drop(buckets(), "default").second.code(),
            static_cast<int>(absl::StatusCode::kInvalidArgument));
  EXPECT_EQ(drop(buckets(), "never").second.code(), kNotFound);
}

// The drop mark is what a node leaves that could not reach all others.
TEST_F(BucketRaces, WhoeverWantsTheNameOfADroppedBucketFinishesTheDrop) {
  v1::Bucket mark;
  mark.set_name("b");
  mark.set_dropped(true);
  write(mark);
  EXPECT_EQ(found("b"), "none");
  EXPECT_EQ(create(buckets(), definition("b", "min")).code(), kOk);
  EXPECT_EQ(found("b"), "min");
  EXPECT_EQ(create(buckets(), definition("b", "min")).code(), kOk);
}

// Whichever of the two times is the earlier: its maker's clock may be off.
TEST_F(BucketRaces, AProposalBesideADefinitionChangesNothing) {
  write(definition("a", "min", true));
  write(definition("a", "max"));
  write(definition("b", "max"));
  write(definition("b", "min", true));
  for (const char* name : {"a", "b"}) {
    EXPECT_EQ(found(name), "max") << name;
    EXPECT_EQ(create(buckets(), definition(name, "max")).code(), kOk);
    const v1::Failure refused = create(buckets(), definition(name, "min"));
    EXPECT_EQ(refused.code(), kAlreadyExists);
    EXPECT_THAT(refused.message(), HasSubstr("of policy max, and a bucket never changes"));
  }
}

}  // namespace
}  // namespace kv::bucket_races_test
