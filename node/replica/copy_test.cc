#include <gtest/gtest.h>

#include "node/replica/testing/replica_on_disk.h"

namespace kv::copy_test {
namespace {

class Copy : public testing::Test {
 protected:
  Copy() {
    for (sim::ReplicaOnDisk* replica : {&a_, &b_})
      replica->change([&](Transaction& tx) { EXPECT_TRUE(replica->strip_contexts(tx, 10).ok()); });
  }

  // Whether b has copied it. Otherwise it has joined it.
  bool copies(const Delta& delta) {
    Group group;
    add_write(group, delta);
    bool is_copied = false;
    b_.change([&](Transaction& tx) {
      ByteReader writes(group.writes);
      is_copied = b_->copy(tx, group, next_write(writes)).value().has_value();
    });
    if (!is_copied) b_.apply(delta);
    return is_copied;
  }

  sim::ReplicaOnDisk a_{0, 2};
  sim::ReplicaOnDisk b_{1, 2};
};

TEST_F(Copy, AReplicaInStepStoresWhatItsWriterHasWithoutReading) {
  a_.set_policy(PolicyKind::kRegister);
  b_.set_policy(PolicyKind::kRegister);
  EXPECT_TRUE(copies(a_.put("k", "1")));
  EXPECT_EQ(b_.value("k"), "1");
  storage::MemoryEngine::Faults unreadable;
  unreadable.get = unreadable.scan = absl::UnavailableError("it has read");
  b_.engine().set_faults(unreadable);
  EXPECT_TRUE(copies(a_.put("k", "2")));
  EXPECT_TRUE(copies(a_.put("other", "1")));
  EXPECT_TRUE(copies(a_.put("gone", "1")));
  EXPECT_TRUE(copies(a_.erase("gone")));
  b_.engine().set_faults({});
  for (const char* key : {"k", "other", "gone"}) EXPECT_EQ(b_.object(key), a_.object(key)) << key;
  EXPECT_EQ(b_->clock(), a_->clock());
  EXPECT_EQ(b_->live_keys(), 2U);
  EXPECT_EQ(b_.log(), a_.log());
}

TEST_F(Copy, NotWithAnotherClock) {
  const Delta first = a_.put("k", "1");
  EXPECT_TRUE(copies(first));
  EXPECT_FALSE(copies(first)) << "it has come before";
  const Delta concurrent = a_.put("k", "2");
  b_.set_wall_ms(1100);
  b_.put("k", "later");
  EXPECT_FALSE(copies(concurrent));
  EXPECT_EQ(b_.value("k"), "later");
}

TEST_F(Copy, NotWhileEitherIsAheadOfItsClock) {
  const Token unknown{Clock{{Actor{9}, 1}}, {}};
  EXPECT_FALSE(copies(a_.put("k", "1", unknown))) << "its context stays with it";
  EXPECT_EQ(b_.object("k"), a_.object("k"));
  EXPECT_EQ(a_.put("k", "2").replaces, Replaces::kUnknown);
}

TEST_F(Copy, NotOverAMarkerThatOnlyTheWriterHasDropped) {
  EXPECT_TRUE(copies(a_.put("k", "1")));
  EXPECT_FALSE(copies(a_.erase("k")));
  EXPECT_TRUE(copies(a_.put("other", "1"))) << "both hold the marker";
  a_->note_durable(a_->clock());
  a_->note_peer(b_.index(), b_->clock(), b_->clock());
  a_.change(
      [&](Transaction& tx) { EXPECT_TRUE(kv::prune_log(*a_, tx, WallMs{10'000}, 100).ok()); });
  ASSERT_EQ(a_->state().markers, 0U);
  EXPECT_FALSE(copies(a_.put("k", "2")));
  EXPECT_EQ(b_->state().markers, 0U);
  EXPECT_TRUE(copies(a_.put("k", "3")));
}

}  // namespace
}  // namespace kv::copy_test
