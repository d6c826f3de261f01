#include "node/replica/replica_owner.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "node/replica/testing/replica_on_disk.h"

namespace kv::replica_owner_test {
namespace {

// The fixture owns `owned_`, checks each notification against the view, and records its cause.
class ReplicaOwnerTest : public testing::Test, public ReplicaOwner {
 protected:
  ReplicaOwnerTest() {
    owned_->set_owner(this);
    for (sim::ReplicaOnDisk* each : {&owned_, &peer_})  // Copying needs one pass over the contexts.
      each->change([&](Transaction& tx) { EXPECT_TRUE(each->strip_contexts(tx, 10).ok()); });
  }

  CopyHint before_store(Transaction& tx, const ObjectChange& change) override {
    EXPECT_EQ(change.before == nullptr, change.cause == ChangeCause::kCopy);
    if (change.before != nullptr) {
      EXPECT_EQ(*change.before, owned_->read(tx.view, change.key).value());
    }
    return hint_;
  }
  void after_store(Transaction& tx, const ObjectChange& change) override {
    EXPECT_EQ(change.record, read_record(tx.view, change.key).value());
    causes_.push_back(change.cause);
  }
  absl::StatusOr<std::string_view> read_record(const storage::View& view,
                                               std::string_view key) override {
    record_ =
        view.get(storage::Family::kObjects, storage::object_key(Partition{0}, key))->value_or("");
    return std::string_view(record_);
  }
  WriteRules rules_for(std::string_view, const KeyWrite&, const Object&) override { return rules_; }
  bool can_conflict(std::string_view, const Version&) override { return true; }
  bool accepts_copy(std::string_view, bool) override { return hint_.allows_copy; }
  bool may_hold_garbage(std::string_view, const Policy&) override { return true; }
  bool is_transactional(std::string_view) const override { return false; }
  void add_related(std::string_view, AddToPage) override {}
  bool handle_due(Transaction&, const std::string&, WallMs) override { return false; }
  void on_rolled_back() override {}
  void on_discard() override {}
  void on_new_actor() override {}
  void on_peer_removed(NodeIndex) override {}

  bool copies(const Delta& delta) {
    Group group;
    add_write(group, delta);
    bool is_copied = false;
    owned_.change([&](Transaction& tx) {
      ByteReader writes(group.writes);
      is_copied = owned_->copy(tx, group, next_write(writes)).value().has_value();
    });
    return is_copied;
  }

  sim::ReplicaOnDisk owned_{0, 2};
  sim::ReplicaOnDisk peer_{1, 2};
  CopyHint hint_;
  WriteRules rules_;
  std::vector<ChangeCause> causes_;
  std::string record_;
};

TEST_F(ReplicaOwnerTest, EveryKindOfChangeIsObservedOnce) {
  ASSERT_TRUE(copies(peer_.put("k", "copied")));
  owned_.apply(peer_.put("k", "pushed"));
  Delta paged = peer_.put("k", "paged");
  owned_.repair_from(peer_);
  paged.version.value = "mended";
  owned_.change(
      [&](Transaction& tx) { EXPECT_TRUE(owned_->mend(tx, paged.key, {paged.version}, {}).ok()); });
  owned_.erase("k");
  owned_->note_durable(owned_->clock());
  owned_->note_peer(peer_.index(), owned_->clock(), owned_->clock());
  owned_.change([&](Transaction& tx) {
    EXPECT_TRUE(prune_log(*owned_, tx, WallMs{10'000}, 100).ok());
    EXPECT_TRUE(owned_
                    ->vote(tx, storage::storage_key({PolicyKind::kStrict, "locks"}, "k"), {},
                           {owned_->next_dot(), hlc_from_wall(WallMs{2000}), "voted"})
                    .ok());
  });
  EXPECT_EQ(causes_, (std::vector{ChangeCause::kCopy, ChangeCause::kJoin, ChangeCause::kJoin,
                                  ChangeCause::kMend, ChangeCause::kWrite, ChangeCause::kRewrite,
                                  ChangeCause::kVote}));
}

TEST_F(ReplicaOwnerTest, TheOwnerCanForbidCopiesInBothDirections) {
  hint_.allows_copy = false;
  EXPECT_FALSE(copies(peer_.put("k", "1")));
  EXPECT_EQ(owned_.put("k", "2").replaces, Replaces::kUnknown);
  hint_ = {true, {WallMs{5}, Actor{7}}};
  const Delta delta = owned_.put("k", "3");
  EXPECT_EQ(delta.replaces, Replaces::kValue);
  EXPECT_EQ(delta.replaced_time, hint_.replaced_time);
}

TEST_F(ReplicaOwnerTest, AWriteLeavesSparedVersionsAlone) {
  owned_.set_policy(PolicyKind::kRegister);
  const Dot spared = owned_.put("k", "1").version.dot;
  rules_.spared.add(spared);
  EXPECT_FALSE(owned_.put("k", "2").context.contains(spared));
  EXPECT_EQ(owned_.object("k").versions.size(), 2U);
}

}  // namespace
}  // namespace kv::replica_owner_test
