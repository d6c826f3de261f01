// A keyspace on its replica, driven by writes of single leaves. node/redis tests it through commands.
#include "node/keyspace/keyspace.h"

#include <gtest/gtest.h>

#include "node/keyspace/layout/field_layout.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/keyspace/layout/segment_layout.h"
#include "node/keyspace/testing/keyspace_on_disk.h"
#include "node/replica/garbage_collection.h"

namespace kv::keyspace_test {
namespace {

class KeyspaceTest : public ::testing::Test {
 protected:
  static constexpr std::size_t kWork = 1000;

  // Returns the storage key of a register in the Redis key "k".
  std::string leaf(storage::Path path) const {
    return storage::leaf_key(database_, "k", {std::move(path), PolicyKind::kRegister, {}});
  }
  std::string prefix() const { return std::string(storage::collection_prefix(leaf({"v"}))); }

  // Runs `action` in one batch, and returns the value of its result.
  template <typename Action>
  static auto run(sim::KeyspaceOnDisk& node, const Action& action) {
    std::invoke_result_t<Action, Transaction&> result;
    node.change([&](Transaction& tx) { result = action(tx); });
    return result.value();
  }
  static Delta put(sim::KeyspaceOnDisk& node, const std::string& key, const std::string& value) {
    return run(node, [&](Transaction& tx) {
      return node->write(tx, node.hlc(), {.key = key, .value = value});
    });
  }
  static bool is_stored(sim::KeyspaceOnDisk& node, const std::string& key) {
    return has_value(run(node, [&](Transaction& tx) { return node->read(tx.view, key); }));
  }
  static bool is_undeleted(sim::KeyspaceOnDisk& node, const std::string& key) {
    return has_value(run(node, [&](Transaction& tx) {
      return node.keyspace().lazy_deletes().read_undeleted(tx.view, key);
    }));
  }
  static void sweep(sim::KeyspaceOnDisk& node) {
    run(node, [&](Transaction& tx) {
      return node.keyspace().lazy_deletes().collect_garbage(tx, node.hlc(), kWork);
    });
  }
  // Deletes what has expired by `ms`, and returns the remaining backlog.
  static std::uint64_t expire(sim::KeyspaceOnDisk& node, std::int64_t ms) {
    node.set_wall_ms(ms);
    std::uint64_t backlog = 0;
    node.change([&](Transaction& tx) {
      EXPECT_TRUE(drop_due(*node, tx, tx.wall, kWork).ok());
      EXPECT_TRUE(node.keyspace().delete_expired(tx, node.hlc(), tx.wall, kWork).ok());
      backlog = node.keyspace().expiry_queue().backlog(tx.view, tx.wall, kWork);
    });
    return backlog;
  }

  const storage::Bucket database_{PolicyKind::kRedis, "redis0"};
  sim::KeyspaceOnDisk alone_{0, 1, 1 << 20};
  sim::KeyspaceOnDisk a_{0, 2, 1 << 20};
  sim::KeyspaceOnDisk b_{1, 2, 1 << 20};
};

TEST_F(KeyspaceTest, ACopiedWriteUpdatesTheCacheWithoutReading) {
  for (sim::KeyspaceOnDisk* node : {&a_, &b_})
    node->change([&](Transaction& tx) { EXPECT_TRUE(node->strip_contexts(tx, kWork).ok()); });
  b_.apply(a_.put("k", "1"));
  EXPECT_EQ(b_.value("k"), "1");
  storage::MemoryEngine::Faults unreadable;
  unreadable.get = unreadable.scan = absl::UnavailableError("the engine was read");
  b_.engine().set_faults(unreadable);

  Group group;
  add_write(group, a_.put("k", "2"));
  ByteReader writes(group.writes);
  b_.change([&](Transaction& tx) {
    EXPECT_TRUE(b_->copy(tx, group, next_write(writes)).value().has_value());
  });
  EXPECT_EQ(b_.value("k"), "2");
}

TEST_F(KeyspaceTest, ALazyDeleteHidesWhatItSawAcrossARestartAndGoesWithIt) {
  put(alone_, leaf({"h", "old"}), "1");
  run(alone_, [&](Transaction& tx) {
    return alone_.keyspace().lazy_deletes().delete_key(tx, alone_.hlc(), database_, "k");
  });
  put(alone_, leaf({"h", "new"}), "2");
  alone_.reopen();
  EXPECT_TRUE(is_stored(alone_, leaf({"h", "old"})));
  EXPECT_FALSE(is_undeleted(alone_, leaf({"h", "old"})));
  EXPECT_EQ(alone_.keyspace().lazy_deletes().backlog(), 1U);

  sweep(alone_);
  sweep(alone_);
  EXPECT_FALSE(is_stored(alone_, leaf({"h", "old"})));
  EXPECT_TRUE(is_undeleted(alone_, leaf({"h", "new"})));
  EXPECT_EQ(alone_.keyspace().lazy_deletes().backlog(), 0U);
  EXPECT_EQ(alone_.keyspace().take_gc_deltas().size(), 2U);
}

TEST_F(KeyspaceTest, AFlushIsPendingAtAPeerUntilTheWritersSweepArrives) {
  b_.apply(put(a_, leaf({"v"}), "1"));
  b_.apply(run(a_, [&](Transaction& tx) {
    return a_.keyspace().lazy_deletes().flush_database(tx, a_.hlc(),
                                                       layout::flush_key(database_, 0));
  }));
  sweep(b_);
  EXPECT_TRUE(is_stored(b_, leaf({"v"})));
  EXPECT_FALSE(is_undeleted(b_, leaf({"v"})));

  sweep(a_);
  for (const Delta& delta : a_.keyspace().take_gc_deltas()) b_.apply(delta);
  sweep(b_);
  EXPECT_FALSE(is_stored(b_, leaf({"v"})));
  EXPECT_FALSE(b_.keyspace().lazy_deletes().may_hide());
}

TEST_F(KeyspaceTest, AConcurrentRenewalVoidsAProvisionalDelete) {
  b_.apply(put(a_, leaf({"h", "f"}), "1"));
  const Delta expiry = put(a_, leaf({"e"}), "02000");
  b_.apply(expiry);
  const Delta renewal = put(b_, leaf({"e"}), "09000");
  a_.set_wall_ms(3000);
  run(a_, [&](Transaction& tx) {
    return a_.keyspace().provisional_deletes().delete_provisionally(
        tx, a_.hlc(), database_, "k", expiry.version.dot, WallMs{2000});
  });
  EXPECT_FALSE(is_undeleted(a_, leaf({"h", "f"})));
  a_.apply(renewal);
  EXPECT_TRUE(is_undeleted(a_, leaf({"h", "f"})));
}

TEST_F(KeyspaceTest, AnOldPeerPreventsProvisionalDeletesOnlyWhileItIsAReplica) {
  format2::ProvisionalDeletes& deletes = a_.keyspace().provisional_deletes();
  deletes.set_peer_supports_provisional(b_.index(), false);
  EXPECT_FALSE(deletes.may_delete_provisionally(database_, "k"));
  a_->set_others({NodeIndex{2}});
  EXPECT_TRUE(deletes.may_delete_provisionally(database_, "k"));
}

TEST_F(KeyspaceTest, AnExpiredKeyIsDeletedUnlessAPeerMayHaveRenewedIt) {
  for (sim::KeyspaceOnDisk* node : {&alone_, &a_}) {
    put(*node, leaf({"v"}), "1");
    put(*node, leaf({"e"}), "2000");
    EXPECT_EQ(expire(*node, 1999), 0U);
    EXPECT_TRUE(is_stored(*node, leaf({"v"})));
  }
  EXPECT_EQ(expire(alone_, 9000), 0U);
  EXPECT_EQ(alone_->live_keys(), 0U);
  EXPECT_EQ(alone_.keyspace_events().expired_keys, 1U);
  EXPECT_EQ(expire(a_, 9000), 1U);
  EXPECT_TRUE(is_stored(a_, leaf({"v"})));
}

TEST_F(KeyspaceTest, AFieldExpiryDeletesOnlyTheValueThatItIsBoundTo) {
  for (const char* field : {"expires", "replaced"}) {
    put(alone_, leaf({"h", field}), "1");
    run(alone_, [&](Transaction& tx) {
      KeyWrite write{.key = leaf({"h", field, layout::kFieldExpiry}), .value = "2000"};
      EXPECT_TRUE(alone_.keyspace().field_expiry().bind(tx.view, write).ok());
      return alone_->write(tx, alone_.hlc(), write);
    });
  }
  put(alone_, leaf({"h", "replaced"}), "2");
  expire(alone_, 9000);
  EXPECT_TRUE(is_stored(alone_, leaf({"h", "replaced"})));
  EXPECT_EQ(alone_->live_keys(), 1U);
}

TEST_F(KeyspaceTest, OnlyTheSegmentsOfAReplacedBaseAreDeleted) {
  Segments& segments = alone_.keyspace().segments();
  const storage::WriteBatch none;
  const auto backlog = [&] {
    return segments.backlog(storage::View(alone_.engine(), none), kWork);
  };
  const auto put_base_and_segment = [&] {
    const Delta base = put(alone_, leaf({"v"}), std::string(layout::kLeastBaseBytes, 'x'));
    return put(alone_, prefix() + layout::segment_name({base.version.dot, 0}), "y").key;
  };
  const std::string orphan = put_base_and_segment();
  EXPECT_EQ(backlog(), 0U);
  const std::string current = put_base_and_segment();
  EXPECT_EQ(backlog(), 1U);
  for (const std::int64_t ms : {1000, 2000, 20'000}) {
    alone_.set_wall_ms(ms);
    run(alone_, [&](Transaction& tx) { return segments.delete_orphans(tx, alone_.hlc(), kWork); });
  }
  EXPECT_FALSE(is_stored(alone_, orphan));
  EXPECT_TRUE(is_stored(alone_, current));
  EXPECT_EQ(backlog(), 0U);
}

}  // namespace
}  // namespace kv::keyspace_test
