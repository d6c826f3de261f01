// Requests that come again, as one replica sees them: what it records, learns, corrects and forgets.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/replica/testing/replica_on_disk.h"

namespace kv::replica_requests_test {
namespace {

using sim::ReplicaOnDisk;

const std::string kVisits = storage::storage_key({PolicyKind::kCounter, "visits"}, "home");
const RequestId kId{7, 70};
const RequestLimits kLimits{10'000, 8};

// The parameter is the disk format.
class Requests : public testing::TestWithParam<std::uint32_t> {
 protected:
  Requests() {
    for (ReplicaOnDisk* at : {&a_, &b_, &c_}) at->reopen(GetParam());
  }

  // An addition to a counter, or with another key a put.
  Delta write(ReplicaOnDisk& at, std::optional<std::string> value,
              const std::optional<RequestId>& id = kId, const std::string& key = kVisits) {
    Delta delta;
    at.set_wall_ms(1000);
    at.change([&](Transaction& tx) {
      delta = at->write(tx, hlc_, {.key = key, .value = std::move(value), .request = id}).value();
    });
    return delta;
  }

  static std::optional<storage::RequestRecord> known(ReplicaOnDisk& at, const RequestId& id = kId) {
    const storage::WriteBatch none;
    return at->find_request(storage::View(at.engine(), none), id).value();
  }

  static std::int64_t sum(ReplicaOnDisk& at) {
    const storage::WriteBatch none;
    const Object object = at->read(storage::View(at.engine(), none), kVisits).value();
    std::int64_t sum = 0;
    for (const Version& shown : storage::policy_of(kVisits).shown(object.versions))
      EXPECT_TRUE(absl::SimpleAtoi(shown.value.value(), &sum));
    return sum;
  }

  void drop(ReplicaOnDisk& at, std::int64_t wall_ms) {
    at.change([&](Transaction& tx) {
      EXPECT_TRUE(at->maintain_requests(tx, {WallMs{wall_ms}}, kLimits, 100).ok());
    });
  }

  // Every replica has everything on disk, and each knows it of the others.
  void settle() {
    for (ReplicaOnDisk* at : {&a_, &b_, &c_}) {
      (*at)->note_durable((*at)->clock());
      for (const ReplicaOnDisk* peer : {&a_, &b_, &c_})
        if (peer != at) (*at)->note_peer(peer->index(), (*peer)->clock(), (*peer)->clock());
      at->change(
          [&](Transaction& tx) { EXPECT_TRUE(prune_log(**at, tx, WallMs{1000}, 1000).ok()); });
    }
  }

  static void repair(const std::array<ReplicaOnDisk*, 3>& all) {
    for (int round = 0; round < 3; ++round)
      for (ReplicaOnDisk* at : all)
        for (const ReplicaOnDisk* peer : all)
          if (peer != at) at->repair_from(*peer);
  }
  void repair_all() { repair({&a_, &b_, &c_}); }

  HlcClock hlc_{500};
  ReplicaOnDisk a_{0}, b_{1}, c_{2};
};

INSTANTIATE_TEST_SUITE_P(Formats, Requests, testing::Values(2U, 3U));

TEST_P(Requests, AreRecordedInTheBatchOfTheirWrite) {
  write(a_, "1", {});
  const std::size_t before = a_.engine().unsynced();
  const Delta delta = write(a_, "5");
  EXPECT_EQ(a_.engine().unsynced(), before + 1) << "one commit";
  EXPECT_EQ(known(a_), (storage::RequestRecord{kId, delta.version.dot, delta.version.hlc, 5}));
  EXPECT_EQ(a_->requests().size(), 1U);
  EXPECT_EQ(a_.stored_state().requests, 1U);
  EXPECT_EQ(delta.request, kId);
  a_.engine().crash(before);
  a_.reopen();
  EXPECT_EQ(a_->requests().size(), 0U);
  EXPECT_FALSE(known(a_).has_value()) << "gone with the write";
}

// ---- Two attempts that did not see each other, and what was written or deleted after one of them ------------------------

const std::string kName = storage::storage_key(storage::default_bucket(), "name");

std::optional<std::string> shown(ReplicaOnDisk& at, const std::string& key) {
  const storage::WriteBatch none;
  const Object object = at->read(storage::View(at.engine(), none), key).value();
  for (const Version& version : storage::policy_of(key).shown(object.versions))
    if (version.value.has_value()) return version.value;
  return std::nullopt;
}

TEST_P(Requests, ALateAttemptDoesNotHideWhatWasWrittenSince) {
  const Delta first = write(a_, "first", kId, kName);
  b_.apply(first);
  b_.apply(write(a_, "second", {}, kName));
  // As a node does it that stood still meanwhile.
  const Delta late = write(c_, "first", kId, kName);
  ASSERT_GT(late.version.hlc, first.version.hlc);
  a_.apply(late);
  b_.apply(late);
  repair_all();
  for (ReplicaOnDisk* at : {&a_, &b_, &c_}) EXPECT_EQ(shown(*at, kName), "second");
  EXPECT_EQ(a_.stored_state().clock, c_.stored_state().clock);
}

TEST_P(Requests, ALateAttemptDoesNotUndoADelete) {
  b_.apply(write(a_, "first", kId, kName));
  b_.apply(write(a_, std::nullopt, {}, kName));
  const Delta late = write(c_, "first", kId, kName);
  a_.apply(late);
  b_.apply(late);
  repair_all();
  for (ReplicaOnDisk* at : {&a_, &b_, &c_}) EXPECT_EQ(shown(*at, kName), std::nullopt);
}

TEST_P(Requests, WhoDeletesOneAttemptHasDeletedTheRequest) {
  int keys = 0;
  for (const PolicyKind kind :
       {PolicyKind::kSiblings, PolicyKind::kRegister, PolicyKind::kFlag, PolicyKind::kCounter}) {
    const std::string value = kind == PolicyKind::kCounter ? "5" : "true";
    // Whichever of the two has the lesser dot.
    for (const auto& [one, other] : {std::pair{&a_, &c_}, {&c_, &a_}}) {
      const std::string key = storage::storage_key({kind, "b"}, absl::StrCat("k", ++keys));
      const RequestId id{static_cast<std::uint64_t>(keys), 1};
      write(*one, value, id, key);
      write(*one, std::nullopt, {}, key);
      write(*other, value, id, key);
      repair_all();
      const auto left = shown(b_, key);
      EXPECT_TRUE(!left.has_value() || left == "0")
          << storage::policy_of(key).name() << " " << keys << ": " << *left;
      for (ReplicaOnDisk* at : {&a_, &c_}) EXPECT_EQ(shown(*at, key), left);
    }
  }
}

TEST_P(Requests, AWriteWithoutAnIdLeavesNoTrace) {
  const Delta delta = write(a_, "5", {});
  EXPECT_EQ(a_->requests().size(), 0U);
  EXPECT_EQ(delta.request, std::nullopt);
  EXPECT_EQ(a_.log().at(delta.version.dot), kVisits);
  drop(a_, 1'000'000);
}

TEST_P(Requests, ADeltaTellsOfThem) {
  const Delta delta = write(a_, "5");
  b_.apply(delta);
  b_.apply(delta);
  EXPECT_EQ(known(b_)->dot, delta.version.dot);
  EXPECT_EQ(known(b_)->hlc, delta.version.hlc);
  EXPECT_EQ(b_->requests().size(), 1U) << "once";
}

TEST_P(Requests, ACopyTellsOfThemAndIsOfferedOnlyInFormat3) {
  // A replica copies only once it has checked that no object is ahead of its clock.
  for (ReplicaOnDisk* at : {&a_, &b_})
    at->change([&](Transaction& tx) { EXPECT_TRUE(at->strip_contexts(tx, 10).ok()); });
  const Delta delta = write(a_, "first", kId, kName);
  Group group;
  add_write(group, delta);
  ByteReader writes(group.writes);
  bool is_copied = false;
  b_.change(
      [&](Transaction& tx) { is_copied = b_->copy(tx, group, next_write(writes))->has_value(); });
  ASSERT_EQ(is_copied, GetParam() == 3);
  if (!is_copied) return;
  c_.repair_from(b_);
  for (ReplicaOnDisk* at : {&b_, &c_})
    EXPECT_EQ(known(*at), (storage::RequestRecord{kId, delta.version.dot, delta.version.hlc}));
}

TEST_P(Requests, WhatWasAddedBeforeAnUpgradeIsTakenBackOnceAfterIt) {
  const Delta first = write(a_, "5");
  write(b_, "5");
  for (int i = 0; i < 2; ++i) {
    b_.reopen(3);
    b_.apply(first);
  }
  EXPECT_EQ(sum(b_), 5);
  EXPECT_EQ(b_->requests().size(), 2U);
}

TEST_P(Requests, PagesTellOfThemAlsoSecondHand) {
  const Delta delta = write(a_, "5");
  write(a_, "1", RequestId{8, 80});
  write(a_, "1", {});
  b_.repair_from(a_);
  c_.repair_from(b_);
  EXPECT_EQ(known(c_)->dot, delta.version.dot);
  EXPECT_EQ(known(c_)->id, kId);
  EXPECT_TRUE(known(c_, {8, 80}).has_value());
  EXPECT_EQ(c_->requests().size(), 2U);
}

TEST_P(Requests, APageThatIsCutTellsOfThoseThatItsVersionsBringAlong) {
  write(a_, "1", {});
  const Delta by_b = write(b_, "5");
  a_.apply(by_b);
  PageLimits one_dot;
  one_dot.dots = 1;
  const SyncPage page = a_.answer({}, one_dot);
  ASSERT_TRUE(page.more);
  ASSERT_EQ(page.items.size(), 1U);
  EXPECT_FALSE(page.items[0].dots.contains(by_b.version.dot)) << "the page was cut before it";
  c_.apply_page(page);
  ASSERT_TRUE(c_->clock().contains(by_b.version.dot)) << "its version came along";
  EXPECT_TRUE(known(c_).has_value());
}

TEST_P(Requests, ADotThatCameWithoutItsRequestLearnsItLater) {
  Delta delta = write(a_, "5");
  delta.request.reset();
  b_.apply(delta);
  EXPECT_FALSE(known(b_).has_value());
  delta.request = kId;
  b_.apply(delta);
  EXPECT_TRUE(known(b_).has_value());
  EXPECT_EQ(sum(b_), 5);
}

TEST_P(Requests, WhatTwoSidesAddedIsCountedOnce) {
  write(a_, "100", {});
  write(b_, "1000", {});
  const Delta first = write(a_, "5");
  const Delta second = write(b_, "5");
  EXPECT_FALSE(a_->take_corrected());
  b_.apply(first);
  EXPECT_TRUE(b_->take_corrected()) << "its dot is the greater one";
  EXPECT_FALSE(b_->take_corrected());
  EXPECT_EQ(sum(b_), 1105);
  EXPECT_EQ(known(b_)->dot, first.version.dot) << "that is what a retry is answered for";
  a_.apply(second);
  EXPECT_FALSE(a_->take_corrected()) << "the other one takes its amount back";
  EXPECT_EQ(sum(a_), 105 + 1005) << "which has not arrived yet";
  repair_all();
  for (ReplicaOnDisk* at : {&a_, &b_, &c_}) {
    EXPECT_EQ(sum(*at), 1105);
    EXPECT_EQ((*at)->clock(), a_->clock());
    EXPECT_EQ((*at)->requests().size(), 2U);
  }
}

// Whoever has a correction also has the write that counts: it comes with a page only, whose item holds both.
TEST_P(Requests, ACorrectionBringsAlongWhatCounts) {
  write(b_, "5");
  b_.apply(write(a_, "5"));
  c_.repair_from(b_);
  EXPECT_EQ(sum(c_), 5);
  EXPECT_TRUE(c_->clock().covers(a_->clock()));
}

TEST_P(Requests, WhatWasAddedTwiceIsTakenBackOnceHoweverOftenItIsHeardOf) {
  const Delta first = write(a_, "5");
  write(b_, "5");
  for (int i = 0; i < 3; ++i) b_.apply(first);
  b_.reopen();
  b_.apply(first);
  b_.repair_from(a_);
  EXPECT_EQ(sum(b_), 5);
}

TEST_P(Requests, WhatIsTakenAwayTwiceIsGivenBack) {
  write(b_, "100", {});
  const Delta first = write(a_, "-5");
  write(b_, "-5");
  b_.apply(first);
  EXPECT_EQ(sum(b_), 95);
}

// Three attempts at three replicas, whose deltas arrive in any order, any of them not at all.
TEST_P(Requests, ThreeAttemptsCountOnceInEveryOrder) {
  for (unsigned order = 0; order < 6 * 64; ++order) {
    ReplicaOnDisk a(0), b(1), c(2);
    const std::array<ReplicaOnDisk*, 3> all{&a, &b, &c};
    for (ReplicaOnDisk* at : all) at->reopen(GetParam());
    const std::array<Delta, 3> made{write(a, "5"), write(b, "5"), write(c, "5")};
    std::array<unsigned, 3> from{0, 1, 2};
    for (unsigned i = 0; i < order / 64; ++i) std::next_permutation(from.begin(), from.end());
    unsigned bit = order % 64;
    for (const unsigned i : from)
      for (ReplicaOnDisk* to : all)
        if (to->index().value != i && (std::exchange(bit, bit / 2) & 1U) != 0) to->apply(made[i]);
    repair(all);
    for (ReplicaOnDisk* at : all) ASSERT_EQ(sum(*at), 5) << "order " << order;
  }
}

TEST_P(Requests, WhatADeleteHasTakenOfOneAttemptGoesFromTheOther) {
  const Delta first = write(a_, "5");
  write(b_, "5");
  write(b_, std::nullopt, {});
  b_.apply(first);
  EXPECT_EQ(sum(b_), 0) << "5 of the first, which the delete had not seen, and 5 less";
}

TEST_P(Requests, ASumThatCannotBeTakenFromStaysAsItIs) {
  const Delta first = write(a_, "10");
  write(b_, absl::StrCat(INT64_MIN), {});
  write(b_, "10");
  write(b_, "-5", {});
  b_.apply(first);
  EXPECT_FALSE(b_->take_corrected()) << "it would be below what 64 bits hold";
}

TEST_P(Requests, AnIdThatWasUsedForTwoThingsIsNoDuplicate) {
  const Delta first = write(a_, "5");
  write(b_, "6", RequestId{kId.name, 71});
  b_.apply(first);
  EXPECT_EQ(sum(b_), 11);
  EXPECT_EQ(known(b_, {kId.name, 71})->id.digest, 71U) << "each finds its own";
  EXPECT_EQ(known(b_)->id.digest, 70U);
  EXPECT_EQ(known(b_, {kId.name, 72})->id.digest, 70U) << "a third finds that it is taken";
}

TEST_P(Requests, WhatIsPutTwiceNeedsNoCorrection) {
  const std::string key = storage::storage_key(storage::default_bucket(), "k");
  const Delta first = write(a_, "5", kId, key);
  const Delta second = write(b_, "5", kId, key);
  b_.apply(first);
  EXPECT_FALSE(b_->take_corrected());
  EXPECT_EQ(b_.object("k").versions, std::vector{second.version});
}

TEST_P(Requests, DamageChangesNothing) {
  const Delta first = write(a_, "5");
  const Dot own = write(b_, "5").version.dot;
  storage::WriteBatch rubbish;
  const std::string table = GetParam() == 2 ? storage::requests_prefix(Partition{0})
                                            : storage::generation_prefix(Partition{0}, 1);
  rubbish.put(storage::Family::kMeta, storage::request_key(table, kId.name, own), "rubbish");
  ASSERT_TRUE(b_.engine().commit(rubbish).ok());
  const Clock before = b_->clock();
  b_.change([&](Transaction& tx) {
    EXPECT_EQ(b_->apply(tx, first).code(), absl::StatusCode::kDataLoss);
    EXPECT_TRUE(tx.batch.empty());
  });
  EXPECT_EQ(b_->clock(), before);
}

// ---- Forgetting ---------------------------------------------------------------------------------------------------------

class Forgetting : public Requests {
 protected:
  // Everybody has it.
  void SetUp() override {
    write(a_, "5");
    repair_all();
    settle();
  }
};

// requests/request_index_test.cc tests the expiry of format 3.
INSTANTIATE_TEST_SUITE_P(Formats, Forgetting, testing::Values(2U));

TEST_P(Forgetting, ComesAfterTheWindow) {
  drop(a_, 1000 + kLimits.window_ms - 1);
  EXPECT_TRUE(known(a_).has_value());
  drop(a_, 1000 + kLimits.window_ms);
  EXPECT_FALSE(known(a_).has_value());
  EXPECT_EQ(a_->requests().size(), 0U);
  EXPECT_EQ(a_.stored_state().requests, 0U);
}

TEST_P(Forgetting, LeavesNothingOnTheDisk) {
  drop(a_, 1'000'000);
  for (const std::string& prefix : {std::string("q"), std::string("a")})
    EXPECT_TRUE(a_.engine()
                    .scan(storage::Family::kMeta, prefix, storage::prefix_end(prefix),
                          [](auto, auto) {
                            ADD_FAILURE();
                            return false;
                          })
                    .ok());
}

// Or the two sides of a partition that outlasts the window would not know of each other's write.
TEST_P(Forgetting, WaitsForWhoeverMayLackTheWrite) {
  write(a_, "5", RequestId{8, 80});
  drop(a_, 1'000'000);
  EXPECT_TRUE(known(a_, {8, 80}).has_value());
  drop(a_, 1'000'000 + kLimits.window_ms / 4);
  EXPECT_TRUE(known(a_, {8, 80}).has_value()) << "looked at again";
  repair_all();
  settle();
  drop(a_, 1'000'000 + kLimits.window_ms);
  EXPECT_FALSE(known(a_, {8, 80}).has_value());
}

TEST_P(Forgetting, DoesNotWaitWhenThereIsLittleRoom) {
  for (std::uint64_t i = 0; i < kLimits.most; ++i) write(a_, "5", RequestId{100 + i, 1});
  drop(a_, 1'000'000);
  EXPECT_EQ(a_->requests().size(), kLimits.most / 2);
}

TEST_P(Forgetting, OfAClockThatWasFarAheadDoesNotTakeLonger) {
  Delta delta = write(a_, "5", RequestId{8, 80});
  delta.version.hlc = Hlc{delta.version.hlc.bits + (1ULL << 58)};
  b_.apply(delta);
  repair_all();
  settle();
  drop(b_, 2000);
  EXPECT_TRUE(known(b_, {8, 80}).has_value());
  drop(b_, 2000 + kLimits.window_ms);
  EXPECT_FALSE(known(b_, {8, 80}).has_value());
}

}  // namespace
}  // namespace kv::replica_requests_test
