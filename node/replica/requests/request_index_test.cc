// The request index of format 3: what it reads and stores, its memory, and its expiry.
#include "node/replica/requests/request_index.h"

#include <gtest/gtest.h>

#include <memory>
#include <set>
#include <string>

#include "node/base/hash.h"
#include "node/replica/requests/name_filter.h"
#include "node/storage/keys.h"
#include "node/storage/memory_engine.h"

namespace kv::request_index_test {
namespace {

// The fixture is also the disk that the index reads, so that it can count those reads.
class RequestIndexTest : public testing::Test, private storage::Readable {
 protected:
  static constexpr std::int64_t kWindowMs = 8000;
  static constexpr std::int64_t kOpenMs = kWindowMs / 4;

  RequestIndexTest() { restart(); }

  static storage::RequestRecord record(std::uint64_t number) {
    return {{stable_hash(std::to_string(number)), number},
            {Actor{1}, number},
            hlc_from_wall(WallMs{1000})};
  }

  void restart(bool has_format_3 = true) {
    index_ = RequestIndex(Partition{0}, index_.size());
    index_.share_budget(budget_);
    if (has_format_3) index_.allow_generations();
  }
  storage::View view() const { return {*this, batch_}; }
  // Returns the number of keys and ranges that were changed.
  std::size_t commit() {
    const std::size_t changes = batch_.changes().size() + batch_.ranges().size();
    EXPECT_TRUE(engine_.commit(batch_).ok());
    batch_.clear();
    return changes;
  }
  std::size_t add(std::uint64_t first, std::uint64_t last) {
    Transaction tx{view(), batch_, clocks_.wall};
    for (std::uint64_t number = first; number <= last; ++number)
      EXPECT_TRUE(index_.add_missing(tx, {record(number)}).ok());
    return commit();
  }
  // Returns whether work is left.
  bool take_turn() {
    constexpr std::size_t kBudget = 10;
    Transaction tx{view(), batch_, clocks_.wall};
    const auto is_stable = [&](Dot dot) { return dot.counter <= stable_to_; };
    return index_.maintain(tx, clocks_, limits_, kBudget, is_stable).value() >= kBudget;
  }
  std::size_t maintain_after(std::int64_t ms) {
    clocks_.wall.ms += ms;
    while (take_turn()) continue;
    return commit();
  }
  std::uint64_t count_known(std::uint64_t first, std::uint64_t last) {
    reads_ = 0;
    std::uint64_t count = 0;
    for (std::uint64_t number = first; number <= last; ++number)
      count += index_.find(view(), record(number).id).value() == record(number) ? 1U : 0U;
    return count;
  }
  std::size_t stored_keys() const {
    return view().keys(storage::Family::kMeta, "", "", SIZE_MAX)->size();
  }

  storage::MemoryEngine engine_;
  storage::WriteBatch batch_;
  std::shared_ptr<FilterBudget> budget_ = std::make_shared<FilterBudget>(FilterBudget{1 << 20});
  RequestIndex index_{Partition{0}, 0};
  RequestLimits limits_{.window_ms = kWindowMs, .most_for_absent = 30};
  RequestClocks clocks_{WallMs{1000}};
  std::uint64_t stable_to_ = UINT64_MAX;
  mutable std::size_t reads_ = 0;

 private:
  absl::StatusOr<std::optional<std::string>> get(storage::Family family,
                                                 std::string_view key) const override {
    ++reads_;
    return engine_.get(family, key);
  }
  absl::Status scan(storage::Family family, std::string_view from, std::string_view to,
                    const storage::Visitor& visit) const override {
    ++reads_;
    return engine_.scan(family, from, to, visit);
  }
};

TEST_F(RequestIndexTest, ANewIdCostsOneRecordAndRarelyARead) {
  add(1, 1);
  EXPECT_EQ(add(2, 2001), 2000U);
  EXPECT_EQ(count_known(1, 2001), 2001U);
  EXPECT_EQ(count_known(3001, 5000), 0U);
  EXPECT_LT(reads_, 40U);
}

TEST_F(RequestIndexTest, AGenerationExpiresAfterTheWindowWithoutBeingRead) {
  add(1, 500);
  maintain_after(kOpenMs);
  add(501, 1000);
  maintain_after(kWindowMs - 1);
  EXPECT_EQ(count_known(1, 1000), 1000U);
  EXPECT_EQ(index_.backlog(view(), WallMs{clocks_.wall.ms + 1}, limits_, 1), 500U);
  reads_ = 0;
  EXPECT_EQ(maintain_after(1), 2U) << "one range, and the list";
  EXPECT_EQ(reads_, 0U);
  EXPECT_EQ(count_known(1, 500), 0U);
  EXPECT_EQ(count_known(501, 1000), 500U);
  maintain_after(kWindowMs);
  EXPECT_EQ(index_.size(), 0U);
  EXPECT_EQ(stored_keys(), 0U);
  EXPECT_EQ(budget_->used, 0U);
}

TEST_F(RequestIndexTest, EveryIdIsFoundWhateverTheMemory) {
  std::uint64_t last = 0;
  for (const std::size_t bytes : {0U, 20U, 1000U}) {
    restart();
    budget_->limit = bytes;
    maintain_after(kOpenMs);
    add(last + 1, last + 600);
    last += 600;
    EXPECT_EQ(count_known(1, last + 100), last);
    EXPECT_LE(budget_->used, bytes);
  }
}

TEST_F(RequestIndexTest, EveryIdIsFoundWhileTheFiltersAreRebuilt) {
  add(1, 100);
  maintain_after(kOpenMs);
  add(101, 200);
  restart();
  std::uint64_t last = 200;
  do {
    add(last + 1, last + 5);
    last += 5;
    ASSERT_EQ(count_known(1, last), last);
  } while (take_turn());
  EXPECT_GT(last, 210U) << "it takes several turns";
  EXPECT_EQ(count_known(1, last), last);
  count_known(1001, 2000);
  EXPECT_LT(reads_, 20U);
}

TEST_F(RequestIndexTest, IdsOfOlderFormatsAreFoundAndTransferredUntilTheyExpire) {
  restart(false);
  EXPECT_EQ(add(1, 20), 40U) << "each has an entry in the index by age";
  restart();
  add(1, 40);
  maintain_after(kOpenMs);
  add(41, 60);
  restart();
  EXPECT_EQ(index_.size(), 60U);
  EXPECT_EQ(count_known(1, 60), 60U);
  for (const std::size_t limit : {1U, 7U, 20U}) {
    std::set<Dot> sent;
    std::string cursor;
    do {
      const RequestIndex::Page page = index_.page(view(), cursor, limit).value();
      for (const storage::RequestRecord& each : page.requests)
        ASSERT_TRUE(sent.insert(each.dot).second);
      ASSERT_TRUE(page.cursor.empty() || page.cursor > cursor);
      cursor = page.cursor;
    } while (!cursor.empty());
    EXPECT_EQ(sent.size(), 60U);
  }
  maintain_after(kWindowMs - kOpenMs);
  restart();
  EXPECT_EQ(count_known(1, 20), 0U);
  EXPECT_EQ(count_known(21, 60), 40U);
  maintain_after(kWindowMs);
  EXPECT_EQ(index_.size(), 0U);
  EXPECT_EQ(stored_keys(), 0U);
}

TEST_F(RequestIndexTest, IdsThatAReplicaLacksAreKeptAsFarAsThereIsRoom) {
  add(1, 100);
  stable_to_ = 50;
  for (int i = 0; i < 4; ++i) maintain_after(kWindowMs);
  restart();
  EXPECT_EQ(count_known(1, 50), 0U);
  EXPECT_EQ(count_known(51, 100), 30U);
  EXPECT_EQ(index_.size(), 30U);
  stable_to_ = 100;
  for (int i = 0; i < 2; ++i) maintain_after(kWindowMs);
  EXPECT_EQ(stored_keys(), 0U);
}

TEST_F(RequestIndexTest, ASlowTransferEndsAlthoughKeptIdsMoveToNewerGenerations) {
  add(1, 30);
  stable_to_ = 0;
  std::set<Dot> sent;
  std::string cursor;
  do {
    const RequestIndex::Page page = index_.page(view(), cursor, 4).value();
    for (const storage::RequestRecord& each : page.requests)
      ASSERT_TRUE(sent.insert(each.dot).second);
    cursor = page.cursor;
    maintain_after(kWindowMs);
  } while (!cursor.empty());
  EXPECT_EQ(sent.size(), 30U);
}

TEST_F(RequestIndexTest, AClockThatWasFarAheadDoesNotKeepIdsForLonger) {
  add(1, 1);
  maintain_after(1'000'000);
  maintain_after(-1'000'000);
  EXPECT_EQ(index_.size(), 1U);
  maintain_after(kWindowMs);
  EXPECT_EQ(index_.size(), 0U);
}

TEST_F(RequestIndexTest, IdsOfStrictKeysExpireOnlyByTheClocksOfAMajority) {
  storage::RequestRecord strict = record(1);
  strict.is_strict = true;
  strict.sum = -7;
  strict.previous = 9;
  Transaction tx{view(), batch_, clocks_.wall};
  index_.add(tx, strict);
  commit();
  restart();
  for (int i = 0; i < 2; ++i) maintain_after(1'000'000);
  for (const std::int64_t ms : {std::int64_t{1000}, 1000 + kWindowMs, 1100 + kWindowMs}) {
    EXPECT_EQ(index_.find(view(), strict.id).value(), strict);
    clocks_.majority = RequestClocks::Bounds{WallMs{ms}, WallMs{ms + 100}};
    maintain_after(1'000'000);
  }
  EXPECT_EQ(index_.size(), 0U);
}

TEST_F(RequestIndexTest, AttemptsWithAndWithoutADescriptionAreStoredSideBySide) {
  std::vector<storage::RequestRecord> records{record(1), record(2), record(3), record(4)};
  records[0].amount = records[1].amount = -5;
  records[1].attempt = {Attempt::Kind::kRetry, Level::kLocal, 7, 0, Hlc{9}};
  records[2].attempt = records[3].attempt = {Attempt::Kind::kFirst, Level::kAll, 0, 0xffff'ffff};
  records[2].lost_to = Hlc{};
  records[3].lost_to = Hlc{kMaxHlc.bits - 1};
  Transaction tx{view(), batch_, clocks_.wall};
  ASSERT_TRUE(index_.add_missing(tx, records).ok());
  commit();
  restart();
  for (const storage::RequestRecord& each : records)
    EXPECT_EQ(index_.find(view(), each.id).value(), each);
}

TEST_F(RequestIndexTest, ADamagedListIsNotTakenForAnEmptyOne) {
  add(1, 1);
  batch_.put(storage::Family::kMeta, storage::generations_key(Partition{0}), "rubbish");
  restart();
  EXPECT_TRUE(absl::IsDataLoss(index_.find(view(), record(1).id).status()));
}

}  // namespace
}  // namespace kv::request_index_test
