// The journal (storage/journal.h) makes puts cheap, and loses nothing when a node dies at any point.
#include "node/storage/journal.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "node/core/testing/cluster.h"
#include "node/storage/keys.h"

namespace kv::journal_test {
namespace {

using storage::Family;

class Journal : public testing::Test, public sim::Observer {
 protected:
  static sim::ClusterOptions options_of(std::uint32_t format, std::uint64_t max_rows = 1024) {
    sim::ClusterOptions options;
    options.partitions = 16;
    options.voted_format = options.core.format = format;
    options.core.max_journal_rows = max_rows;
    return options;
  }

  sim::Cluster& start(sim::ClusterOptions options) {
    cluster_.emplace(std::move(options), this).run_for(4000);
    return *cluster_;
  }

  // Writes new keys through the first node, `at_once` of them in each step.
  void put(int keys, int at_once = 1) {
    for (int i = 0; i < keys; i += at_once) {
      std::uint64_t last = 0;
      for (int j = 0; j < at_once; ++j, ++written_) {
        sim::WriteOptions options;
        options.request_id = absl::StrCat("id-", written_);
        options.is_first_attempt = true;
        last = cluster_->clients().write(0, absl::StrCat("k", written_), "v", options);
      }
      const auto& clients = cluster_->clients();
      ASSERT_TRUE(cluster_->run_until([&] { return clients.write_result(last) != nullptr; }, 2000));
      ASSERT_EQ(clients.write_result(last)->outcome, Outcome::kApplied);
    }
  }

  Clock rows(std::size_t node) {
    storage::StoredJournal journal;
    EXPECT_TRUE(journal.read(cluster_->disks().engine(node)).ok());
    return journal.rows();
  }

  void restart(std::size_t node, std::uint32_t shards = 1) {
    cluster_->processes().crash(node, sim::Disk::kKept);
    cluster_->nodes().set_shards(node, shards);
    cluster_->processes().restart(node, true);
    cluster_->run_for(1000);
  }

  void expect_all_keys(std::size_t node) {
    const CoreStatus status = cluster_->inspect().status(node);
    EXPECT_EQ(status.keys, written_);
    EXPECT_EQ(status.request_ids, written_);
  }

  void expect_repair_from_the_log() {
    cluster_->processes().restart(2, true);
    ASSERT_TRUE(
        cluster_->run_until([&] { return cluster_->inspect().clocks_are_equal(); }, 20'000));
    EXPECT_EQ(full_pages_, 0);
    cluster_->run_for(10'000);
    EXPECT_TRUE(cluster_->inspect().is_quiet()) << cluster_->inspect().difference();
    for (std::size_t node = 0; node < cluster_->size(); ++node) expect_all_keys(node);
  }

  void on_commit(std::size_t node, const storage::WriteBatch& batch) override {
    if (node == 1) entries_ += batch.changes().size();
  }

  void on_event(std::size_t /*node*/, std::size_t /*shard*/, const Event& event) override {
    const auto* heard = std::get_if<FromPeer>(&event);
    const auto* page = heard != nullptr ? std::get_if<SyncPage>(&heard->message.body) : nullptr;
    if (page != nullptr && page->full && written_ > 0) ++full_pages_;
  }

  std::optional<sim::Cluster> cluster_;
  std::uint64_t written_ = 0;
  std::size_t entries_ = 0;  // That the second node has committed.
  int full_pages_ = 0;
};

TEST_F(Journal, APutStoresLittleMoreThanItsObjectAndItsRequestId) {
  start(options_of(kJournalFormat));
  entries_ = 0;
  put(4000, 20);
  cluster_->run_for(5000);
  EXPECT_LT(entries_, 4000 * 5 / 2);
  EXPECT_TRUE(rows(1).empty()) << "an idle node erases its journal";
}

TEST_F(Journal, AnOlderFormatHasNone) {
  start(options_of(kJournalFormat - 1)).processes().crash(2, sim::Disk::kKept);
  put(50);
  EXPECT_TRUE(rows(0).empty());
}

TEST_F(Journal, StaysShortWhileNothingIsPruned) {
  start(options_of(kJournalFormat, 10)).processes().crash(2, sim::Disk::kKept);
  for (int i = 0; i < 100; ++i) {
    put(3);
    ASSERT_LE(rows(0).count(), 10U + 16 / 4);
  }
  expect_repair_from_the_log();
}

TEST_F(Journal, AStartAtAnyPointOfACheckpointFindsClocksCountsAndLogs) {
  start(options_of(kJournalFormat, 12)).processes().crash(2, sim::Disk::kKept);
  for (int puts = 1; puts <= 20; ++puts) {
    put(puts);
    const std::size_t node = puts % 3 == 0 ? 1 : 0;
    restart(node);
    expect_all_keys(node);
  }
  expect_repair_from_the_log();
}

TEST_F(Journal, TheNumberOfShardsMayChangeAfterACrash) {
  start(options_of(kJournalFormat, 12)).processes().crash(2, sim::Disk::kKept);
  for (const std::uint32_t shards : {4U, 3U, 1U, 5U, 2U, 2U, 1U}) {
    put(9);
    ASSERT_FALSE(rows(0).empty());
    restart(0, shards);
    // Only some partitions are written, so others have no reason of their own to store a record.
    put(2);
    restart(0, shards);
    expect_all_keys(0);
    restart(1, shards);
  }
  expect_repair_from_the_log();
  EXPECT_TRUE(rows(0).empty());
}

TEST_F(Journal, ACorruptRowIsNeverTakenForAbsence) {
  start(options_of(kJournalFormat)).processes().crash(2, sim::Disk::kKept);
  put(5);
  const Clock::Run stored = rows(0).runs().front();
  cluster_->processes().crash(0, sim::Disk::kKept);
  storage::WriteBatch batch;
  batch.put(Family::kLog,
            storage::log_key(storage::kJournalPartition, {stored.actor, stored.first}), "rubbish");
  storage::MemoryEngine& engine = cluster_->disks().engine(0);
  ASSERT_TRUE(engine.commit(batch).ok());
  Core core(cluster_->options().core, cluster_->ring(), NodeIndex{0}, engine, Rng(1));
  EXPECT_TRUE(absl::IsDataLoss(core.recover(true)));
}

TEST(JournalSection, IsObsoleteForAnotherActorOrARecordWithItsDots) {
  const Dot dot{Actor{7}, 1};
  storage::LogGroup group;
  group.add(dot, {false, "key"});
  const storage::LogRun run = group.all();
  storage::JournalRow row;
  row.add(Partition{3}, {.actor = Actor{1}, .clock = {}, .pruned = {}, .live_keys = 5}, {&run, 1});
  int sections = 0;
  const auto check = [&](const storage::JournalSection& section) {
    ++sections;
    storage::ReplicaState discarded{.actor = Actor{2}, .clock = {}, .pruned = {}};
    EXPECT_FALSE(section.extend(discarded));
    storage::ReplicaState state{.actor = Actor{1}, .clock = {}, .pruned = {}};
    EXPECT_TRUE(section.extend(state));
    EXPECT_EQ(state.clock, Clock{dot});
    EXPECT_EQ(state.live_keys, 5U);
    state.live_keys = 4;
    EXPECT_FALSE(section.extend(state));
    EXPECT_EQ(state.live_keys, 4U);
  };
  EXPECT_TRUE(storage::visit_journal_row(row.take(), check).ok());
  EXPECT_EQ(sections, 1);
}

}  // namespace
}  // namespace kv::journal_test
