// A real shard, with its threads and its timer, on an engine that a test can hold up and break.
#include "node/runtime/shard/shard.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <future>
#include <mutex>
#include <stdexcept>
#include <thread>
#include <vector>

#include "node/messages/frames.h"
#include "node/messages/message_codec.h"
#include "node/redis/exec.h"
#include "node/runtime/shard/cache_shares.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/outgoing_frames.h"
#include "node/runtime/shard/testing/gated_engine.h"
#include "node/storage/keys.h"

namespace kv::shard_test {
namespace {

using testing::HasSubstr;

constexpr Partition kP{0};
constexpr NodeIndex kSelf{0}, kPeer{1}, kOther{2};
constexpr std::int64_t kLongMs = 30'000;  // what works takes a fraction of it

std::string key_of(const std::string& name) {
  return storage::storage_key(storage::default_bucket(), name);
}

template <typename T>
T await(std::future<T> future) {
  if (future.wait_for(std::chrono::milliseconds(kLongMs)) != std::future_status::ready)
    throw std::runtime_error("never answered");
  return future.get();
}

template <typename T>
bool is_ready(const std::future<T>& future) {
  return future.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
}

class ShardTest : public testing::Test {
 protected:
  ~ShardTest() override {
    engine_.commits().open();
    engine_.syncs().open();
    shard_.reset();
  }

  // A shard of the first of so many nodes, each of which holds the one partition; the others exist only as far as the
  // test speaks for them.
  void start(std::size_t nodes, Shard::Options options = {}) {
    std::vector<RingNode> named;
    for (std::size_t i = 1; i <= nodes; ++i) named.push_back({"n" + std::to_string(i), ""});
    ring_.emplace(Ring::make(std::move(named), 1, 3).value());
    shard_ = std::make_unique<Shard>(options, *ring_, kSelf, engine_, outgoing_);
    ASSERT_TRUE(shard_->recover(true).ok());
    shard_->start();
    for (std::size_t i = 1; i < nodes; ++i) {
      const NodeIndex peer{static_cast<std::uint16_t>(i)};
      shard_->post(PeerUp{peer});
      shard_->post(FromPeer{peer, {kP, Probe{Clock{}.digest(), Clock{}.digest()}}},
                   0);  // it is as empty
    }
    settle();
  }

  static ClientWrite write_of(const std::string& name, Level level = Level::kOne,
                              Durability durability = Durability::kOs,
                              std::int64_t deadline_ms = kLongMs) {
    return {
        {.key = key_of(name), .value = "v of " + name, .level = level, .durability = durability},
        0,
        kP,
        after_ms(monotonic_now(), deadline_ms)};
  }

  // Answered once: a second answer ends the process.
  std::future<WriteResult> submit(ClientWrite write) {
    const auto promise = std::make_shared<std::promise<WriteResult>>();
    EXPECT_TRUE(shard_->submit(std::move(write), [promise](const ClientWriteReply& reply) {
      promise->set_value(reply.result);
    }));
    return promise->get_future();
  }

  std::future<ClientReadReply> get(const std::string& name, Level level = Level::kOne) {
    const auto promise = std::make_shared<std::promise<ClientReadReply>>();
    EXPECT_TRUE(
        shard_->submit(ClientGet{0, kP, key_of(name), level, after_ms(monotonic_now(), kLongMs)},
                       [promise](ClientReadReply reply) { promise->set_value(std::move(reply)); }));
    return promise->get_future();
  }

  std::future<RedisReply> command(redis::Args args, std::uint64_t connection,
                                  Level level = Level::kOne) {
    const auto promise = std::make_shared<std::promise<RedisReply>>();
    ClientCommand asked{0,    kP, "redis0", std::move(args), after_ms(monotonic_now(), kLongMs),
                        level};
    asked.connection = connection;
    asked.may_be_stale = true;  // Reads stay here, since the peer takes part in no election.
    EXPECT_TRUE(shard_->submit(std::move(asked), [promise](ClientCommandReply reply) {
      promise->set_value(std::move(reply.reply));
    }));
    return promise->get_future();
  }

  std::optional<std::string> value_of(const std::string& name) {
    const ClientReadReply reply = await(get(name));
    EXPECT_EQ(reply.code, absl::StatusCode::kOk) << reply.message;
    if (reply.items.empty() || reply.items.front().versions.empty()) return std::nullopt;
    return reply.items.front().versions.front().value;
  }

  // As it was at some moment since the call; messages and answers of that moment may still be on their way.
  CoreStatus status() {
    const auto promise = std::make_shared<std::promise<CoreStatus>>();
    shard_->inspect([promise](const CoreStatus& status) { promise->set_value(status); });
    return await(promise->get_future());
  }

  static Shard::Options patient_options() {
    Shard::Options options;
    options.max_queued_requests = 1'000'000;
    options.max_queued_bytes = SIZE_MAX;
    return options;
  }

  // With these options a request is refused only by a shard that stops.
  void await_stopping() {
    while (shard_->submit(write_of("asked"),
                          [this](const ClientWriteReply&) { ++answered_while_stopping_; })) {
      ++asked_while_stopping_;
      std::this_thread::yield();
    }
  }

  // Returns once everything that was queued before has been executed, messages and answers
  // included.
  void settle() {
    status();  // taken; what is queued from now on is of a later group
    status();
  }

  // Of `writes`, which come while another one is being committed, and of that one. All are applied.
  std::uint64_t commits_with(std::vector<ClientWrite> writes) {
    start(1);
    settle();
    const std::uint64_t before = engine_.commits().arrived();
    engine_.commits().hold();
    std::vector<std::future<WriteResult>> answers;
    answers.push_back(submit(write_of("first")));
    engine_.commits().await_waiting();
    for (ClientWrite& write : writes) answers.push_back(submit(std::move(write)));
    engine_.commits().open();
    for (auto& answer : answers) EXPECT_EQ(await(std::move(answer)).outcome, Outcome::kApplied);
    return engine_.commits().arrived() - before;
  }

  bool is_committed(const std::string& name) {
    return engine_.get(storage::Family::kObjects, storage::object_key(kP, key_of(name)))
        .value()
        .has_value();
  }

  void set_full(bool full) {
    storage::MemoryEngine::Faults faults;
    if (full) faults.capacity_bytes = 0;
    engine_.memory().set_faults(faults);
  }

  template <typename T>
  std::vector<T> sent(NodeIndex to) {
    const std::lock_guard lock(mutex_);
    std::vector<T> found;
    for (const auto& [node, message] : sent_)
      if (const T* body = std::get_if<T>(&message.body); body != nullptr && node == to)
        found.push_back(*body);
    return found;
  }

  std::optional<Ring> ring_;
  storage::GatedEngine engine_;
  std::mutex mutex_;
  std::vector<std::pair<NodeIndex, Message>> sent_;  // under mutex_
  std::uint64_t asked_while_stopping_ = 0;
  std::atomic<std::uint64_t> answered_while_stopping_ = 0;
  OutgoingFrames outgoing_{[this](NodeIndex to, const std::string& frames) {
    const std::lock_guard lock(mutex_);
    const auto add = [&](Message&& message, std::size_t) {
      sent_.push_back({to, std::move(message)});
    };
    std::string_view left(frames);
    while (const auto frame = take_frame(left)) EXPECT_TRUE(decode_frame(frame->bytes, add).ok());
  }};
  std::unique_ptr<Shard> shard_;
};

// ---- Requests ---------------------------------------------------------------------------------------------------------

TEST_F(ShardTest, AWriteIsAnsweredAndRead) {
  start(1);
  const WriteResult written = await(submit(write_of("k")));
  EXPECT_EQ(written.outcome, Outcome::kApplied) << written.message;
  EXPECT_EQ(written.dot.counter, 1U);
  EXPECT_EQ(value_of("k"), "v of k");
  EXPECT_EQ(value_of("absent"), std::nullopt);
  ClientWrite deletion = write_of("k");
  deletion.value.reset();
  EXPECT_EQ(await(submit(deletion)).outcome, Outcome::kApplied);
  EXPECT_EQ(value_of("k"), std::nullopt);
}

TEST_F(ShardTest, NobodyHearsOfAWriteBeforeItsCommit) {
  start(2);
  settle();
  engine_.commits().hold();
  std::promise<bool> when_answered;
  ASSERT_TRUE(shard_->submit(
      write_of("k"), [&](const ClientWriteReply&) { when_answered.set_value(is_committed("k")); }));
  engine_.commits().await_waiting();
  EXPECT_TRUE(sent<Delta>(kPeer).empty());
  auto answered = when_answered.get_future();
  EXPECT_FALSE(is_ready(answered));
  engine_.commits().open();
  EXPECT_TRUE(await(std::move(answered)));
  ASSERT_EQ(sent<Delta>(kPeer).size(), 1U) << "messages go before answers";
  EXPECT_EQ(sent<Delta>(kPeer)[0].version.value, "v of k");
}

TEST_F(ShardTest, WhatIsQueuedDuringACommitSharesTheNextOnes) {
  std::vector<ClientWrite> writes;
  writes.reserve(600);
  for (int i = 0; i < 600; ++i) writes.push_back(write_of("k" + std::to_string(i)));
  EXPECT_EQ(commits_with(std::move(writes)), 3U) << "one, at most 512, and the rest";
  EXPECT_EQ(status().keys, 601U);
}

// Unless the shard's own thread happens to be busy, which it is for moments only.
TEST_F(ShardTest, WhatATurnBringsIsExecutedByItsThreadAsOneGroup) {
  const std::thread::id here = std::this_thread::get_id();
  Shard::Options options;
  std::atomic<int> commits_here = 0;
  options.on_commit = [&] { commits_here += std::this_thread::get_id() == here ? 1 : 0; };
  start(1, options);
  const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(kLongMs);
  std::atomic<int> answered_here = 0;
  while (answered_here == 0 && std::chrono::steady_clock::now() < end) {
    std::atomic<int> answered = 0;
    const auto note = [&](const ClientWriteReply&) {
      answered_here += std::this_thread::get_id() == here ? 1 : 0;
      ++answered;
    };
    {
      const Shard::Turn turn;
      {
        const Shard::Turn inner;  // It joins the outer one, so both writes share a commit.
        ASSERT_TRUE(shard_->submit(write_of("a"), note));
      }
      ASSERT_TRUE(shard_->submit(write_of("b"), note));
    }
    while (answered < 2) std::this_thread::yield();
  }
  EXPECT_EQ(answered_here, 2);
  EXPECT_EQ(commits_here, 1);
  shard_->stop();
}

TEST_F(ShardTest, ATurnLeavesItsWorkToTheThreadThatIsBusy) {
  start(1);
  settle();
  engine_.commits().hold();
  auto first = submit(write_of("first"));
  engine_.commits().await_waiting();
  std::promise<std::thread::id> answered_by;
  {
    const Shard::Turn turn;
    ASSERT_TRUE(shard_->submit(write_of("second"), [&](const ClientWriteReply&) {
      answered_by.set_value(std::this_thread::get_id());
    }));
  }  // does not wait for the commit
  engine_.commits().open();
  EXPECT_NE(await(answered_by.get_future()), std::this_thread::get_id());
  await(std::move(first));
}

TEST_F(ShardTest, ItsKeyCacheBorrowsFromAnotherShardAndGivesBack) {
  constexpr std::size_t kTotal = 128 << 10;
  Shard::Options options;
  options.cache_shares = std::make_shared<CacheShares>(kTotal, 2);
  start(1, options);
  CacheShares::Use other;
  const auto write_until = [&](const auto& is_done) {
    const Instant end = after_ms(monotonic_now(), kLongMs);
    for (int i = 0; !is_done(status().key_cache_bytes); ++i) {
      ASSERT_TRUE(monotonic_now() < end) << status().key_cache_bytes;
      await(command({"INCR", std::to_string(i % 5000)}, 0));
      other.lookups += CacheShares::kBusyLookups;
      options.cache_shares->adjust(1, other, monotonic_now(), [](std::size_t) {});
    }
  };
  write_until([](std::uint64_t bytes) { return bytes > kTotal / 8 * 7; });
  other.bytes = kTotal;
  write_until([](std::uint64_t bytes) { return bytes <= kTotal / 2; });
  EXPECT_EQ(status().max_key_cache_bytes, kTotal / 2);
}

// Whoever has sent the script, and whatever the thread that answers heartbeats brings.
TEST_F(ShardTest, ABriefTurnLeavesScriptsToTheShardsOwnThread) {
  const std::thread::id here = std::this_thread::get_id();
  std::atomic<int> ran = 0;
  std::atomic<int> ran_here = 0;
  Shard::Options options;
  options.core.run_script = [&](const auto&...) {
    ran_here += std::this_thread::get_id() == here ? 1 : 0;
    ++ran;
    return RedisReply::ok();
  };
  const redis::Args script{redis::kEval, "k", "source", "0"};
  for (const bool is_forwarded : {false, true}) {
    start(1, options);
    for (std::uint64_t i = 1; i <= 100; ++i) {
      const int before = ran;
      {
        const Shard::Turn turn(Shard::Turn::Length::kBrief);
        if (is_forwarded)
          shard_->post(FromPeer{kSelf, {kP, CommandRequest{{i, 10'000}, "redis0", script}}}, 0);
        else
          ASSERT_TRUE(shard_->submit(
              ClientCommand{0, kP, "redis0", script, after_ms(monotonic_now(), kLongMs)},
              [](const ClientCommandReply&) {}));
      }
      settle();
      ASSERT_EQ(ran, before + 1);
    }
    shard_.reset();
  }
  EXPECT_EQ(ran_here, 0);
}

TEST_F(ShardTest, AfterASlowCommitABriefTurnLeavesTheWorkToTheShardsThread) {
  start(1);
  engine_.commits().hold();
  auto written = submit(write_of("a"));
  engine_.commits().await_waiting();
  ASSERT_EQ(written.wait_for(std::chrono::milliseconds(150)), std::future_status::timeout);
  engine_.commits().open();
  await(std::move(written));
  for (int i = 0; i < 100; ++i) {
    const auto answered_on = std::make_shared<std::promise<std::thread::id>>();
    {
      const Shard::Turn turn(Shard::Turn::Length::kBrief);
      ASSERT_TRUE(shard_->submit(write_of("b"), [answered_on](const ClientWriteReply&) {
        answered_on->set_value(std::this_thread::get_id());
      }));
    }
    ASSERT_NE(await(answered_on->get_future()), std::this_thread::get_id());
    settle();
  }
}

TEST_F(ShardTest, ItIsHungWhileACommitDoesNotEndButNotWhileScriptsDo) {
  const auto later = [](Instant from) { return after_ms(from, Shard::kHungMs); };
  std::atomic<int> hung_in_scripts = 0;
  Instant last_end = monotonic_now();
  Shard::Options options;
  options.core.run_script = [&](const auto&...) {
    hung_in_scripts += shard_->is_hung(after_us(later(last_end), -1)) ? 1 : 0;
    for (const Instant began = monotonic_now(); monotonic_now() < after_us(began, 10);)
      std::this_thread::yield();
    last_end = monotonic_now();
    return RedisReply::ok();
  };
  start(1, options);
  const redis::Args script{redis::kEval, "k", "source", "0"};
  std::promise<std::size_t> replies;
  ASSERT_TRUE(shard_->submit(
      ClientCommand{0, kP, "redis0", redis::encode({{}, {script, script, script}}),
                    after_ms(monotonic_now(), kLongMs)},
      [&](const ClientCommandReply& all) { replies.set_value(all.reply.items.size()); }));
  EXPECT_EQ(await(replies.get_future()), 3);
  EXPECT_EQ(hung_in_scripts, 0);

  engine_.commits().hold();
  const Instant before = monotonic_now();
  auto written = submit(write_of("a"));
  engine_.commits().await_waiting();
  EXPECT_FALSE(shard_->is_hung(before));
  EXPECT_TRUE(shard_->is_hung(later(monotonic_now())));
  engine_.commits().open();
  await(std::move(written));
  shard_->stop();
  EXPECT_FALSE(shard_->is_hung(later(monotonic_now())));
}

TEST_F(ShardTest, AQueueThatIsFullRefusesAndTakesAgain) {
  Shard::Options options;
  options.max_queued_requests = 3;
  options.max_queued_bytes = 1000;
  start(1, options);
  settle();
  engine_.commits().hold();
  auto first = submit(write_of("first"));
  engine_.commits().await_waiting();  // nothing is queued now
  const auto refused = [](const ClientWriteReply&) { FAIL() << "answered, though refused"; };
  ClientWrite large = write_of("large");
  large.value = std::string(1001, 'x');
  EXPECT_FALSE(shard_->submit(large, refused));
  auto second = submit(write_of("second"));
  auto third = get("first");
  auto fourth = submit(write_of("fourth"));
  EXPECT_FALSE(shard_->submit(write_of("fifth"), refused));
  engine_.commits().open();
  await(std::move(first));
  await(std::move(second));
  await(std::move(third));
  await(std::move(fourth));
  EXPECT_EQ(await(submit(write_of("sixth"))).outcome, Outcome::kApplied);
  EXPECT_EQ(value_of("fifth"), std::nullopt);
}

TEST_F(ShardTest, AWriteThatWaitsForOtherReplicasStillTakesRoom) {
  Shard::Options options;
  options.max_queued_bytes = 1'100'000;
  start(2, options);
  const auto large = [](const std::string& name) {
    ClientWrite write = write_of(name, Level::kAll);
    write.value = std::string(1'000'000, 'x');
    return write;
  };
  std::vector<std::future<WriteResult>> answers;
  for (int i = 0; i < 4; ++i) {  // none is queued any more
    answers.push_back(submit(large(std::to_string(i))));
    settle();
  }
  EXPECT_FALSE(shard_->submit(large("refused"), [](const ClientWriteReply&) { FAIL(); }));
  for (const Delta& delta : sent<Delta>(kPeer))
    shard_->post(FromPeer{kPeer, {kP, Ack{Clock{delta.version.dot}, false}}}, 10);
  for (auto& answer : answers) await(std::move(answer));
  submit(large("taken"));
}

TEST_F(ShardTest, LargeWritesAreNotAllHeldInOneGroup) {
  std::vector<ClientWrite> writes;
  for (int i = 0; i < 12; ++i) {
    writes.push_back(write_of("k" + std::to_string(i)));
    writes.back().value = std::string(4'000'000, 'x');
  }
  EXPECT_EQ(commits_with(std::move(writes)), 1U + 12 / 3);
}

TEST_F(ShardTest, AcknowledgementsOfPeersCompleteAWrite) {
  start(3);
  auto answer = submit(write_of("k", Level::kAll));
  settle();
  ASSERT_EQ(sent<Delta>(kPeer).size(), 1U);
  ASSERT_EQ(sent<Delta>(kOther).size(), 1U);
  const Clock dots{sent<Delta>(kPeer)[0].version.dot};
  shard_->post(FromPeer{kPeer, {kP, Ack{dots, false}}}, 10);
  settle();
  EXPECT_FALSE(is_ready(answer));
  shard_->post(FromPeer{kOther, {kP, Ack{dots, false}}}, 10);
  EXPECT_EQ(await(std::move(answer)).acks, 3U);
}

TEST_F(ShardTest, WritesThatNobodyWaitsForReachThePeersTogetherAndSoon) {
  start(2);
  constexpr int kWrites = 200;
  for (int i = 0; i < kWrites; ++i) await(submit(write_of("k" + std::to_string(i))));
  const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(kLongMs);
  while (sent<Delta>(kPeer).size() < kWrites && std::chrono::steady_clock::now() < end)
    std::this_thread::yield();
  const std::vector<Delta> deltas = sent<Delta>(kPeer);
  ASSERT_EQ(deltas.size(), static_cast<std::size_t>(kWrites));
  for (const Delta& delta : deltas) EXPECT_TRUE(delta.answered);
  submit(write_of("awaited", Level::kQuorum));
  settle();
  ASSERT_EQ(sent<Delta>(kPeer).size(), kWrites + 1U) << "at once";
  EXPECT_FALSE(sent<Delta>(kPeer).back().answered);
}

TEST_F(ShardTest, PeersThatAreDownAreNotCountedOn) {
  start(3);
  shard_->post(PeerDown{kPeer});
  EXPECT_EQ(await(submit(write_of("k", Level::kAll))).outcome, Outcome::kNotApplied);
}

TEST_F(ShardTest, StatusCountsTheBytesOfAntiEntropyAsTheyTravel) {
  start(2);
  settle();
  const AntiEntropyCounters before = status().anti_entropy;
  EXPECT_GT(before.bytes_sent, 0U) << "the probe that greets a peer";
  EXPECT_EQ(before.bytes_received, 0U);
  shard_->post(FromPeer{kPeer, {kP, Probe{1, 1}}}, 21);
  shard_->post(FromPeer{kPeer, {kP, Ack{}}}, 1000);
  settle();
  EXPECT_EQ(status().anti_entropy.bytes_received, 21U);
}

// ---- Time -------------------------------------------------------------------------------------------------------------

TEST_F(ShardTest, ADeadlineIsKeptWhenNothingElseHappens) {
  start(3);
  const Instant asked = monotonic_now();
  const WriteResult result = await(submit(write_of("k", Level::kQuorum, Durability::kOs, 1000)));
  EXPECT_EQ(result.outcome, Outcome::kUnknown);
  EXPECT_EQ(result.code, absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(result.dot.counter, 1U);
  EXPECT_GE(elapsed_us(asked, monotonic_now()), 1'000'000) << "and not before it";
}

TEST_F(ShardTest, WhatWasCommittedIsSyncedInTheBackground) {
  start(1);
  const std::uint64_t before = engine_.syncs().arrived();
  await(submit(write_of("k")));
  engine_.syncs().await_arrived(before + 1);
}

// ---- The disk ---------------------------------------------------------------------------------------------------------

TEST_F(ShardTest, ASingleRequestDoesNotWaitForAllThatCameInBulk) {
  start(1, patient_options());
  settle();
  engine_.commits().hold();
  auto first = submit(write_of("first"));
  engine_.commits().await_waiting();
  constexpr int kBulk = 2000;
  std::atomic<int> done = 0;
  {
    const Shard::Bulk bulk;
    for (int i = 0; i < kBulk; ++i)
      ASSERT_TRUE(shard_->submit(write_of("k" + std::to_string(i)),
                                 [&](const ClientWriteReply&) { ++done; }));
  }
  std::promise<int> done_before;
  ASSERT_TRUE(shard_->submit(write_of("single"),
                             [&](const ClientWriteReply&) { done_before.set_value(done); }));
  engine_.commits().open();
  EXPECT_LT(await(done_before.get_future()), kBulk / 2);
  while (done < kBulk) settle();
}

TEST_F(ShardTest, WhoeverWaitsForTheDiskIsAnsweredAfterTheSyncAndOthersBefore) {
  start(1);
  engine_.syncs().hold();
  auto durable = submit(write_of("durable", Level::kOne, Durability::kDisk));
  engine_.syncs().await_waiting();
  EXPECT_EQ(await(submit(write_of("k"))).outcome, Outcome::kApplied) << "the shard goes on";
  EXPECT_FALSE(is_ready(durable));
  engine_.syncs().open();
  EXPECT_EQ(await(std::move(durable)).outcome, Outcome::kApplied);
}

TEST_F(ShardTest, AFullDiskRefusesTheGroupAndTheNodeGoesOn) {
  start(3);
  auto earlier = submit(write_of("earlier", Level::kQuorum));
  settle();
  set_full(true);
  const WriteResult refused = await(submit(write_of("refused")));
  EXPECT_EQ(refused.outcome, Outcome::kNotApplied);
  EXPECT_EQ(refused.code, absl::StatusCode::kResourceExhausted);
  EXPECT_THAT(refused.message, HasSubstr("disk full"));
  EXPECT_THAT(refused.message, HasSubstr("not applied"));
  const WriteResult unknown = await(std::move(earlier));
  EXPECT_EQ(unknown.outcome, Outcome::kUnknown) << "it is on the disk, and may spread";
  EXPECT_THAT(unknown.message, HasSubstr("may have been stored"));
  EXPECT_EQ(value_of("earlier"), "v of earlier");
  EXPECT_EQ(value_of("refused"), std::nullopt);

  set_full(false);
  const WriteResult later = await(submit(write_of("later")));
  EXPECT_EQ(later.outcome, Outcome::kApplied);
  EXPECT_EQ(later.dot.counter, 2U) << "what was refused has used no dot";
  auto quorum = submit(write_of("quorum", Level::kQuorum));
  settle();
  ASSERT_FALSE(sent<Delta>(kPeer).empty());
  const Clock dots{sent<Delta>(kPeer).back().version.dot};
  shard_->post(FromPeer{kPeer, {kP, Ack{dots, false}}}, 10);
  EXPECT_EQ(await(std::move(quorum)).outcome, Outcome::kApplied)
      << "the peers are still known to be up";
}

TEST_F(ShardTest, AReadUnderWayBeginsAgainWhenTheDiskIsFull) {
  start(2);
  engine_.commits().hold();
  auto first = submit(write_of("first"));
  engine_.commits().await_waiting();
  auto refused = submit(write_of("refused"));
  auto read = get("refused");
  set_full(true);
  engine_.commits().open();
  EXPECT_EQ(await(std::move(refused)).outcome, Outcome::kNotApplied);
  const ClientReadReply reply = await(std::move(read));
  EXPECT_EQ(reply.code, absl::StatusCode::kOk) << reply.message;
  EXPECT_THAT(reply.items.at(0).versions, testing::IsEmpty()) << "nothing of it was written";
}

TEST_F(ShardTest, RedisReadsInAFailedGroupAreAnsweredWithoutItsWrites) {
  start(1);
  ASSERT_FALSE(await(command({"SET", "k", "v"}, 1)).is_error());
  engine_.commits().hold();
  auto first = submit(write_of("first"));
  engine_.commits().await_waiting();
  auto before = command({"GET", "k"}, 1);
  auto deletion = command({"DEL", "k"}, 1);
  auto after = command({"GET", "k"}, 1);
  auto transaction = command(redis::encode({{}, {redis::Args{"GET", "k"}}}), 2);
  engine_.set_free_space(false);
  set_full(true);
  engine_.commits().open();
  EXPECT_EQ(await(std::move(before)).text, "v");
  EXPECT_THAT(await(std::move(deletion)).text, HasSubstr("nothing was changed"));
  EXPECT_EQ(await(std::move(after)).text, "v");
  EXPECT_EQ(await(std::move(transaction)).items.at(0).text, "v");
}

TEST_F(ShardTest, ARedisReadOutlastsFailingDeletesUnlessALaterWriteMayHaveOvertakenIt) {
  start(2);
  ASSERT_EQ(await(submit(write_of("k"))).outcome, Outcome::kApplied);
  auto read = command({"GET", "k"}, 1, Level::kQuorum);
  auto overtaken = command({"GET", "k"}, 2, Level::kQuorum);
  auto later = command({"SET", "k", "v"}, 2, Level::kQuorum);
  settle();
  engine_.set_free_space(false);
  set_full(true);
  ClientWrite deletion = write_of("k");
  deletion.value.reset();
  for (int i = 0; i < 10; ++i) ASSERT_EQ(await(submit(deletion)).outcome, Outcome::kNotApplied);
  EXPECT_THAT(await(std::move(overtaken)).text, HasSubstr("MISCONF"));
  settle();
  ReadReply answer;
  answer.request = sent<ReadRequest>(kPeer).back().request;
  shard_->post(FromPeer{kPeer, {kP, std::move(answer)}}, 10);
  const RedisReply reply = await(std::move(read));
  EXPECT_TRUE(reply.is_null()) << reply.text;
}

TEST_F(ShardTest, ANearlyFullDiskTakesWhatFreesSpace) {
  start(2);
  ASSERT_EQ(await(submit(write_of("k"))).outcome, Outcome::kApplied);
  engine_.set_free_space(false);
  const WriteResult refused = await(submit(write_of("more")));
  EXPECT_EQ(refused.outcome, Outcome::kNotApplied);
  EXPECT_EQ(refused.code, absl::StatusCode::kResourceExhausted);
  EXPECT_THAT(refused.message, HasSubstr("disk nearly full"));
  shard_->post(FromPeer{kPeer,
                        {kP, Delta{key_of("pushed"),
                                   {Dot{Actor{9}, 1}, Hlc{5}, "v", {}},
                                   Clock{Dot{Actor{9}, 1}}}}},
               0);
  EXPECT_EQ(value_of("pushed"), std::nullopt) << "it comes again";
  EXPECT_EQ(value_of("k"), "v of k");
  ClientWrite deletion = write_of("k");
  deletion.value.reset();
  EXPECT_EQ(await(submit(deletion)).outcome, Outcome::kApplied);
  engine_.set_free_space(true);
  EXPECT_EQ(await(submit(write_of("more"))).outcome, Outcome::kApplied);
}

TEST_F(ShardTest, AReadAtAFullDiskDoesWithoutItsRepair) {
  start(2);
  settle();
  engine_.set_free_space(false);
  set_full(true);
  auto read = get("missed", Level::kQuorum);
  settle();
  const Dot dot{Actor{9}, 1};
  ReadReply answer;
  answer.request = sent<ReadRequest>(kPeer).at(0).request;
  answer.object.versions.push_back({dot, Hlc{5}, "v", {}});
  answer.clock = Clock{dot};
  const std::uint64_t commits = engine_.commits().arrived();
  shard_->post(FromPeer{kPeer, {kP, std::move(answer)}}, 10);
  EXPECT_EQ(await(std::move(read)).items.at(0).versions.at(0).value, "v");
  EXPECT_EQ(engine_.commits().arrived(), commits);
}

TEST_F(ShardTest, AFailedCommitIsReportedAsMissedMessagesOnlyIfItHeldSome) {
  const auto missed = std::make_shared<std::atomic<int>>(0);
  Shard::Options options;
  options.on_missed = [missed](PublicationKind) { ++*missed; };
  start(2, options);
  const auto publish = [&](std::uint64_t number) {
    shard_->post(FromPeer{kPeer, {kP, Published{number, {"news", "text"}, number - 1}}}, 0);
  };
  publish(1);
  settle();
  set_full(true);
  ASSERT_EQ(await(submit(write_of("refused"))).outcome, Outcome::kNotApplied);
  set_full(false);
  publish(2);
  settle();
  EXPECT_EQ(*missed, 0);

  // The message and the write share the group after the one that is held.
  engine_.commits().hold();
  auto first = submit(write_of("first"));
  engine_.commits().await_waiting();
  publish(3);
  storage::MemoryEngine::Faults faults;
  faults.capacity_bytes = 1 << 16;
  engine_.memory().set_faults(faults);
  ClientWrite large = write_of("large");
  large.value = std::string(1 << 16, 'v');
  auto second = submit(std::move(large));
  engine_.commits().open();
  EXPECT_EQ(await(std::move(second)).outcome, Outcome::kNotApplied);
  EXPECT_GT(*missed, 0);
}

TEST_F(ShardTest, AfterACommitHasFailedPeersCauseNoMoreOfThem) {
  start(2);
  ASSERT_EQ(await(submit(write_of("k"))).outcome, Outcome::kApplied);
  engine_.set_free_space(false);
  set_full(true);
  ClientWrite deletion = write_of("k");
  deletion.value.reset();
  ASSERT_EQ(await(submit(deletion)).outcome, Outcome::kNotApplied);
  const std::uint64_t commits = engine_.commits().arrived();
  const Dot dot{Actor{9}, 1};
  shard_->post(FromPeer{kPeer, {kP, Delta{key_of("k"), {dot, Hlc{5}, {}, {}}, Clock{dot}}}}, 0);
  shard_->post(FromPeer{kPeer, {kP, StrictPrepare{1, key_of("k"), Hlc{5}, {}}}}, 0);
  shard_->post(FromPeer{kPeer, {kP, StrictAccept{2, key_of("k"), {dot, Hlc{5}, {}, {}}}}}, 0);
  shard_->post(FromPeer{kPeer, {kP, StrictPrepare{3, key_of("k"), {}, {}}}}, 0);
  EXPECT_EQ(value_of("k"), "v of k");
  settle();
  EXPECT_EQ(engine_.commits().arrived(), commits);
  EXPECT_THAT(sent<StrictAnswer>(kPeer),
              testing::ElementsAre(testing::Field(&StrictAnswer::round, 3U)))
      << "a look needs no disk space";
}

// Its peer is silent, so it needs a ballot, for which the disk has no space.
TEST_F(ShardTest, AReadThatMakesCommitsFailIsGivenUpAndLoggedOnce) {
  start(2);
  settle();
  set_full(true);
  testing::internal::CaptureStderr();
  std::promise<ClientReadReply> reply;
  ASSERT_TRUE(
      shard_->submit(ClientGet{0, kP, storage::storage_key({PolicyKind::kStrict, "locks"}, "k"),
                               Level::kQuorum, after_ms(monotonic_now(), kLongMs)},
                     [&](ClientReadReply one) { reply.set_value(std::move(one)); }));
  const ClientReadReply refused = reply.get_future().get();
  settle();
  const std::string log = testing::internal::GetCapturedStderr();
  EXPECT_EQ(refused.code, absl::StatusCode::kUnavailable);
  EXPECT_THAT(refused.message, HasSubstr("disk full"));
  EXPECT_EQ(std::count(log.begin(), log.end(), '\n'), 1) << log;
}

// The core that asked for the sync is no more when it ends.
TEST_F(ShardTest, AFullDiskMayMeetASyncThatIsUnderWay) {
  start(1);
  engine_.syncs().hold();
  auto durable = submit(write_of("durable", Level::kOne, Durability::kDisk));
  engine_.syncs().await_waiting();
  set_full(true);
  const std::uint64_t before = engine_.syncs().arrived();
  auto refused = submit(write_of("refused"));
  engine_.syncs().await_arrived(before + 1);  // a new core recovers, and wants a sync, too
  engine_.syncs().open();
  EXPECT_EQ(await(std::move(refused)).outcome, Outcome::kNotApplied);
  EXPECT_EQ(await(std::move(durable)).outcome, Outcome::kUnknown);
  set_full(false);
  EXPECT_EQ(await(submit(write_of("later", Level::kOne, Durability::kDisk))).outcome,
            Outcome::kApplied);
}

// ---- The end ----------------------------------------------------------------------------------------------------------

TEST_F(ShardTest, StoppingExecutesWhatIsQueuedAndTakesNoMore) {
  start(1, patient_options());
  settle();
  engine_.commits().hold();
  std::vector<std::future<WriteResult>> answers;
  answers.push_back(submit(write_of("first")));
  engine_.commits().await_waiting();
  for (int i = 0; i < 10; ++i) answers.push_back(submit(write_of("k" + std::to_string(i))));
  std::thread stopping([this] { shard_->stop(); });
  await_stopping();
  engine_.commits().open();
  stopping.join();
  for (auto& answer : answers) {
    ASSERT_TRUE(is_ready(answer));
    EXPECT_EQ(answer.get().outcome, Outcome::kApplied);
  }
  EXPECT_EQ(asked_while_stopping_, answered_while_stopping_);
  EXPECT_TRUE(is_committed("k9"));
  EXPECT_FALSE(shard_->submit(write_of("late"), [](const ClientWriteReply&) {}));
}

TEST_F(ShardTest, StoppingWaitsForASyncThatIsUnderWay) {
  start(1, patient_options());
  engine_.syncs().hold();
  auto durable = submit(write_of("durable", Level::kOne, Durability::kDisk));
  engine_.syncs().await_waiting();
  std::thread stopping([this] { shard_->stop(); });
  await_stopping();
  engine_.syncs().open();
  stopping.join();
  ASSERT_TRUE(is_ready(durable));
  EXPECT_EQ(durable.get().outcome, Outcome::kApplied);
}

class ShardDeathTest : public ShardTest {
 protected:
  ShardDeathTest() { GTEST_FLAG_SET(death_test_style, "threadsafe"); }

  // Writes to a disk with these faults, and waits for an answer.
  void write_with(const storage::MemoryEngine::Faults& faults, Durability durability) {
    start(1);
    engine_.memory().set_faults(faults);
    await(submit(write_of("k", Level::kOne, durability)));
  }
};

TEST_F(ShardDeathTest, ACommitThatFailsEndsTheProcess) {
  storage::MemoryEngine::Faults faults;
  faults.commit = absl::InternalError("the log is broken");
  EXPECT_DEATH(write_with(faults, Durability::kOs), "cannot continue: INTERNAL: the log is broken");
}

TEST_F(ShardDeathTest, ASyncThatFailsEndsTheProcess) {
  storage::MemoryEngine::Faults faults;
  faults.sync = absl::InternalError("the kernel has dropped pages");
  EXPECT_DEATH(write_with(faults, Durability::kDisk),
               "cannot continue: INTERNAL: the kernel has dropped pages");
}

}  // namespace
}  // namespace kv::shard_test
